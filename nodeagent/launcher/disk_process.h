/*
 * One VM's tccp-disk as the launcher holds it. It runs only while its VM's grant lasts, for after
 * that another node may have the files. It outlives QEMU for a while, to say the disk's last state.
 */
#ifndef TCCP_NODEAGENT_LAUNCHER_DISK_PROCESS_H
#define TCCP_NODEAGENT_LAUNCHER_DISK_PROCESS_H

#include "nodeagent/launcher/guest.h"

enum { DISK_UID_OFFSET = 1024 }; /* from the user of its VM's QEMU */

struct disk_process {
    struct disk_process *next;
    struct fence *fence; /* its guest's; after that one's end `last_fence` */
    struct fence last_fence;
    struct disk_fence own;
    unsigned uid_slot;
    struct qemu_process process;
};

/* Gives the guest its disk_fd. Refused where the program is missing. */
WARN_UNUSED enum status disk_process_start(const struct guest_settings *settings,
                                           struct guest *guest, struct disk_process **ret_disk,
                                           struct refusal *ret_refusal);
/* It must have ended, or ends now. */
void disk_process_free(struct disk_process *disk);
DEFINE_OWN_POINTER(disk_process, disk_process_free)

/* Before its guest is freed. */
void disk_process_orphan(struct disk_process *disk, uint64_t now_ms);
/* Sends the signal that is due. Returns when it has to be called again. */
uint64_t disk_process_tick(struct disk_process *disk, uint64_t now_ms);
/* Collects one that ended; false while it lives. */
bool disk_process_collect(struct disk_process *disk);

#endif
