#include "tcd/core/tenant/quotas.h"

#include "lib/base/arithmetic.h"
#include "tcd/core/audit.h"
#include "tcd/core/codec/digest.h"
#include "tcd/core/disk/second_disks.h"
#include "tcd/core/net/networks.h"
#include "tcd/core/tenant/accounts.h"
#include "tcd/core/vm/rekeys.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

const struct quota *registry_quota_next(const struct registry *registry, size_t *cursor)
{
    return table_next(&registry->quotas, cursor);
}

const struct quota *registry_quota(const struct registry *registry, const struct digest *customer)
{
    return table_find(&registry->quotas, customer);
}

uint64_t registry_quota_limit(const struct registry *registry, const struct digest *customer,
                              enum quota_bound bound)
{
    const struct quota *quota = registry_quota(registry, customer);

    if (!quota || !quota->limits[bound].is_set) {
        quota = registry_quota(registry, &(struct digest){{0}});
    }
    if (quota && quota->limits[bound].is_set) {
        return quota->limits[bound].most;
    }
    return bound == BOUND_DEDICATED ? 0 : QUOTA_UNLIMITED;
}

bool quotas_grant_dedicated(const struct registry *registry)
{
    const struct quota *quota;
    size_t cursor = 0;

    while ((quota = registry_quota_next(registry, &cursor))) {
        if (quota->limits[BOUND_DEDICATED].is_set && quota->limits[BOUND_DEDICATED].most > 0) {
            return true;
        }
    }
    return false;
}

/* --- checks --- */

struct amount_text {
    char text[24];
};

/* As an operator types it. */
static struct amount_text amount_show(enum quota_bound bound, uint64_t amount)
{
    static const char *const units[] = {"", "K", "M", "G", "T"};
    const bool is_size = bound == BOUND_MEMORY || bound == BOUND_DISK;
    struct amount_text shown;
    size_t unit = 0;

    for (; is_size && amount > 0 && amount % 1024 == 0 && unit + 1 < ARRAY_SIZE(units); unit++) {
        amount /= 1024;
    }
    (void)snprintf(shown.text, sizeof shown.text, "%" PRIu64 "%s", amount, units[unit]);
    return shown;
}

enum status quota_check_account(const struct registry *registry, const struct account *account,
                                const uint64_t more[BOUND_COUNT], struct refusal *ret_refusal)
{
    for (enum quota_bound bound = 0; bound < BOUND_COUNT; bound++) {
        const uint64_t limit = registry_quota_limit(registry, &account->customer, bound);
        const uint64_t used = account->used[bound];

        if (limit != QUOTA_UNLIMITED && more[bound] > (used < limit ? limit - used : 0)) {
            return refuse(ret_refusal, REFUSAL_QUOTA,
                          "%s: the limit is %s, with %s in use, and the VM needs %s",
                          quota_bound_name(bound), amount_show(bound, limit).text,
                          amount_show(bound, used).text, amount_show(bound, more[bound]).text);
        }
    }
    return STATUS_OK;
}

static enum status check_more(const struct registry *registry, const struct digest *customer,
                              const uint64_t more[BOUND_COUNT], struct refusal *ret_refusal)
{
    const struct account account = registry_account(registry, customer);

    return quota_check_account(registry, &account, more, ret_refusal);
}

enum status quota_check_launch(const struct registry *registry, const struct command *launch,
                               struct refusal *ret_refusal)
{
    const struct digest *customer = &launch->launch_authorized.customer;
    const struct guest_launch *guest = &launch->launch_authorized.guest;
    const uint64_t disk_limit = registry_quota_limit(registry, customer, BOUND_DISK);
    const struct vm *replaced = rekey_own_predecessor(registry, launch);
    uint64_t more[BOUND_COUNT] = {
        [BOUND_VMS] = 1,
        [BOUND_MEMORY] = launch->launch_authorized.memory_size,
        [BOUND_VCPUS] = launch->launch_authorized.vcpu_count,
        [BOUND_DISK] = launch_disk_size(launch),
        [BOUND_ADDRESSES] = cards_address_count(registry, guest),
        [BOUND_DEDICATED] = launch->launch_authorized.policy.dedicated,
    };

    /* A successor needs only what it adds, so that a full quota does not prevent a rekey. */
    if (replaced) {
        more[BOUND_VMS] = more[BOUND_ADDRESSES] = 0;
        more[BOUND_DEDICATED] -= min_u64(more[BOUND_DEDICATED], replaced->policy.dedicated);
        for (unsigned i = 0; i < replaced->disk_count; i++) {
            more[BOUND_DISK] -= min_u64(more[BOUND_DISK], replaced->disks[i]->size);
        }
    }
    if (disk_limit != QUOTA_UNLIMITED && guest->traits.disk_size == 0) {
        return refuse(ret_refusal, REFUSAL_QUOTA,
                      "disk: the limit is %s, and the request does not say how large the VM's disk "
                      "is: that takes tccpctl and nodes of this release, and the image's disk in "
                      "its folder",
                      amount_show(BOUND_DISK, disk_limit).text);
    }
    return check_more(registry, customer, more, ret_refusal);
}

enum status quota_check_start(const struct registry *registry, const struct vm *vm,
                              struct refusal *ret_refusal)
{
    const uint64_t more[BOUND_COUNT] = {
        [BOUND_MEMORY] = vm->memory_size, [BOUND_VCPUS] = vm->vcpu_count};

    return vm->state == VM_STOPPED ? check_more(registry, &vm->customer, more, ret_refusal)
                                   : STATUS_OK;
}

enum status quota_check_growth(const struct registry *registry, const struct vm *vm,
                               uint64_t growth, struct refusal *ret_refusal)
{
    const uint64_t more[BOUND_COUNT] = {[BOUND_DISK] = growth};

    return check_more(registry, &vm->customer, more, ret_refusal);
}

enum status quota_check_addresses(const struct registry *registry, const struct vm *vm,
                                  unsigned count, struct refusal *ret_refusal)
{
    const uint64_t more[BOUND_COUNT] = {[BOUND_ADDRESSES] = count};

    return check_more(registry, &vm->customer, more, ret_refusal);
}

/* --- commands --- */

static void quota_audit(struct registry *registry, const struct quota *quota)
{
    audit_begin(registry);
    if (digest_is_zero(&quota->customer)) {
        audit_text(registry, "customer", "default");
    } else {
        audit_digest(registry, "customer", &quota->customer);
    }
    for (enum quota_bound bound = 0; bound < BOUND_COUNT; bound++) {
        if (quota->limits[bound].is_set && quota->limits[bound].most == QUOTA_UNLIMITED) {
            audit_text(registry, quota_bound_name(bound), "none");
        } else if (quota->limits[bound].is_set) {
            audit_number(registry, quota_bound_name(bound), quota->limits[bound].most);
        }
    }
}

enum refusal_code quota_set(struct registry *registry, const struct command *command)
{
    const struct digest *customer = &command->quota.customer;
    const struct user *user = registry_user_by_key(registry, customer);
    struct quota *quota = table_find(&registry->quotas, customer);

    if (!quota) {
        if (!digest_is_zero(customer) && (!user || user->role != USER_CUSTOMER)) {
            return state_refuse(registry, REFUSAL_NOT_FOUND, "the key is no customer's");
        }
        if (registry->quotas.count >= CORE_QUOTA_COUNT_MAX) {
            return state_refuse(registry, REFUSAL_LIMIT, "%d quotas", CORE_QUOTA_COUNT_MAX);
        }
        quota = state_alloc(1, sizeof *quota);
        quota->customer = *customer;
        table_insert(&registry->quotas, quota);
    }
    for (unsigned bound = 0; bound < BOUND_COUNT; bound++) {
        if (command->quota.limits[bound].is_set) {
            quota->limits[bound] = command->quota.limits[bound];
        }
    }
    quota_audit(registry, quota);
    digest_touch_quota(registry, quota);
    return REFUSAL_NONE;
}

enum refusal_code quota_remove(struct registry *registry, const struct command *command)
{
    struct quota *quota = table_remove(&registry->quotas, &command->quota.customer);

    if (!quota) {
        return state_refuse(registry, REFUSAL_NOT_FOUND, "no such quota was set");
    }
    quota_audit(registry, quota);
    free(quota);
    return REFUSAL_NONE;
}
