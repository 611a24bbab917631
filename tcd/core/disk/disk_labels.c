#include "tcd/core/disk/disk_labels.h"

#include "lib/perimeter/era.h"
#include "lib/protocol/vm/guest_machine.h"
#include "tcd/core/audit.h"
#include "tcd/core/cluster/nodes.h"
#include "tcd/core/cluster/recovery.h"
#include "tcd/core/codec/fields.h"
#include "tcd/core/disk/disk_location.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/disk/pool_moves.h"
#include "tcd/core/disk/second_disks.h"
#include "tcd/core/vm/policy_changes.h"
#include "tcd/core/vm/vms.h"

#include <string.h>

/* --- making a label --- */

static void hardware_of(const struct vm *vm, struct vm_hardware *hardware)
{
    hardware->generation = vm->generation;
    hardware->vcpu_count = vm->vcpu_count;
    hardware->memory_size = vm->memory_size;
    hardware->policy_number = vm_policy_number_max(vm);
    for (unsigned i = 1; i < vm->disk_count; i++) {
        const struct disk *disk = vm->disks[i];

        if (!disk->is_opening) {
            struct disk_attachment *attachment = &hardware->disks[hardware->disk_count++];

            attachment->id = disk->id;
            attachment->slot = disk->slot;
            attachment->writer = disk->state.writer;
            memcpy(attachment->key_box, disk->key_box.data, sizeof attachment->key_box);
        }
    }
}

void disk_label_of(const struct disk *disk, struct disk_label *ret_label)
{
    *ret_label = (struct disk_label){.id = disk->id,
                                     .generation = disk_generation(disk),
                                     .size = disk->size,
                                     .state = disk->state};
    ret_label->owner_list = bytes_view(&disk->owners.list);
    memcpy(ret_label->storage, disk->storage, sizeof ret_label->storage);
    for (unsigned i = 0; i < disk->snapshots.count; i++) {
        const struct vm_snapshot *item = &disk->snapshots.items[i];

        if (item->status == SNAPSHOT_READY && !item->is_thin) {
            ret_label->snapshots[ret_label->snapshot_count++] = (struct label_snapshot){
                item->name, item->number, item->state, item->size, item->time_s};
        }
    }
    if (!disk->is_data) {
        hardware_of(disk->vm, &ret_label->hardware);
        return;
    }
    ret_label->name = disk->name;
    ret_label->customer = disk->customer;
    ret_label->second_key = disk->second_key;
    ret_label->deed = bytes_view(&disk->deed);
    ret_label->origin = bytes_view(&disk->origin);
    ret_label->may_have_discards = disk->may_have_discards;
    ret_label->needs_closed_hosts = disk->hosts == DISK_HOSTS_CLOSED;
}

/* --- what a label adds to the state --- */

static bool is_of_earlier_era(const struct registry *registry, uint64_t number)
{
    return era_of(number) < registry->perimeter.era;
}

static bool state_is_earlier(const struct registry *registry, const struct disk_state *state)
{
    return disk_state_is_possible(state) && is_of_earlier_era(registry, state->writer);
}

static bool label_is_valid(const struct registry *registry, const struct disk_label *label)
{
    for (unsigned i = 0; i < label->snapshot_count; i++) {
        const struct label_snapshot *snapshot = &label->snapshots[i];

        if (!is_of_earlier_era(registry, snapshot->number) ||
            !state_is_earlier(registry, &snapshot->state) || !disk_size_is_good(snapshot->size) ||
            snapshot->size > label->size) {
            return false;
        }
    }
    return is_of_earlier_era(registry, label->generation) && disk_size_is_good(label->size) &&
           state_is_earlier(registry, &label->state) && field_is_storage(label->storage);
}

/* A stop or a failed start ends the search for the VM, but the disk's node may come back later. */
static bool is_unused_by_vm(const struct registry *registry, const struct disk *disk)
{
    return recovery_seeks(registry, disk->vm) ||
           (registry_level(registry) >= LEVEL_DISK_LOCATION && vm_has_ended(disk->vm) &&
            disk_may_be_behind(registry, disk));
}

/* Once a disk has been used or restored in this era, the state knows more than any label. */
static bool is_untouched(const struct registry *registry, const struct disk *disk)
{
    return !disk_is_deleted(disk) && disk->snapshots.restore == 0 && disk->leftover_count == 0 &&
           is_of_earlier_era(registry, disk->state.writer) &&
           (!disk->vm || (vm_disk_lasts(disk->vm) && is_unused_by_vm(registry, disk)));
}

/* A VM's generation bounds the writers of its boot disk, so those wait for DISK_LOCATED. */
static bool has_later_writer(const struct disk *disk, const struct disk_label *label)
{
    return disk->is_data && label->state.writer > disk->state.writer;
}

static bool has_later_policy(const struct disk *disk, const struct disk_label *label)
{
    return !disk->is_data && label->hardware.policy_number > vm_policy_number_max(disk->vm);
}

bool disk_label_is_news(const struct registry *registry, const struct disk_label *label)
{
    const struct disk *disk = registry_disk(registry, &label->id);

    if (!label_is_valid(registry, label)) {
        return false;
    }
    if (!disk) {
        return second_disk_may_reappear(registry, label);
    }
    if (!is_untouched(registry, disk)) {
        return false;
    }
    for (unsigned i = 0; i < label->snapshot_count; i++) {
        if (snapshot_is_forgotten(registry, disk, &label->snapshots[i])) {
            return true;
        }
    }
    return label->size > disk->size || has_later_writer(disk, label) ||
           has_later_policy(disk, label) || pool_move_is_forgotten(registry, disk, label);
}

enum refusal_code disk_found(struct registry *registry, const struct command *command)
{
    const struct node *node = node_find_registration(registry, command->rests.registration);
    const struct disk_label *label = &command->disk_found;
    struct disk *disk = disk_find(registry, &label->id);

    if (!node->registration.live || node->standing != NODE_GOOD) {
        return state_refuse(registry, REFUSAL_NO_LEASE, "node %s", node->name.text);
    }
    if (!disk_label_is_news(registry, label)) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "the label adds nothing to the state");
    }
    if (!disk) {
        disk = second_disk_reappear(registry, label, node->id);
    }
    if (label->size > disk->size) {
        disk_set_size(registry, disk, label->size);
    }
    if (has_later_writer(disk, label)) {
        disk->state = label->state;
    }
    if (has_later_policy(disk, label)) {
        disk->vm->forgotten_policy_number = label->hardware.policy_number;
    }
    if (pool_move_is_forgotten(registry, disk, label)) {
        pool_move_recall(registry, disk, label);
    }
    disk->may_have_discards |= disk->is_data && label->may_have_discards;
    for (unsigned i = 0; i < label->snapshot_count; i++) {
        if (snapshot_is_forgotten(registry, disk, &label->snapshots[i])) {
            snapshot_recall(registry, disk, &label->snapshots[i]);
        }
    }
    disk_note_aside(registry, disk);
    disk_audit_state(registry, &disk->state);
    audit_number(registry, "disk-size", disk->size);
    audit_number(registry, "snapshots", disk->snapshots.count);
    return REFUSAL_NONE;
}

/* --- the hardware of a copy that goes on --- */

static bool hardware_has(const struct vm_hardware *hardware, const struct disk *disk)
{
    for (unsigned i = 0; i < hardware->disk_count; i++) {
        if (digest_equal(&hardware->disks[i].id, &disk->id) &&
            hardware->disks[i].slot == disk->slot) {
            return true;
        }
    }
    return false;
}

/* If a disk may not come, the node finds that the copy has other disks than the VM, and ends it. */
static bool may_attach(const struct registry *registry, const struct vm *vm,
                       const struct disk *disk, const struct disk_attachment *attachment)
{
    return disk && is_untouched(registry, disk) && attachment->writer >= disk->state.writer &&
           second_disk_may_count_for(registry, disk, vm) &&
           strcmp(disk->storage, vm->disk.storage) == 0 &&
           !second_disks_have_slot(vm, attachment->slot) &&
           !second_disks_have_name(vm, disk->name.text);
}

void vm_hardware_adopt(struct registry *registry, struct vm *vm, const struct vm_hardware *hardware,
                       uint64_t known_generation)
{
    if (!vm_disk_lasts(vm) || hardware->generation < known_generation ||
        !is_of_earlier_era(registry, hardware->generation)) {
        return;
    }
    /* A VM is resized, or loses a disk, only while it is stopped, which takes a generation. */
    if (hardware->generation > known_generation) {
        for (unsigned i = vm->disk_count; i-- > 1;) {
            if (!hardware_has(hardware, vm->disks[i])) {
                second_disk_detach_as_effect(registry, vm->disks[i],
                                             "its VM ran without it when the coordinator was "
                                             "recovered");
            }
        }
        if (guest_size_is_served(hardware->vcpu_count, hardware->memory_size)) {
            vm_set_size(registry, vm, hardware->vcpu_count, hardware->memory_size);
        }
    }
    for (unsigned i = 0; i < hardware->disk_count; i++) {
        const struct disk_attachment *attachment = &hardware->disks[i];
        struct disk *disk = table_find(&registry->second_disks, &attachment->id);

        if (may_attach(registry, vm, disk, attachment)) {
            second_disk_reattach(registry, disk, vm, attachment);
        }
    }
}
