/*
 * The disks of a VM whose first disk lasts, as the files of this folder share them
 * (docs/internals/protocol.md, section 13). A function that takes an entry does nothing for any
 * other VM.
 */
#ifndef TCCP_NODEAGENT_VM_DISK_H
#define TCCP_NODEAGENT_VM_DISK_H

#include "lib/base/log.h"
#include "nodeagent/vm/vms_internal.h"

/* The first disk's files and device come with its image: it goes from NAMED to STORED. */
enum disk_phase {
    DISK_NAMED,
    DISK_FETCHED, /* its files are open */
    DISK_STORED,  /* its store has taken them */
    DISK_OPEN,    /* QEMU reads it */
    DISK_PLUGGED, /* the guest has it */
    DISK_FOUND,   /* an earlier agent has made its store, and QEMU has not been asked */
};

struct entry_snapshot;

struct entry_disk {
    struct entry_disk *next; /* of the same VM */
    struct vm_entry *entry;
    struct digest id; /* of the first: the VM's */
    enum disk_phase phase;
    bool is_busy; /* a step to the next phase, or to its size, is under way */

    /* As the coordinator said it last. Slot and name of a second disk that was found come late. */
    unsigned slot;
    char name[SECOND_DISK_NAME_LENGTH_MAX + 1];
    uint64_t opening; /* of a second disk, until that is committed */
    struct disk_order order;

    /* On its way up. */
    struct secret key;       /* until the store has it */
    struct image_job *fetch; /* of a second disk */
    struct image_set files;  /* likewise; `overlay` becomes QEMU's socket to the store */

    struct disk_origin origin; /* of a second disk: QEMU needs its passphrase after migrations */
    struct disk_client *store; /* until it has said its last, or is gone */
    struct timer *timer;
    bool has_run;        /* its store may have written */
    unsigned runs_asked; /* under a grant, and not answered */
    bool holds_guest;    /* which goes on when no disk does */
    bool asks_state, asks_why;
    struct entry_snapshot *snapshot; /* vm_snapshot.c; NULL: none was asked for */
    struct timer *restore_timer;     /* likewise */

    /* For the coordinator; zeroes: there is none. */
    struct disk_state opened, noted, told;
    struct disk_state last;  /* closed, after QEMU's end */
    struct disk_state found; /* in files that were refused */

    uint64_t size;      /* as the guest sees it; 0: QEMU has not said so */
    bool is_waited_for; /* QEMU has paused the guest at an error of it */
    char problem[RECORD_DETAIL_SIZE];
};

struct entry_disks {
    struct entry_disk first; /* and from it the second disks */

    /* Of the VM's order. */
    const char *folder; /* NULL: no order has come, or this node does not have its storage */
    bool is_shared;
    struct secret box_key; /* opens the keys of second disks */

    struct second_disk_orders wanted; /* as the coordinator said it last */
    uint64_t order_generation;        /* of that VM_ACTION_DISK; 0: none has come */
    uint64_t run_generation; /* of the grant under which the stores were last told to run */
    unsigned survey_count;   /* answers that a new agent lacks to know what its stores are */
};

/* `for (disk = entry_first_disk(entry); disk; disk = disk->next)` meets all. */
static inline struct entry_disk *entry_first_disk(const struct vm_entry *entry)
{
    return entry->disks ? &entry->disks->first : NULL;
}

static inline bool disk_is_second(const struct entry_disk *disk)
{
    return disk != &disk->entry->disks->first;
}

/* --- vm_disk.c --- */

/* NULL: it has none of that id. */
struct entry_disk *entry_find_disk(const struct vm_entry *entry, const struct digest *id);
/* A second disk, behind the others. */
struct entry_disk *entry_new_disk(struct vm_entry *entry, const struct digest *id);
/* Of a second disk that is not busy; its store stays. */
void disk_forget(struct entry_disk *disk);
void disk_log(const struct entry_disk *disk, enum log_level level, const char *event,
              const char *detail);
/* "its disk", and the name of a second one. */
struct disk_words {
    char text[sizeof "its disk " + SECOND_DISK_NAME_LENGTH_MAX];
};
struct disk_words disk_words(const struct entry_disk *disk);
/* Ends the VM. */
void disk_fail(struct entry_disk *disk, const struct disk_answer *answer);

WARN_UNUSED enum status entry_disks_ordered(struct vm_entry *entry,
                                            const struct launch_order *order, struct view key,
                                            struct refusal *refusal);
/* Says which files are to be opened for it. */
void disk_order_files(const struct entry_disk *disk, struct image_order *order);
/* Its tccp-disk was started, for this agent or another; takes the descriptor, which may be -1. */
WARN_UNUSED enum status entry_disks_started(struct vm_entry *entry, int store_fd);
/* The store gets key and files, and files->overlay becomes QEMU's socket to it. */
WARN_UNUSED enum status disk_set_up(struct entry_disk *disk, struct image_set *files,
                                    disk_on_answer on_answer);
/* The same of all, at a start. */
WARN_UNUSED enum status entry_disks_open(struct vm_entry *entry);
/* One of them has come to DISK_STORED then. */
void disk_stored_at_start(struct entry_disk *disk);
/* Has this agent brought all of them to DISK_STORED, or further? */
bool entry_disks_are_stored(const struct vm_entry *entry);
/* QEMU is gone. True: the stores' last states are asked for, among the entry's calls. */
bool entry_disks_close(struct vm_entry *entry);
void entry_disks_free(struct vm_entry *entry);

/* --- vm_disk_run.c --- */

/* VM_ACTION_DISK. */
void entry_disks_command(struct vm_entry *entry, uint64_t generation,
                         const struct disk_order *first, const struct second_disk_orders *seconds);
/* Is it known as which writers the stores go on, under the grant that the launcher has? */
bool entry_disks_may_run(const struct vm_entry *entry);
/* Then, of one that has disks: the stores write, and entry_let_run() or a failure follows. */
void entry_disks_run(struct vm_entry *entry);
/* Brings a running guest the disks that were ordered, in their sizes. */
void entry_disks_fit(struct vm_entry *entry);
/* An event of QEMU's monitor. */
void entry_disks_event(struct vm_entry *entry, const char *name, const struct qmp_value *data);
/* Of a disk's timer. */
void disk_on_timer(void *argument);

/* --- vm_second_disks.c; for a VM whose first disk lasts --- */

/* Those of an order that starts or receives the VM. */
WARN_UNUSED enum status entry_seconds_ordered(struct vm_entry *entry,
                                              const struct second_disk_orders *orders,
                                              struct refusal *refusal);
/* Each that is not busy takes its next step, if the VM's state allows one. */
void entry_seconds_advance(struct vm_entry *entry);
/* Have all come to that phase, or further? */
bool entry_seconds_have_reached(const struct vm_entry *entry, enum disk_phase phase);
bool entry_seconds_are_busy(const struct vm_entry *entry);
/* Is it known that the guest has each of them? */
bool entry_seconds_are_settled(const struct vm_entry *entry);
/* A new agent asks which stores there are, and which of them write. */
void entry_seconds_survey(struct vm_entry *entry);
/* Compares them with `wanted`. False: not yet, or the VM was ended for what it has. */
bool entry_seconds_compare(struct vm_entry *entry);
/* The passphrases of their origins, which stay the disks'. */
struct vm_origin_keys entry_seconds_lend_keys(struct vm_entry *entry);
/* The VM is being taken down. */
void entry_seconds_cancel(struct vm_entry *entry);

/* --- vm_snapshot.c --- */

/* Its fetch has begun: the coordinator hears how far that has come with a restore. */
void disk_restore_follow(struct entry_disk *disk);
/* VM_ACTION_SNAPSHOT. */
void disk_snapshot_take(struct entry_disk *disk, const struct disk_task *task);
/* DISK_TASK_MAKE_FILES is done. files: with STATUS_OK; they stay the caller's. */
void disk_snapshot_begin(struct entry_disk *disk, uint64_t number, enum status status,
                         const struct refusal *refusal, const int files[STORE_FILE_COUNT]);
/* One that is being taken, with a number below this, is given up. */
void disk_snapshot_drop(struct entry_disk *disk, uint64_t bound);
void disk_snapshot_free(struct entry_disk *disk);

/* --- vms_reports.c --- */

/* Of a second disk that comes to a running VM: the state in which it was opened, or why not. */
void vms_tell_attached(const struct entry_disk *disk);
void vms_tell_not_attached(const struct entry_disk *disk, const char *why);

#endif
