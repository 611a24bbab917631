/*
 * Fills a new state file.
 *
 * Invariants:
 * - Instances and volumes that exist are never left out silently, because clients would create
 *   them a second time.
 * - A VM is adopted only if the customer launched it, and an owner has signed its labels.
 * - Adoption changes no VM's firewall.
 */
#ifndef TCCP_CLI_EC2_ADOPT_H
#define TCCP_CLI_EC2_ADOPT_H

#include "cli/ec2/service/cloud.h"

/* Adds the default group, and with may_adopt what the coordinator has. Without it, it fails if
 * there is any. No other thread may use the store. */
WARN_UNUSED enum status ec2_records_begin(struct ec2_cloud *cloud, bool may_adopt,
                                          Tccp__Ec2Records *records);

#endif
