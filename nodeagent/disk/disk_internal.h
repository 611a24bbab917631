/*
 * The state behind disk_service.h and disk_set.h. Only the files of this directory include it.
 *
 * The boot disk and the data disks of a VM are one list, with the boot disk at its head. A disk is
 * the argument of its callbacks, so it never moves, and it is freed only while it is not busy.
 */
#ifndef TCCP_NODEAGENT_DISK_INTERNAL_H
#define TCCP_NODEAGENT_DISK_INTERNAL_H

#include "lib/base/log.h"
#include "lib/base/table.h"
#include "nodeagent/disk/disk_set.h"

/* A repeated order can arrive after its move has ended, and another node has opened the disk. The
 * pool then no longer shows which move has made it, so the agent remembers that. */
struct pool_move {
    struct digest disk;
    uint64_t number;
    bool is_done;
};

struct disk_service {
    struct disk_service_config config;
    struct table sets;       /* struct disk_set, also of VMs that are over */
    struct table pool_moves; /* the last one of each disk, until its local files are erased */
    struct disk_jobs *jobs;  /* NULL once the service has stopped */
    struct disk_labels *labels;
    struct kept_disks *kept_local, *kept_shared;
    struct timer *notes_timer, *sweep_timer;
    bool gathers_notes;
};

/* The boot disk's files and device come with the image, so it goes from NAMED to STORED and stays
 * there. */
enum disk_phase {
    DISK_NAMED,
    DISK_FETCHED, /* its files are open */
    DISK_STORED,  /* its store has accepted them */
    DISK_OPEN,    /* QEMU reads it */
    DISK_PLUGGED, /* the guest has it */
    DISK_FOUND,   /* an earlier agent has made its store, and QEMU has not been asked */
};

struct live_snapshot;

struct attached_disk {
    struct attached_disk *next;
    struct disk_set *set;
    struct digest id; /* the boot disk has the VM's id */
    enum disk_phase phase;
    bool is_busy; /* a step to the next phase, or to its size, is under way */

    /* From the coordinator's last command. A data disk that was found learns them late. */
    unsigned slot;
    char name[SECOND_DISK_NAME_LENGTH_MAX + 1];
    uint64_t opening; /* names the opening of a data disk, until that is committed */
    uint64_t closing; /* names an attempt to detach it, until the outcome is committed */
    struct disk_order order;

    /* The last attempt to detach it that this agent has worked on. */
    struct {
        uint64_t number, deadline_ms;
        bool has_failed;
    } unplug;

    /* Needed while it is being opened. */
    struct secret key;       /* until the store has it */
    struct image_job *fetch; /* the boot disk's job belongs to the set's owner */
    struct image_set files;  /* of a data disk; `overlay` becomes QEMU's socket to the store */

    struct disk_origin origin; /* of a data disk: QEMU needs its passphrase after migrations */
    struct disk_client *store; /* until it has given its last state, or is gone */
    struct timer *timer;
    bool has_run;        /* its store may have written */
    unsigned runs_asked; /* under a grant, and not answered */
    bool holds_guest;    /* the guest is resumed when no disk holds it */
    bool asks_state, asks_why;
    uint64_t keys_generation;       /* of the command for which its file `keys` was last written */
    struct live_snapshot *snapshot; /* NULL: none was asked for */
    struct timer *restore_timer;    /* NULL: no snapshot was restored */

    /* States for the coordinator; zeroes mean that there is none. */
    struct disk_state opened, noted, told;
    struct disk_state last;     /* closed, after QEMU's end */
    struct disk_state found;    /* in files that were refused */
    struct disk_state released; /* of a data disk, when the VM's memory was last saved */

    uint64_t size;      /* as the guest sees it; 0: QEMU has not said so */
    bool is_waited_for; /* QEMU has paused the guest at an I/O error of this disk */
    char problem[RECORD_DETAIL_SIZE];
};

struct disk_set {
    struct attached_disk boot; /* key: its id */
    struct disk_service *service;
    struct disk_set_config config;
    const struct vm_record *record; /* config.record, which nearly every function reads */
    unsigned job_count;             /* callbacks that will still come: the set must outlive them */
    bool awaits_ping;

    /* From the VM's order. */
    const struct storage *storage; /* NULL: no order has come, or this node lacks that storage. */
    bool is_shared;
    bool is_ephemeral;       /* It has no `storage` either. */
    bool must_stay;          /* Other nodes would expect an overlay, because of the VM's format. */
    struct secret box_key;   /* opens the keys of data disks */
    struct bytes request;    /* the signed launch request, for the file `keys` */
    struct bytes owner_list; /* likewise */
    struct scope scope;
    struct secret vtpm_secret; /* until tccp-disk has it */

    struct second_disk_orders wanted; /* from the coordinator's last command */
    uint64_t order_generation;        /* of that VM_ACTION_DISK; 0: none has come */
    uint64_t run_generation; /* of the grant under which the stores were last told to run */
    unsigned survey_count;   /* answers that a new agent lacks to know what its stores are */

    /* The disk that was last detached from each slot, so that its report can be repeated. */
    struct detached_disk {
        struct digest id;
        uint64_t closing;
        struct disk_state state;
    } detached[DISK_SLOT_COUNT];

    /* The disk whose refusal has ended the VM. The code is REFUSAL_NONE if there is none. */
    struct digest refused_disk;
    enum refusal_code refusal;

    disk_on_released on_released;
    void *released_argument;
};

static inline bool disk_is_data(const struct attached_disk *disk)
{
    return disk != &disk->set->boot;
}

static inline struct disk_place disk_place_of(const struct attached_disk *disk)
{
    return (struct disk_place){.storage = disk->set->storage, .disk = disk->id};
}

static inline const struct uplink *disk_uplink(const struct attached_disk *disk)
{
    return disk->set->service->config.uplink;
}

static inline void disk_set_emit(const struct disk_set *set, enum disk_event event)
{
    set->config.on_event(set->config.argument, event, "");
}

/* --- disk_set.c --- */

/* Returns the storage that a disk_order names, or NULL if this node lacks it. */
const struct storage *disk_service_storage(const struct disk_service *service, const char *name);
/* Returns true if no VM has this data disk and no job works on it. Cancels such a job. */
bool disk_try_claim(struct disk_service *service, const struct digest *id);

/* Returns NULL if the set is NULL or has no such disk. */
struct attached_disk *disk_set_find(struct disk_set *set, const struct digest *id);
/* Appends a data disk. */
struct attached_disk *disk_set_append(struct disk_set *set, const struct digest *id);
/* Frees a data disk that is not busy. Its store stays. */
void disk_forget(struct attached_disk *disk);
/* Writes the file `keys` of each disk, once in a generation. That needs both the launch order and
 * VM_ACTION_DISK, and at a readoption either may come first. */
void disk_set_store_keys(struct disk_set *set);
/* Writes the file `keys` of one disk, with this state. */
void disk_store_keys(struct attached_disk *disk, const struct disk_state *state);
/* Ends one of the jobs in job_count. */
void disk_set_job_done(struct disk_set *set);
void disk_log(const struct attached_disk *disk, enum log_level level, const char *event,
              const char *detail);
/* Emits the event with the detail "its disk NAME: why". */
void disk_emit_failure(const struct attached_disk *disk, enum disk_event event, const char *why);
/* Has the VM ended because of a store's answer. */
void disk_fail(struct attached_disk *disk, const struct disk_answer *answer);
/* Says which files are to be opened for the disk. */
void disk_order_files(const struct attached_disk *disk, struct image_order *order);
/* Hands key and files to the store. files->overlay becomes QEMU's socket to it. */
WARN_UNUSED enum status disk_set_up(struct attached_disk *disk, struct image_set *files,
                                    disk_on_answer on_answer);

/* --- disk_run.c --- */

/* VM_ACTION_DISK. */
void disk_set_command(struct disk_set *set, uint64_t generation, const struct disk_order *boot,
                      const struct second_disk_orders *data);
/* The callback of a disk's timer. */
void disk_on_timer(void *argument);

/* --- data_disks.c --- */

/* Adds the data disks of an order that starts or receives the VM. */
WARN_UNUSED enum status data_disks_order(struct disk_set *set,
                                         const struct second_disk_orders *orders,
                                         struct refusal *refusal);
/* Each disk that is not busy takes its next step, if the VM's state allows one. */
void data_disks_advance(struct disk_set *set);
/* Whether all have come to that phase, or further. */
bool data_disks_have_reached(const struct disk_set *set, enum disk_phase phase);
/* Compares them with `wanted`. Returns false if that is not possible yet, or if they differ and the
 * VM was ended. */
bool data_disks_compare(struct disk_set *set);
/* Reports on a disk that comes to a running VM: the state in which it was opened, or why not. */
void data_disk_report_attached(const struct attached_disk *disk);
void data_disk_report_not_attached(const struct attached_disk *disk, const char *why);

/* --- disk_unplug.c --- */

/* Takes the next step for each disk that is being detached. The VM must be running. */
void disk_unplug_advance(struct disk_set *set);
/* Handles the QMP event DEVICE_DELETED. */
void disk_unplug_on_deleted(struct disk_set *set, const struct qmp_value *data);

/* --- disk_tasks.c --- */

/* Starts a job of a kind up to DISK_JOB_POOL_MOVE. Returns false if it has not started now. */
bool disk_task_start(struct disk_service *service, enum disk_job_kind kind,
                     const struct disk_task *task);
/* Adds what names the task to a report that has its event, and sends it. */
void disk_task_report(const struct uplink *uplink, const struct disk_task *task,
                      Tccp__VmReport *report);
void disk_task_report_copying(const struct uplink *uplink, const struct disk_task *task,
                              uint64_t copied_size, uint64_t size);
/* refusal is read only with STATUS_REFUSED. */
void disk_task_report_no_snapshot(const struct uplink *uplink, const struct disk_task *task,
                                  enum status status, const struct refusal *refusal);

/* --- disk_exports.c: without a store, these work in the export directory --- */

void disk_export_start(struct disk_service *service, const struct disk_task *task,
                       const struct image_store *store);
/* Removes the exports from `first` to `last` that are no snapshots of `kept`, which may be NULL. */
void disk_export_remove(struct disk_service *service, const struct disk_task *task, uint64_t first,
                        uint64_t last, const struct disk_order *kept,
                        const struct image_store *store);
/* The callback of the service's sweep_timer. */
void disk_exports_sweep(void *argument);

/* --- live_snapshot.c --- */

/* Reports each second how far the disk's fetch has come with restoring a snapshot. */
void disk_restore_follow(struct attached_disk *disk);
/* VM_ACTION_SNAPSHOT. */
void disk_snapshot_take(struct attached_disk *disk, const struct disk_task *task);
/* DISK_JOB_MAKE_FILES is done. The files are there with STATUS_OK, and stay the caller's. They are
 * NULL if the storage cuts snapshots itself, and have a side file only if the task is thin. */
void disk_snapshot_begin(struct attached_disk *disk, uint64_t number, enum status status,
                         const struct refusal *refusal, const struct thin_snapshot *files);
/* Gives up a snapshot that is being taken, if its number is below `bound`. */
void disk_snapshot_drop(struct attached_disk *disk, uint64_t bound);
void disk_snapshot_free(struct attached_disk *disk);

#endif
