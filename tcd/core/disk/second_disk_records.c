/*
 * The records of second disks: finding them, what nodes are told of them, and what has to hold of
 * one that is restored. See second_disks.h.
 */
#include "tcd/core/disk/second_disks.h"

#include "lib/perimeter/era.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/state.h"
#include "tcd/core/tenant/accounts.h"

#include <stdlib.h>
#include <string.h>

_Static_assert((int)CORE_KEY_BOX_SIZE == (int)DISK_KEY_BOX_SIZE &&
                   (int)CORE_DEED_SIZE_MAX == (int)DISK_DEED_SIZE_MAX &&
                   (int)CORE_ORIGIN_SIZE_MAX == (int)DISK_ORIGIN_SIZE_MAX,
               "the state keeps what owners send");

const struct second_disk *registry_second_disk_next(const struct registry *registry, size_t *cursor)
{
    return table_next(&registry->second_disks, cursor);
}

const struct second_disk *registry_second_disk(const struct registry *registry,
                                               const struct digest *id)
{
    return table_find(&registry->second_disks, id);
}

const struct second_disk *registry_second_disk_by_name(const struct registry *registry,
                                                       const struct digest *customer,
                                                       const char *name)
{
    struct owned_name key = {.customer = *customer};

    return state_name(name, &key.name) ? table_find(&registry->second_disks_by_name, &key) : NULL;
}

bool second_disk_is_owned_by(const struct second_disk *second, const struct digest *key_id)
{
    return !digest_is_zero(key_id) &&
           (digest_equal(&second->customer, key_id) || digest_equal(&second->second_key, key_id));
}

bool second_disk_is_removed(const struct second_disk *second)
{
    return second->deed.size == 0;
}

bool second_disk_reserves_name(const struct second_disk *second)
{
    return !second_disk_is_removed(second) && second->origin.size == 0 && !second->shares_name;
}

bool disks_lie_together(const struct disk *one, const struct disk *other)
{
    return one->node == other->node && strcmp(one->storage, other->storage) == 0;
}

struct second_disk_order second_disk_order_of(const struct second_disk *second)
{
    struct second_disk_order order = {.id = second->disk.id,
                                      .slot = second->slot,
                                      .order = disk_order_of(&second->disk),
                                      .opening = second->disk.is_opening ? second->generation : 0,
                                      .origin_size = second->origin.size};

    memcpy(order.name, second->name.text, SECOND_DISK_NAME_LENGTH_MAX);
    memcpy(order.key_box, second->key_box.data, sizeof order.key_box);
    if (order.origin_size > 0) {
        memcpy(order.origin, second->origin.data, order.origin_size);
    }
    return order;
}

struct second_disk_orders second_disk_orders_of(const struct vm *vm)
{
    struct second_disk_orders all = {.count = vm->second_count};

    for (unsigned i = 0; i < all.count; i++) {
        all.at[i] = second_disk_order_of(vm->seconds[i]);
    }
    return all;
}

/* --- a VM's list --- */

bool second_disks_have_slot(const struct vm *vm, uint32_t slot)
{
    for (unsigned i = 0; i < vm->second_count; i++) {
        if (vm->seconds[i]->slot == slot) {
            return true;
        }
    }
    return false;
}

bool second_disks_have_name(const struct vm *vm, const char *name)
{
    for (unsigned i = 0; i < vm->second_count; i++) {
        if (strcmp(vm->seconds[i]->name.text, name) == 0) {
            return true;
        }
    }
    return false;
}

void second_disks_enlist(struct vm *vm, struct second_disk *second)
{
    unsigned at = vm->second_count++;

    for (; at > 0 && vm->seconds[at - 1]->slot > second->slot; at--) {
        vm->seconds[at] = vm->seconds[at - 1];
    }
    vm->seconds[at] = second;
}

void second_disks_delist(struct vm *vm, const struct second_disk *second)
{
    unsigned kept = 0;

    for (unsigned i = 0; i < vm->second_count; i++) {
        if (vm->seconds[i] != second) {
            vm->seconds[kept++] = vm->seconds[i];
        }
    }
    vm->second_count = kept;
}

/* --- restoring --- */

static bool attachment_is_consistent(const struct second_disk *second)
{
    const struct disk *disk = &second->disk;
    const struct vm *vm = disk->vm;

    if (!vm) {
        return digest_is_zero(&second->vm) && second->slot == 0 && second->key_box.size == 0;
    }
    return !second_disk_is_removed(second) && vm_disk_lasts(vm) && vm->state != VM_DELETED &&
           second->slot != 0 && !second_disks_have_slot(vm, second->slot) &&
           !second_disks_have_name(vm, second->name.text) &&
           second->key_box.size == CORE_KEY_BOX_SIZE &&
           digest_equal(&second->customer, &vm->customer) && disks_lie_together(disk, &vm->disk) &&
           disk->spare == vm->disk.spare && (disk->is_opening || !vm->disk.is_opening);
}

bool second_disk_is_consistent(const struct registry *registry, const struct second_disk *second)
{
    const struct disk *disk = &second->disk;

    return registry->second_disks.count < CORE_SECOND_DISK_COUNT_MAX &&
           !digest_is_zero(&disk->id) && !registry_disk(registry, &disk->id) &&
           second_disk_name_is_valid(second->name.text) &&
           (!second_disk_is_removed(second) || second->origin.size == 0) &&
           (!second_disk_reserves_name(second) ||
            !registry_second_disk_by_name(registry, &second->customer, second->name.text)) &&
           era_of(second->generation) <= registry->perimeter.era &&
           disk_is_local(disk) == (disk->node != 0) && disk->node < registry->next_node &&
           attachment_is_consistent(second);
}

void second_disk_insert(struct registry *registry, struct second_disk *second)
{
    table_insert(&registry->second_disks, second);
    disk_count(registry, &second->disk);
    if (second->disk.vm) {
        second_disks_enlist(second->disk.vm, second);
    }
}

void second_disk_free(struct second_disk *second)
{
    bytes_free(&second->deed);
    bytes_free(&second->origin);
    bytes_free(&second->key_box);
    free(second->disk.snapshots.items);
    free(second);
}
