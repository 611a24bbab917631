#include "tcd/core/vm/spread.h"

#include "tcd/core/state.h"
#include "tcd/core/tenant/accounts.h"
#include "tcd/core/vm/vms.h"

#include <stdlib.h>
#include <string.h>

struct spread_member {
    const struct vm *vm;
    struct spread_member *next;
};

struct spread_group {
    struct owned_name key;
    struct spread_member *first;
};

static struct owned_name key_of(const struct digest *customer, const char *group)
{
    struct owned_name key = {.customer = *customer};

    memcpy(key.name.text, group, strnlen(group, sizeof key.name.text - 1));
    return key;
}

static const struct spread_member *first_member(const struct registry *registry,
                                                const struct digest *customer, const char *name)
{
    struct owned_name key;
    const struct spread_group *group;

    if (!*name) {
        return NULL;
    }
    key = key_of(customer, name);
    group = table_find(&registry->spread_groups, &key);
    return group ? group->first : NULL;
}

static bool vm_holds(const struct vm *vm, uint64_t node)
{
    const bool is_moving = vm->state == VM_MIGRATING || vm->state == VM_RESUMING;

    return (vm->owner.node == node && !vm_has_ended(vm)) || (vm->peer.node == node && is_moving) ||
           (vm_disk_is_local(vm) && vm->disk.node == node);
}

bool spread_holds_node(const struct registry *registry, const struct digest *customer,
                       const char *group, const struct vm *besides, uint64_t node)
{
    for (const struct spread_member *member = first_member(registry, customer, group); member;
         member = member->next) {
        /* The two VMs of a rekey never run together, so they may share a node. */
        const bool is_peer = besides && digest_equal(&member->vm->rekey.peer, &besides->id);

        if (member->vm != besides && !is_peer && vm_holds(member->vm, node)) {
            return true;
        }
    }
    return false;
}

enum status spread_check_room(const struct registry *registry, const struct digest *customer,
                              const char *group, struct refusal *ret_refusal)
{
    unsigned count = 0;

    for (const struct spread_member *member = first_member(registry, customer, group); member;
         member = member->next) {
        count++;
    }
    return count < SPREAD_VM_COUNT_MAX
               ? STATUS_OK
               : refuse(ret_refusal, REFUSAL_LIMIT,
                        "a spread group can have at most %d VMs: name another group",
                        SPREAD_VM_COUNT_MAX);
}

void spread_index_init(struct registry *registry)
{
    TABLE_INIT(&registry->spread_groups, struct spread_group, key);
}

void spread_group_free(void *item)
{
    struct spread_group *group = item;

    while (group->first) {
        struct spread_member *member = group->first;

        group->first = member->next;
        free(member);
    }
    free(group);
}

void spread_add(struct registry *registry, const struct vm *vm)
{
    struct spread_member *member;
    struct spread_group *group;
    struct owned_name key;

    if (!vm->policy.spread[0]) {
        return;
    }
    key = key_of(&vm->customer, vm->policy.spread);
    group = table_find(&registry->spread_groups, &key);
    if (!group) {
        group = state_alloc(1, sizeof *group);
        group->key = key;
        table_insert(&registry->spread_groups, group);
    }
    member = state_alloc(1, sizeof *member);
    *member = (struct spread_member){vm, group->first};
    group->first = member;
}

void spread_remove(struct registry *registry, const struct vm *vm)
{
    struct spread_member **link, *member;
    struct spread_group *group;
    struct owned_name key;

    if (!vm->policy.spread[0]) {
        return;
    }
    key = key_of(&vm->customer, vm->policy.spread);
    group = table_find(&registry->spread_groups, &key);
    ASSERT(group);
    for (link = &group->first; (*link)->vm != vm; link = &(*link)->next) {
        ASSERT((*link)->next);
    }
    member = *link;
    *link = member->next;
    free(member);
    if (!group->first) {
        free(table_remove(&registry->spread_groups, &key));
    }
}
