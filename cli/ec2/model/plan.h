/*
 * Compares an instance's record with its VM: what clients are told, and what is left to do. Pure.
 *
 * Invariants:
 * - An instance is running only if the proof of its VM's current run has been verified. A pause, or
 *   the copying phase of a migration, keeps that state. The VM is proved again afterwards.
 * - An instance that has had a VM is never launched again, even if the coordinator forgets the VM.
 * - Only a request terminates an instance. No step starts a VM that has stopped.
 * - While the records are in doubt, no step opens a port, launches a VM or changes its owners.
 * - Each step is derived from the present state alone, so a restart at any point loses nothing.
 */
#ifndef TCCP_CLI_EC2_PLAN_H
#define TCCP_CLI_EC2_PLAN_H

#include "cli/ec2/model/records.h"

#include "lib/base/net/firewall.h"

#include "proto/admin.pb-c.h"

/* The values are EC2's codes. */
enum ec2_state {
    EC2_PENDING = 0,
    EC2_RUNNING = 16,
    EC2_SHUTTING_DOWN = 32,
    EC2_TERMINATED = 48,
    EC2_STOPPING = 64,
    EC2_STOPPED = 80,
};
const char *ec2_state_name(enum ec2_state state);

/* `vm` is NULL if the coordinator does not list it. */
enum ec2_state ec2_state_of(const Tccp__Ec2Instance *instance, const Tccp__VmStatus *vm);

/* In the order of their urgency. */
enum ec2_step {
    EC2_STEP_FORGET, /* remove the record of an instance that ended long ago */
    EC2_STEP_BIND,   /* authenticate and record a VM that was launched under the instance's id */
    EC2_STEP_LAUNCH,
    EC2_STEP_STOP,
    EC2_STEP_DELETE,
    EC2_STEP_FINISH, /* record that it has ended */
    EC2_STEP_ALLOW,
    EC2_STEP_ADDRESS, /* record its addresses, for the rules that name its groups */
    EC2_STEP_OWNERS,
    EC2_STEP_PROVE,
    EC2_STEP_LABEL,
    EC2_STEP_ATTACH,
    EC2_STEP_WAIT,
};
enum { EC2_TERMINATED_VISIBLE_S = 3600 };

/* Returns a bit for each step that is due. If the instance has no VM yet, `vm` is the caller's own
 * VM of its name, or NULL. */
unsigned ec2_steps_due(const Tccp__Ec2Records *records, const Tccp__Ec2Record *instance,
                       const Tccp__VmStatus *vm, uint64_t time_s);
/* Whether the VM needs another firewall, and which. */
bool ec2_firewall_is_due(const Tccp__Ec2Records *records, const Tccp__Ec2Record *instance,
                         const Tccp__VmStatus *vm, struct firewall *ret_firewall);
/* Returns how many addresses the first NIC has. The VM may be NULL. */
size_t ec2_addresses_of(const Tccp__VmStatus *vm, const char *ret_addresses[EC2_ADDRESS_COUNT_MAX]);

/* An image of the instance that is still being made, or NULL. */
const Tccp__Ec2Record *ec2_image_in_progress(const Tccp__Ec2Records *records,
                                             const char *instance_id);

#endif
