#include "tcd/core/tenant/accounts.h"

#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/state.h"
#include "tcd/core/tenant/owner_lists.h"
#include "tcd/core/vm/rekeys.h"

#include <stdlib.h>
#include <string.h>

static uint64_t excess_of(size_t request_size)
{
    return request_size > REQUEST_ORDINARY_SIZE ? request_size - REQUEST_ORDINARY_SIZE : 0;
}

static struct account share_of(const struct vm *vm)
{
    struct account share = {
        .used = {[BOUND_VMS] = 1,
                 [BOUND_DISK] = disk_quota_size(&vm->disk),
                 [BOUND_DEDICATED] = vm->policy.dedicated},
        .request_excess_size = excess_of(vm->request.size + vm->policy_change.size) +
                               excess_of(vm->disk.owners.list.size),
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

static void name_take(struct registry *registry, const struct digest *key_id, const struct vm *vm)
{
    const struct name_use wanted = {.key = {*key_id, vm->name}};
    struct name_use *name = table_find(&registry->vm_names, &wanted.key);

    if (!name) {
        name = state_alloc(1, sizeof *name);
        *name = wanted;
        table_insert(&registry->vm_names, name);
    }
    name->count++;
}

static void name_release(struct registry *registry, const struct digest *key_id,
                         const struct vm *vm)
{
    const struct owned_name key = {*key_id, vm->name};
    struct name_use *name = table_find(&registry->vm_names, &key);

    ASSERT(name);
    if (--name->count == 0) {
        free(table_remove(&registry->vm_names, &key));
    }
}

void account_add(struct registry *registry, const struct vm *vm)
{
    const struct account share = share_of(vm);
    struct account *account = account_open(registry, &vm->customer);

    name_take(registry, &vm->customer, vm);
    /* Otherwise a replaced key could launch a VM whose tokens have the same subject. */
    if (!digest_is_zero(&vm->launch_key)) {
        name_take(registry, &vm->launch_key, vm);
    }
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
    const struct account share = share_of(vm);
    struct account *account = table_find(&registry->accounts, &vm->customer);

    ASSERT(account);
    for (unsigned bound = 0; bound < BOUND_COUNT; bound++) {
        account->used[bound] -= share.used[bound];
    }
    account->request_excess_size -= share.request_excess_size;
    account->last_words_size -= share.last_words_size;
    registry->request_excess_size -= share.request_excess_size;
    registry->last_words_size -= share.last_words_size;
    registry->disk_snapshot_count -= vm->disk.snapshots.count;
    account_close_if_empty(registry, account);
    name_release(registry, &vm->customer, vm);
    if (!digest_is_zero(&vm->launch_key)) {
        name_release(registry, &vm->launch_key, vm);
    }
}

_Static_assert(offsetof(struct disk, name) - offsetof(struct disk, customer) ==
                   offsetof(struct owned_name, name),
               "a second disk holds its key in the table by name");

void account_add_disk(struct registry *registry, struct disk *disk)
{
    struct account *account = account_open(registry, &disk->customer);

    account->second_disk_count++;
    account->request_excess_size += excess_of(disk->owners.list.size);
    registry->request_excess_size += excess_of(disk->owners.list.size);
    account->used[BOUND_DISK] += disk_quota_size(disk);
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
    account->request_excess_size -= excess_of(disk->owners.list.size);
    registry->request_excess_size -= excess_of(disk->owners.list.size);
    account->used[BOUND_DISK] -= disk_quota_size(disk);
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

static enum status check_name(const struct registry *registry, const struct owned_name *wanted,
                              struct refusal *ret_refusal)
{
    if (table_find(&registry->vm_names, wanted)) {
        return refuse(ret_refusal, REFUSAL_ALREADY_EXISTS,
                      "the customer has a VM named %s: delete it, or give another --name",
                      wanted->name.text);
    }
    return STATUS_OK;
}

static enum status check_excess(const struct registry *registry, const struct digest *customer,
                                uint64_t excess, struct refusal *ret_refusal)
{
    const struct account account = registry_account(registry, customer);

    if (excess > 0 && (account.request_excess_size + excess > REQUEST_EXCESS_OF_CUSTOMER_SIZE_MAX ||
                       registry->request_excess_size + excess > REQUEST_EXCESS_SIZE_MAX)) {
        return refuse(ret_refusal, REFUSAL_LIMIT,
                      "the coordinator keeps %d MiB of large boot data for a customer and %d MiB "
                      "in all: launch with less user data, or delete VMs that have much",
                      REQUEST_EXCESS_OF_CUSTOMER_SIZE_MAX >> 20, REQUEST_EXCESS_SIZE_MAX >> 20);
    }
    return STATUS_OK;
}

enum status account_check_launch(const struct registry *registry, const struct command *launch,
                                 struct refusal *ret_refusal)
{
    const struct owned_name wanted = {launch->launch_authorized.customer,
                                      launch->launch_authorized.name};

    if (!rekey_own_predecessor(registry, launch)) {
        TRY(check_name(registry, &wanted, ret_refusal));
    }
    TRY(check_excess(registry, &wanted.customer, excess_of(launch->launch_authorized.request.size),
                     ret_refusal));
    return account_check_tombstones(registry, &wanted.customer, TOMBSTONE_VM, ret_refusal);
}

enum status account_check_change(const struct registry *registry, const struct vm *vm,
                                 const struct new_policy *change, struct refusal *ret_refusal)
{
    const uint64_t before = excess_of(vm->request.size + vm->policy_change.size);
    const uint64_t after = excess_of(vm->request.size + change->signed_change.size);

    if (strcmp(change->name.text, vm->name.text) != 0) {
        TRY(check_name(registry, &(struct owned_name){vm->customer, change->name}, ret_refusal));
        TRY(check_name(registry, &(struct owned_name){*vm_launch_key(vm), change->name},
                       ret_refusal));
    }
    return check_excess(registry, &vm->customer, after > before ? after - before : 0, ret_refusal);
}

enum status account_check_owner_list(const struct registry *registry, const struct disk *disk,
                                     size_t size, struct refusal *ret_refusal)
{
    const uint64_t before = excess_of(disk->owners.list.size), after = excess_of(size);

    return check_excess(registry, &disk->customer, after > before ? after - before : 0,
                        ret_refusal);
}

bool account_has_room_for_last_words(const struct registry *registry, const struct vm *vm,
                                     size_t size)
{
    return registry->last_words_size + size <= LAST_WORDS_TOTAL_SIZE_MAX &&
           registry_account(registry, &vm->customer).last_words_size + size <=
               LAST_WORDS_OF_CUSTOMER_SIZE_MAX;
}
