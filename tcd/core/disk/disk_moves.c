#include "tcd/core/disk/disk_moves.h"

#include "tcd/core/audit.h"
#include "tcd/core/cluster/nodes.h"
#include "tcd/core/codec/digest.h"
#include "tcd/core/disk/disk_heirs.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/vm/policy_changes.h"
#include "tcd/core/vm/vms.h"

#include <string.h>

const struct disk_leftover *leftover_on(const struct disk *disk, uint64_t node)
{
    for (unsigned i = 0; i < disk->leftover_count; i++) {
        if (disk->leftovers[i].node == node) {
            return &disk->leftovers[i];
        }
    }
    return NULL;
}

static void leftover_remove(struct disk *disk, const struct disk_leftover *leftover)
{
    for (size_t i = (size_t)(leftover - disk->leftovers) + 1; i < disk->leftover_count; i++) {
        disk->leftovers[i - 1] = disk->leftovers[i];
    }
    disk->leftovers[--disk->leftover_count] = (struct disk_leftover){0};
}

static void leftover_add(const struct registry *registry, struct disk *disk, uint64_t node)
{
    ASSERT(disk->leftover_count < DISK_LEFTOVER_COUNT_MAX);
    disk->leftovers[disk->leftover_count++] = (struct disk_leftover){
        .node = node,
        .size = disk_footprint(disk),
        .generation = registry_level(registry) >= LEVEL_LEFTOVER_AGES ? disk_generation(disk) : 0};
}

/* --- erasing --- */

static bool is_out_of_reach(const struct registry *registry, const struct disk_leftover *leftover)
{
    const struct node *node = node_find(registry, leftover->node);

    return !node || !node->in_manifest || node->standing == NODE_REVOKED;
}

/* While the node has a copy of the VM, that may be being filled, or be decided to run. */
const struct node *leftover_eraser(const struct registry *registry, const struct disk *disk,
                                   const struct disk_leftover *leftover)
{
    const struct node *node = node_find(registry, leftover->node);

    if ((disk->vm && leftover->node == disk->vm->peer.node) || leftover->node == disk->spare ||
        leftover->node == disk->destination || is_out_of_reach(registry, leftover)) {
        return NULL;
    }
    return node->standing == NODE_GOOD && node->registration.live ? node : NULL;
}

bool leftovers_await_erasure(const struct registry *registry, const struct disk *disk)
{
    for (unsigned i = 0; i < disk->leftover_count; i++) {
        if (!is_out_of_reach(registry, &disk->leftovers[i]) ||
            node_heir(registry, node_find(registry, disk->leftovers[i].node))) {
            return true;
        }
    }
    return false;
}

enum refusal_code leftover_erased(struct registry *registry, struct disk *disk,
                                  const struct node *node)
{
    const struct disk_leftover *leftover = leftover_on(disk, node->id);

    if (!leftover_eraser(registry, disk, leftover)) {
        return state_refuse(registry, REFUSAL_REGISTRATION, "node %s is not to erase them",
                            node->name.text);
    }
    disk_uncount(registry, disk);
    leftover_remove(disk, leftover);
    disk_count(registry, disk);
    disk_note_aside(registry, disk);
    audit_text(registry, "files", "leftover");
    return REFUSAL_NONE;
}

void leftover_relocate(struct registry *registry, struct disk *disk, struct disk_leftover *leftover,
                       uint64_t node)
{
    if (disk->spare == leftover->node && node == 0) {
        /* All disks of a VM go back together, so none of them can any more. */
        disk_move_settle(disk->vm);
        disk->vm->disk.found = (struct disk_state){0};
    } else if (disk->spare == leftover->node) {
        disk->spare = node;
    }
    disk_uncount(registry, disk);
    if (node == 0) {
        leftover_remove(disk, leftover);
    } else {
        leftover->node = node;
    }
    disk_count(registry, disk);
}

void leftovers_forget(struct registry *registry, struct disk *disk)
{
    if (disk->spare != 0) {
        disk->found = (struct disk_state){0};
    }
    disk_uncount(registry, disk);
    memset(disk->leftovers, 0, sizeof disk->leftovers);
    disk->leftover_count = 0;
    disk->destination = 0;
    disk->spare = 0;
    disk_count(registry, disk);
}

/* --- moving --- */

static const struct disk_leftover *find_out_of_reach(const struct registry *registry,
                                                     const struct disk *disk)
{
    for (unsigned i = 0; i < disk->leftover_count; i++) {
        if (is_out_of_reach(registry, &disk->leftovers[i])) {
            return &disk->leftovers[i];
        }
    }
    return NULL;
}

bool leftover_has_room(const struct registry *registry, const struct disk *disk)
{
    return disk->leftover_count < DISK_LEFTOVER_COUNT_MAX || find_out_of_reach(registry, disk);
}

enum refusal_code leftover_check_room(struct registry *registry, const struct disk *disk)
{
    if (!leftover_has_room(registry, disk)) {
        return state_refuse(registry, REFUSAL_LIMIT,
                            "%d nodes have yet to erase what they have of its disk",
                            DISK_LEFTOVER_COUNT_MAX);
    }
    return REFUSAL_NONE;
}

void leftover_begin(struct registry *registry, struct disk *disk, uint64_t destination)
{
    disk_uncount(registry, disk);
    if (disk->leftover_count == DISK_LEFTOVER_COUNT_MAX) {
        leftover_remove(disk, find_out_of_reach(registry, disk));
    }
    leftover_add(registry, disk, destination);
    disk_count(registry, disk);
    disk_decide(registry, disk);
}

void leftover_promote(struct registry *registry, struct disk *disk, uint64_t destination)
{
    const struct disk_leftover *leftover = leftover_on(disk, destination);

    ASSERT(leftover);
    disk_uncount(registry, disk);
    leftover_remove(disk, leftover);
    leftover_add(registry, disk, disk->node);
    disk->node = destination;
    disk_count(registry, disk);
    disk_decide(registry, disk);
    snapshots_litter(disk);
}

enum refusal_code disk_move_check(struct registry *registry, const struct vm *vm)
{
    for (unsigned i = 0; i < vm->disk_count; i++) {
        TRY_VERDICT(leftover_check_room(registry, vm->disks[i]));
    }
    return REFUSAL_NONE;
}

void disk_move_begin(struct registry *registry, struct vm *vm, const struct node *destination)
{
    for (unsigned i = 0; vm_disk_is_local(vm) && i < vm->disk_count; i++) {
        leftover_begin(registry, vm->disks[i], destination->id);
    }
}

void disk_move_to_owner(struct registry *registry, struct vm *vm)
{
    for (unsigned i = 0; vm_disk_is_local(vm) && i < vm->disk_count; i++) {
        vm->disks[i]->spare = vm->disks[i]->node;
        leftover_promote(registry, vm->disks[i], vm->owner.node);
    }
}

void disk_move_settle(struct vm *vm)
{
    for (unsigned i = 0; i < vm->disk_count; i++) {
        vm->disks[i]->spare = 0;
    }
}

/* --- going back --- */

/* While there is a spare no write was heard of, so it is in the remembered state. Whatever else a
 * start may have found is older than that. */
void disk_offer_spare(struct vm *vm)
{
    if (vm->disk.spare != 0) {
        for (unsigned i = 0; i < vm->disk_count; i++) {
            vm->disks[i]->found = (struct disk_state){0};
        }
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
    vm_explain(vm, "its disk is the copy that its last migration left behind");
    vm_decide_stopped(registry, vm);
    vm->disk.found = (struct disk_state){0};
    disks_audit(registry, vm);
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

bool leftovers_are_consistent(const struct registry *registry, const struct disk *disk,
                              uint64_t peer)
{
    const struct vm *vm = disk->vm;
    const bool has_two_copies = vm && (vm->state == VM_MIGRATING || vm->peer_complete);

    if (disk->destination != 0 &&
        (vm || disk_is_deleted(disk) || !leftover_on(disk, disk->destination))) {
        return false;
    }
    /* A data disk may have moved with an earlier VM. */
    if (!disk_is_local(disk) || (!disk->is_data && !vm_may_have_migrated(vm))) {
        return disk->leftover_count == 0 && disk->spare == 0 &&
               !(disk_is_local(disk) && has_two_copies);
    }
    for (unsigned i = 0; i < disk->leftover_count; i++) {
        const struct disk_leftover *leftover = &disk->leftovers[i];

        if (leftover != leftover_on(disk, leftover->node) || leftover->node == disk->node ||
            leftover->node >= registry->next_node) {
            return false;
        }
    }
    return (disk->spare == 0 || (leftover_on(disk, disk->spare) && vm && vm->state != VM_RUNNING &&
                                 vm->state != VM_MIGRATING && vm->state != VM_DELETED)) &&
           (leftover_on(disk, peer) || !has_two_copies);
}
