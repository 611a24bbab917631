#include "tcd/core/disk/disk_erasure.h"

#include "tcd/core/cluster/nodes.h"
#include "tcd/core/codec/level.h"
#include "tcd/core/disk/disk_heirs.h"
#include "tcd/core/disk/disk_moves.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/vm/vms.h"

#include <string.h>

bool disk_may_ever_be_reached(const struct disk *disk, const struct node *node)
{
    return node->in_manifest && node->standing != NODE_REVOKED &&
           (disk_is_local(disk) ? node->id == disk->node
                                : strcmp(node->host.storage, disk->storage) == 0);
}

bool disk_is_in_reach(const struct disk *disk, const struct node *node)
{
    const enum storage_role role = disk_is_local(disk) ? STORAGE_LOCAL : STORAGE_SHARED;

    return disk_may_ever_be_reached(disk, node) && node->standing == NODE_GOOD &&
           node->registration.live && (node->host.unmarked & 1U << role) == 0 &&
           (!disk->is_data || node_has(node, CAPABILITY_DATA_DISKS));
}

const struct node *disk_find_node(const struct registry *registry, const struct disk *disk,
                                  uint64_t preferred,
                                  bool (*fits)(const struct disk *, const struct node *))
{
    const struct node *node = node_find(registry, preferred);
    size_t cursor = 0;

    if (node && fits(disk, node)) {
        return node;
    }
    while (!disk_is_local(disk) && (node = registry_node_next(registry, &cursor))) {
        if (fits(disk, node)) {
            return node;
        }
    }
    return NULL;
}

static bool would_erase(const struct disk *disk, const struct node *node)
{
    return disk_may_ever_be_reached(disk, node) && !node_has(node, CAPABILITY_KEEPS_DELETED_FILES);
}

bool disk_can_be_kept(const struct registry *registry, const struct disk *disk)
{
    if (disk_is_local(disk) && !node_find(registry, disk->node)) {
        return false;
    }
    return registry_level(registry) >= LEVEL_DISK_RESCUE && !disk_is_deleted(disk) &&
           disk->state.writer != 0 && !disk_find_node(registry, disk, disk->node, would_erase);
}

void disk_delete(struct vm *vm, bool keeps_files)
{
    if (vm_disk_lasts(vm)) {
        vm->disk.node = vm->owner.node;
        vm->disk.is_to_erase = true;
        vm->disk.keeps_files = keeps_files;
    }
}

/* The node that had the VM last, before any other. */
const struct node *disk_eraser(const struct registry *registry, const struct disk *disk)
{
    return disk->is_to_erase ? disk_find_node(registry, disk, disk->node, disk_is_in_reach) : NULL;
}

bool disk_awaits_erasure(const struct registry *registry, const struct disk *disk)
{
    const bool has_heir =
        disk_is_local(disk) && node_heir(registry, node_find(registry, disk->node));

    return (disk->is_to_erase &&
            (has_heir || disk_find_node(registry, disk, disk->node, disk_may_ever_be_reached))) ||
           leftovers_await_erasure(registry, disk);
}

static enum refusal_code take_erasure(struct registry *registry, struct disk *disk,
                                      const struct command *command)
{
    const struct node *node = node_find_registration(registry, command->rests.registration);

    if (leftover_on(disk, node->id)) {
        return leftover_erased(registry, disk, node);
    }
    if (!disk->is_to_erase) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "no files of it are to be erased there");
    }
    if (!disk_is_in_reach(disk, node)) {
        return state_refuse(registry, REFUSAL_REGISTRATION, "node %s is not to erase them",
                            node->name.text);
    }
    disk->is_to_erase = false;
    disk_note_aside(registry, disk);
    return REFUSAL_NONE;
}

enum refusal_code disk_erased(struct registry *registry, const struct command *command)
{
    return take_erasure(registry, &vm_of_command(registry, command)->disk, command);
}

enum refusal_code second_disk_erased(struct registry *registry, const struct command *command)
{
    struct disk *disk = table_find(&registry->second_disks, &command->vm.disk_id);

    if (!disk) {
        return state_refuse(registry, REFUSAL_NOT_FOUND, "no such disk");
    }
    if (disk->generation != command->vm.disk_generation) {
        return state_refuse(registry, REFUSAL_GENERATION, "those were its files of before");
    }
    return take_erasure(registry, disk, command);
}
