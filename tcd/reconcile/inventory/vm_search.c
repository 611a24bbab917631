#include "tcd/reconcile/inventory/vm_search.h"

#include "lib/crypto/entropy.h"
#include "tcd/core/cluster/recovery.h"
#include "tcd/core/cluster/rotation.h"
#include "tcd/reconcile/base/record_map.h"
#include "tcd/reconcile/fence/fencing.h"

#include <stdlib.h>

enum { PROPOSE_AGAIN_MS = 1000 };

/* A node that has shown its inventory. */
struct shown {
    uint64_t node; /* key */
    size_t vm_count;
    struct digest *vms; /* the sought ones in its last inventory */
};

struct search_record {
    struct digest vm;
    struct sighting *sightings;
    size_t sighting_count;
};

static void record_finalize(void *record, UNUSED enum status status)
{
    free(((struct search_record *)record)->sightings);
}

struct vm_search {
    struct reconcile_context *context;
    struct listed_copies *copies;
    struct record_map *records;
    struct table shown;
    bool all_have_shown;
    uint64_t since_ms; /* since when nodes can register; 0: they cannot */
    uint64_t longest_lease_s;
};

struct vm_search *vm_search_new(struct reconcile_context *context, struct listed_copies *copies)
{
    struct vm_search *search = context_allocate(context, sizeof *search);

    *search = (struct vm_search){.context = context, .copies = copies};
    search->records =
        record_map_new(context, RECORD_PER_VM, sizeof(struct search_record), record_finalize);
    TABLE_INIT(&search->shown, struct shown, node);
    return search;
}

void vm_search_clear(struct vm_search *search)
{
    struct shown *shown;

    while ((shown = table_first(&search->shown))) {
        free(shown->vms);
        free(table_remove(&search->shown, &shown->node));
    }
    search->since_ms = 0;
    search->all_have_shown = false;
    table_free(&search->shown);
}

bool vm_search_has_inventory(const struct vm_search *search, const struct node *node)
{
    return table_find(&search->shown, &node->id) != NULL;
}

static void sighting_drop(struct search_record *record, size_t index)
{
    record->sightings[index] = record->sightings[--record->sighting_count];
}

static struct shown *shown_by(struct vm_search *search, const struct node *node)
{
    struct shown *shown = table_find(&search->shown, &node->id);

    if (!shown) {
        shown = calloc(1, sizeof *shown);
        ASSERT(shown);
        shown->node = node->id;
        table_insert(&search->shown, shown);
    }
    return shown;
}

void vm_search_begin_inventory(struct vm_search *search, const struct node *node)
{
    struct shown *shown;

    if (registry_perimeter(context_registry(search->context))->era == 0) {
        return;
    }
    shown = shown_by(search, node);
    while (shown->vm_count > 0) {
        struct search_record *record =
            record_map_find(search->records, &shown->vms[--shown->vm_count]);

        for (size_t i = record ? record->sighting_count : 0; i-- > 0;) {
            if (record->sightings[i].node == node->id) {
                sighting_drop(record, i);
            }
        }
    }
}

void vm_search_add_copy(struct vm_search *search, const struct vm *vm, const struct node *node,
                        const Tccp__VmCopy *copy)
{
    struct search_record *record = record_map_get(search->records, &vm->id);
    struct sighting sighting = {.node = node->id, .generation = copy->generation};
    struct shown *shown = shown_by(search, node);

    shown->vms = reallocarray(shown->vms, shown->vm_count + 1, sizeof *shown->vms);
    ASSERT(shown->vms);
    shown->vms[shown->vm_count++] = vm->id;
    if (copy->history) {
        sighting.is_exact = true;
        sighting.grant_generation = copy->history->grant_generation;
        sighting.start_generation = copy->history->start_generation;
        sighting.was_handed_on = copy->history->handed_on;
        sighting.is_running = copy->history->is_running;
    }
    record->sightings =
        reallocarray(record->sightings, record->sighting_count + 1, sizeof sighting);
    ASSERT(record->sightings);
    record->sightings[record->sighting_count++] = sighting;
}

struct sighting *vm_search_sighting(const struct vm_search *search, const struct digest *vm,
                                    const struct node *node)
{
    const struct search_record *record = record_map_find(search->records, vm);

    for (size_t i = 0; record && i < record->sighting_count; i++) {
        if (record->sightings[i].node == node->id) {
            return &record->sightings[i];
        }
    }
    return NULL;
}

void vm_search_tick(struct vm_search *search)
{
    const struct registry *registry = context_registry(search->context);
    const struct perimeter *perimeter = registry_perimeter(registry);
    const struct node *node;
    size_t cursor = 0;

    /* Without a manifest no node can register, and not all of them are known. */
    if (perimeter->era == 0 || perimeter->expired) {
        search->since_ms = 0;
        return;
    }
    if (search->since_ms == 0) {
        search->since_ms = search->context->now_ms;
    }
    search->all_have_shown = true;
    search->longest_lease_s = perimeter->lease_s;
    while ((node = registry_node_next(registry, &cursor))) {
        /* A former node without VMs is remembered only for its disks. */
        search->all_have_shown &=
            (!node->in_manifest && node->vm_count == 0) || vm_search_has_inventory(search, node);
        if (node->registration.lease_s > search->longest_lease_s) {
            search->longest_lease_s = node->registration.lease_s;
        }
    }
}

/* No history starts a VM elsewhere before its grant has run out, so no silent node can run this
 * one. Without this, one dead node would keep all VMs with local disks waiting for a day. */
static bool runs_beside_its_disk(const struct vm *vm, const struct sighting *chosen)
{
    return chosen && chosen->is_running && !chosen->was_handed_on && vm_disk_is_local(vm) &&
           chosen->node == vm->disk.node;
}

/* A node that is silent may run it, by a grant that the state knows nothing of, until its fence. */
static bool is_time_to_decide(const struct vm_search *search, const struct vm *vm)
{
    const struct search_record *record = record_map_find(search->records, &vm->id);
    const struct sighting *chosen =
        record ? recovery_choose(vm, record->sightings, record->sighting_count) : NULL;

    return search->since_ms != 0 &&
           (search->all_have_shown || runs_beside_its_disk(vm, chosen) ||
            rotation_knows_place(context_registry(search->context), vm, chosen) ||
            search->context->now_ms - search->since_ms >
                fencing_delay_ms(vm, search->longest_lease_s));
}

static void locate(struct vm_search *search, struct search_record *record, const struct vm *vm)
{
    const struct registry *registry = context_registry(search->context);
    const struct sighting *chosen = recovery_choose(vm, record->sightings, record->sighting_count);

    if ((chosen || recovery_doubts(registry, vm)) &&
        throttle_allows(search->context, vm, THROTTLE_PROPOSAL, PROPOSE_AGAIN_MS)) {
        struct command command = {.kind = COMMAND_VM_LOCATED};

        if (chosen) {
            command.vm.node = chosen->node;
            command.vm.start_generation = chosen->start_generation;
            command.vm.hardware = chosen->hardware;
        }
        entropy_fill(command.vm.pseudonym, sizeof command.vm.pseudonym);
        context_propose(search->context, vm, registry_node(registry, vm->owner.node), &command);
    }
}

/* The chosen copy is readopted; the others stay until it runs (rule c). */
static void settle(struct vm_search *search, struct search_record *record, const struct vm *vm)
{
    for (size_t i = record->sighting_count; i-- > 0;) {
        const struct sighting sighting = record->sightings[i];
        const struct node *node = registry_node(context_registry(search->context), sighting.node);

        if (!node || !node->registration.live || node->registration.id == vm->owner.registration) {
            sighting_drop(record, i);
        } else if (vm->state != VM_RESUMING) {
            sighting_drop(record, i);
            (void)listed_copies_handle(search->copies, &vm->id, node, sighting.generation);
        } else if (node->id == vm->owner.node &&
                   throttle_allows(search->context, vm, THROTTLE_PROPOSAL, PROPOSE_AGAIN_MS)) {
            (void)listed_copies_handle(search->copies, &vm->id, node, sighting.generation);
        }
    }
}

bool vm_search_reconcile(struct vm_search *search, const struct vm *vm)
{
    const struct registry *registry = context_registry(search->context);
    struct search_record *record;

    if (recovery_seeks(registry, vm)) {
        if (is_time_to_decide(search, vm)) {
            locate(search, record_map_get(search->records, &vm->id), vm);
        }
    } else if (search->shown.count > 0 && (record = record_map_find(search->records, &vm->id))) {
        settle(search, record, vm);
        return record->sighting_count > 0;
    }
    return false;
}
