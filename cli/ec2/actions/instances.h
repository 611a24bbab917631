/* Describes instances and their NICs. */
#ifndef TCCP_CLI_EC2_INSTANCES_H
#define TCCP_CLI_EC2_INSTANCES_H

#include "cli/ec2/actions/call.h"
#include "cli/ec2/model/plan.h"

enum status ec2_describe_instance_status(struct ec2_call *call);
enum status ec2_describe_instances(struct ec2_call *call);
enum status ec2_describe_network_interfaces(struct ec2_call *call);

/* Writes the fields of an instancesSet's item. The VMs have been listed. */
void ec2_instance_write(struct ec2_call *call, const Tccp__Ec2Record *record);
void ec2_state_write(struct ec2_listing *listing, const char *element, enum ec2_state state);
void ec2_group_set_write(struct ec2_call *call, const Tccp__Ec2Instance *instance);
const char *ec2_type_shown(const Tccp__Ec2Instance *instance, const Tccp__VmStatus *vm);

#endif
