#include "tcd/core/disk/disk_heirs.h"

#include "tcd/core/audit.h"
#include "tcd/core/cluster/nodes.h"
#include "tcd/core/cluster/recovery.h"
#include "tcd/core/disk/disk_moves.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/vm/vms.h"

#include <string.h>

bool registry_has_former_nodes(const struct registry *registry)
{
    return registry->nodes.count > registry->nodes_by_name.count;
}

const struct node *node_heir(const struct registry *registry, const struct node *former)
{
    return former && !former->in_manifest && registry->level >= LEVEL_DISK_RESCUE
               ? table_find(&registry->nodes_by_name, &former->name)
               : NULL;
}

/* The heir of this node, once the former node's lease is over and the heir has one. */
static const struct node *ready_heir(const struct registry *registry, uint64_t node)
{
    const struct node *former = node_find(registry, node), *heir = node_heir(registry, former);

    return heir && !former->registration.live && heir->registration.live &&
                   heir->standing == NODE_GOOD
               ? heir
               : NULL;
}

/* --- what can be inherited --- */

static bool may_still_be_written(const struct registry *registry, const struct disk *disk)
{
    const struct vm *vm = disk->vm;

    /* A detached disk has its own hold, which goes with it. */
    return vm &&
           (!vm_has_ended(vm) || registry_now(registry).steady_s < vm->guest.cards_held_until_s);
}

/* The heir may hold another copy from a migration, and only an owner chooses between the two. */
static bool heir_has_copy(const struct disk *disk, const struct node *heir)
{
    for (unsigned i = 0; disk->vm && i < disk->vm->disk_count; i++) {
        if (leftover_on(disk->vm->disks[i], heir->id)) {
            return true;
        }
    }
    return leftover_on(disk, heir->id) || (disk->vm && disk->vm->peer.node == heir->id);
}

static const struct node *heir_of_files(const struct registry *registry, const struct disk *disk)
{
    const struct node *heir = ready_heir(registry, disk->node);

    return heir && (disk->is_to_erase || !disk_is_deleted(disk)) &&
                   !may_still_be_written(registry, disk) && !heir_has_copy(disk, heir)
               ? heir
               : NULL;
}

static const struct node *heir_of_leftovers(const struct registry *registry,
                                            const struct disk *disk)
{
    const struct node *heir = NULL;

    for (unsigned i = 0; !heir && i < disk->leftover_count; i++) {
        heir = ready_heir(registry, disk->leftovers[i].node);
    }
    return heir;
}

/* A migration that is not settled may still need the other node's copy of the VM. */
static bool is_undecided(const struct registry *registry, const struct vm *vm)
{
    return vm->state == VM_MIGRATING || vm->state == VM_RESUMING || recovery_doubts(registry, vm);
}

const struct node *disk_heir(const struct registry *registry, const struct disk *disk)
{
    const struct vm *vm = disk->vm;
    const struct node *heir;

    if (!disk_is_local(disk) || disk->destination != 0 ||
        (vm && (disk->is_data || is_undecided(registry, vm)))) {
        return NULL;
    }
    heir = heir_of_files(registry, disk);
    if (!vm) {
        return heir ? heir : heir_of_leftovers(registry, disk);
    }
    for (unsigned i = 0; !heir && i < vm->disk_count; i++) {
        heir = heir_of_leftovers(registry, vm->disks[i]);
    }
    return heir;
}

/* --- inheriting --- */

static void inherit_leftovers(struct registry *registry, struct disk *disk, const struct node *heir)
{
    for (unsigned i = disk->leftover_count; i-- > 0;) {
        if (ready_heir(registry, disk->leftovers[i].node) == heir) {
            /* The heir has one directory for this disk, whichever records lead to it. */
            const bool is_redundant = disk->node == heir->id || leftover_on(disk, heir->id) ||
                                      node_heir(registry, node_find(registry, disk->node)) == heir;

            leftover_relocate(registry, disk, &disk->leftovers[i], is_redundant ? 0 : heir->id);
        }
    }
}

static void inherit_disk(struct registry *registry, struct disk *disk, const struct node *heir,
                         bool has_files)
{
    if (has_files) {
        disk_uncount(registry, disk);
        disk->node = heir->id;
        disk_count(registry, disk);
    }
    inherit_leftovers(registry, disk, heir);
}

static void inherit_vm(struct registry *registry, struct vm *vm, const struct node *heir)
{
    /* A copy that a recovery seeks may be on the heir, which then has to readopt it. */
    const uint64_t registration =
        recovery_seeks(registry, vm) ? vm->owner.registration : heir->registration.id;

    vm_set_owner(registry, vm, (struct vm_place){heir->id, registration});
    /* Its policy ended it with the former node, so it does not start by itself. */
    vm->lost_with_node &= vm->policy.on_quarantine != ON_QUARANTINE_STOP;
}

static void inherit_disks(struct registry *registry, struct vm *vm, const struct node *heir,
                          bool has_files)
{
    ASSERT(heir);
    if (has_files && vm->state != VM_DELETED) {
        inherit_vm(registry, vm, heir);
    }
    /* The memory of a migration's losing copy has gone with the former node. */
    if (ready_heir(registry, vm->peer.node) == heir) {
        vm_set_peer(registry, vm, (struct vm_place){0});
        vm->peer_complete = false;
        memset(vm->peer_pseudonym, 0, sizeof vm->peer_pseudonym);
    }
    for (unsigned i = 0; i < vm->disk_count; i++) {
        inherit_disk(registry, vm->disks[i], heir, has_files);
    }
}

enum refusal_code disk_inherit(struct registry *registry, const struct command *command)
{
    const struct node *heir = node_find_registration(registry, command->rests.registration);
    struct disk *disk = disk_find(registry, &command->vm.disk_id);
    bool has_files;

    ASSERT(heir);
    if (!disk || disk_heir(registry, disk) != heir) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "the node inherits none of its files");
    }
    has_files = heir_of_files(registry, disk) == heir;
    if (disk->vm) {
        inherit_disks(registry, disk->vm, heir, has_files);
    } else {
        inherit_disk(registry, disk, heir, has_files);
    }
    disk_note_aside(registry, disk);
    audit_text(registry, "files", has_files ? "disk" : "leftover");
    return REFUSAL_NONE;
}
