/*
 * Threads that bring VMs into line with their instances' records, whether a client waits or not.
 *
 * Invariants:
 * - One thread at a time works on an instance, and looks at its record and VM before each step.
 * - Instances take turns, so one that keeps failing or waiting does not hold up the others.
 * - All instances are examined at the start and every few seconds, so a wake-up only saves time.
 * - One more thread makes images, one at a time, and completes the removal of images and snapshots.
 */
#ifndef TCCP_CLI_EC2_KEEPER_H
#define TCCP_CLI_EC2_KEEPER_H

#include "cli/ec2/service/site.h"

struct ec2_keeper;

/* The threads run until the process ends. Returns NULL if they cannot be started. */
struct ec2_keeper *ec2_keeper_start(const struct ec2_site *site);
void ec2_keeper_wake(struct ec2_keeper *keeper, const char *instance_id);

#endif
