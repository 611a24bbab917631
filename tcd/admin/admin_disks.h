/* Lasting disks as people see them: in the lists of VMs and of disks, and in the status. */
#ifndef TCCP_TCD_ADMIN_DISKS_H
#define TCCP_TCD_ADMIN_DISKS_H

#include "tcd/admin/admin_call.h"
#include "tcd/core/disk/disks.h"

enum { SURVEY_STORAGE_COUNT_MAX = 32 };

/* For one answer. It keeps which shared folders a good node reaches, so that the nodes are looked
 * through once for each folder and not for each disk. Begins with the session, and zeroes. */
struct disk_survey {
    const struct admin_session *session;
    unsigned count;
    struct {
        const char *name;
        bool is_reached;
    } storages[SURVEY_STORAGE_COUNT_MAX];
};

/* What every list has of a VM's disks together. */
void admin_disk_fill(struct disk_survey *survey, const struct vm *vm, Tccp__VmStatus *item);
/* Counts a VM where one of its disks needs somebody. */
void admin_disk_count(struct disk_survey *survey, const struct vm *vm, Tccp__StatusReply *reply);
/* Counts the second disks that the caller may see. */
void admin_second_disks_count(struct disk_survey *survey, Tccp__StatusReply *reply);

/* Customers know of the second disks that they own, who runs the cloud knows of all; nobody knows
 * of one that is erased. */
bool admin_may_see_disk(const struct admin_session *session, const struct disk *disk);

/* Size, and of a second disk id and name. */
void admin_disk_name(const struct disk *disk, Tccp__LastingDisk *ret_item);

/* The messages of a LastingDisk, and the text that they point to. */
struct disk_item {
    Tccp__LastingDisk message; /* first */
    Tccp__DiskState state, found;
    struct disk_wait wait;
    Tccp__SnapshotStatus snapshots[DISK_SNAPSHOT_COUNT_MAX];
    Tccp__SnapshotStatus *snapshot_pointers[DISK_SNAPSHOT_COUNT_MAX];
};
/* All of a disk that lasts but deed and origin, as the caller may see it; the message lies in
 * `room`. For a first disk it looks at all nodes. */
Tccp__LastingDisk *admin_disk_describe(struct disk_survey *survey, const struct disk *disk,
                                       struct disk_item *room);

#endif
