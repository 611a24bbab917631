#include "tcd/core/vm/vm_observed.h"

#include "tcd/core/cause.h"
#include "tcd/core/vm/placement.h"

/* The latest time at which the launcher stops the VM; UINT64_MAX while its grant is renewed. */
static uint64_t grant_end_s(const struct vm *vm, const struct node *owner)
{
    const struct registration *registration = &owner->registration;
    const uint64_t grant_s = registration->lease_s + (vm->policy.after_ms + 999) / 1000;

    /* The renewals of a later registration do not count until it has readopted the VM. */
    if (registration->id != vm->owner.registration) {
        return registration->registered_at_s + grant_s;
    }
    return registration->live && owner->standing == NODE_GOOD
               ? UINT64_MAX
               : registration->renewed_at_s + grant_s;
}

static const char *why_frozen(const struct vm *vm, const struct node *owner)
{
    switch (owner->standing) {
    case NODE_REVOKED:
        return "its grant has run out, because its node was revoked";
    case NODE_QUARANTINED:
        return "its grant has run out, because its node is in quarantine";
    case NODE_GOOD:
        break;
    }
    if (owner->registration.live && placement_allows(owner, &vm->policy) != REFUSAL_NONE) {
        return "its node no longer has what its policy requires: it resumes when the operator has "
               "restored that, or you can stop it";
    }
    return "its grant has run out, because its node lost its lease";
}

/* A node renews after each third of its lease, so after two thirds it has missed a renewal. */
static const char *why_unconfirmed(const struct node *owner, uint64_t now_s)
{
    const struct registration *registration = &owner->registration;

    switch (owner->standing) {
    case NODE_REVOKED:
        return PHRASE_UNCONFIRMED "its node was revoked";
    case NODE_QUARANTINED:
        return PHRASE_UNCONFIRMED "its node is in quarantine";
    case NODE_GOOD:
        break;
    }
    if (!registration->live) {
        return PHRASE_UNCONFIRMED "its node has lost its lease";
    }
    return now_s > registration->renewed_at_s + registration->lease_s - registration->lease_s / 3
               ? PHRASE_UNCONFIRMED "its node has stopped answering"
               : NULL;
}

struct vm_observed vm_observe(const struct registry *registry, const struct vm *vm, uint64_t now_s)
{
    const struct node *owner = registry_node(registry, vm->owner.node);
    const char *doubt = vm->state == VM_RUNNING ? why_unconfirmed(owner, now_s) : NULL;

    if (vm->state == VM_RUNNING && now_s > grant_end_s(vm, owner)) {
        return (struct vm_observed){VM_PAUSED, why_frozen(vm, owner), false};
    }
    if (doubt) {
        return (struct vm_observed){VM_RUNNING, doubt, true};
    }
    /* Command level 1 recorded no detail for a VM that was fenced. */
    if (vm->state == VM_LOST && vm->detail[0] == '\0') {
        return (struct vm_observed){VM_LOST, "its node lost its lease, and was not back in time",
                                    false};
    }
    return (struct vm_observed){vm->state, vm->detail, false};
}
