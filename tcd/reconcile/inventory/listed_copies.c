#include "tcd/reconcile/inventory/listed_copies.h"

#include "tcd/core/vm/pending.h"
#include "tcd/core/vm/placement.h"
#include "tcd/reconcile/base/record_map.h"

#include <string.h>

enum { READOPT_AGAIN_MS = 2000 };

struct copy_record {
    struct digest vm;
    struct last_attempt listed; /* Its number is the new registration that has listed the VM. */
};

struct listed_copies {
    struct reconcile_context *context;
    struct unknown_vms *unknown;
    struct record_map *records;
};

struct listed_copies *listed_copies_new(struct reconcile_context *context,
                                        struct unknown_vms *unknown)
{
    struct listed_copies *copies = context_allocate(context, sizeof *copies);

    *copies = (struct listed_copies){.context = context, .unknown = unknown};
    copies->records = record_map_new(context, RECORD_PER_VM, sizeof(struct copy_record), NULL);
    return copies;
}

static struct copy_record *record_get(struct listed_copies *copies, const struct digest *vm)
{
    return record_map_get(copies->records, vm);
}

static void readoption_propose(struct listed_copies *copies, const struct vm *vm,
                               const struct node *node)
{
    struct command command = {.kind = COMMAND_VM_READOPTED};

    record_get(copies, &vm->id)->listed = (struct last_attempt){.number = node->registration.id,
                                                                .generation = vm->generation,
                                                                .at_ms = copies->context->now_ms};
    memcpy(command.vm.pseudonym, vm->pseudonym, sizeof vm->pseudonym);
    context_propose(copies->context, vm, node, &command);
}

void listed_copies_readopt(struct listed_copies *copies, const struct vm *vm,
                           const struct node *node)
{
    struct last_attempt *listed = &record_get(copies, &vm->id)->listed;

    /* An agent that has not listed the copy would report it as ended, although it may still run. */
    if (listed->number != node->registration.id || listed->generation != vm->generation ||
        !context_reaches(copies->context, node) ||
        !context_is_due(copies->context, &listed->at_ms, READOPT_AGAIN_MS)) {
        return;
    }
    if (registry_node_keeps_vms(context_registry(copies->context), node) == REFUSAL_NONE &&
        placement_allows(node, &vm->policy) == REFUSAL_NONE) {
        readoption_propose(copies, vm, node);
    } else if (vm->stop_requested) {
        context_send_action(copies->context, &vm->id, vm->generation, node,
                            TCCP__VM_ACTION__VM_ACTION_STOP);
    }
}

bool listed_copies_handle(struct listed_copies *copies, const struct digest *id,
                          const struct node *node, uint64_t generation)
{
    const struct registry *registry = context_registry(copies->context);
    const struct vm *vm = registry_vm(registry, id);

    switch (pending_copy_fate(registry, id, node, generation)) {
    case COPY_OWNED:
        if (vm->owner.registration != node->registration.id) {
            readoption_propose(copies, vm, node);
        }
        break;
    case COPY_DESTROY:
        context_send_action(copies->context, id, generation, node,
                            TCCP__VM_ACTION__VM_ACTION_DESTROY);
        break;
    case COPY_UNKNOWN:
        unknown_vms_add(copies->unknown, id, generation, node);
        break;
    case COPY_SOUGHT:
        return false;
    case COPY_KEEP:
        break;
    }
    return true;
}

void listed_copies_ended(struct listed_copies *copies, const struct vm *vm, const struct node *node)
{
    struct last_attempt *listed = &record_get(copies, &vm->id)->listed;

    /* The state ignores this report for a lost VM, whose copy must not be readopted afterwards. */
    if (vm->state == VM_LOST && listed->number == node->registration.id) {
        *listed = (struct last_attempt){0};
    }
}
