/*
 * Prepares a new VM for its private network (docs/guide/networks.md).
 *
 * Invariant: a VM that gains a key share joins a network only on request. Its source's disks and
 * settings were open to the coordinator, which could otherwise plant a guest that leaks the key.
 */
#ifndef TCCP_CLIENT_LAUNCH_PRIVATE_H
#define TCCP_CLIENT_LAUNCH_PRIVATE_H

#include "lib/client/launch/launch_job.h"

/* Sets launch->network_key. A trial refuses the same, but tells the user nothing else. */
enum exit_code launch_private_begin(struct launch_job *launch, bool is_trial);

#endif
