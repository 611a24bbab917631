/*
 * Finds and deletes the snapshots of TCCP that stand behind the records of volumes' snapshots.
 *
 * Invariant: a record is removed only once its snapshot is known to be gone.
 */
#ifndef TCCP_CLI_EC2_SNAPSHOT_DISKS_H
#define TCCP_CLI_EC2_SNAPSHOT_DISKS_H

#include "cli/ec2/service/cloud.h"

#include "lib/client/disk/snapshot.h"

struct ec2_volume_disk {
    struct listed_disk listed; /* Its status is NULL if it is not listed, and its VM if detached. */
    bool is_hidden;            /* It is not listed to this member, but may exist. */
};
/* The disks must have been listed. It replaces the list of VMs. */
WARN_UNUSED enum status ec2_volume_disk_find(struct ec2_cloud *cloud,
                                             const Tccp__Ec2Records *records, const char *volume_id,
                                             struct ec2_volume_disk *ret_disk);

/* Whether a snapshot that its disk does not list may still appear. */
bool ec2_volume_snapshot_is_awaited(const Tccp__Ec2Record *record);
/* Succeeds if the disk has no snapshot of that name. The disk must have its VM. */
WARN_UNUSED enum status ec2_disk_snapshot_delete(struct ec2_cloud *cloud,
                                                 const struct listed_disk *disk, const char *name);
/* Completes the deletion of a snapshot, unless that has to wait for its disk. */
WARN_UNUSED enum status ec2_volume_snapshot_tidy(struct ec2_cloud *cloud,
                                                 const Tccp__Ec2Records *records,
                                                 const Tccp__Ec2Record *record);

#endif
