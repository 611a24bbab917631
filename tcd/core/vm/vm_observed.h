/*
 * A VM's state as people are shown it. The registry records the loss of a VM only after a safety
 * margin, well after the launcher has frozen it. Nothing is decided on what is computed here.
 */
#ifndef TCCP_CORE_VM_OBSERVED_H
#define TCCP_CORE_VM_OBSERVED_H

#include "tcd/core/registry.h"

struct vm_observed {
    enum vm_state state;
    const char *detail;  /* lives as long as the VM's record is unchanged */
    bool is_unconfirmed; /* It counts as running, but its node is silent or no longer trusted. */
};

/* The recorded state, except that a running VM whose grant has run out is VM_PAUSED. */
struct vm_observed vm_observe(const struct registry *registry, const struct vm *vm, uint64_t now_s);

#endif
