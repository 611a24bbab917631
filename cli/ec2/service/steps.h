/* Carries out the steps that plan.h decides on, and records their results. */
#ifndef TCCP_CLI_EC2_STEPS_H
#define TCCP_CLI_EC2_STEPS_H

#include "cli/ec2/model/plan.h"
#include "cli/ec2/service/cloud.h"

struct ec2_task {
    struct ec2_cloud *cloud;
    const Tccp__Ec2Records *records;
    const Tccp__Ec2Record *instance;
    const Tccp__VmStatus *vm; /* as for ec2_steps_due() */
};

/* Only one thread at a time may run steps for an instance. A failure is in the cloud's error. */
WARN_UNUSED enum status ec2_step_run(const struct ec2_task *task, enum ec2_step step);

#endif
