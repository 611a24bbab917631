#include "tcd/core/tenant/key_replacement.h"

#include "tcd/core/audit.h"
#include "tcd/core/codec/digest.h"
#include "tcd/core/disk/backup_places.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/disk/second_disks.h"
#include "tcd/core/tenant/accounts.h"
#include "tcd/core/tenant/owner_lists.h"
#include "tcd/core/tenant/users.h"
#include "tcd/core/vm/vm_groups.h"

#include <stdlib.h>

struct key_pair {
    const struct digest *old_key, *new_key;
};

enum status key_replacement_check(const struct registry *registry, const struct digest *old_key,
                                  const struct digest *new_key, struct refusal *ret_refusal)
{
    const struct user *user = registry_user_by_key(registry, new_key);
    const struct account account = registry_account(registry, new_key);

    if (digest_equal(old_key, new_key)) {
        return refuse(ret_refusal, REFUSAL_ALREADY_EXISTS, "the new key is your present one");
    }
    if (!user || user->role != USER_CUSTOMER) {
        return refuse(ret_refusal, REFUSAL_NOT_FOUND, "the new key is not a customer's");
    }
    /* It may have data disks: a recovery that forgets the replacement finds later ones there. */
    if (account.used[BOUND_VMS] > 0) {
        return refuse(ret_refusal, REFUSAL_ALREADY_EXISTS, "%s already has VMs", user->name.text);
    }
    return STATUS_OK;
}

static enum status check_handed_over(const struct registry *registry, struct key_pair keys,
                                     struct refusal *ret_refusal)
{
    const struct disk *disk;
    size_t cursor = 0;

    while ((disk = registry_disk_next(registry, &cursor))) {
        if (digest_equal(&disk->customer, keys.old_key) && !disk_is_deleted(disk) &&
            (disk->is_data || vm_has_setup(disk->vm)) && disk_is_owned_by(disk, keys.old_key)) {
            return refuse(ret_refusal, REFUSAL_WRONG_STATE,
                          "the old key is still an administrator of a VM or a disk");
        }
    }
    return STATUS_OK;
}

static void vm_move(struct registry *registry, struct vm *vm, const struct digest *new_key)
{
    const struct digest launch_key = *vm_launch_key(vm);
    const bool is_deleted = vm->state == VM_DELETED;

    if (is_deleted) {
        account_remove_tombstone(registry, &vm->customer, TOMBSTONE_VM);
        account_add_tombstone(registry, new_key, TOMBSTONE_VM);
    } else {
        account_remove(registry, vm);
        vm_groups_remove(registry, vm);
    }
    vm->customer = vm->disk.customer = *new_key;
    vm->launch_key = digest_equal(&launch_key, new_key) ? (struct digest){{0}} : launch_key;
    if (!is_deleted) {
        vm_groups_add(registry, vm);
        account_add(registry, vm);
    }
    digest_touch_vm(registry, vm);
}

static void holdings_move(struct registry *registry, struct key_pair keys)
{
    struct disk *disk;
    struct vm *vm;
    size_t cursor = 0;

    while ((disk = table_next(&registry->second_disks, &cursor))) {
        if (digest_equal(&disk->customer, keys.old_key)) {
            disk_uncount(registry, disk);
            disk->customer = *keys.new_key;
            disk->shares_name |=
                second_disk_reserves_name(disk) &&
                registry_second_disk_by_name(registry, keys.new_key, disk->name.text) != NULL;
            disk_count(registry, disk);
            digest_touch_second_disk(registry, disk);
        }
    }
    cursor = 0;
    while ((vm = table_next(&registry->vms, &cursor))) {
        if (digest_equal(&vm->customer, keys.old_key)) {
            vm_move(registry, vm, keys.new_key);
        }
    }
}

static void quota_move(struct registry *registry, struct key_pair keys)
{
    struct quota *quota = table_remove(&registry->quotas, keys.old_key);

    if (quota) {
        free(table_remove(&registry->quotas, keys.new_key));
        quota->customer = *keys.new_key;
        table_insert(&registry->quotas, quota);
        digest_touch_quota(registry, quota);
    }
}

static void networks_move(struct registry *registry, struct key_pair keys)
{
    struct network *network;
    size_t cursor = 0;

    while ((network = table_next(&registry->networks, &cursor))) {
        struct network_settings *settings = &network->settings;
        struct digest *old_entry = NULL;
        bool has_new_key = false;

        for (unsigned i = 0; i < settings->customer_count; i++) {
            has_new_key |= digest_equal(&settings->customers[i], keys.new_key);
            if (digest_equal(&settings->customers[i], keys.old_key)) {
                old_entry = &settings->customers[i];
            }
        }
        if (old_entry) {
            *old_entry =
                has_new_key ? settings->customers[--settings->customer_count] : *keys.new_key;
            digest_touch_network(registry, network);
        }
    }
}

/* A user whom the manifest names can be changed only by another manifest. */
static void user_move(struct registry *registry, struct key_pair keys)
{
    struct user *former = table_find(&registry->users_by_key, keys.old_key);
    struct user *user = table_find(&registry->users_by_key, keys.new_key);
    const struct core_name name = former->name;

    user->unreviewed_s = former->unreviewed_s ?: user->unreviewed_s;
    if (!former->from_manifest) {
        user_drop(registry, former);
        if (!user->from_manifest) {
            (void)table_remove(&registry->users, &user->name);
            user->name = name;
            table_insert(&registry->users, user);
        }
    }
    digest_touch_user(registry, user);
    audit_begin(registry);
    audit_text(registry, "user", user->name.text);
    audit_digest(registry, "key", keys.old_key);
    audit_digest(registry, "new-key", keys.new_key);
}

enum refusal_code key_replace(struct registry *registry, const struct command *command)
{
    const struct key_pair keys = {&command->actor, &command->key_replaced.new_key};
    struct refusal refusal;

    if (digest_is_zero(keys.old_key)) {
        return state_refuse(registry, REFUSAL_NOT_AUTHORIZED, "only a customer replaces a key");
    }
    if (key_replacement_check(registry, keys.old_key, keys.new_key, &refusal) != STATUS_OK ||
        check_handed_over(registry, keys, &refusal) != STATUS_OK) {
        return state_refuse_as(registry, &refusal);
    }
    holdings_move(registry, keys);
    backup_places_replace_key(registry, keys.old_key, keys.new_key);
    quota_move(registry, keys);
    networks_move(registry, keys);
    user_move(registry, keys);
    return REFUSAL_NONE;
}
