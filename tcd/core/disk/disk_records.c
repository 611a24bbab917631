/*
 * The record of a disk, whether it is a boot disk or a data disk: finding it, counting it, naming
 * it in the audit log, and what has to hold of one that is restored. See disks.h.
 */
#include "tcd/core/disk/disks.h"

#include "tcd/core/audit.h"
#include "tcd/core/cluster/nodes.h"
#include "tcd/core/cluster/recovery.h"
#include "tcd/core/codec/digest.h"
#include "tcd/core/codec/fields.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/tenant/accounts.h"
#include "tcd/core/tenant/owner_lists.h"
#include "tcd/core/vm/policy_changes.h"
#include "tcd/core/vm/vms.h"

void disk_init_boot(struct vm *vm)
{
    struct disk *disk = &vm->disk;

    disk->vm = vm;
    disk->id = vm->id;
    disk->customer = vm->customer;
    disk->second_key = vm->guest.traits.second_key;
    disk->size = TAKE(vm->guest.traits.disk_size);
    if (vm_disk_lasts(vm)) {
        vm->disks[vm->disk_count++] = disk;
    }
}

bool vm_disk_lasts(const struct vm *vm)
{
    return vm->guest.traits.disk_lasts;
}

bool vm_disk_is_local(const struct vm *vm)
{
    return disk_is_local(&vm->disk);
}

bool vm_disk_is_copied(const struct vm *vm)
{
    return vm_disk_lasts(vm) ? vm_disk_is_local(vm)
                             : guest_format_has(vm->guest_version, FEATURE_EPHEMERAL_STORE);
}

unsigned vm_data_disk_count(const struct vm *vm)
{
    return vm->disk_count > 0 ? vm->disk_count - 1 : 0;
}

bool disk_is_local(const struct disk *disk)
{
    return disk->storage[0] == '\0' && (!disk->vm || vm_disk_lasts(disk->vm));
}

bool disk_is_owned_by(const struct disk *disk, const struct digest *key_id)
{
    return disk_role_of(disk, key_id) == OWNER_ADMIN;
}

uint64_t disk_generation(const struct disk *disk)
{
    return disk->is_data ? disk->generation : disk->vm->generation;
}

void disk_decide(const struct registry *registry, struct disk *disk)
{
    if (disk->is_data) {
        disk->generation = state_number_after(registry, disk->generation);
    }
}

bool disk_is_deleted(const struct disk *disk)
{
    return disk->is_data ? disk->deed.size == 0 : disk->vm->state == VM_DELETED;
}

bool disk_is_being_attached(const struct disk *disk)
{
    return disk->is_opening && !disk->vm->disk.is_opening;
}

/* --- finding --- */

struct disk *disk_find(const struct registry *registry, const struct digest *id)
{
    return table_find(&registry->disks, id);
}

const struct disk *registry_disk_next(const struct registry *registry, size_t *cursor)
{
    return table_next(&registry->disks, cursor);
}

const struct disk *registry_disk(const struct registry *registry, const struct digest *id)
{
    return disk_find(registry, id);
}

static void collect_node(const struct registry *registry, uint64_t id, struct table *nodes)
{
    struct node *node = node_find(registry, id);

    if (node && !table_find(nodes, &id)) {
        table_insert(nodes, node);
    }
}

void disks_collect_nodes(const struct registry *registry, struct table *nodes)
{
    const struct disk *disk;
    size_t cursor = 0;

    while ((disk = registry_disk_next(registry, &cursor))) {
        if (disk_is_local(disk) && (disk->is_to_erase || !disk_is_deleted(disk))) {
            collect_node(registry, disk->node, nodes);
        }
        for (unsigned i = 0; i < disk->leftover_count; i++) {
            collect_node(registry, disk->leftovers[i].node, nodes);
        }
    }
}

static struct disk *find_data_disk(const struct vm *vm, const struct digest *id)
{
    for (unsigned i = 1; i < vm->disk_count; i++) {
        if (digest_equal(&vm->disks[i]->id, id)) {
            return vm->disks[i];
        }
    }
    return NULL;
}

const struct disk *vm_disk_by_id(const struct vm *vm, const struct digest *id)
{
    return digest_is_zero(id) ? &vm->disk : find_data_disk(vm, id);
}

struct disk *disk_of_command(const struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);

    return digest_is_zero(&command->vm.disk_id) ? &vm->disk
                                                : find_data_disk(vm, &command->vm.disk_id);
}

/* --- counting --- */

/* A node that has nothing but a leftover or a detached disk may have been forgotten. */
static void count_on(const struct registry *registry, uint64_t node_id, enum counting change,
                     uint64_t size)
{
    struct node *node = node_find(registry, node_id);

    if (node) {
        node->disk_taken = change == ADDED ? node->disk_taken + size : node->disk_taken - size;
    }
}

void disk_count_files(const struct registry *registry, const struct disk *disk, uint64_t node,
                      enum counting change)
{
    if (disk_is_local(disk)) {
        count_on(registry, node, change, disk_footprint(disk));
    }
    for (unsigned i = 0; i < disk->leftover_count; i++) {
        count_on(registry, disk->leftovers[i].node, change, disk->leftovers[i].size);
    }
}

void disk_uncount(struct registry *registry, const struct disk *disk)
{
    if (!disk->is_data) {
        vm_uncount(registry, disk->vm);
    } else if (!disk_is_deleted(disk)) {
        disk_count_files(registry, disk, disk->node, REMOVED);
        account_remove_disk(registry, disk);
    } else {
        account_remove_tombstone(registry, &disk->customer, TOMBSTONE_DISK);
    }
}

void disk_count(struct registry *registry, struct disk *disk)
{
    if (!disk->is_data) {
        vm_count(registry, disk->vm);
    } else if (!disk_is_deleted(disk)) {
        disk_count_files(registry, disk, disk->node, ADDED);
        account_add_disk(registry, disk);
    } else {
        account_add_tombstone(registry, &disk->customer, TOMBSTONE_DISK);
    }
}

void disk_set_size(struct registry *registry, struct disk *disk, uint64_t size)
{
    disk_uncount(registry, disk);
    disk->size = size;
    disk_count(registry, disk);
}

/* --- the audit log --- */

void disk_audit_id(struct registry *registry, const struct disk *disk)
{
    if (disk->is_data) {
        audit_digest(registry, "disk", &disk->id);
    }
}

void disk_note_aside(struct registry *registry, const struct disk *disk)
{
    if (disk->vm) {
        vm_note_aside(registry, disk->vm);
    } else {
        audit_begin(registry);
        digest_touch_second_disk(registry, disk);
    }
    disk_audit_id(registry, disk);
}

void disk_audit_state(struct registry *registry, const struct disk_state *state)
{
    audit_number(registry, "disk-writer", state->writer);
    audit_number(registry, "disk-sequence", state->sequence);
    audit_digest(registry, "disk-chain", &state->chain);
}

void disks_audit(struct registry *registry, const struct vm *vm)
{
    for (unsigned i = 0; i < vm->disk_count; i++) {
        disk_audit_id(registry, vm->disks[i]);
        disk_audit_state(registry, &vm->disks[i]->state);
    }
}

/* --- restoring --- */

static bool boot_place_is_consistent(const struct registry *registry, const struct disk *disk,
                                     uint64_t owner)
{
    if (disk->storage[0] && !vm_may_have_migrated(disk->vm)) {
        return false;
    }
    if (disk_is_deleted(disk)) {
        return disk->node != 0 && disk->node < registry->next_node;
    }
    return disk->node == (disk_is_local(disk) ? owner : 0);
}

static bool fits_run(const struct registry *registry, const struct disk *disk)
{
    const struct vm *vm = disk->vm;
    const bool is_in_doubt = vm->state == VM_RESUMING && recovery_doubts(registry, vm);
    const bool may_be_closed = vm_has_ended(vm) || disk->is_opening || is_in_doubt ||
                               (vm->state == VM_MIGRATING && vm->reported[SIDE_SOURCE]);
    const bool may_be_opening =
        disk->is_data ? vm->state != VM_STOPPED && vm->state != VM_MIGRATING
                      : vm->state == VM_LAUNCHING || vm->state == VM_LOST || is_in_doubt;

    return (!disk->state.closed || may_be_closed) && (!disk->is_opening || may_be_opening) &&
           (!disk->found.closed || vm->state == VM_STOPPED || vm->state == VM_LOST);
}

bool disk_is_consistent(const struct registry *registry, const struct disk *disk, uint64_t owner)
{
    const uint64_t generation = disk_generation(disk);

    return disk_size_is_good(disk->size) && field_is_storage(disk->storage) &&
           (disk->is_data || boot_place_is_consistent(registry, disk, owner)) &&
           (!disk->is_to_erase || disk_is_deleted(disk)) && disk_state_is_possible(&disk->state) &&
           disk_state_is_possible(&disk->found) && disk->state.writer <= generation &&
           disk->found.writer <= (disk->found.closed ? generation : 0) &&
           (disk->vm ? fits_run(registry, disk) : !disk->is_opening && !disk->found.closed);
}
