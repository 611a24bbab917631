#include "tcd/core/vm/vm_groups.h"

#include "tcd/core/state.h"
#include "tcd/core/tenant/accounts.h"

#include <stdlib.h>
#include <string.h>

struct group_key {
    struct owned_name name;
    uint8_t kind;
};

struct vm_group {
    struct group_key key;
    struct group_member *first;
};

static struct group_key key_of(enum vm_group_kind kind, const struct digest *customer,
                               const char *name)
{
    struct group_key key = {.name.customer = *customer, .kind = (uint8_t)kind};

    memcpy(key.name.name.text, name, strnlen(name, sizeof key.name.name.text - 1));
    return key;
}

static const char *group_name(const struct vm *vm, enum vm_group_kind kind)
{
    return kind == GROUP_SPREAD ? vm->policy.spread : vm->policy.private_network;
}

const struct group_member *vm_group_first(const struct registry *registry, enum vm_group_kind kind,
                                          const struct digest *customer, const char *name)
{
    const struct group_key key = key_of(kind, customer, name);
    const struct vm_group *group = *name ? table_find(&registry->vm_groups, &key) : NULL;

    return group ? group->first : NULL;
}

void vm_groups_init(struct registry *registry)
{
    TABLE_INIT(&registry->vm_groups, struct vm_group, key);
}

static void member_unlink(struct group_member **link)
{
    struct group_member *member = *link;

    *link = member->next;
    free(member);
}

void vm_groups_free(struct registry *registry)
{
    struct vm_group *group;
    size_t cursor = 0;

    while ((group = table_next(&registry->vm_groups, &cursor))) {
        while (group->first) {
            member_unlink(&group->first);
        }
        free(group);
    }
    table_free(&registry->vm_groups);
}

static void group_add(struct registry *registry, struct group_key key, const struct vm *vm)
{
    struct vm_group *group = table_find(&registry->vm_groups, &key);
    struct group_member **link, *member = state_alloc(1, sizeof *member);

    if (!group) {
        group = state_alloc(1, sizeof *group);
        group->key = key;
        table_insert(&registry->vm_groups, group);
    }
    link = &group->first;
    while (*link && memcmp(&(*link)->vm->id, &vm->id, sizeof vm->id) < 0) {
        link = &(*link)->next;
    }
    *member = (struct group_member){vm, *link};
    *link = member;
}

static void group_remove(struct registry *registry, struct group_key key, const struct vm *vm)
{
    struct vm_group *group = table_find(&registry->vm_groups, &key);
    struct group_member **link;

    ASSERT(group);
    for (link = &group->first; (*link)->vm != vm; link = &(*link)->next) {
        ASSERT((*link)->next);
    }
    member_unlink(link);
    if (!group->first) {
        free(table_remove(&registry->vm_groups, &key));
    }
}

void vm_groups_add(struct registry *registry, const struct vm *vm)
{
    for (enum vm_group_kind kind = 0; kind < GROUP_KIND_COUNT; kind++) {
        if (*group_name(vm, kind)) {
            group_add(registry, key_of(kind, &vm->customer, group_name(vm, kind)), vm);
        }
    }
}

void vm_groups_remove(struct registry *registry, const struct vm *vm)
{
    for (enum vm_group_kind kind = 0; kind < GROUP_KIND_COUNT; kind++) {
        if (*group_name(vm, kind)) {
            group_remove(registry, key_of(kind, &vm->customer, group_name(vm, kind)), vm);
        }
    }
}
