/*
 * Where VMs are after a recovery (docs/internals/protocol.md, section 12). The leader collects the
 * copies that inventories show, and has one go on as soon as no other can be running. Nothing of
 * this is in the state: every leader hears it anew.
 */
#include "lib/crypto/entropy.h"
#include "tcd/core/cluster/rotation.h"
#include "tcd/reconcile/vm_orders_internal.h"

#include <stdlib.h>
#include <string.h>

enum { PROPOSE_AGAIN_MS = 1000 };

/* A node that has shown its inventory. */
struct shown {
    uint64_t node; /* key */
    size_t vm_count;
    struct digest *vms; /* the sought ones in its last inventory */
};

void vm_search_init(struct vm_orders *orders)
{
    TABLE_INIT(&orders->shown, struct shown, node);
}

void vm_search_clear(struct vm_orders *orders)
{
    struct shown *shown;

    while ((shown = table_first(&orders->shown))) {
        free(shown->vms);
        free(table_remove(&orders->shown, &shown->node));
    }
    orders->search_since_ms = 0;
    orders->all_have_shown = false;
}

static void sighting_drop(struct order_state *state, size_t index)
{
    state->sightings[index] = state->sightings[--state->sighting_count];
}

static struct shown *shown_by(struct vm_orders *orders, const struct node *node)
{
    struct shown *shown = table_find(&orders->shown, &node->id);

    if (!shown) {
        shown = calloc(1, sizeof *shown);
        ASSERT(shown);
        shown->node = node->id;
        table_insert(&orders->shown, shown);
    }
    return shown;
}

void vm_search_inventory(struct vm_orders *orders, const struct node *node)
{
    struct shown *shown;

    if (registry_perimeter(vm_orders_registry(orders))->era == 0) {
        return;
    }
    shown = shown_by(orders, node);
    while (shown->vm_count > 0) {
        struct order_state *state = table_find(&orders->table, &shown->vms[--shown->vm_count]);

        for (size_t i = state ? state->sighting_count : 0; i-- > 0;) {
            if (state->sightings[i].node == node->id) {
                sighting_drop(state, i);
            }
        }
    }
}

void vm_search_sighted(struct vm_orders *orders, const struct vm *vm, const struct node *node,
                       const Tccp__VmCopy *copy)
{
    struct order_state *state = vm_orders_state(orders, &vm->id);
    struct sighting sighting = {.node = node->id, .generation = copy->generation};
    struct shown *shown = shown_by(orders, node);

    shown->vms = reallocarray(shown->vms, shown->vm_count + 1, sizeof *shown->vms);
    ASSERT(shown->vms);
    shown->vms[shown->vm_count++] = vm->id;
    if (copy->history) {
        sighting.is_exact = true;
        sighting.grant_generation = copy->history->grant_generation;
        sighting.start_generation = copy->history->start_generation;
        sighting.was_handed_on = copy->history->handed_on;
    }
    state->sightings = reallocarray(state->sightings, state->sighting_count + 1, sizeof sighting);
    ASSERT(state->sightings);
    state->sightings[state->sighting_count++] = sighting;
}

struct sighting *vm_search_sighting(const struct vm_orders *orders, const struct digest *vm,
                                    const struct node *node)
{
    const struct order_state *state = table_find(&orders->table, vm);

    for (size_t i = 0; state && i < state->sighting_count; i++) {
        if (state->sightings[i].node == node->id) {
            return &state->sightings[i];
        }
    }
    return NULL;
}

void vm_search_tick(struct vm_orders *orders)
{
    const struct registry *registry = vm_orders_registry(orders);
    const struct perimeter *perimeter = registry_perimeter(registry);
    const struct node *node;
    size_t cursor = 0;

    /* Without a manifest no node can register, and not all of them are known. */
    if (perimeter->era == 0 || perimeter->expired) {
        orders->search_since_ms = 0;
        return;
    }
    if (orders->search_since_ms == 0) {
        orders->search_since_ms = orders->now_ms;
    }
    orders->all_have_shown = true;
    orders->longest_lease_s = perimeter->lease_s;
    while ((node = registry_node_next(registry, &cursor))) {
        /* A former node without VMs is remembered only for its disks. */
        orders->all_have_shown &= (!node->in_manifest && node->vm_count == 0) ||
                                  table_find(&orders->shown, &node->id) != NULL;
        if (node->registration.lease_s > orders->longest_lease_s) {
            orders->longest_lease_s = node->registration.lease_s;
        }
    }
}

/* A node that is silent may run it, by a grant that the state knows nothing of, until its fence. */
static bool is_time_to_decide(const struct vm_orders *orders, const struct vm *vm)
{
    const struct order_state *state = table_find(&orders->table, &vm->id);
    const struct sighting *chosen =
        state ? recovery_choose(vm, state->sightings, state->sighting_count) : NULL;

    return orders->search_since_ms != 0 &&
           (orders->all_have_shown ||
            rotation_knows_place(vm_orders_registry(orders), vm, chosen) ||
            orders->now_ms - orders->search_since_ms >
                vm_orders_fence_ms(vm, orders->longest_lease_s));
}

static void locate(struct vm_orders *orders, struct order_state *state, const struct vm *vm)
{
    const struct registry *registry = vm_orders_registry(orders);
    const struct sighting *chosen = recovery_choose(vm, state->sightings, state->sighting_count);

    if ((chosen || recovery_doubts(registry, vm)) &&
        vm_orders_is_due(orders, &state->proposed_ms, PROPOSE_AGAIN_MS)) {
        struct command command = {.kind = COMMAND_VM_LOCATED};

        if (chosen) {
            command.vm.node = chosen->node;
            command.vm.start_generation = chosen->start_generation;
            command.vm.hardware = chosen->hardware;
        }
        entropy_fill(command.vm.pseudonym, sizeof command.vm.pseudonym);
        vm_orders_propose(orders, vm, registry_node(registry, vm->owner.node), &command);
    }
}

/* The chosen copy is readopted; the others stay until it runs (rule c). */
static void settle(struct vm_orders *orders, struct order_state *state, const struct vm *vm)
{
    for (size_t i = state->sighting_count; i-- > 0;) {
        const struct sighting sighting = state->sightings[i];
        const struct node *node = registry_node(vm_orders_registry(orders), sighting.node);
        const Tccp__VmCopy copy = {.generation = sighting.generation};

        if (!node || !node->registration.live || node->registration.id == vm->owner.registration) {
            sighting_drop(state, i);
        } else if (vm->state != VM_RESUMING) {
            sighting_drop(state, i);
            vm_reports_take_copy(orders, &vm->id, node, &copy);
        } else if (node->id == vm->owner.node &&
                   vm_orders_is_due(orders, &state->proposed_ms, PROPOSE_AGAIN_MS)) {
            vm_reports_take_copy(orders, &vm->id, node, &copy);
        }
    }
}

bool vm_search_look(struct vm_orders *orders, const struct vm *vm)
{
    const struct registry *registry = vm_orders_registry(orders);
    struct order_state *state;

    if (recovery_seeks(registry, vm)) {
        if (is_time_to_decide(orders, vm)) {
            locate(orders, vm_orders_state(orders, &vm->id), vm);
        }
    } else if (orders->shown.count > 0 && (state = table_find(&orders->table, &vm->id))) {
        settle(orders, state, vm);
        return state->sighting_count > 0;
    }
    return false;
}
