/*
 * VMs that a node holds and the state does not know: their coordinator lost its state, and another
 * one began. They are frozen until an operator has them destroyed. What is known of them is what
 * the nodes' inventories say: every leader hears it anew.
 */
#include "lib/base/log.h"
#include "lib/base/text.h"
#include "lib/transport/timer.h"
#include "tcd/reconcile/vm_orders_internal.h"

#include <stdlib.h>

static struct unknown_vm *find(const struct vm_orders *orders, const struct digest *vm,
                               const struct node *node)
{
    struct unknown_vm key = {.copy = {.vm = *vm, .node = node->id}};

    return table_find(&orders->unknown, &key.copy);
}

static void tell(struct vm_orders *orders, const struct unknown_vm *unknown,
                 const struct node *node)
{
    vm_orders_command(orders, &unknown->copy.vm, unknown->generation, node,
                      unknown->is_condemned ? TCCP__VM_ACTION__VM_ACTION_DESTROY
                                            : TCCP__VM_ACTION__VM_ACTION_PAUSE);
}

void vm_unknown_found(struct vm_orders *orders, const struct digest *vm, uint64_t generation,
                      const struct node *node)
{
    struct unknown_vm *unknown = find(orders, vm, node);

    if (!unknown) {
        unknown = calloc(1, sizeof *unknown);
        ASSERT(unknown);
        unknown->copy.vm = *vm;
        unknown->copy.node = node->id;
        unknown->found_at_s = time_wall_s();
        table_insert(&orders->unknown, unknown);
        log_event(LOG_WARNING, "vm-unknown", "vm=%s node=%s", hex_short(digest_view(vm)).text,
                  node->name.text);
    }
    unknown->generation = generation;
    tell(orders, unknown, node);
}

void vm_unknown_gone(struct vm_orders *orders, const struct digest *vm, const struct node *node)
{
    struct unknown_vm *unknown = find(orders, vm, node);

    if (unknown) {
        free(table_remove(&orders->unknown, &unknown->copy));
    }
}

void vm_unknown_clear(struct vm_orders *orders)
{
    struct unknown_vm *unknown;

    while ((unknown = table_first(&orders->unknown))) {
        free(table_remove(&orders->unknown, &unknown->copy));
    }
}

const struct unknown_vm *vm_orders_unknown_next(const struct vm_orders *orders, size_t *cursor)
{
    return table_next(&orders->unknown, cursor);
}

bool vm_orders_has_unknown(const struct vm_orders *orders, const struct digest *vm)
{
    const struct unknown_vm *unknown;
    size_t cursor = 0;

    while ((unknown = vm_orders_unknown_next(orders, &cursor))) {
        if (digest_equal(&unknown->copy.vm, vm)) {
            return true;
        }
    }
    return false;
}

void vm_orders_destroy_unknown(struct vm_orders *orders, const struct digest *vm)
{
    struct unknown_vm *unknown;
    size_t cursor = 0;

    while ((unknown = table_next(&orders->unknown, &cursor))) {
        const struct node *node = registry_node(vm_orders_registry(orders), unknown->copy.node);

        if (digest_equal(&unknown->copy.vm, vm)) {
            unknown->is_condemned = true;
            if (node) {
                tell(orders, unknown, node);
            }
        }
    }
}
