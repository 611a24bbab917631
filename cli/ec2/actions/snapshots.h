/*
 * Snapshots of volumes, which are TCCP's snapshots under the names of their ids.
 *
 * Invariants:
 * - A record is stored before its snapshot is requested, and is listed until the snapshot is gone.
 * - A snapshot is lost with its disk, so no request deletes a disk whose snapshots are still
 * wanted.
 */
#ifndef TCCP_CLI_EC2_SNAPSHOTS_H
#define TCCP_CLI_EC2_SNAPSHOTS_H

#include "cli/ec2/actions/call.h"

enum status ec2_create_snapshot(struct ec2_call *call);
enum status ec2_delete_snapshot(struct ec2_call *call);
enum status ec2_describe_snapshots(struct ec2_call *call);

/* Fails with this code if the volume has a snapshot that has not been deleted. */
WARN_UNUSED enum status ec2_snapshotless_check(struct ec2_call *call,
                                               const Tccp__Ec2Records *records,
                                               const char *volume_id, const char *code);
/* Refuses to make a volume from this snapshot, and says how to restore it. */
WARN_UNUSED enum status ec2_restore_refuse(struct ec2_call *call, const char *id);

#endif
