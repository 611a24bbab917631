/*
 * Volumes, which are data disks and the boot disks of instances.
 *
 * Invariants:
 * - A volume's disk is created at its first attachment, and never a second time.
 * - Once the disk exists, its size and attachment are the coordinator's word.
 * - No request stops a VM to detach a disk, or erases a disk at once.
 */
#ifndef TCCP_CLI_EC2_VOLUMES_H
#define TCCP_CLI_EC2_VOLUMES_H

#include "cli/ec2/actions/call.h"

enum status ec2_attach_volume(struct ec2_call *call);
enum status ec2_create_volume(struct ec2_call *call);
enum status ec2_delete_volume(struct ec2_call *call);
enum status ec2_describe_volumes(struct ec2_call *call);
enum status ec2_describe_volumes_modifications(struct ec2_call *call);
enum status ec2_detach_volume(struct ec2_call *call);
enum status ec2_modify_volume(struct ec2_call *call);

#define EC2_VOLUME_TYPES "gp2 gp3 standard"

/* Returns 0 if the parameter is absent. */
uint64_t ec2_size_gib_read(struct ec2_fields fields, const char *name);
/* Every disk is encrypted. But Terraform does not send `encrypted = false`, and would replace the
 * volume at every run if it read "true". So it is told about encryption only if it has asked for
 * it. */
void ec2_encryption_read(const struct ec2_call *call, struct ec2_fields fields, const char *name,
                         Tccp__Ec2Volume *volume);

#endif
