/* Dedicated VMs in the state. Every test ends by restoring the state from a snapshot. */
#include "lib/protocol/vm/tenancy.h"
#include "tcd/core/vm/dedication.h"
#include "tests/support/base/test.h"
#include "tests/support/vm/guest_fixture.h"

enum { NODE_COUNT = 3 };
enum kind { ORDINARY, CLOSED, DEDICATED };

static struct fixture fixture;

#define assert_verdict(command, name) assert_string_equal(fixture_try(&fixture, command), name)
#define assert_node(node, name)                                                                    \
    assert_string_equal(dedication_name(dedication_of(fixture_node(&fixture, node))), name)

/* The node's agent starts, and quotes an empty record. */
static void closed_register(unsigned node, bool has_rebooted)
{
    struct command registration = fixture_registration(&fixture, node), host;

    registration.node_registered.boot.reset_count =
        fixture_node(&fixture, node)->registration.boot.reset_count + has_rebooted;
    registration.node_registered.traits = 1U << TRAIT_HOST_PROFILE;
    registration.node_registered.tenancy.is_quoted = true;
    fixture_must(&fixture, registration);
    host = fixture_host(&fixture, node);
    host.host_reported.guest_version = GUEST_VERSION_LATEST;
    host.host_reported.health_version = 3;
    host.host_reported.capabilities |= CAPABILITY_DEDICATED | CAPABILITY_KEY_SHARES;
    fixture_must(&fixture, host);
}

static int set_up(UNUSED void **state)
{
    fixture_start_guests(&fixture, NODE_COUNT);
    for (unsigned node = 0; node < NODE_COUNT; node++) {
        closed_register(node, false);
    }
    fixture_must(&fixture, fixture_quota(&fixture, FIXTURE_ALICE, BOUND_DEDICATED, 2));
    return 0;
}

static int tear_down(UNUSED void **state)
{
    fixture_restore(&fixture);
    fixture_stop(&fixture);
    return 0;
}

TESTS_HAVE(.before_each = set_up, .after_each = tear_down);

static struct command launch(uint64_t customer, enum kind kind, unsigned vm, unsigned node)
{
    struct command command = fixture_guest_launch(&fixture, vm, node);

    command.actor = command.launch_authorized.customer = fixture_key_id(customer);
    command.launch_authorized.guest.traits.version = GUEST_VERSION_LATEST;
    command.launch_authorized.guest.network_count = 0;
    command.launch_authorized.policy.dedicated = kind == DEDICATED;
    command.launch_authorized.policy.health.host_traits =
        kind == ORDINARY ? 0 : 1U << TRAIT_HOST_PROFILE;
    return command;
}

static void run_and_stop(struct command command, unsigned vm, bool has_disk)
{
    command.launch_authorized.guest.traits.disk_lasts = has_disk;
    fixture_must(&fixture, command);
    fixture_bring_up(&fixture, vm);
    fixture_must(&fixture, fixture_vm_command(&fixture, COMMAND_VM_STOPPED, vm));
}

static const struct node *pick(struct command command)
{
    const struct placement_demand demand = placement_demand_of_launch(&command);

    return placement_pick(fixture.registry, &demand, 0);
}

TEST(nobody_gets_a_dedicated_vm_without_a_quota)
{
    assert_verdict(launch(FIXTURE_BOB, DEDICATED, 1, 0), "quota");
    assert_verdict(launch(FIXTURE_ALICE, DEDICATED, 1, 0), "none");
    assert_verdict(launch(FIXTURE_ALICE, DEDICATED, 2, 0), "none");
    assert_verdict(launch(FIXTURE_ALICE, DEDICATED, 3, 0), "quota");
    assert_verdict(launch(FIXTURE_ALICE, CLOSED, 3, 0), "none");
}

TEST(a_reserved_node_takes_only_vms_of_the_same_owner_and_protection)
{
    struct command older = launch(FIXTURE_ALICE, CLOSED, 2, 0), with_share = older;

    older.launch_authorized.guest.traits.version = FEATURE_DEDICATED - 1;
    with_share.launch_authorized.guest.traits.share_service = fixture_key_id(FIXTURE_CAROL);
    fixture_must(&fixture, launch(FIXTURE_ALICE, DEDICATED, 1, 0));
    fixture_restore(&fixture);
    assert_node(0, "reserved");
    /* This is the verdict after which the leader places a launch again. */
    assert_verdict(launch(FIXTURE_BOB, CLOSED, 2, 0), "stale-version");
    assert_verdict(launch(FIXTURE_ALICE, ORDINARY, 2, 0), "stale-version");
    assert_verdict(older, "stale-version");
    assert_verdict(with_share, "stale-version");
    assert_verdict(launch(FIXTURE_ALICE, CLOSED, 2, 0), "none");
}

TEST(only_a_reboot_clears_the_record)
{
    run_and_stop(launch(FIXTURE_BOB, CLOSED, 1, 0), 1, false);
    closed_register(0, false);
    fixture_restore(&fixture);
    assert_node(0, "needs-reboot");
    assert_verdict(launch(FIXTURE_ALICE, DEDICATED, 2, 0), "stale-version");
    closed_register(0, true);
    assert_node(0, "available");
    assert_verdict(launch(FIXTURE_ALICE, DEDICATED, 2, 0), "none");
}

TEST(a_quote_adds_guests_that_the_state_has_forgotten)
{
    const struct digest stranger = tenant_stranger();
    struct command registration = fixture_registration(&fixture, 1);

    fixture_must(&fixture, launch(FIXTURE_ALICE, DEDICATED, 1, 1));
    assert_true(dedication_allows(fixture_node(&fixture, 1), fixture_vm(&fixture, 1)));
    registration.node_registered.tenancy = (struct tenancy_record){true, tenancy_of(&stranger)};
    fixture_must(&fixture, registration);
    assert_false(dedication_allows(fixture_node(&fixture, 1), fixture_vm(&fixture, 1)));
}

TEST(a_node_that_has_not_quoted_its_record_is_not_offered)
{
    struct command registration = fixture_registration(&fixture, 0);

    registration.node_registered.boot.reset_count++;
    registration.node_registered.traits = 1U << TRAIT_HOST_PROFILE;
    fixture_must(&fixture, registration);
    assert_node(0, "");
    assert_verdict(launch(FIXTURE_ALICE, DEDICATED, 1, 0), "stale-version");
}

TEST(nobody_is_locked_out_of_a_local_disk)
{
    run_and_stop(launch(FIXTURE_BOB, CLOSED, 1, 0), 1, true);
    run_and_stop(launch(FIXTURE_ALICE, DEDICATED, 2, 1), 2, true);
    run_and_stop(launch(FIXTURE_ALICE, DEDICATED, 3, 2), 3, false);
    closed_register(0, true);
    closed_register(1, true);
    assert_node(0, "holds-vms");
    assert_node(1, "reserved");
    assert_node(2, "needs-reboot");
    fixture_must(&fixture, fixture_quota(&fixture, FIXTURE_ALICE, BOUND_DEDICATED, 3));
    assert_verdict(launch(FIXTURE_ALICE, DEDICATED, 4, 0), "stale-version");
    assert_verdict(launch(FIXTURE_BOB, CLOSED, 4, 1), "stale-version");
    assert_verdict(launch(FIXTURE_BOB, CLOSED, 4, 2), "none");
}

TEST(a_migration_needs_a_fresh_node_and_reserves_both)
{
    fixture_must(&fixture, launch(FIXTURE_ALICE, DEDICATED, 1, 0));
    fixture_bring_up(&fixture, 1);
    fixture_must(&fixture, launch(FIXTURE_BOB, CLOSED, 2, 2));
    fixture_bring_up(&fixture, 2);
    assert_verdict(fixture_migration(&fixture, 1, 2), "stale-version");
    assert_verdict(fixture_migration(&fixture, 2, 0), "stale-version");
    fixture_must(&fixture, fixture_migration(&fixture, 1, 1));
    assert_node(0, "reserved");
    assert_node(1, "reserved");
}

TEST(fresh_nodes_are_spared_only_while_a_quota_grants_them)
{
    fixture_must(&fixture, launch(FIXTURE_BOB, CLOSED, 1, 1));
    assert_true(pick(launch(FIXTURE_CAROL, CLOSED, 2, 0)) == fixture_node(&fixture, 1));
    fixture_must(&fixture, launch(FIXTURE_ALICE, DEDICATED, 3, 2));
    assert_true(pick(launch(FIXTURE_ALICE, DEDICATED, 2, 0)) == fixture_node(&fixture, 2));
    fixture_must(&fixture, fixture_quota(&fixture, FIXTURE_ALICE, BOUND_DEDICATED, 0));
    assert_true(pick(launch(FIXTURE_CAROL, CLOSED, 2, 0)) == fixture_node(&fixture, 0));
}

TEST(no_policy_change_drops_it)
{
    struct command change;

    run_and_stop(launch(FIXTURE_ALICE, DEDICATED, 1, 0), 1, true);
    change = fixture_policy_change(fixture_vm(&fixture, 1));
    change.policy_changed.policy.dedicated = false;
    assert_verdict(change, "policy-change");
    assert_verdict(fixture_policy_change(fixture_vm(&fixture, 1)), "none");
}

TEST(a_first_owner_who_was_removed_brings_no_further_guest)
{
    const enum owner_role roles[3] = {OWNER_NONE, OWNER_ADMIN, OWNER_NONE};

    fixture_must(&fixture, launch(FIXTURE_ALICE, DEDICATED, 1, 0));
    fixture_bring_up(&fixture, 1);
    fixture_must(&fixture, fixture_owners_change(&fixture_vm(&fixture, 1)->disk, roles));
    assert_verdict(launch(FIXTURE_ALICE, CLOSED, 2, 0), "stale-version");
}

static enum refusal_code rekey_verdict(uint64_t customer, bool has_share)
{
    const struct digest key = fixture_key_id(customer);
    struct refusal refusal = {0};

    (void)!dedication_check_rekey(fixture.registry, fixture_vm(&fixture, 1), &key, has_share,
                                  &refusal);
    return refusal.code;
}

TEST(a_rekey_for_another_tenant_needs_a_quota_and_a_free_node)
{
    fixture_must(&fixture, launch(FIXTURE_ALICE, DEDICATED, 1, 0));
    assert_int_equal(rekey_verdict(FIXTURE_BOB, false), REFUSAL_QUOTA);
    assert_int_equal(rekey_verdict(FIXTURE_ALICE, true), REFUSAL_NONE);
    fixture_must(&fixture, launch(FIXTURE_BOB, CLOSED, 2, 1));
    fixture_must(&fixture, launch(FIXTURE_BOB, CLOSED, 3, 2));
    assert_int_equal(rekey_verdict(FIXTURE_ALICE, true), REFUSAL_NO_PLACEMENT);
    assert_int_equal(rekey_verdict(FIXTURE_ALICE, false), REFUSAL_NONE);
}
