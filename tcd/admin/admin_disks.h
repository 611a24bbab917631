/* Lasting disks as people see them: in the list of VMs, and in the status. */
#ifndef TCCP_TCD_ADMIN_DISKS_H
#define TCCP_TCD_ADMIN_DISKS_H

#include "tcd/admin/admin_call.h"
#include "tcd/core/disks.h"
#include "tcd/vms/vm_orders.h"

enum { SURVEY_STORAGE_COUNT_MAX = 32 };

/* For one answer: which shared folders a good node reaches, so that the nodes are looked through
 * once for each folder and not for each VM. Begins with the registry, and zeroes. */
struct disk_survey {
    const struct registry *registry;
    unsigned count;
    struct {
        const char *name;
        bool is_reached;
    } storages[SURVEY_STORAGE_COUNT_MAX];
};

/* What every list has of a VM's disk. */
void admin_disk_fill(struct disk_survey *survey, const struct vm *vm,
                     const struct guest_condition *guest, Tccp__VmStatus *item);
/* Counts it where it needs somebody. */
void admin_disk_count(struct disk_survey *survey, const struct admin_session *session,
                      const struct vm *vm, const struct guest_condition *guest,
                      Tccp__StatusReply *reply);

/* The messages of a LastingDisk, and the text that they point to. */
struct disk_item {
    Tccp__LastingDisk message;
    Tccp__DiskState state, found;
    struct disk_wait wait;
    Tccp__SnapshotStatus snapshots[DISK_SNAPSHOT_COUNT_MAX];
    Tccp__SnapshotStatus *snapshot_pointers[DISK_SNAPSHOT_COUNT_MAX];
};
/* All of a disk that lasts, as the caller may see it; the message lies in `room`. Looks at all
 * nodes. */
Tccp__LastingDisk *admin_disk_describe(const struct admin_session *session, const struct vm *vm,
                                       struct disk_item *room);

#endif
