/* The state's rules for policy changes. Every test ends by restoring the state from a snapshot. */
#include "tcd/core/disk/disk_labels.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/tenant/accounts.h"
#include "tcd/core/vm/placement.h"
#include "tests/support/base/test.h"
#include "tests/support/vm/guest_fixture.h"

#include <string.h>

enum { NEW_NODE, OLD_NODE, OLD_LOCAL_NODE };
enum { WEB = 1, OTHER }; /* WEB is stopped, has a shared disk, and bob is its second owner. */

static struct fixture fixture;

#define assert_verdict(command, name) assert_string_equal(fixture_try(&fixture, command), name)
#define assert_verdict_as(actor, command, name)                                                    \
    assert_string_equal(fixture_try_as(&fixture, actor, command), name)

static const struct vm *web(void)
{
    return fixture_vm(&fixture, WEB);
}

static void launch_and_stop(struct command launch, unsigned vm)
{
    launch.launch_authorized.guest.traits.second_key = fixture_key_id(FIXTURE_BOB);
    fixture_must(&fixture, launch);
    fixture_bring_up(&fixture, vm);
    fixture_must(&fixture, fixture_vm_command(&fixture, COMMAND_VM_STOPPED, vm));
}

static int set_up(UNUSED void **state)
{
    fixture_start_guests(&fixture, 3);
    fixture_must(&fixture, fixture_storage(&fixture, NEW_NODE, "shared", 0));
    fixture_must(&fixture, fixture_storage(&fixture, OLD_NODE, "shared", 0));
    fixture_upgrade(&fixture, NEW_NODE);
    fixture_must(&fixture, fixture_network(&fixture, "dmz", "10.8.0.2-10.8.0.3/24", ""));
    launch_and_stop(fixture_lasting_launch(&fixture, WEB, OLD_NODE), WEB);
    return 0;
}

static int tear_down(UNUSED void **state)
{
    fixture_restore(&fixture);
    fixture_stop(&fixture);
    return 0;
}

TESTS_HAVE(.before_each = set_up, .after_each = tear_down);

static struct command start_on(unsigned node)
{
    struct command command = fixture_vm_command_at(&fixture, COMMAND_RESTART_AUTHORIZED, WEB, node);

    command.actor = fixture_key_id(FIXTURE_ALICE);
    return command;
}

/* Each letter is a NIC: d on dmz, l on lan, and x on a network that set_up() does not add. */
static struct command with_networks(const char *letters)
{
    static const struct core_name names[] = {['d'] = {"dmz"}, ['l'] = {"lan"}, ['x'] = {"extra"}};
    struct command command = fixture_policy_change(web());
    struct new_policy *change = &command.policy_changed;

    for (change->network_count = 0; *letters; letters++) {
        change->networks[change->network_count++] = names[(uint8_t)*letters];
    }
    return command;
}

TEST(only_an_owner_changes_a_policy)
{
    struct command command = fixture_policy_change(web());

    assert_verdict_as(FIXTURE_OPERATOR, command, "not-authorized");
    assert_verdict_as(FIXTURE_CAROL, command, "not-authorized");
    command.actor = (struct digest){{0}};
    assert_verdict(command, "not-authorized");
    assert_verdict_as(FIXTURE_BOB, command, "none");
}

TEST(only_a_stopped_vm_changes)
{
    fixture_must(&fixture, start_on(OLD_NODE));
    assert_verdict(fixture_policy_change(web()), "wrong-state");
    fixture_bring_up(&fixture, WEB);
    assert_verdict(fixture_policy_change(web()), "wrong-state");
}

TEST(a_replayed_overtaken_or_exhausting_number_is_refused)
{
    struct command command = fixture_policy_change(web());

    fixture_must(&fixture, command);
    command.policy_changed.replaces = 1;
    assert_verdict(command, "stale-version");
    command.policy_changed.number = UINT64_MAX;
    assert_verdict(command, "stale-version");
    command.policy_changed.number = 5;
    command.policy_changed.replaces = 0;
    assert_verdict(command, "stale-version");
    assert_int_equal(web()->policy_number, 1);
}

TEST(only_the_first_owner_renames_and_names_stay_unique)
{
    const struct core_name former = web()->name;
    struct command command = fixture_policy_change(web());

    command.policy_changed.name = (struct core_name){"shop"};
    assert_verdict_as(FIXTURE_BOB, command, "not-authorized");
    fixture_must(&fixture, command);
    command = fixture_guest_launch(&fixture, OTHER, NEW_NODE);
    command.launch_authorized.name = web()->name;
    assert_verdict(command, "already-exists");
    command.launch_authorized.name = former;
    fixture_must(&fixture, command);
    command = fixture_policy_change(web());
    command.policy_changed.name = former;
    assert_verdict(command, "already-exists");
}

TEST(tokens_need_the_first_owner_and_a_format_that_has_them)
{
    struct command command = fixture_policy_change(web());

    command.policy_changed.policy.health.token_needs = 1U << PROPERTY_STARTUP;
    assert_verdict(command, "policy-change");
    command = fixture_guest_launch(&fixture, OTHER, NEW_NODE);
    command.launch_authorized.guest.traits.version = FEATURE_TOKENS;
    launch_and_stop(command, OTHER);
    command = fixture_policy_change(fixture_vm(&fixture, OTHER));
    command.policy_changed.policy.health.token_needs = 1U << PROPERTY_STARTUP;
    assert_verdict_as(FIXTURE_BOB, command, "not-authorized");
    assert_verdict(command, "none");
}

static struct command issuer_change_of(unsigned vm, unsigned version)
{
    struct command command = fixture_guest_launch(&fixture, vm, NEW_NODE);

    command.launch_authorized.guest.traits.version = version;
    command.launch_authorized.policy.health.token_needs = 1U << PROPERTY_STARTUP;
    launch_and_stop(command, vm);
    command = fixture_policy_change(fixture_vm(&fixture, vm));
    strcpy(command.policy_changed.policy.token_issuer, "https://id.example");
    return command;
}

TEST(an_issuer_needs_the_first_owner_and_a_format_whose_nodes_know_it)
{
    struct command command = fixture_node_command(&fixture, COMMAND_HOST_REPORTED, NEW_NODE);

    command.host_reported = fixture_node(&fixture, NEW_NODE)->host;
    command.host_reported.health_version = HEALTH_VERSION_FIRST;
    fixture_must(&fixture, command);
    assert_verdict(issuer_change_of(OTHER, FEATURE_TOKEN_ISSUER - 1), "policy-change");
    command = issuer_change_of(OTHER + 1, FEATURE_TOKEN_ISSUER);
    assert_verdict_as(FIXTURE_BOB, command, "not-authorized");
    assert_verdict(command, "none");
}

TEST(the_host_profile_cannot_be_added)
{
    struct command command = fixture_policy_change(web());

    command.policy_changed.policy.health.host_traits = 1U << TRAIT_HOST_PROFILE;
    assert_verdict(command, "policy-change");
}

TEST(a_changed_vm_neither_starts_on_nor_moves_to_an_older_node)
{
    struct placement_demand demand;

    fixture_must(&fixture, fixture_policy_change(web()));
    assert_verdict(start_on(OLD_NODE), "no-placement");
    fixture_must(&fixture, start_on(NEW_NODE));
    demand = placement_demand_of(web(), fixture_node(&fixture, NEW_NODE));
    assert_int_equal(
        placement_objection(fixture.registry, fixture_node(&fixture, OLD_NODE), &demand),
        OBJECTION_RELEASE);
}

TEST(a_change_does_not_strand_a_local_disk_on_an_older_node)
{
    launch_and_stop(fixture_lasting_launch(&fixture, OTHER, OLD_LOCAL_NODE), OTHER);
    assert_verdict(fixture_policy_change(fixture_vm(&fixture, OTHER)), "no-placement");
    fixture_upgrade(&fixture, OLD_LOCAL_NODE);
    assert_verdict(fixture_policy_change(fixture_vm(&fixture, OTHER)), "none");
}

static void report_format(unsigned node, unsigned format)
{
    struct command command = fixture_node_command(&fixture, COMMAND_HOST_REPORTED, node);

    command.host_reported = fixture_node(&fixture, node)->host;
    command.host_reported.guest_version = format;
    fixture_must(&fixture, command);
}

static struct command with_boot_data(void)
{
    struct command command = fixture_policy_change(web());

    command.policy_changed.has_boot_data = true;
    return command;
}

TEST(new_boot_data_needs_a_node_that_applies_it_and_is_never_dropped)
{
    report_format(NEW_NODE, GUEST_VERSION_DISPLAY);
    fixture_must(&fixture, fixture_policy_change(web()));
    assert_verdict(with_boot_data(), "no-placement");
    report_format(OLD_NODE, FEATURE_BOOT_CHANGE);
    fixture_must(&fixture, with_boot_data());
    assert_verdict(fixture_policy_change(web()), "policy-change");
    assert_verdict(start_on(NEW_NODE), "no-placement");
    assert_verdict(start_on(OLD_NODE), "none");
}

TEST(a_vm_with_a_shared_disk_can_forbid_migration)
{
    struct command command = fixture_policy_change(web());

    assert_false(vm_disk_is_local(web()));
    fixture_upgrade(&fixture, OLD_NODE);
    command.policy_changed.policy.may_migrate = false;
    fixture_must(&fixture, command);
    fixture_must(&fixture, start_on(OLD_NODE));
    fixture_bring_up(&fixture, WEB);
    assert_verdict(fixture_migration(&fixture, WEB, NEW_NODE), "no-placement");
}

TEST(a_shared_disk_needs_its_directory_even_if_migration_is_forbidden)
{
    struct command command = fixture_policy_change(web());

    command.policy_changed.policy.may_migrate = false;
    fixture_must(&fixture, command);
    command = fixture_node_command(&fixture, COMMAND_HOST_REPORTED, NEW_NODE);
    command.host_reported = fixture_node(&fixture, NEW_NODE)->host;
    command.host_reported.unmarked = 1U << STORAGE_SHARED;
    fixture_must(&fixture, command);
    assert_verdict(start_on(NEW_NODE), "no-placement");
}

TEST(new_nics_need_a_network_with_room_and_a_quota)
{
    assert_verdict(with_networks("x"), "network-unknown");
    assert_verdict(with_networks("ddd"), "network-full");
    fixture_must(&fixture, fixture_quota(&fixture, FIXTURE_ALICE, BOUND_ADDRESSES, 1));
    assert_verdict(with_networks("ld"), "quota");
    assert_verdict(with_networks("d"), "none");
}

static void reserve_network_x(unsigned customer)
{
    struct command command = fixture_network(&fixture, "extra", "", "");

    command.network_added.customer_count = 1;
    command.network_added.customers[0] = fixture_key_id(customer);
    fixture_must(&fixture, command);
}

TEST(the_second_owner_keeps_but_cannot_add_a_reserved_network_of_the_first)
{
    reserve_network_x(FIXTURE_ALICE);
    assert_verdict_as(FIXTURE_BOB, with_networks("x"), "network-unknown");
    fixture_must(&fixture, with_networks("x"));
    assert_verdict_as(FIXTURE_BOB, with_networks("xd"), "none");
}

TEST(a_reserved_network_of_the_second_owner_stays_closed_to_the_vm)
{
    reserve_network_x(FIXTURE_BOB);
    assert_verdict_as(FIXTURE_BOB, with_networks("x"), "network-unknown");
}

TEST(a_nic_keeps_its_addresses_until_it_is_removed)
{
    const struct vm_card card = web()->guest.cards[0];

    fixture_must(&fixture, with_networks("dlld"));
    assert_memory_equal(&web()->guest.cards[1], &card, sizeof card);
    fixture_must(&fixture, with_networks("dd"));
    fixture_restore(&fixture);
    assert_int_equal(registry_account(fixture.registry, &web()->customer).used[BOUND_ADDRESSES], 2);
    fixture_must(&fixture, with_networks("lllll"));
    fixture_must(&fixture, with_networks(""));
    fixture_must(&fixture, fixture_vm_command(&fixture, COMMAND_VM_DELETED, WEB));
}

TEST(a_vm_whose_change_was_forgotten_starts_only_after_a_higher_one)
{
    struct disk_label label;
    struct command command;

    disk_label_of(&web()->disk, &label);
    label.hardware.policy_number = 2;
    fixture_must(&fixture, fixture_recovery(&fixture));
    fixture_register(&fixture, NEW_NODE);
    command = fixture_node_command(&fixture, COMMAND_DISK_FOUND, NEW_NODE);
    command.disk_found = label;
    fixture_must(&fixture, command);
    fixture_must(&fixture, fixture_vm_command(&fixture, COMMAND_VM_LOCATED, WEB));
    fixture_restore(&fixture);
    assert_verdict(start_on(NEW_NODE), "policy-outdated");
    assert_non_null(strstr(disk_waits_for(fixture.registry, web(), false).text, "`vm policy set"));
    command = fixture_policy_change(web());
    command.policy_changed.number = 2;
    assert_verdict(command, "stale-version");
    command.policy_changed.number = 3;
    fixture_must(&fixture, command);
    assert_verdict(start_on(NEW_NODE), "none");
}
