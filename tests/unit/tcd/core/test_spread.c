/* Spread groups. Every test ends by restoring the state from a snapshot. */
#include "tcd/core/vm/placement.h"
#include "tcd/core/vm/spread.h"
#include "tests/support/base/test.h"
#include "tests/support/vm/guest_fixture.h"

#include <string.h>

enum { NODE_COUNT = 3 };

static struct fixture fixture;

#define assert_verdict(command, name) assert_string_equal(fixture_try(&fixture, command), name)

static int set_up(UNUSED void **state)
{
    fixture_start_guests(&fixture, NODE_COUNT);
    for (unsigned node = 0; node < NODE_COUNT; node++) {
        fixture_upgrade(&fixture, node);
    }
    return 0;
}

static int tear_down(UNUSED void **state)
{
    fixture_restore(&fixture);
    fixture_stop(&fixture);
    return 0;
}

TESTS_HAVE(.before_each = set_up, .after_each = tear_down);

static struct command launch_in(const char *group, unsigned vm, unsigned node, bool has_disk)
{
    struct command command = fixture_guest_launch(&fixture, vm, node);

    command.launch_authorized.guest.traits.version = GUEST_VERSION_LATEST;
    command.launch_authorized.guest.traits.disk_lasts = has_disk;
    command.launch_authorized.guest.network_count = 0;
    memcpy(command.launch_authorized.policy.spread, group, strlen(group) + 1);
    return command;
}

static void stop(unsigned vm)
{
    fixture_must(&fixture, fixture_vm_command(&fixture, COMMAND_VM_STOPPED, vm));
}

static struct command start_on(unsigned vm, unsigned node)
{
    struct command command = fixture_vm_command_at(&fixture, COMMAND_RESTART_AUTHORIZED, vm, node);

    command.actor = fixture_key_id(FIXTURE_ALICE);
    return command;
}

static struct command joining(const char *group, unsigned vm)
{
    struct command command = fixture_policy_change(fixture_vm(&fixture, vm));

    memcpy(command.policy_changed.policy.spread, group, strlen(group) + 1);
    return command;
}

TEST(a_group_is_one_customers_and_outlasts_a_snapshot)
{
    struct command bobs = launch_in("web", 3, 0, false);

    fixture_must(&fixture, launch_in("web", 1, 0, false));
    fixture_restore(&fixture);
    /* This is the verdict after which the leader places a launch again. */
    assert_verdict(launch_in("web", 2, 0, false), "stale-version");
    assert_verdict(launch_in("db", 2, 0, false), "none");
    bobs.actor = bobs.launch_authorized.customer = fixture_key_id(FIXTURE_BOB);
    assert_verdict(bobs, "none");
}

TEST(a_migration_holds_both_nodes)
{
    fixture_must(&fixture, launch_in("web", 1, 0, false));
    fixture_bring_up(&fixture, 1);
    fixture_must(&fixture, fixture_migration(&fixture, 1, 1));
    assert_verdict(launch_in("web", 2, 0, false), "stale-version");
    assert_verdict(launch_in("web", 2, 1, false), "stale-version");
    assert_verdict(launch_in("web", 2, 2, false), "none");
}

TEST(a_stopped_vm_holds_its_node_only_with_a_local_disk)
{
    for (unsigned vm = 1; vm <= 2; vm++) {
        fixture_must(&fixture, launch_in("web", vm, vm, vm == 2));
        fixture_bring_up(&fixture, vm);
        stop(vm);
    }
    assert_verdict(launch_in("web", 3, 2, false), "stale-version");
    assert_verdict(launch_in("web", 3, 1, false), "none");
    assert_verdict(start_on(1, 1), "stale-version");
    assert_verdict(start_on(2, 2), "none");
}

TEST(a_local_disk_cannot_join_a_group_that_holds_its_node)
{
    for (unsigned vm = 1; vm <= 2; vm++) {
        fixture_must(&fixture, launch_in("", vm, 0, true));
        fixture_bring_up(&fixture, vm);
        stop(vm);
    }
    assert_verdict(joining("web", 1), "none");
    assert_verdict(joining("web", 2), "policy-change");
    assert_verdict(joining("", 1), "none");
    assert_verdict(joining("web", 2), "none");
}

TEST(a_full_group_has_room_again_after_a_deletion)
{
    for (unsigned vm = 1; vm <= SPREAD_VM_COUNT_MAX; vm++) {
        fixture_must(&fixture, launch_in("web", vm, 0, false));
        fixture_bring_up(&fixture, vm);
        stop(vm);
    }
    assert_verdict(launch_in("web", SPREAD_VM_COUNT_MAX + 1, 0, false), "limit");
    fixture_must(&fixture, fixture_vm_command(&fixture, COMMAND_VM_DELETED, 1));
    assert_verdict(launch_in("web", SPREAD_VM_COUNT_MAX + 1, 0, false), "none");
}
