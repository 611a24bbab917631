#include "tcd/core/vm/pending.h"

#include "tcd/core/cluster/recovery.h"
#include "tcd/core/disk/disk_erasure.h"
#include "tcd/core/disk/disk_moves.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/health/health.h"
#include "tcd/core/health/responses.h"
#include "tcd/core/vm/placement.h"
#include "tcd/core/vm/restarts.h"
#include "tcd/core/vm/rollback_marks.h"
#include "tcd/core/vm/shutdowns.h"
#include "tcd/core/vm/suspension.h"

struct list {
    const struct vm *vm;
    const struct disk *disk;
    struct pending *items;
    size_t count;
};

static void add(struct list *list, enum pending_kind kind, const struct node *node)
{
    ASSERT(list->count < PENDING_COUNT_MAX);
    list->items[list->count++] = (struct pending){
        .kind = kind,
        .vm = list->vm,
        .disk = list->disk,
        .node = node,
        .registration = node->registration.id,
        .generation = list->vm ? list->vm->generation : 0,
        .migration = list->vm ? list->vm->migration : 0,
    };
}

static bool holds(const struct node *node, const struct vm_place *place)
{
    return node->registration.live && node->registration.id == place->registration;
}

/* May the migration still end well? */
static bool is_open(const struct registry *registry, const struct vm *vm, const struct node *owner,
                    const struct node *peer)
{
    return !health_holds(vm) && holds(owner, &vm->owner) && holds(peer, &vm->peer) &&
           response_may_leave(vm, owner) == REFUSAL_NONE &&
           registry_node_admits(registry, peer) != REFUSAL_MANIFEST_EXPIRED &&
           peer->standing == NODE_GOOD && peer->in_manifest &&
           placement_allows(peer, &vm->policy) == REFUSAL_NONE;
}

static void of_migration(const struct registry *registry, const struct node *owner,
                         struct list *list)
{
    const struct vm *vm = list->vm;
    const struct node *peer = registry_node(registry, vm->peer.node);

    if (!is_open(registry, vm, owner, peer) || vm->stop_requested) {
        add(list, PENDING_ABORT, owner);
    } else if (vm->reported[SIDE_SOURCE] && vm->reported[SIDE_DESTINATION]) {
        add(list, PENDING_DONE, peer);
    } else {
        add(list, PENDING_TICKET_SOURCE, owner);
        add(list, PENDING_TICKET_DESTINATION, peer);
    }
}

static void of_response(enum response response, const struct node *owner,
                        const struct node *destination, struct list *list)
{
    switch (response) {
    case RESPONSE_STOP:
        add(list, PENDING_STOP, owner);
        break;
    case RESPONSE_MIGRATE:
        add(list, PENDING_EVACUATE, destination);
        break;
    case RESPONSE_PAUSE:
        add(list, list->vm->state == VM_PAUSED ? PENDING_PAUSE : PENDING_WITHDRAW, owner);
        break;
    case RESPONSE_NONE:
        break;
    }
}

uint64_t pending_stop_grace_ms(const struct vm *vm, const struct node *owner)
{
    return owner->standing == NODE_GOOD && !health_holds(vm) &&
                   (vm->state == VM_RUNNING || vm->state == VM_RESUMING)
               ? vm->guest.stop_grace_ms
               : 0;
}

/* A guest that is to shut down has to run for it. */
static void of_stop(const struct node *owner, struct list *list)
{
    const struct vm *vm = list->vm;
    const bool has_grace = pending_stop_grace_ms(vm, owner) > 0;

    if (has_grace && vm->granted_generation != vm->generation) {
        add(list, PENDING_GRANT, owner);
        return;
    }
    if (has_grace && vm->state == VM_RESUMING) {
        add(list, PENDING_RESUME, owner);
    }
    add(list, PENDING_STOP, owner);
}

static void of_owner(const struct registry *registry, const struct node *owner, struct list *list)
{
    const struct vm *vm = list->vm;
    const struct node *destination;
    enum response response;

    if (!owner->registration.live) {
        add(list, PENDING_FENCE, owner);
        return;
    }
    if (owner->registration.id != vm->owner.registration) {
        add(list, PENDING_READOPT, owner);
        return;
    }
    if (vm->stop_requested) {
        of_stop(owner, list);
        return;
    }
    response = response_of(registry, vm, owner, &destination);
    if (owner->standing != NODE_GOOD || response != RESPONSE_NONE) {
        of_response(response, owner, destination, list);
        return;
    }
    /* One that was withdrawn waits for a new registration, whatever else has changed. */
    if (vm->state == VM_PAUSED) {
        return;
    }
    if (vm->granted_generation != vm->generation && !vm->disk.is_opening) {
        add(list, PENDING_GRANT, owner);
    }
    if (vm->state == VM_LAUNCHING) {
        add(list, PENDING_LAUNCH, owner);
    } else if (vm->state == VM_RESUMING && vm->granted_generation == vm->generation) {
        add(list, PENDING_RESUME, owner);
    } else if (vm->suspension.phase == SUSPENSION_REQUESTED &&
               vm->granted_generation == vm->generation) {
        add(list, PENDING_SUSPEND, owner);
    }
}

/* The owner's copy is lost: the other one may take its place. After an aborted migration, that
 * takes the VM's memory off the owner's node, so it is allowed only where a migration would be. */
static bool may_revert(const struct registry *registry, const struct vm *vm)
{
    const struct node *owner = registry_node(registry, vm->owner.node);

    return vm->state == VM_LOST && vm->peer_complete && vm->policy.may_revert &&
           (vm->last_migration_done || !owner || response_may_leave(vm, owner) == REFUSAL_NONE);
}

/* A quarantined node may still give back what it was told to freeze; a VM that was to end there has
 * ended. */
static bool waits_for_node(const struct vm *vm, const struct node *owner)
{
    switch (owner->standing) {
    case NODE_GOOD:
        break;
    case NODE_QUARANTINED:
        return vm->policy.on_quarantine != ON_QUARANTINE_FENCE;
    case NODE_REVOKED:
        return vm->policy.on_quarantine == ON_QUARANTINE_STOP;
    }
    return false;
}

/* The owner registered anew and has not shown its inventory: it may have come back with the VM,
 * paused. */
static bool may_be_back(const struct vm *vm, const struct node *owner)
{
    return owner->registration.live && owner->registration.id != vm->owner.registration;
}

bool pending_is_to_restart(const struct registry *registry, const struct vm *vm)
{
    const struct node *owner = registry_node(registry, vm->owner.node);
    const struct node *peer = registry_node(registry, vm->peer.node);

    if (rollback_needs_consent(registry, vm)) {
        return false;
    }
    if (suspension_ends_by_itself(vm) || shutdown_ends_by_itself(registry, vm)) {
        return !(peer && peer->registration.live);
    }
    return vm->state == VM_LOST && vm->lost_with_node && vm->policy.may_restart &&
           vm->forgotten_policy_number == 0 && !vm->recall.was_deleted && !health_holds(vm) &&
           !may_be_back(vm, owner) && !waits_for_node(vm, owner) &&
           !(peer && peer->registration.live);
}

static bool has_work_on_snapshots(const struct vm *vm)
{
    for (unsigned i = 0; i < vm->disk_count; i++) {
        if (snapshot_wanted(vm->disks[i]) || snapshots_are_untidy(vm->disks[i])) {
            return true;
        }
    }
    return false;
}

bool pending_seeks_place(const struct registry *registry, const struct vm *vm)
{
    const struct node *owner = registry_node(registry, vm->owner.node);

    if (vm->state == VM_RUNNING && vm->health.response == HEALTH_MIGRATE) {
        return true;
    }
    if (vm_disk_is_local(vm)) {
        return false;
    }
    return (vm->state == VM_RUNNING && vm->policy.on_quarantine == ON_QUARANTINE_MIGRATE && owner &&
            owner->standing == NODE_QUARANTINED) ||
           (owner && pending_is_to_restart(registry, vm)) || vm->disk.is_to_erase ||
           (vm_has_ended(vm) && has_work_on_snapshots(vm));
}

static void of_restart(const struct registry *registry, struct list *list)
{
    const struct vm *vm = list->vm;

    if (pending_is_to_restart(registry, vm)) {
        const struct placement_demand demand = placement_demand_of(vm, NULL);
        /* The cause of a failed start may lie with its node, so any other one is preferred. */
        const struct node *node =
            restarts_have_failed(vm) ? placement_pick(registry, &demand, vm->owner.node) : NULL;

        if (!node) {
            node = placement_pick(registry, &demand, suspension_avoided_node(registry, vm));
        }
        if (node) {
            add(list, PENDING_RESTART, node);
        }
    }
}

static void of_lost(const struct registry *registry, const struct node *owner,
                    const struct node *peer, struct list *list)
{
    const struct vm *vm = list->vm;

    if (may_be_back(vm, owner)) {
        add(list, PENDING_READOPT, owner);
    }
    if (peer && may_revert(registry, vm) && registry_node_admits(registry, peer) == REFUSAL_NONE &&
        placement_allows(peer, &vm->policy) == REFUSAL_NONE) {
        add(list, PENDING_REVERT, peer);
    }
    of_restart(registry, list);
}

static void of_erasure(const struct registry *registry, struct list *list)
{
    const struct disk *disk = list->disk;
    const struct node *node;

    if ((node = disk_eraser(registry, disk))) {
        add(list, PENDING_ERASE, node);
    }
    for (unsigned i = 0; i < disk->leftover_count; i++) {
        if ((node = leftover_eraser(registry, disk, &disk->leftovers[i]))) {
            add(list, PENDING_ERASE, node);
        }
    }
}

/* What makes room comes first. */
static void of_files(const struct registry *registry, struct list *list)
{
    const struct node *node;

    for (unsigned i = 0; i < list->vm->disk_count; i++) {
        list->disk = list->vm->disks[i];
        of_erasure(registry, list);
        if ((node = snapshots_tidier(registry, list->disk))) {
            add(list, PENDING_TIDY, node);
        }
        if ((node = snapshot_taker(registry, list->disk))) {
            add(list,
                node->id == snapshot_wanted(list->disk)->taker ? PENDING_SNAPSHOT : PENDING_ASSIGN,
                node);
        }
    }
}

size_t pending_of_detached(const struct registry *registry, const struct disk *disk,
                           struct pending ret_pending[PENDING_COUNT_MAX])
{
    struct list list = {.disk = disk, .items = ret_pending};

    of_erasure(registry, &list);
    return list.count;
}

/* Not while a decision about the other copy may still be made: rule (c). */
static bool peer_is_worthless(const struct registry *registry, const struct vm *vm)
{
    return vm->peer.node != 0 && vm->state != VM_MIGRATING && vm->state != VM_RESUMING &&
           (!vm->peer_complete || (vm->state == VM_LOST && !may_revert(registry, vm)));
}

size_t pending_of_vm(const struct registry *registry, const struct vm *vm,
                     struct pending ret_pending[PENDING_COUNT_MAX])
{
    struct list list = {.vm = vm, .items = ret_pending};
    const struct node *owner = registry_node(registry, vm->owner.node);
    const struct node *peer = registry_node(registry, vm->peer.node);

    if (recovery_doubts(registry, vm)) {
        return 0;
    }
    if (recovery_seeks(registry, vm)) {
        of_files(registry, &list);
        return list.count;
    }
    switch (vm->state) {
    case VM_LAUNCHING:
    case VM_RUNNING:
    case VM_PAUSED:
    case VM_RESUMING:
        of_owner(registry, owner, &list);
        break;
    case VM_MIGRATING:
        of_migration(registry, owner, &list);
        break;
    case VM_LOST:
        of_lost(registry, owner, peer, &list);
        break;
    case VM_STOPPED:
        of_restart(registry, &list);
        break;
    case VM_DELETED:
    case VM_STATE_COUNT:
        break;
    }
    if (peer && peer_is_worthless(registry, vm) && peer->registration.live) {
        add(&list, PENDING_DESTROY, peer);
    }
    of_files(registry, &list);
    return list.count;
}

enum copy_fate pending_copy_fate(const struct registry *registry, const struct digest *vm_id,
                                 const struct node *node, uint64_t seen_generation)
{
    const struct vm *vm = registry_vm(registry, vm_id);

    if (!vm) {
        return COPY_UNKNOWN;
    }
    if (vm->state == VM_DELETED) {
        return COPY_DESTROY;
    }
    if (recovery_seeks(registry, vm)) {
        return COPY_SOUGHT;
    }
    if (vm->generation < seen_generation) {
        return COPY_KEEP;
    }
    if (vm->state == VM_STOPPED) {
        return COPY_DESTROY;
    }
    if (vm->owner.node == node->id) {
        return COPY_OWNED;
    }
    return vm->peer.node == node->id && !peer_is_worthless(registry, vm) ? COPY_KEEP : COPY_DESTROY;
}

const struct member *pending_member_removal(const struct registry *registry, size_t *cursor)
{
    const struct member *member;

    while ((member = registry_member_next(registry, cursor))) {
        const struct member *latest = registry_member_by_name(registry, member->name.text);

        if (!registry_member_is_listed(registry, member) || latest != member) {
            return member;
        }
    }
    return NULL;
}
