/* The owner's policy changes, and the oracle's own account of them. */
#include "tests/simulation/world.h"

#include "tests/support/vm/guest_fixture.h"

#include <stdio.h>

/* A rotation needs all nodes upgraded. */
bool policy_host_is_old(const struct world *world, unsigned host)
{
    return !world->broken.rotates && host == 0;
}

/* Some changes repeat a number, and some come while the VM runs. The state has to refuse those. */
struct command policy_change_draw(struct world *world, const struct vm *vm)
{
    struct command command = fixture_policy_change(vm);
    struct new_policy *change = &command.policy_changed;

    change->number -= world_draw(world, 4) == 0;
    (void)snprintf(change->name.text, sizeof change->name.text, "name-%u", world_draw(world, 4));
    change->policy.may_migrate = world_draw(world, 2) == 0;
    /* Simulated disks have no labels, which show a recovery that migration was allowed again. */
    if (launch_policy_contradiction(&change->policy) || world->broken.loses_members) {
        change->policy.may_migrate = true;
    }
    return command;
}

void policy_follow_change(struct world *world, unsigned vm, const struct new_policy *change)
{
    struct policy_account *account = &world->oracle.policies[vm];

    if (change->number <= account->number) {
        world_fail(world, "VM %u accepted a replayed policy change", vm);
    }
    if (account->released_generation >= world->oracle.generations[vm]) {
        world_fail(world, "the policy of VM %u changed during a run", vm);
    }
    account->number = change->number;
    account->is_pinned = !change->policy.may_migrate;
    world->oracle.policy_changes++;
}

void policy_follow_release(struct world *world, unsigned vm, unsigned host, bool is_migration)
{
    struct policy_account *account = &world->oracle.policies[vm];

    if (account->number > 0 && policy_host_is_old(world, host)) {
        world_fail(world, "changed VM %u went to the old host %u", vm, host);
    }
    if (is_migration && account->is_pinned) {
        world_fail(world, "VM %u migrates against its latest policy", vm);
    }
    account->released_generation = world->oracle.generations[vm];
}
