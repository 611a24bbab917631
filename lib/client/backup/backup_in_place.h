/*
 * Restores a backup into the disks of its own VM (tcd/core/disk/in_place.h). Failures are reported.
 *
 * Invariant: nothing is stopped or overwritten before the whole chain is verified, and the node
 * accepts only the parts that were verified here.
 */
#ifndef TCCP_CLIENT_BACKUP_IN_PLACE_H
#define TCCP_CLIENT_BACKUP_IN_PLACE_H

#include "lib/client/backup/backup_restore.h"
#include "lib/client/vm/listed_disk.h"
#include "lib/client/vm/vm_goal.h"

/* It points into the chain and its catalog. */
struct in_place_plan {
    const struct backup_chain *chain;
    const Tccp__VmStatus *vm;
    size_t count;
    struct planned_disk {
        struct listed_disk listed;
        size_t index; /* in the manifest */
        struct backup_name
            kept_as; /* After the request, this names the replaced disk's snapshot. */
    } disks[DISK_SLOT_COUNT];
    struct disk_state states[DISK_SLOT_COUNT]; /* of the manifest's disks */
    struct name_list staying;                  /* data disks that the backup lacks */
    struct name_list detached;                 /* data disks of the backup that the VM lacks */
    bool starts;
};

/* Asks the coordinator, and verifies the chain as backup_chain_verify() does. It changes nothing.
 */
enum exit_code in_place_prepare(struct client_session *session, const struct backup_chain *chain,
                                const char *scratch, struct in_place_plan *ret_plan);
/* Stops the VM by force, and waits until its disks hold the backup. */
enum exit_code in_place_run(struct client_session *session, struct in_place_plan *plan);
enum exit_code in_place_cancel(struct client_session *session, const char *word,
                               struct vm_result *result);

#endif
