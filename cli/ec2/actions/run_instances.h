/*
 * Creates instances.
 *
 * Invariant: an instance is in the state file, with its token, before its launch is sent.
 */
#ifndef TCCP_CLI_EC2_RUN_INSTANCES_H
#define TCCP_CLI_EC2_RUN_INSTANCES_H

#include "cli/ec2/actions/call.h"

enum status ec2_run_instances(struct ec2_call *call);

#endif
