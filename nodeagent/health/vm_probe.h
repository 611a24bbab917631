/*
 * One look at a running VM, for the properties that a node can see: runtime-integrity,
 * cpu-availability, memory-isolation and cpu-covert-channel (docs/reference/health-properties.md).
 * It reports, and does not judge.
 */
#ifndef TCCP_NODEAGENT_VM_PROBE_H
#define TCCP_NODEAGENT_VM_PROBE_H

#include "lib/protocol/health/health_message.h"
#include "nodeagent/health/kernel_probe.h"
#include "nodeagent/health/profile_copy.h"
#include "nodeagent/health/switch_recorder.h"

enum {
    PROBE_WINDOW_MS = 250,        /* over which the CPUs' times are taken, at least */
    PROBE_INTERVALS_MS = 3000,    /* for which their switches are recorded */
    PROBE_PROFILE_WAIT_MS = 5000, /* for a profile that is being fetched */
};

struct vm_probe;

/* Those that were not wanted, and that of startup-integrity, are zeroes. They are the callee's to
 * change until it returns, and it may begin the next look. */
typedef void (*vm_probe_on_done)(void *argument, struct health_reading readings[PROPERTY_COUNT]);

/* To be freed before QEMU's monitor is closed. profile: NULL where the image has none. It and
 * `switches` outlast the probe. on_done() gets the argument in `vm`. */
WARN_UNUSED enum status vm_probe_new(const struct probed_vm *vm, struct profile_copy *profile,
                                     struct switch_recorder *switches, vm_probe_on_done on_done,
                                     struct vm_probe **ret_probe);
/* NULL is fine. */
void vm_probe_free(struct vm_probe *probe);

/* One at a time. on_done() follows once, never from inside this call. running_ms: for so long the
 * guest has run without a reset or a pause. */
void vm_probe_look(struct vm_probe *probe, const bool wants[PROPERTY_COUNT], uint64_t running_ms);
/* The machine was reset: what a look under way has seen of its kernel is worth nothing. */
void vm_probe_was_reset(struct vm_probe *probe);
/* As registers_stop_guest(). */
bool vm_probe_stops_guest(const struct vm_probe *probe);

#endif
