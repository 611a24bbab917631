/*
 * Gives VMs the firewalls that follow from their groups.
 *
 * Invariants:
 * - The coordinator refuses a firewall unless the records from which it follows are still the
 *   latest. So an endpoint that has been delayed cannot reopen a port.
 * - No VM is deleted while another still admits its address, which a stranger could get next.
 */
#ifndef TCCP_CLI_EC2_FIREWALLS_H
#define TCCP_CLI_EC2_FIREWALLS_H

#include "cli/ec2/service/cloud.h"

WARN_UNUSED enum status ec2_firewall_update(struct ec2_cloud *cloud, const char *instance_id,
                                            const Tccp__VmStatus *vm);
/* Updates the firewalls of all instances whose rules name a group. It replaces the list of VMs. */
WARN_UNUSED enum status ec2_firewalls_follow_groups(struct ec2_cloud *cloud);

#endif
