#include "tcd/core/disk_moves.h"

#include "tcd/core/audit.h"
#include "tcd/core/digest.h"
#include "tcd/core/disk_snapshots.h"
#include "tcd/core/disks.h"
#include "tcd/core/nodes.h"
#include "tcd/core/vms.h"

#include <string.h>

const struct disk_leftover *leftover_on(const struct vm_disk *disk, uint64_t node)
{
    for (unsigned i = 0; i < disk->leftover_count; i++) {
        if (disk->leftovers[i].node == node) {
            return &disk->leftovers[i];
        }
    }
    return NULL;
}

static void leftover_remove(struct vm_disk *disk, const struct disk_leftover *leftover)
{
    for (size_t i = (size_t)(leftover - disk->leftovers) + 1; i < disk->leftover_count; i++) {
        disk->leftovers[i - 1] = disk->leftovers[i];
    }
    disk->leftovers[--disk->leftover_count] = (struct disk_leftover){0};
}

static void leftover_add(struct vm *vm, uint64_t node)
{
    ASSERT(vm->disk.leftover_count < DISK_LEFTOVER_COUNT_MAX);
    vm->disk.leftovers[vm->disk.leftover_count++] =
        (struct disk_leftover){.node = node, .size = disk_footprint(vm)};
}

/* --- erasing --- */

static bool is_out_of_reach(const struct registry *registry, const struct disk_leftover *leftover)
{
    const struct node *node = node_find(registry, leftover->node);

    return !node || !node->in_manifest || node->standing == NODE_REVOKED;
}

/* While the node has a copy of the VM, that may be being filled, or be decided to run. */
const struct node *leftover_eraser(const struct registry *registry, const struct vm *vm,
                                   const struct disk_leftover *leftover)
{
    const struct node *node = node_find(registry, leftover->node);

    if (leftover->node == vm->peer.node || leftover->node == vm->disk.spare ||
        is_out_of_reach(registry, leftover)) {
        return NULL;
    }
    return node->standing == NODE_GOOD && node->registration.live ? node : NULL;
}

bool leftovers_await_erasure(const struct registry *registry, const struct vm *vm)
{
    for (unsigned i = 0; i < vm->disk.leftover_count; i++) {
        if (!is_out_of_reach(registry, &vm->disk.leftovers[i])) {
            return true;
        }
    }
    return false;
}

enum refusal_code leftover_erased(struct registry *registry, struct vm *vm, const struct node *node)
{
    const struct disk_leftover *leftover = leftover_on(&vm->disk, node->id);

    if (!leftover_eraser(registry, vm, leftover)) {
        return state_refuse(registry, REFUSAL_REGISTRATION, "node %s is not to erase them",
                            node->name.text);
    }
    vm_uncount(registry, vm);
    leftover_remove(&vm->disk, leftover);
    vm_count(registry, vm);
    vm_note_aside(registry, vm);
    audit_text(registry, "files", "leftover");
    return REFUSAL_NONE;
}

void leftovers_forget(struct registry *registry, struct vm *vm)
{
    if (vm->disk.spare != 0) {
        vm->disk.found = (struct disk_state){0};
    }
    vm_uncount(registry, vm);
    memset(vm->disk.leftovers, 0, sizeof vm->disk.leftovers);
    vm->disk.leftover_count = 0;
    vm->disk.spare = 0;
    vm_count(registry, vm);
}

/* --- moving --- */

static const struct disk_leftover *find_out_of_reach(const struct registry *registry,
                                                     const struct vm *vm)
{
    for (unsigned i = 0; i < vm->disk.leftover_count; i++) {
        if (is_out_of_reach(registry, &vm->disk.leftovers[i])) {
            return &vm->disk.leftovers[i];
        }
    }
    return NULL;
}

enum refusal_code disk_move_check(struct registry *registry, const struct vm *vm)
{
    if (vm->disk.leftover_count == DISK_LEFTOVER_COUNT_MAX && !find_out_of_reach(registry, vm)) {
        return state_refuse(registry, REFUSAL_LIMIT,
                            "%d nodes have yet to erase what they have of its disk",
                            DISK_LEFTOVER_COUNT_MAX);
    }
    return REFUSAL_NONE;
}

void disk_move_begin(struct registry *registry, struct vm *vm, const struct node *destination)
{
    if (!vm_disk_is_local(vm)) {
        return;
    }
    vm_uncount(registry, vm);
    if (vm->disk.leftover_count == DISK_LEFTOVER_COUNT_MAX) {
        leftover_remove(&vm->disk, find_out_of_reach(registry, vm));
    }
    leftover_add(vm, destination->id);
    vm_count(registry, vm);
}

void disk_move_to_owner(struct registry *registry, struct vm *vm)
{
    const struct disk_leftover *leftover = leftover_on(&vm->disk, vm->owner.node);

    if (!vm_disk_is_local(vm)) {
        return;
    }
    ASSERT(leftover);
    vm_uncount(registry, vm);
    leftover_remove(&vm->disk, leftover);
    leftover_add(vm, vm->disk.node);
    vm->disk.spare = vm->disk.node;
    vm->disk.node = vm->owner.node;
    vm_count(registry, vm);
    snapshots_litter(vm);
}

void disk_move_settle(struct vm *vm)
{
    vm->disk.spare = 0;
}

/* --- going back --- */

/* While there is a spare no write was heard of, so it is in the remembered state. Whatever else a
 * start may have found is older than that. */
void disk_offer_spare(struct vm *vm)
{
    if (vm->disk.spare != 0) {
        vm->disk.found = vm->disk.state;
        vm->disk.found.closed = true;
    }
}

/* Never by itself: the node that is given up may have run the guest without being heard. */
enum refusal_code disk_accept_spare(struct registry *registry, struct vm *vm)
{
    const struct vm_place former = vm->owner;
    const struct node *node = node_find(registry, vm->disk.spare);

    if (!disk_spare_is_in_reach(registry, vm)) {
        return state_refuse(registry, REFUSAL_NODE_REVOKED,
                            "the node that has the other copy of its disk was revoked");
    }
    vm_set_owner(registry, vm, (struct vm_place){node->id, node->registration.id});
    /* What may still lie there is worthless from now on. */
    vm_set_peer(registry, vm, former);
    memcpy(vm->peer_pseudonym, vm->pseudonym, PSEUDONYM_SIZE);
    disk_move_to_owner(registry, vm);
    state_text(vm->detail, sizeof vm->detail,
               "its disk is the copy that its last migration left behind");
    vm_decide_stopped(registry, vm);
    vm->disk.found = (struct disk_state){0};
    disk_audit(registry, vm);
    audit_text(registry, "files", "leftover");
    digest_touch_vm(registry, vm);
    return REFUSAL_NONE;
}

bool disk_spare_is_in_reach(const struct registry *registry, const struct vm *vm)
{
    const struct disk_leftover *spare = leftover_on(&vm->disk, vm->disk.spare);

    return spare && !is_out_of_reach(registry, spare) &&
           node_find(registry, spare->node)->registration.id != 0;
}

/* --- records --- */

bool leftovers_are_consistent(const struct registry *registry, const struct vm *vm, uint64_t peer)
{
    const struct vm_disk *disk = &vm->disk;

    if (!vm_disk_is_local(vm) || !vm->policy.may_migrate) {
        return disk->leftover_count == 0 && disk->spare == 0 &&
               !(vm_disk_is_local(vm) && (vm->state == VM_MIGRATING || vm->peer_complete));
    }
    for (unsigned i = 0; i < disk->leftover_count; i++) {
        const struct disk_leftover *leftover = &disk->leftovers[i];

        if (leftover != leftover_on(disk, leftover->node) || leftover->node == disk->node ||
            leftover->node >= registry->next_node) {
            return false;
        }
    }
    return (disk->spare == 0 || (leftover_on(disk, disk->spare) && vm->state != VM_RUNNING &&
                                 vm->state != VM_MIGRATING && vm->state != VM_DELETED)) &&
           (leftover_on(disk, peer) || (vm->state != VM_MIGRATING && !vm->peer_complete));
}
