#include "tcd/core/disk/detached_moves.h"

#include "lib/health/host_trait.h"
#include "tcd/core/audit.h"
#include "tcd/core/cluster/nodes.h"
#include "tcd/core/disk/disk_erasure.h"
#include "tcd/core/disk/disk_moves.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/disk/second_disks.h"
#include "tcd/core/vm/vms.h"

#include <inttypes.h>

static const char *destination_obstacle(const struct disk *disk, const struct node *node)
{
    if (!node || !node->in_manifest || node->standing != NODE_GOOD || !node->registration.live) {
        return "the VM's node is not in service: ask the operator to bring it back";
    }
    if (disk->hosts == DISK_HOSTS_CLOSED && !(node_traits(node) >> TRAIT_HOST_PROFILE & 1)) {
        return "the VM's node is not a closed host any more";
    }
    return NULL;
}

const char *detached_move_obstacle(const struct registry *registry, const struct disk *disk,
                                   uint64_t destination)
{
    const struct node *from = node_find(registry, disk->node),
                      *to = node_find(registry, destination);

    if (!from || !disk_is_in_reach(disk, from)) {
        return "the disk's node is not in service: ask the operator to bring it back";
    }
    if (to &&
        !(node_has(from, CAPABILITY_DETACHED_MOVES) && node_has(to, CAPABILITY_DETACHED_MOVES))) {
        return "the operator has to upgrade the nodes of the disk and of the VM first";
    }
    return destination_obstacle(disk, to);
}

static enum refusal_code check_move(struct registry *registry, const struct disk *disk,
                                    uint64_t destination)
{
    const char *obstacle = detached_move_obstacle(registry, disk, destination);
    uint64_t left;

    if (obstacle) {
        return state_refuse(registry, REFUSAL_NO_PLACEMENT, "the disk %s has to move, but %s",
                            disk->name.text, obstacle);
    }
    if (disk->destination != 0) {
        return state_refuse(registry, REFUSAL_WRONG_STATE,
                            "the disk %s is moving to the node of another VM: wait for that",
                            disk->name.text);
    }
    if (leftover_on(disk, destination)) {
        return state_refuse(registry, REFUSAL_WRONG_STATE,
                            "the VM's node has yet to erase a stale copy of the disk: try again");
    }
    left = placement_disk_space_left(node_find(registry, destination));
    if (disk_footprint(disk) > left) {
        return state_refuse(registry, REFUSAL_NO_PLACEMENT,
                            "the disk %s needs %" PRIu64
                            " MiB, and the VM's node has space for %" PRIu64 " MiB",
                            disk->name.text, disk_footprint(disk) >> 20, left >> 20);
    }
    return leftover_check_room(registry, disk);
}

enum refusal_code detached_move_request(struct registry *registry, const struct command *command)
{
    const struct vm *vm = vm_of_command(registry, command);
    struct disk *disk = table_find(&registry->second_disks, &command->vm.disk_id);

    TRY_VERDICT(second_disk_check_attach(registry, command));
    ASSERT(disk);
    if (disks_lie_together(disk, &vm->disk)) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "the disk does not have to move");
    }
    TRY_VERDICT(check_move(registry, disk, vm->disk.node));
    leftover_begin(registry, disk, vm->disk.node);
    disk->destination = vm->disk.node;
    state_text(disk->detail, sizeof disk->detail, "");
    disk_note_aside(registry, disk);
    return REFUSAL_NONE;
}

enum refusal_code detached_move_end(struct registry *registry, const struct command *command)
{
    struct disk *disk = table_find(&registry->second_disks, &command->vm.disk_id);
    const char *failure;

    if (!disk || disk->destination == 0 || disk->generation != command->vm.disk_generation) {
        return state_refuse(registry, REFUSAL_GENERATION, "that move is over");
    }
    failure = command->vm.detail[0]
                  ? command->vm.detail
                  : destination_obstacle(disk, node_find(registry, disk->destination));
    if (failure) {
        state_text(disk->detail, sizeof disk->detail, failure);
        disk_decide(registry, disk);
    } else {
        leftover_promote(registry, disk, disk->destination);
    }
    disk->destination = 0;
    disk_note_aside(registry, disk);
    audit_text(registry, "detail", failure ?: "it has arrived");
    return REFUSAL_NONE;
}
