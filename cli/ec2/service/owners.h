/* Makes an account's members the administrators of its VMs and disks (model/team.h). */
#ifndef TCCP_CLI_EC2_OWNERS_H
#define TCCP_CLI_EC2_OWNERS_H

#include "cli/ec2/service/cloud.h"

/* These add the members who are new to the record, remove those who have left, and record that. */
WARN_UNUSED enum status ec2_vm_owners_update(struct ec2_cloud *cloud,
                                             const Tccp__Ec2Records *records,
                                             const Tccp__Ec2Record *instance,
                                             const Tccp__VmStatus *vm);
WARN_UNUSED enum status ec2_disk_owners_update(struct ec2_cloud *cloud,
                                               const Tccp__Ec2Records *records,
                                               const Tccp__Ec2Record *volume,
                                               const Tccp__LastingDisk *listed);

#endif
