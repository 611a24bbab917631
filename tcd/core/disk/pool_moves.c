#include "tcd/core/disk/pool_moves.h"

#include "lib/base/fields.h"
#include "tcd/core/audit.h"
#include "tcd/core/cluster/nodes.h"
#include "tcd/core/cluster/recovery.h"
#include "tcd/core/codec/level.h"
#include "tcd/core/disk/disk_erasure.h"
#include "tcd/core/disk/disk_location.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/disk/second_disks.h"
#include "tcd/core/disk/thin_backups.h"
#include "tcd/core/vm/policy_changes.h"
#include "tcd/core/vm/vms.h"

static const char *disk_obstacle(const struct disk *disk)
{
    if (disk->leftover_count > 0) {
        return "a node has yet to erase a stale copy of its disks: try again later";
    }
    if (snapshot_wanted(disk)) {
        return "a snapshot of its disks is being taken: try again later";
    }
    return disk->found.closed ? "its last start refused a disk: see `tccpctl vm disk list`" : NULL;
}

const char *pool_move_obstacle(const struct registry *registry, const struct vm *vm)
{
    const struct node *node = node_find(registry, vm->disk.node);
    const char *obstacle = NULL;

    if (vm->state != VM_STOPPED || recovery_doubts(registry, vm)) {
        return "it is not stopped: use `tccpctl vm stop` or `vm suspend` first";
    }
    if (!vm->policy.may_migrate) {
        return "its policy forbids other nodes: allow them with --may-migrate of `tccpctl vm "
               "policy set`";
    }
    if (!node || !disk_is_in_reach(&vm->disk, node)) {
        return "its node is not in service: ask the operator to bring it back";
    }
    if (!node->host.storage[0] || !node_has(node, CAPABILITY_POOL_MOVES)) {
        return "its node has no Ceph pool: ask the operator for one";
    }
    for (unsigned i = 0; i < vm->disk_count && !obstacle; i++) {
        obstacle = disk_obstacle(vm->disks[i]);
    }
    return obstacle;
}

static void number_hash(struct sha256 *hash, uint64_t number)
{
    uint8_t bytes[sizeof number];

    (void)big_endian_put(bytes, sizeof bytes, number);
    sha256_update(hash, VIEW_OF_ARRAY(bytes));
}

uint64_t pool_move_number(const struct registry *registry, const struct vm *vm)
{
    const struct node *node = node_find(registry, vm->disk.node);
    struct sha256 hash;
    struct digest digest;
    struct reader reader;

    sha256_init(&hash);
    number_hash(&hash, vm->generation);
    for (unsigned i = 0; i < vm->disk_count; i++) {
        const struct disk_order order = disk_order_of(vm->disks[i]);

        sha256_update(&hash, digest_view(&vm->disks[i]->id));
        sha256_update(&hash, digest_view(&order.state.chain));
        number_hash(&hash, disk_generation(vm->disks[i]));
        number_hash(&hash, order.snapshot_count);
        for (unsigned k = 0; k < order.snapshot_count; k++) {
            number_hash(&hash, order.snapshots[k]);
        }
    }
    sha256_update(&hash, view_string(node ? node->host.storage : ""));
    digest = sha256_final(&hash);
    reader = reader_of(digest_view(&digest));
    return reader_u64(&reader) | 1;
}

static void disk_move_to_storage(struct registry *registry, struct disk *disk, const char *storage)
{
    disk_uncount(registry, disk);
    disk->node = 0;
    state_text(disk->storage, sizeof disk->storage, storage);
    disk_count(registry, disk);
}

enum refusal_code pool_move_apply(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);
    const char *obstacle, *storage;

    TRY_VERDICT(disks_check_owner(registry, vm, command));
    obstacle = vm_disk_is_local(vm) ? pool_move_obstacle(registry, vm) : "its disks are not local";
    if (obstacle) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "%s", obstacle);
    }
    if (command->vm.move_number != pool_move_number(registry, vm)) {
        return state_refuse(registry, REFUSAL_GENERATION, "its disks have changed since the copy");
    }
    thin_backups_interrupt(vm);
    storage = node_find(registry, vm->disk.node)->host.storage;
    for (unsigned i = 0; i < vm->disk_count; i++) {
        disk_move_to_storage(registry, vm->disks[i], storage);
    }
    vm_note_aside(registry, vm);
    disks_audit(registry, vm);
    return REFUSAL_NONE;
}

/* --- after a recovery --- */

/* No disk ever leaves a shared storage. An attached data disk follows its VM's label. */
bool pool_move_is_forgotten(const struct registry *registry, const struct disk *disk,
                            const struct disk_label *label)
{
    return registry_level(registry) >= LEVEL_POOL_MOVES && label->storage[0] &&
           disk_is_local(disk) && label->state.writer >= disk->state.writer &&
           (disk->is_data ? !disk->vm
                          : vm_may_have_migrated(disk->vm) || label->hardware.policy_number > 0);
}

static bool label_has_disk(const struct disk_label *label, const struct disk *disk)
{
    for (unsigned i = 0; i < label->hardware.disk_count; i++) {
        if (digest_equal(&label->hardware.disks[i].id, &disk->id)) {
            return true;
        }
    }
    return false;
}

void pool_move_recall(struct registry *registry, struct disk *disk, const struct disk_label *label)
{
    struct vm *vm = disk->vm;

    for (unsigned i = vm ? vm->disk_count : 0; i-- > 1;) {
        if (label_has_disk(label, vm->disks[i]) && vm->disks[i]->leftover_count == 0) {
            disk_move_to_storage(registry, vm->disks[i], label->storage);
        } else {
            disk_leave_vm(registry, vm->disks[i]);
        }
    }
    disk_move_to_storage(registry, disk, label->storage);
}
