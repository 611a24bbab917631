#include "tcd/core/health/responses.h"

#include "lib/base/text.h"
#include "tcd/core/audit.h"
#include "tcd/core/cause.h"
#include "tcd/core/cluster/nodes.h"
#include "tcd/core/codec/digest.h"
#include "tcd/core/disk/disk_moves.h"
#include "tcd/core/health/health.h"
#include "tcd/core/vm/placement.h"
#include "tcd/core/vm/rescue_run.h"
#include "tcd/core/vm/vms.h"

#include <stdio.h>

enum refusal_code response_may_leave(const struct vm *vm, const struct node *owner)
{
    switch (owner->standing) {
    case NODE_GOOD:
        break;
    case NODE_REVOKED:
        return REFUSAL_NODE_REVOKED;
    case NODE_QUARANTINED:
        if (vm->policy.on_quarantine == ON_QUARANTINE_PAUSE ||
            vm->policy.on_quarantine == ON_QUARANTINE_STOP) {
            return REFUSAL_NODE_QUARANTINED;
        }
        break;
    }
    return REFUSAL_NONE;
}

/* What migration_authorize() asks for. */
static bool is_ready_to_leave(const struct registry *registry, const struct vm *vm)
{
    const struct node *former = registry_node(registry, vm->peer.node);

    return vm->state == VM_RUNNING && vm->granted_generation == vm->generation &&
           !vm_runs_rescue(vm) && !(former && former->registration.live);
}

static enum response seek_refuge(const struct registry *registry, const struct vm *vm,
                                 const struct node *owner, const struct node **ret_destination)
{
    const struct placement_demand demand = placement_demand_of(vm, owner);

    for (unsigned i = 0; i < vm->disk_count; i++) {
        if (!leftover_has_room(registry, vm->disks[i])) {
            return RESPONSE_PAUSE;
        }
    }
    *ret_destination = placement_pick(registry, &demand, owner->id);
    return *ret_destination ? RESPONSE_MIGRATE : RESPONSE_PAUSE;
}

static enum response of_node(const struct registry *registry, const struct vm *vm,
                             const struct node *owner, const struct node **ret_destination)
{
    if (owner->standing == NODE_GOOD || vm->policy.on_quarantine == ON_QUARANTINE_FENCE) {
        return RESPONSE_NONE;
    }
    if (vm->policy.on_quarantine == ON_QUARANTINE_STOP) {
        return RESPONSE_STOP;
    }
    /* To copy a disk takes longer than a quarantined node's lease lasts. */
    if (vm->policy.on_quarantine == ON_QUARANTINE_MIGRATE && !vm_disk_is_local(vm) &&
        owner->standing == NODE_QUARANTINED && is_ready_to_leave(registry, vm)) {
        return seek_refuge(registry, vm, owner, ret_destination);
    }
    return RESPONSE_PAUSE;
}

static enum response of_health(const struct registry *registry, const struct vm *vm,
                               const struct node *owner, const struct node **ret_destination)
{
    switch (vm->health.response) {
    case HEALTH_TERMINATE:
        return RESPONSE_STOP;
    case HEALTH_SUSPEND:
        return RESPONSE_PAUSE;
    case HEALTH_MIGRATE:
        /* A good node has time to wait until the VM is ready. */
        if (!is_ready_to_leave(registry, vm)) {
            return owner->standing == NODE_GOOD ? RESPONSE_NONE : RESPONSE_PAUSE;
        }
        return response_may_leave(vm, owner) == REFUSAL_NONE
                   ? seek_refuge(registry, vm, owner, ret_destination)
                   : RESPONSE_PAUSE;
    case HEALTH_IGNORE:
    case HEALTH_NOTIFY:
    case HEALTH_RESPONSE_COUNT:
        break;
    }
    return RESPONSE_NONE;
}

enum response response_of(const struct registry *registry, const struct vm *vm,
                          const struct node *owner, const struct node **ret_destination)
{
    enum response to_node, to_health, stricter;

    *ret_destination = NULL;
    to_node = of_node(registry, vm, owner, ret_destination);
    to_health = of_health(registry, vm, owner, ret_destination);
    stricter = to_node > to_health ? to_node : to_health;
    return stricter != RESPONSE_NONE && vm->state == VM_LAUNCHING ? RESPONSE_STOP : stricter;
}

struct response_cause registry_response_cause(const struct vm *vm, const struct node *owner)
{
    struct response_cause cause = {""};
    char pseudonym[HEX_SIZE(PSEUDONYM_SIZE)];

    if (vm->health.response != HEALTH_IGNORE) {
        (void)snprintf(cause.text, sizeof cause.text, "%s by its policy: %s was %s",
                       health_response_name(vm->health.response),
                       health_property_name(vm->health.cause),
                       vm->policy.health.counts_unknown ? "not healthy" : "unhealthy");
    } else if (owner->standing != NODE_GOOD) {
        hex_encode((struct view){vm->pseudonym, PSEUDONYM_SIZE}, pseudonym);
        (void)snprintf(cause.text, sizeof cause.text, "%s%s: %s",
                       owner->standing == NODE_REVOKED ? PHRASE_REVOCATION : PHRASE_QUARANTINE,
                       pseudonym, owner->reason);
    }
    return cause;
}

enum refusal_code vm_withdraw(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);
    const struct node *node = node_find_registration(registry, command->rests.registration);
    const bool is_for_health = vm->health.response != HEALTH_IGNORE;
    struct response_cause cause;

    if (vm->owner.registration != command->rests.registration) {
        return state_refuse(registry, REFUSAL_REGISTRATION, "the VM's owner is another");
    }
    if (!is_for_health && node->standing == NODE_GOOD) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "node %s is good", node->name.text);
    }
    if (!is_for_health && vm->policy.on_quarantine != ON_QUARANTINE_PAUSE &&
        vm->policy.on_quarantine != ON_QUARANTINE_MIGRATE) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "its policy says otherwise");
    }
    health_cannot_move(registry, vm);
    cause = registry_response_cause(vm, node);
    vm_explain(vm, cause.text);
    /* Rule (a): from now on no grant that was issued before is worth anything. */
    vm_decide(registry, vm, VM_PAUSED);
    audit_text(registry, "cause", vm->detail);
    digest_touch_vm(registry, vm);
    return REFUSAL_NONE;
}
