/*
 * Starts, stops, reboots and terminates instances.
 *
 * Invariants:
 * - A VM that its policy holds is neither started nor stopped, because both would end the hold.
 * - No instance is changed unless all that the request names exist and are in a suitable state.
 */
#ifndef TCCP_CLI_EC2_INSTANCE_POWER_H
#define TCCP_CLI_EC2_INSTANCE_POWER_H

#include "cli/ec2/actions/call.h"

enum status ec2_reboot_instances(struct ec2_call *call);
enum status ec2_start_instances(struct ec2_call *call);
enum status ec2_stop_instances(struct ec2_call *call);
enum status ec2_terminate_instances(struct ec2_call *call);

/* Fails if the VM's policy holds it. */
WARN_UNUSED enum status ec2_hold_check(struct ec2_call *call, const Tccp__VmStatus *vm);

#endif
