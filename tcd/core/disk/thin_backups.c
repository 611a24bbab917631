#include "tcd/core/disk/thin_backups.h"

#include "tcd/core/disk/vm_backups.h"

bool thin_backups_choose(const struct registry *registry, struct vm *vm)
{
    const struct node *node = vm_backups_node(registry, vm);

    if (TAKE(vm->backups.needs_copies) || !node_has(node, CAPABILITY_THIN_SNAPSHOTS)) {
        return false;
    }
    /* In a shared directory, the node that takes the snapshots must be the one that reads them. */
    return vm_disk_is_local(vm) ||
           (node->id == vm->owner.node && !node_has(node, CAPABILITY_CEPH_POOL));
}

/* A lost VM may have been read in place as a stopped one, and still turn out to be alive. */
void thin_backups_note_decision(struct vm *vm, enum vm_state state)
{
    if (state == VM_LAUNCHING || state == VM_MIGRATING ||
        (state == VM_RESUMING && vm_has_ended(vm))) {
        thin_backups_interrupt(vm);
    }
}

void thin_backups_interrupt(struct vm *vm)
{
    const struct attempt_disks disks = vm_backups_disks(vm);

    for (unsigned i = 0; i < disks.count; i++) {
        if (disks.at[i].snapshot->is_thin && disks.at[i].snapshot->status == SNAPSHOT_READY) {
            vm->backups.attempt.is_interrupted = vm->backups.needs_copies = true;
        }
    }
}
