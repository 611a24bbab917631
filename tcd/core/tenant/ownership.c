#include "tcd/core/tenant/ownership.h"

#include "tcd/core/state.h"

#include <stdlib.h>

static const struct user *user_in_role(const struct registry *registry, const struct digest *key_id,
                                       enum user_role role)
{
    const struct user *user = registry_user_by_key(registry, key_id);

    return user && user->role == role ? user : NULL;
}

enum status ownership_check_deletion(const struct registry *registry, const struct digest *actor,
                                     struct owner_table owners, struct refusal *ret_refusal)
{
    const struct user *owner = NULL;

    for (unsigned i = 0; !owner && i < owners.count; i++) {
        if (owners.owners[i].role == OWNER_ADMIN) {
            owner = user_in_role(registry, &owners.owners[i].key_id, USER_CUSTOMER);
        }
    }
    if (!owner || !user_in_role(registry, actor, USER_OPERATOR)) {
        return STATUS_OK;
    }
    return refuse(ret_refusal, REFUSAL_NOT_AUTHORIZED,
                  "%s owns it, and only an owner may delete it; an operator may delete only what "
                  "removed users left behind",
                  owner->name.text);
}

const char *vm_action_name(enum vm_action_kind kind)
{
    static const char *const names[ACTION_KIND_COUNT] = {
        [ACTION_START] = "start",     [ACTION_STOP] = "stop",     [ACTION_REBOOT] = "reboot",
        [ACTION_MIGRATE] = "migrate", [ACTION_DELETE] = "delete", [ACTION_SUSPEND] = "suspend",
    };

    ASSERT(kind < ACTION_KIND_COUNT);
    return names[kind];
}

void ownership_note_action(const struct registry *registry, struct vm *vm, enum vm_action_kind kind)
{
    const struct user *user = registry_user_by_key(registry, &registry->command->actor);
    struct vm_action *actions, *action;
    unsigned count = 0;

    if (registry_level(registry) < LEVEL_OWNER_RIGHTS) {
        return;
    }
    actions = state_alloc(vm->action_count + 1, sizeof *actions);
    for (unsigned i = 0; i < vm->action_count; i++) {
        if (vm->actions[i].kind != kind) {
            actions[count++] = vm->actions[i];
        }
    }
    action = &actions[count++];
    action->kind = kind;
    action->time_s = registry_now(registry).date_s;
    if (user) {
        action->actor = user->key_id;
        action->by_operator = user->role == USER_OPERATOR;
        state_text(action->user, sizeof action->user, user->name.text);
    }
    free(vm->actions);
    vm->actions = actions;
    vm->action_count = count;
}

bool ownership_actions_are_consistent(const struct vm *vm)
{
    unsigned seen = 0;

    for (unsigned i = 0; i < vm->action_count; i++) {
        if (seen & 1U << vm->actions[i].kind) {
            return false;
        }
        seen |= 1U << vm->actions[i].kind;
    }
    return true;
}

uint64_t ownership_notice_until_s(const struct vm *vm)
{
    for (unsigned i = 0; i < vm->action_count; i++) {
        const struct vm_action *action = &vm->actions[i];

        if (action->kind == ACTION_DELETE && !digest_is_zero(&action->actor) &&
            !digest_equal(&action->actor, &vm->customer)) {
            return action->time_s + DELETION_NOTICE_S;
        }
    }
    return 0;
}
