#include "tcd/core/tenant/accounts.h"

#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/state.h"

#include <stdlib.h>

static uint64_t excess_of(size_t request_size)
{
    return request_size > REQUEST_ORDINARY_SIZE ? request_size - REQUEST_ORDINARY_SIZE : 0;
}

static struct account share_of(const struct vm *vm)
{
    struct account share = {
        .used = {[BOUND_VMS] = 1, [BOUND_DISK] = disk_footprint(&vm->disk)},
        .request_excess_size = excess_of(vm->request.size),
        .last_words_size = vm->guest.last_words.size,
    };

    if (vm->state != VM_STOPPED) {
        share.used[BOUND_MEMORY] = vm->memory_size;
        share.used[BOUND_VCPUS] = vm->vcpu_count;
    }
    for (unsigned i = 0; i < vm->guest.card_count; i++) {
        for (unsigned family = 0; family < FAMILY_COUNT; family++) {
            share.used[BOUND_ADDRESSES] += vm->guest.cards[i].addresses[family].size > 0;
        }
    }
    return share;
}

static struct account *account_open(struct registry *registry, const struct digest *customer)
{
    struct account *account = table_find(&registry->accounts, customer);

    if (!account) {
        account = state_alloc(1, sizeof *account);
        account->customer = *customer;
        table_insert(&registry->accounts, account);
    }
    return account;
}

static void account_close_if_empty(struct registry *registry, const struct account *account)
{
    if (account->used[BOUND_VMS] == 0 && account->second_disk_count == 0 &&
        account->tombstone_counts[TOMBSTONE_VM] == 0 &&
        account->tombstone_counts[TOMBSTONE_DISK] == 0) {
        free(table_remove(&registry->accounts, &account->customer));
    }
}

void account_add(struct registry *registry, const struct vm *vm)
{
    const struct name_use wanted = {.key = {vm->customer, vm->name}};
    const struct account share = share_of(vm);
    struct account *account = account_open(registry, &vm->customer);
    struct name_use *name = table_find(&registry->vm_names, &wanted.key);

    if (!name) {
        name = state_alloc(1, sizeof *name);
        *name = wanted;
        table_insert(&registry->vm_names, name);
    }
    name->count++;
    for (unsigned bound = 0; bound < BOUND_COUNT; bound++) {
        account->used[bound] += share.used[bound];
    }
    account->request_excess_size += share.request_excess_size;
    account->last_words_size += share.last_words_size;
    registry->request_excess_size += share.request_excess_size;
    registry->last_words_size += share.last_words_size;
    registry->disk_snapshot_count += vm->disk.snapshots.count;
}

void account_remove(struct registry *registry, const struct vm *vm)
{
    const struct name_use wanted = {.key = {vm->customer, vm->name}};
    const struct account share = share_of(vm);
    struct account *account = table_find(&registry->accounts, &vm->customer);
    struct name_use *name = table_find(&registry->vm_names, &wanted.key);

    ASSERT(account && name);
    for (unsigned bound = 0; bound < BOUND_COUNT; bound++) {
        account->used[bound] -= share.used[bound];
    }
    account->request_excess_size -= share.request_excess_size;
    account->last_words_size -= share.last_words_size;
    registry->request_excess_size -= share.request_excess_size;
    registry->last_words_size -= share.last_words_size;
    registry->disk_snapshot_count -= vm->disk.snapshots.count;
    account_close_if_empty(registry, account);
    if (--name->count == 0) {
        free(table_remove(&registry->vm_names, &wanted.key));
    }
}

_Static_assert(offsetof(struct disk, name) - offsetof(struct disk, customer) ==
                   offsetof(struct owned_name, name),
               "a second disk holds its key in the table by name");

void account_add_disk(struct registry *registry, struct disk *disk)
{
    struct account *account = account_open(registry, &disk->customer);

    account->second_disk_count++;
    account->used[BOUND_DISK] += disk_footprint(disk);
    registry->disk_snapshot_count += disk->snapshots.count;
    if (second_disk_reserves_name(disk)) {
        table_insert(&registry->second_disks_by_name, disk);
    }
}

void account_remove_disk(struct registry *registry, const struct disk *disk)
{
    struct account *account = table_find(&registry->accounts, &disk->customer);

    ASSERT(account);
    account->second_disk_count--;
    account->used[BOUND_DISK] -= disk_footprint(disk);
    registry->disk_snapshot_count -= disk->snapshots.count;
    account_close_if_empty(registry, account);
    if (second_disk_reserves_name(disk)) {
        (void)table_remove(&registry->second_disks_by_name,
                           &(struct owned_name){disk->customer, disk->name});
    }
}

void account_add_tombstone(struct registry *registry, const struct digest *customer,
                           enum tombstone_kind kind)
{
    account_open(registry, customer)->tombstone_counts[kind]++;
}

void account_remove_tombstone(struct registry *registry, const struct digest *customer,
                              enum tombstone_kind kind)
{
    struct account *account = table_find(&registry->accounts, customer);

    ASSERT(account && account->tombstone_counts[kind] > 0);
    account->tombstone_counts[kind]--;
    account_close_if_empty(registry, account);
}

enum status account_check_tombstones(const struct registry *registry, const struct digest *customer,
                                     enum tombstone_kind kind, struct refusal *ret_refusal)
{
    const unsigned count = registry_account(registry, customer).tombstone_counts[kind];
    const size_t free_count = kind == TOMBSTONE_VM
                                  ? CORE_VM_COUNT_MAX - registry->vms.count
                                  : CORE_SECOND_DISK_COUNT_MAX - registry->second_disks.count;

    if (registry_level(registry) < LEVEL_OWNER_RIGHTS || count <= free_count / 4) {
        return STATUS_OK;
    }
    return kind == TOMBSTONE_VM
               ? refuse(ret_refusal, REFUSAL_LIMIT,
                        "the coordinator still keeps records of %u VMs that you deleted, which is "
                        "your share: wait until their tickets expire, and launch short-lived VMs "
                        "with a shorter --validity",
                        count)
               : refuse(ret_refusal, REFUSAL_LIMIT,
                        "the coordinator still keeps records of %u disks that you removed, which "
                        "is your share: they go about 15 minutes after their files are erased",
                        count);
}

struct account registry_account(const struct registry *registry, const struct digest *customer)
{
    const struct account *account = table_find(&registry->accounts, customer);

    return account ? *account : (struct account){.customer = *customer};
}

enum status account_check_launch(const struct registry *registry, const struct command *launch,
                                 struct refusal *ret_refusal)
{
    const struct name_use wanted = {
        .key = {launch->launch_authorized.customer, launch->launch_authorized.name}};
    const struct account account = registry_account(registry, &wanted.key.customer);
    const uint64_t excess = excess_of(launch->launch_authorized.request.size);

    if (table_find(&registry->vm_names, &wanted.key)) {
        return refuse(ret_refusal, REFUSAL_ALREADY_EXISTS,
                      "the customer has a VM named %s: delete it, or give another --name",
                      wanted.key.name.text);
    }
    if (excess > 0 && (account.request_excess_size + excess > REQUEST_EXCESS_OF_CUSTOMER_SIZE_MAX ||
                       registry->request_excess_size + excess > REQUEST_EXCESS_SIZE_MAX)) {
        return refuse(ret_refusal, REFUSAL_LIMIT,
                      "the coordinator keeps %d MiB of large boot data for a customer and %d MiB "
                      "in all: launch with less user data, or delete VMs that have much",
                      REQUEST_EXCESS_OF_CUSTOMER_SIZE_MAX >> 20, REQUEST_EXCESS_SIZE_MAX >> 20);
    }
    return account_check_tombstones(registry, &wanted.key.customer, TOMBSTONE_VM, ret_refusal);
}

bool account_has_room_for_last_words(const struct registry *registry, const struct vm *vm,
                                     size_t size)
{
    return registry->last_words_size + size <= LAST_WORDS_TOTAL_SIZE_MAX &&
           registry_account(registry, &vm->customer).last_words_size + size <=
               LAST_WORDS_OF_CUSTOMER_SIZE_MAX;
}
