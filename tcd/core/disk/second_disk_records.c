/*
 * The records of data disks: finding them, what nodes are told of them, and what has to hold of
 * one that is restored. See second_disks.h.
 */
#include "tcd/core/disk/second_disks.h"

#include "lib/perimeter/era.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/state.h"
#include "tcd/core/tenant/accounts.h"
#include "tcd/core/tenant/owner_lists.h"

#include <stdlib.h>
#include <string.h>

_Static_assert((int)CORE_KEY_BOX_SIZE == (int)DISK_KEY_BOX_SIZE &&
                   (int)CORE_DEED_SIZE_MAX == (int)DISK_DEED_SIZE_MAX &&
                   (int)CORE_ORIGIN_SIZE_MAX == (int)DISK_ORIGIN_SIZE_MAX,
               "the state keeps what owners send");

const struct disk *registry_second_disk_next(const struct registry *registry, size_t *cursor)
{
    return table_next(&registry->second_disks, cursor);
}

const struct disk *registry_second_disk(const struct registry *registry, const struct digest *id)
{
    return table_find(&registry->second_disks, id);
}

const struct disk *registry_second_disk_by_name(const struct registry *registry,
                                                const struct digest *customer, const char *name)
{
    struct owned_name key = {.customer = *customer};

    return state_name(name, &key.name) ? table_find(&registry->second_disks_by_name, &key) : NULL;
}

bool second_disk_reserves_name(const struct disk *disk)
{
    return !disk_is_deleted(disk) && disk->origin.size == 0 && !disk->shares_name;
}

bool disks_lie_together(const struct disk *one, const struct disk *other)
{
    return one->node == other->node && strcmp(one->storage, other->storage) == 0;
}

struct second_disk_order second_disk_order_of(const struct disk *disk)
{
    struct second_disk_order order = {.id = disk->id,
                                      .slot = disk->slot,
                                      .order = disk_order_of(disk),
                                      .opening = disk->is_opening ? disk->generation : 0,
                                      .closing =
                                          disk_is_being_detached(disk) ? disk->generation : 0,
                                      .closing_grace_ms = disk->detach_grace_ms,
                                      .origin_size = disk->origin.size};

    memcpy(order.name, disk->name.text, SECOND_DISK_NAME_LENGTH_MAX);
    memcpy(order.key_box, disk->key_box.data, sizeof order.key_box);
    if (order.origin_size > 0) {
        memcpy(order.origin, disk->origin.data, order.origin_size);
    }
    return order;
}

struct second_disk_orders second_disk_orders_of(const struct vm *vm)
{
    struct second_disk_orders all = {0};

    for (unsigned i = 1; i < vm->disk_count; i++) {
        all.at[all.count++] = second_disk_order_of(vm->disks[i]);
    }
    return all;
}

/* --- a VM's list --- */

bool second_disks_have_slot(const struct vm *vm, uint32_t slot)
{
    for (unsigned i = 0; i < vm->disk_count; i++) {
        if (vm->disks[i]->slot == slot) {
            return true;
        }
    }
    return false;
}

bool second_disks_have_name(const struct vm *vm, const char *name)
{
    for (unsigned i = 0; i < vm->disk_count; i++) {
        if (strcmp(vm->disks[i]->name.text, name) == 0) {
            return true;
        }
    }
    return false;
}

void second_disks_enlist(struct vm *vm, struct disk *disk)
{
    unsigned at = vm->disk_count++;

    for (; at > 0 && vm->disks[at - 1]->slot > disk->slot; at--) {
        vm->disks[at] = vm->disks[at - 1];
    }
    vm->disks[at] = disk;
}

void second_disks_delist(struct vm *vm, const struct disk *disk)
{
    unsigned kept = 0;

    for (unsigned i = 0; i < vm->disk_count; i++) {
        if (vm->disks[i] != disk) {
            vm->disks[kept++] = vm->disks[i];
        }
    }
    vm->disk_count = kept;
}

/* --- restoring --- */

static bool attachment_is_consistent(const struct disk *disk)
{
    const struct vm *vm = disk->vm;

    if (disk_is_being_detached(disk) &&
        (!vm || vm->state == VM_STOPPED || vm->state == VM_MIGRATING || disk->is_opening)) {
        return false;
    }
    if (!vm) {
        return digest_is_zero(&disk->vm_id) && disk->slot == 0 && disk->key_box.size == 0;
    }
    return !disk_is_deleted(disk) && vm_disk_lasts(vm) && vm->state != VM_DELETED &&
           disk->slot != 0 && !second_disks_have_slot(vm, disk->slot) &&
           !second_disks_have_name(vm, disk->name.text) &&
           disk->key_box.size == CORE_KEY_BOX_SIZE &&
           digest_equal(&disk->customer, &vm->customer) && disks_lie_together(disk, &vm->disk) &&
           disk->spare == vm->disk.spare && (disk->is_opening || !vm->disk.is_opening);
}

bool second_disk_is_consistent(const struct registry *registry, const struct disk *disk)
{
    return registry->second_disks.count < CORE_SECOND_DISK_COUNT_MAX &&
           !digest_is_zero(&disk->id) && !registry_disk(registry, &disk->id) &&
           second_disk_name_is_valid(disk->name.text) &&
           (!disk_is_deleted(disk) || disk->origin.size == 0) &&
           (!second_disk_reserves_name(disk) ||
            !registry_second_disk_by_name(registry, &disk->customer, disk->name.text)) &&
           era_of(disk->generation) <= registry->perimeter.era &&
           disk_is_local(disk) == (disk->node != 0) && disk->node < registry->next_node &&
           attachment_is_consistent(disk);
}

void second_disk_insert(struct registry *registry, struct disk *disk)
{
    table_insert(&registry->second_disks, disk);
    table_insert(&registry->disks, disk);
    disk_count(registry, disk);
    if (disk->vm) {
        second_disks_enlist(disk->vm, disk);
    }
}

void second_disk_free(struct disk *disk)
{
    bytes_free(&disk->deed);
    bytes_free(&disk->origin);
    bytes_free(&disk->key_box);
    disk_owners_free(&disk->owners);
    free(disk->snapshots.items);
    free(disk);
}
