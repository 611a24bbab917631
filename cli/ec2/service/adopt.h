/*
 * Finds the VMs and disks that an endpoint has created with this key, but that have no record.
 *
 * Invariants:
 * - Instances and volumes that exist are never left out silently, because clients would create
 *   them a second time.
 * - A VM is adopted only if the customer launched it, and an owner has signed its labels.
 * - A VM of another team's account is left to that team.
 * - Adoption changes no VM's firewall.
 */
#ifndef TCCP_CLI_EC2_ADOPT_H
#define TCCP_CLI_EC2_ADOPT_H

#include "cli/ec2/service/cloud.h"

/* Adds their records. Without --adopt, it fails if there are any. */
WARN_UNUSED enum status ec2_records_adopt(struct ec2_cloud *cloud, Tccp__Ec2Records *records);
/* The same for a new account, which also gets its default group. */
WARN_UNUSED enum status ec2_records_begin(struct ec2_cloud *cloud, Tccp__Ec2Records *records);

#endif
