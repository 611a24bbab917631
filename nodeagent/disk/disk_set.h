/*
 * The persistent disks of one VM: its boot disk and its data disks (docs/internals/protocol.md,
 * section 13). The set takes them from the order through their files, their stores in the VM's
 * tccp-disk and QEMU to the guest, and collects their last states when the VM has ended.
 *
 * Invariants:
 * - The set only reads the VM's record. It asks for every change by an event.
 * - A store writes only after disk_set_run() under a grant, as the writer that the coordinator has
 *   committed.
 * - A data disk that the guest may have stays in the set until QEMU ends, or until the guest has
 *   released it at the coordinator's request.
 * - The owner may end the VM from inside any event, but must not free the set there. It frees the
 *   set after disk_set_close() has returned false, or when the agent's jobs have been closed.
 *
 * An ephemeral disk is the only disk of its set. The coordinator commits nothing about it, because
 * its store keeps the state for as long as the files exist. A VM with an overlay has no set. The
 * functions that say so accept NULL for it.
 */
#ifndef TCCP_NODEAGENT_DISK_SET_H
#define TCCP_NODEAGENT_DISK_SET_H

#include "lib/protocol/disk/second_disk_message.h"
#include "nodeagent/common/qemu_session.h"
#include "nodeagent/disk/disk_client.h"
#include "nodeagent/disk/disk_service.h"
#include "nodeagent/image/image_jobs.h"

struct disk_set;

enum disk_event {
    /* At the VM's start, one disk has taken a step. */
    DISK_EVENT_FETCHED, /* see disk_set_is_fetched() */
    DISK_EVENT_STORED,  /* see disk_set_is_stored() */
    DISK_EVENT_IN_QEMU, /* see disk_set_plug() */
    /* At a grant. */
    DISK_EVENT_MAY_RUN,      /* disk_set_may_run() may have become true */
    DISK_EVENT_WRITABLE,     /* disk_set_run() has succeeded, and the guest can be resumed */
    DISK_EVENT_NOT_WRITABLE, /* it has failed, but may succeed later; `detail` says why */
    DISK_EVENT_WAITS,        /* the same, because the storage is full or out of reach */
    /* At any time. */
    DISK_EVENT_STATUS,   /* the coordinator is to get the guest's status */
    DISK_EVENT_FAILED,   /* the VM has to end; `detail` says why */
    DISK_EVENT_JOB_DONE, /* disk_set_close() may return false now */
};

/* What it points to outlives the set. */
struct disk_set_config {
    const struct vm_record *record;
    const struct qemu_session *qemu;
    struct image_jobs *image_jobs;
    void (*on_event)(void *argument, enum disk_event event, const char *detail);
    struct guest_machine (*machine)(void *argument);
    bool (*is_migrating)(void *argument); /* no data disk comes or goes meanwhile */
    void *argument;
};

/* The service has at most one set for each VM. */
struct disk_set *disk_set_new(struct disk_service *service, const struct disk_set_config *config);
/* Leaves the stores as they are. Accepts NULL. */
void disk_set_free(struct disk_set *set);

/* --- the start, in this order --- */

/* Accepts an order with a persistent disk; only the first one with a key counts. key is K_VM. It
 * may be empty for a VM that an earlier agent started, and no data disk is attached until it comes.
 */
WARN_UNUSED enum status disk_set_order(struct disk_set *set, const struct launch_order *order,
                                       struct view key, struct refusal *refusal);
/* The file `keys` gets the VM's owner list when it is written next. */
void disk_set_keep_owner_list(struct disk_set *set, struct view list);
/* The same for an order with an ephemeral disk. */
WARN_UNUSED enum status disk_set_order_ephemeral(struct disk_set *set,
                                                 const struct launch_order *order, struct view key);
/* The owner fetches the boot disk's files together with the image. This adds them to its order. */
void disk_set_add_boot_files(const struct disk_set *set, struct image_order *order);
/* Fetches the data disks, and reports how far boot_job has come with restoring a snapshot. */
void disk_set_fetch(struct disk_set *set, struct image_job *boot_job);
/* Must be called when that job is gone. */
void disk_set_boot_job_done(struct disk_set *set);
/* Whether the files of all data disks are open. True for NULL. */
bool disk_set_is_fetched(const struct disk_set *set);
/* Takes the socket to the VM's tccp-disk, which this agent or an earlier one had started. */
WARN_UNUSED enum status disk_set_connect(struct disk_set *set, int store_fd);
/* Hands keys and files to the stores. boot_files->overlay becomes QEMU's socket to the boot disk.
 * Accepts NULL. */
WARN_UNUSED enum status disk_set_open(struct disk_set *set, struct image_set *boot_files);
/* Whether this agent has had all stores open their files. True for NULL. */
bool disk_set_is_stored(const struct disk_set *set);
/* Returns true if the guest has all data disks, and for NULL. Otherwise takes the next steps. */
bool disk_set_plug(struct disk_set *set);
/* Instead of a start: finds out which stores an earlier agent has left. Accepts NULL. */
void disk_set_adopt(struct disk_set *set);

/* --- under a grant --- */

/* Whether the coordinator has named the writers for the grant that is being applied. True for
 * NULL. */
bool disk_set_may_run(const struct disk_set *set);
/* Lets the stores write. WRITABLE, NOT_WRITABLE, WAITS or FAILED follows, unless the grant is
 * withdrawn. */
void disk_set_run(struct disk_set *set);
/* The passphrases that QEMU needs after a migration for data disks that began as backups. They
 * still belong to the set. */
struct vm_origin_keys disk_set_origin_keys(struct disk_set *set);
/* Gives a running guest the disks that were ordered, in their sizes. Accepts NULL. */
void disk_set_reconcile(struct disk_set *set);
/* Handles a QMP event. Accepts NULL. */
void disk_set_on_event(struct disk_set *set, const char *name, const struct qmp_value *data);

/* --- reports; a message points into its `room` and into the set --- */

/* Whether all disks are open, and the coordinator has not answered the report of that. */
bool disk_set_awaits_commit(const struct disk_set *set);

struct disk_states_room {
    Tccp__DiskState boot, found;
    struct second_disk_states data;
    struct second_disk_states_message data_message;
};
/* Records that this disk's failure is about to end the VM. The set and the refusal may be NULL. */
void disk_set_blame(struct disk_set *set, const struct digest *disk, enum status status,
                    const struct refusal *refusal);
/* Adds the disks' states that belong to the report's event. */
void disk_set_add_states(const struct disk_set *set, uint64_t generation, Tccp__VmReport *report,
                         struct disk_states_room *room);

struct disk_status_room {
    Tccp__SecondDiskStatus messages[SECOND_DISK_COUNT_MAX], *list[SECOND_DISK_COUNT_MAX];
};
/* Adds the disks' sizes and problems. */
void disk_set_add_status(const struct disk_set *set, Tccp__GuestStatus *status,
                         struct disk_status_room *room);

/* --- migration; disk_move.h copies local disks --- */

/* Bit n is set if the disk in slot n has to be copied. 0 on shared storage, and for NULL. */
unsigned disk_set_local_slots(const struct disk_set *set);
/* Whether a data disk is in the middle of a step. False for NULL. */
bool disk_set_is_busy(const struct disk_set *set);
/* Why the disks cannot leave this node, as a sentence. NULL if they can, and for NULL. */
const char *disk_set_migration_obstacle(const struct disk_set *set);
/* Why the guest waits for one of its disks. NULL if it does not, and for NULL. */
const char *disk_set_problem(const struct disk_set *set);
/* Asks the disk engine for a sign of life. Returns true if it still owes the last one. Accepts
 * NULL. */
bool disk_set_ping(struct disk_set *set);
/* Gives up the snapshots that are being taken. Accepts NULL. */
void disk_set_drop_snapshots(struct disk_set *set);
/* Has every store stop writing, as DISK_REQUEST_RELEASE. Returns how many answers will come, which
 * is 0 if tccp-disk has ended. `argument` has to live as long as the set. */
typedef void (*disk_on_released)(void *argument, const struct digest *disk,
                                 const struct disk_answer *answer);
unsigned disk_set_release(struct disk_set *set, disk_on_released on_released, void *argument);

/* --- the end --- */

/* The VM is being taken down: cancels the fetches of data disks. Accepts NULL. */
void disk_set_cancel(struct disk_set *set);
/* QEMU is gone. Returns true while a job or a store's last state is outstanding; call it again
 * after DISK_EVENT_JOB_DONE. After false the set holds only what is reported. False for NULL. */
bool disk_set_close(struct disk_set *set);

#endif
