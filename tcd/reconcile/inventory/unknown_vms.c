#include "tcd/reconcile/inventory/unknown_vms.h"

#include "lib/base/log.h"
#include "lib/base/text.h"
#include "lib/transport/timer.h"

#include <stdlib.h>

struct unknown_vms {
    struct reconcile_context *context;
    struct table copies; /* of struct unknown_vm */
};

struct unknown_vms *unknown_vms_new(struct reconcile_context *context)
{
    struct unknown_vms *unknown = context_allocate(context, sizeof *unknown);

    *unknown = (struct unknown_vms){.context = context};
    TABLE_INIT(&unknown->copies, struct unknown_vm, copy);
    return unknown;
}

static struct unknown_vm *find(const struct unknown_vms *unknown, const struct digest *vm,
                               const struct node *node)
{
    struct unknown_vm key = {.copy = {.vm = *vm, .node = node->id}};

    return table_find(&unknown->copies, &key.copy);
}

static void command_send(struct unknown_vms *unknown, const struct unknown_vm *found,
                         const struct node *node)
{
    context_send_action(unknown->context, &found->copy.vm, found->generation, node,
                        found->is_condemned ? TCCP__VM_ACTION__VM_ACTION_DESTROY
                                            : TCCP__VM_ACTION__VM_ACTION_PAUSE);
}

void unknown_vms_add(struct unknown_vms *unknown, const struct digest *vm, uint64_t generation,
                     const struct node *node)
{
    struct unknown_vm *found = find(unknown, vm, node);

    if (!found) {
        found = calloc(1, sizeof *found);
        ASSERT(found);
        found->copy.vm = *vm;
        found->copy.node = node->id;
        found->found_at_s = time_wall_s();
        table_insert(&unknown->copies, found);
        log_event(LOG_WARNING, "vm-unknown", "vm=%s node=%s", hex_short(digest_view(vm)).text,
                  node->name.text);
    }
    found->generation = generation;
    command_send(unknown, found, node);
}

void unknown_vms_remove(struct unknown_vms *unknown, const struct digest *vm,
                        const struct node *node)
{
    struct unknown_vm *found = find(unknown, vm, node);

    if (found) {
        free(table_remove(&unknown->copies, &found->copy));
    }
}

void unknown_vms_clear(struct unknown_vms *unknown)
{
    struct unknown_vm *found;

    while ((found = table_first(&unknown->copies))) {
        free(table_remove(&unknown->copies, &found->copy));
    }
    table_free(&unknown->copies);
}

const struct unknown_vm *unknown_vms_next(const struct unknown_vms *unknown, size_t *cursor)
{
    return table_next(&unknown->copies, cursor);
}

bool unknown_vms_contain(const struct unknown_vms *unknown, const struct digest *vm)
{
    const struct unknown_vm *found;
    size_t cursor = 0;

    while ((found = unknown_vms_next(unknown, &cursor))) {
        if (digest_equal(&found->copy.vm, vm)) {
            return true;
        }
    }
    return false;
}

void unknown_vms_destroy(struct unknown_vms *unknown, const struct digest *vm)
{
    struct unknown_vm *found;
    size_t cursor = 0;

    while ((found = table_next(&unknown->copies, &cursor))) {
        const struct node *node =
            registry_node(context_registry(unknown->context), found->copy.node);

        if (digest_equal(&found->copy.vm, vm)) {
            found->is_condemned = true;
            if (node) {
                command_send(unknown, found, node);
            }
        }
    }
}
