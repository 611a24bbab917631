#include "tcd/core/disk/disk_location.h"

#include "tcd/core/audit.h"
#include "tcd/core/cluster/nodes.h"
#include "tcd/core/cluster/recovery.h"
#include "tcd/core/codec/digest.h"
#include "tcd/core/disk/disk_labels.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/disk/second_disks.h"
#include "tcd/core/vm/suspension.h"
#include "tcd/core/vm/vms.h"

#include <string.h>

bool disk_needs_closed_hosts(const struct disk *disk)
{
    return disk->is_data ? disk->hosts == DISK_HOSTS_CLOSED
                         : launch_policy_needs_closed_hosts(&disk->vm->policy);
}

bool node_is_credible(const struct node *node, bool needs_closed_hosts)
{
    return !needs_closed_hosts || (node_traits(node) >> TRAIT_HOST_PROFILE & 1);
}

static bool is_earlier(const struct registry *registry, uint64_t number)
{
    return era_of(number) < registry->perimeter.era;
}

bool disk_may_be_behind(const struct registry *registry, const struct disk *disk)
{
    const struct vm *vm = disk->vm;

    return is_earlier(registry, disk->state.writer) && !disk_is_deleted(disk) &&
           disk->leftover_count == 0 &&
           (!vm || (vm_disk_lasts(vm) && is_earlier(registry, vm->granted_generation)));
}

bool disk_is_at_rest(const struct registry *registry, const struct disk *disk)
{
    return !disk->vm || (vm_has_ended(disk->vm) && !recovery_doubts(registry, disk->vm));
}

static bool is_elsewhere(const struct disk *disk, const struct node *node)
{
    return disk_is_local(disk) && disk->node != node->id;
}

/* A restore that an owner has asked for since the recovery stands. */
static bool has_later_writer(const struct disk *disk, const struct disk_location *location)
{
    return location->state.writer > disk->state.writer && disk->snapshots.restore == 0;
}

/* The run that the state knows of may have ended in a suspension. */
static bool is_of_last_run(const struct vm *vm, const struct disk_location *location)
{
    return location->state.writer == vm->disk.state.writer && !location->state.closed &&
           !vm->disk.state.closed && vm->suspension.phase == SUSPENSION_DISCARDED;
}

static bool boot_location_is_news(const struct registry *registry, const struct vm *vm,
                                  const struct node *node, const struct disk_location *location)
{
    const bool moves = is_elsewhere(&vm->disk, node);
    const bool is_later = location->state.writer > vm->disk.state.writer;

    if (moves && !vm->policy.may_migrate && vm->forgotten_policy_number == 0) {
        return false;
    }
    if (location->state.writer == 0) {
        return moves;
    }
    /* A start has examined the files on this node, and their owner decides on them. */
    if (!recovery_seeks(registry, vm)) {
        return moves && is_later;
    }
    if (location->hardware.generation < (vm->missed_generation ?: vm->generation)) {
        return false;
    }
    return moves ? is_later : has_later_writer(&vm->disk, location) || is_of_last_run(vm, location);
}

bool disk_location_is_news(const struct registry *registry, const struct disk *disk,
                           const struct node *node, const struct disk_location *location)
{
    if (!disk_may_be_behind(registry, disk) ||
        !node_is_credible(node, disk_needs_closed_hosts(disk)) ||
        !disk_state_is_possible(&location->state) ||
        !is_earlier(registry, location->state.writer) ||
        !is_earlier(registry, location->hardware.generation)) {
        return false;
    }
    /* DISK_FOUND may already have taken a data disk's writer from the same label. */
    return disk->is_data
               ? is_elsewhere(disk, node) &&
                     (location->state.writer == 0 || location->state.writer >= disk->state.writer)
               : boot_location_is_news(registry, disk->vm, node, location);
}

/* --- applying --- */

static void disk_place(struct registry *registry, struct disk *disk, uint64_t node)
{
    if (disk->node != node) {
        snapshot_give_up_in_doubt(registry, disk, "the disk was found on another node");
        disk_uncount(registry, disk);
        disk->node = node;
        disk_count(registry, disk);
        disk->found = (struct disk_state){0};
    }
}

/* Losing a disk in this way must not end the search for the VM's own newest files. */
void disk_leave_vm(struct registry *registry, struct disk *disk)
{
    struct vm *vm = disk->vm;
    const uint64_t missed_generation = vm->missed_generation;

    if (suspension_is_saved(vm)) {
        suspension_discard(vm);
    }
    second_disk_detach_as_effect(
        registry, disk, "after the coordinator's recovery, it was found apart from its VM");
    vm->missed_generation = missed_generation;
    digest_touch_vm(registry, vm);
}

static void vm_place(struct registry *registry, struct vm *vm, const struct node *node)
{
    /* A running copy that turns up on this node has to be readopted. */
    const uint64_t registration =
        recovery_seeks(registry, vm) ? vm->owner.registration : node->registration.id;

    vm_set_owner(registry, vm, (struct vm_place){node->id, registration});
    if (vm->peer.node == node->id) {
        vm_set_peer(registry, vm, (struct vm_place){0});
        vm->peer_complete = false;
        memset(vm->peer_pseudonym, 0, sizeof vm->peer_pseudonym);
    }
}

static void vm_follow(struct registry *registry, struct vm *vm, const struct node *node,
                      const struct disk_location *location)
{
    const uint64_t missed_generation = vm->missed_generation;
    const struct vm_hardware *hardware = &location->hardware;

    if (location->state.writer != 0 && vm->disk.snapshots.restore == 0) {
        /* A running VM's label is made for each grant. A closed disk's was made later, and then
         * the writer's first grant is the only one that is known. */
        suspension_expect(registry, vm,
                          location->state.closed ? location->state.writer : hardware->generation);
        vm_hardware_adopt(registry, vm, hardware, missed_generation ?: hardware->generation);
        vm->missed_generation = missed_generation;
    }
    if (is_elsewhere(&vm->disk, node)) {
        vm_place(registry, vm, node);
    }
    for (unsigned i = vm->disk_count; i-- > 0;) {
        struct disk *disk = vm->disks[i];

        if (disk->is_data && is_elsewhere(disk, node) && !disk_may_be_behind(registry, disk)) {
            disk_leave_vm(registry, disk);
        } else if (disk_is_local(disk)) {
            disk_place(registry, disk, node->id);
        }
        disk->is_opening = false;
    }
    if (!suspension_is_saved(vm)) {
        vm_explain(vm,
                   "it was not running after the coordinator's recovery, and its disk was found");
    }
}

enum refusal_code disk_location_apply(struct registry *registry, const struct command *command)
{
    const struct node *node = node_find_registration(registry, command->rests.registration);
    const struct disk_location *location = &command->disk_located;
    struct disk *disk = disk_find(registry, &location->id);

    if (!node->registration.live || node->standing != NODE_GOOD) {
        return state_refuse(registry, REFUSAL_NO_LEASE, "node %s", node->name.text);
    }
    if (!disk || !disk_is_at_rest(registry, disk) ||
        !disk_location_is_news(registry, disk, node, location)) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "the disk does not follow these files");
    }
    if (has_later_writer(disk, location)) {
        snapshot_give_up_in_doubt(registry, disk, "a later state of the disk was found");
        disk->state = location->state;
    }
    if (!disk->is_data) {
        vm_follow(registry, disk->vm, node, location);
    } else {
        if (disk->vm) {
            disk_leave_vm(registry, disk);
        }
        disk_place(registry, disk, node->id);
    }
    disk_note_aside(registry, disk);
    disk_audit_state(registry, &disk->state);
    return REFUSAL_NONE;
}
