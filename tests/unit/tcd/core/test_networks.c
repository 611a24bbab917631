/* Networks, the cards that VMs get on them, and where such VMs are placed. */
#include "tcd/core/net/networks.h"

#include "tcd/core/vm/pending.h"
#include "tcd/core/vm/placement.h"
#include "tests/support/base/test.h"
#include "tests/support/vm/guest_fixture.h"

#include <string.h>

static struct fixture fixture;

static int start(void **state)
{
    (void)state;
    fixture_start_guests(&fixture, 2);
    return 0;
}

static int stop(void **state)
{
    (void)state;
    fixture_restore(&fixture);
    fixture_stop(&fixture);
    return 0;
}

TESTS_HAVE(.before_each = start, .after_each = stop);

#define assert_verdict(command, name) assert_string_equal(fixture_try(&fixture, command), name)
#define assert_says(words) assert_non_null(strstr(fixture.outcome.detail, words))
#define NETWORK(name, range, gateway) fixture_network(&fixture, name, range, gateway)

static struct command removal(const char *name)
{
    struct command command = fixture_command(&fixture, COMMAND_NETWORK_REMOVED);

    strcpy(command.network_removed.name.text, name);
    return command;
}

static struct command launch_on(unsigned vm, const char *network)
{
    struct command command = fixture_guest_launch(&fixture, vm, 0);

    strcpy(command.launch_authorized.guest.networks[0].text, network);
    return command;
}

static struct ip_text address_of(unsigned vm)
{
    return ip_address_show(&fixture_vm(&fixture, vm)->guest.cards[0].addresses[FAMILY_IP4]);
}

static void assert_does_not_decode(const struct command *command)
{
    OWN(bytes) struct bytes bytes = {0};
    struct command *decoded;

    assert_ok(command_encode(command, &bytes));
    assert_status(command_decode(bytes_view(&bytes), &decoded), STATUS_MALFORMED);
}

/* --- networks --- */

TEST(only_operators_define_networks)
{
    assert_string_equal(fixture_try_as(&fixture, FIXTURE_ALICE, NETWORK("dmz", "", "")),
                        "not-authorized");
    assert_string_equal(fixture_try_as(&fixture, FIXTURE_ALICE, removal("lan")), "not-authorized");
    assert_string_equal(fixture_try_as(&fixture, FIXTURE_OPERATOR, NETWORK("dmz", "", "")), "none");
}

TEST(settings_that_cannot_work_are_no_command)
{
    enum { CASE_COUNT = 7 };
    struct command commands[CASE_COUNT];

    for (unsigned i = 0; i < CASE_COUNT; i++) {
        commands[i] = NETWORK("dmz", "10.8.0.0/24", "");
    }
    commands[0] = NETWORK("dmz", "10.8.0.0/24", "10.7.0.1");
    commands[1] = NETWORK("dmz", "", "10.8.0.1");
    commands[2] = NETWORK("dmz", "10.8.0.1-10.8.0.1/24", "10.8.0.1");
    commands[3].network_added.subnets[FAMILY_IP4].range.prefix_length = 280;
    commands[4].network_added.rate = CARD_RATE_MIN - 1;
    commands[5].network_added.mtu = CARD_MTU_MAX + 1;
    commands[6].network_added.dns_count = 1;
    for (unsigned i = 0; i < CASE_COUNT; i++) {
        assert_does_not_decode(&commands[i]);
    }
}

TEST(no_two_networks_share_a_name_or_an_address)
{
    assert_verdict(NETWORK("lan", "", ""), "already-exists");
    assert_verdict(NETWORK("dmz", "10.9.0.6-10.9.0.9/24", ""), "already-exists");
    assert_says("overlaps 10.9.0.0/29 of network lan");
    assert_verdict(NETWORK("six", "2001:db8::/64", ""), "none");
    assert_verdict(NETWORK("dmz", "2001:db8::/32", ""), "already-exists");
}

TEST(no_card_becomes_the_gateway_of_another_network)
{
    assert_verdict(NETWORK("one", "10.9.0.10-10.9.0.19/24", "10.9.0.2"), "already-exists");
    assert_verdict(NETWORK("one", "10.9.0.10-10.9.0.19/24", "10.9.0.30"), "none");
    assert_verdict(NETWORK("two", "10.9.0.20-10.9.0.39/24", ""), "already-exists");
    assert_says("the gateway of network one");
    assert_verdict(NETWORK("two", "10.9.0.20-10.9.0.39/24", "10.9.0.30"), "none");
}

TEST(a_network_for_some_is_unknown_to_the_others)
{
    struct command command = NETWORK("dmz", "", "");

    command.network_added.customer_count = 1;
    command.network_added.customers[0] = fixture_key_id(FIXTURE_OPERATOR);
    assert_verdict(command, "not-found");
    command.network_added.customers[0] = fixture_key_id(FIXTURE_BOB);
    fixture_must(&fixture, command);
    command = launch_on(1, "dmz");
    command.launch_authorized.guest.traits.second_key = fixture_key_id(FIXTURE_BOB);
    assert_verdict(command, "network-unknown");
    assert_verdict(launch_on(1, "nowhere"), "network-unknown");
    command.launch_authorized.customer = fixture_key_id(FIXTURE_BOB);
    assert_verdict(command, "none");
}

TEST(a_network_stays_until_its_last_vm_is_deleted)
{
    assert_verdict(removal("dmz"), "network-unknown");
    fixture_must(&fixture, launch_on(1, "lan"));
    fixture_must(&fixture, fixture_vm_command(&fixture, COMMAND_VM_STOPPED, 1));
    assert_verdict(removal("lan"), "network-in-use");
    fixture_must(&fixture, fixture_vm_command(&fixture, COMMAND_VM_DELETED, 1));
    assert_verdict(removal("lan"), "none");
}

TEST(networks_are_numbered_from_the_perimeters_id_and_not_at_once_again)
{
    const uint8_t *id = registry_perimeter(fixture.registry)->id.bytes;
    const uint32_t first = id[0] * 256U + id[1];

    assert_int_equal(registry_network(fixture.registry, "lan")->number, first);
    fixture_must(&fixture, NETWORK("dmz", "", ""));
    fixture_must(&fixture, removal("dmz"));
    fixture_restore(&fixture);
    fixture_must(&fixture, NETWORK("dmz", "", ""));
    assert_int_equal(registry_network(fixture.registry, "dmz")->number, (first + 2) & UINT16_MAX);
}

/* --- cards --- */

TEST(an_address_that_was_just_left_is_given_last)
{
    static const char *const expected[] = {"10.9.0.4", "10.9.0.5", "10.9.0.6", "10.9.0.2"};

    fixture_must(&fixture, launch_on(1, "lan"));
    fixture_must(&fixture, launch_on(2, "lan"));
    assert_string_equal(address_of(1).text, "10.9.0.2");
    fixture_delete(&fixture, 1);
    fixture_restore(&fixture);
    for (unsigned i = 0; i < ARRAY_SIZE(expected); i++) {
        fixture_must(&fixture, launch_on(3 + i, "lan"));
        assert_string_equal(address_of(3 + i).text, expected[i]);
    }
    assert_int_equal(fixture_vm(&fixture, 6)->guest.cards[0].mac[5], 6);
    assert_verdict(launch_on(7, "lan"), "network-full");
    fixture_delete(&fixture, 3);
    fixture_must(&fixture, launch_on(7, "lan"));
    assert_string_equal(address_of(7).text, "10.9.0.4");
}

TEST(a_launch_gets_all_of_its_cards_or_none)
{
    struct command command = launch_on(1, "lan");
    struct guest_launch *guest = &command.launch_authorized.guest;

    for (; guest->network_count < 6; guest->network_count++) {
        guest->networks[guest->network_count] = guest->networks[0];
    }
    assert_verdict(command, "network-full");
    assert_int_equal(registry_network(fixture.registry, "lan")->card_count, 0);
    guest->network_count = 5;
    assert_verdict(command, "none");
}

TEST(a_card_has_its_networks_settings_and_no_servers_address)
{
    struct command command = NETWORK("dmz", "2001:db8::/64", "2001:db8::1");
    struct network_settings *settings = &command.network_added;
    struct guest_card card;

    settings->dns_count = 1;
    assert_true(ip_address_parse(view_string("2001:db8::2"), &settings->dns[0]));
    settings->rate = CARD_RATE_MIN;
    settings->mtu = CARD_MTU_MAX;
    settings->is_open = true;
    fixture_must(&fixture, command);
    fixture_must(&fixture, launch_on(1, "dmz"));
    fixture_restore(&fixture);
    card = registry_card(fixture.registry, &fixture_vm(&fixture, 1)->guest.cards[0]);
    assert_string_equal(card.network, "dmz");
    assert_string_equal(ip_prefix_show(&card.ip6.own).text, "2001:db8::3/64");
    assert_string_equal(ip_address_show(&card.ip6.gateway).text, "2001:db8::1");
    assert_string_equal(ip_address_show(&card.dns[0]).text, "2001:db8::2");
    assert_int_equal(card.ip4.own.address.size, 0);
    assert_true(card.dns_count == 1 && card.rate == CARD_RATE_MIN && card.is_open);
    assert_true(card.mtu == CARD_MTU_MAX && card.mac[0] == 0x02);
}

/* Its agent came back without the launcher, which runs it on until its grant ends. */
TEST(the_address_of_a_copy_that_may_still_run_outlives_its_deletion)
{
    struct command command = launch_on(1, "lan");
    uint64_t after_s = 3600, now_s = command.launch_authorized.ticket_expiry_s;

    command.launch_authorized.policy.after_ms = after_s * 1000;
    fixture_must(&fixture, command);
    fixture_bring_up(&fixture, 1);
    fixture_register(&fixture, 0);
    command = fixture_vm_command(&fixture, COMMAND_VM_STOPPED, 1);
    command.vm.cause = STOP_FAILED;
    command.time_s = now_s;
    fixture_must(&fixture, command);
    fixture_must(&fixture, fixture_vm_command(&fixture, COMMAND_VM_DELETED, 1));
    command = fixture_command(&fixture, COMMAND_TOMBSTONES_PURGED);
    command.tombstones_purged.horizon_s = now_s + after_s + FIXTURE_LEASE_S;
    fixture_must(&fixture, command);
    fixture_restore(&fixture);
    assert_string_equal(address_of(1).text, "10.9.0.2");
    assert_verdict(removal("lan"), "network-in-use");
    command.tombstones_purged.horizon_s = command.time_s = now_s + 2 * after_s;
    fixture_must(&fixture, command);
    assert_verdict(removal("lan"), "none");
}

/* --- placement --- */

enum lack { LACKS_RELEASE, LACKS_FIRMWARE, LACKS_CPU_LEVEL, LACKS_NETWORK, LACK_COUNT };

static void node_lacks(unsigned node, enum lack lack)
{
    struct command command = fixture_host(&fixture, node);
    struct host_resources *host = &command.host_reported;

    host->guest_version = lack == LACKS_RELEASE ? 0 : host->guest_version;
    host->firmwares = lack == LACKS_FIRMWARE ? 1U << FIRMWARE_BIOS : host->firmwares;
    host->cpu_level = lack == LACKS_CPU_LEVEL ? CPU_V2_AES : host->cpu_level;
    host->network_count = lack == LACKS_NETWORK ? 0 : host->network_count;
    fixture_must(&fixture, command);
}

static struct command demanding_launch(unsigned vm, unsigned node)
{
    struct command command = fixture_guest_launch(&fixture, vm, node);

    command.launch_authorized.guest.traits.platform =
        (struct guest_platform){.firmware = FIRMWARE_UEFI, .cpu = CPU_V3};
    return command;
}

TEST(a_vm_goes_to_no_node_that_lacks_what_it_needs)
{
    static const char *const reasons[LACK_COUNT] = {
        "of a release that is too old", "without the firmware uefi",
        "without the CPU level x86-64-v3", "without the network lan"};

    for (enum lack lack = 0; lack < LACK_COUNT; lack++) {
        const unsigned vm = 1 + lack;
        const struct command launch = demanding_launch(vm, 1);
        const struct placement_demand demand = placement_demand_of_launch(&launch);

        node_lacks(1, lack);
        assert_verdict(launch, "no-placement");
        assert_says(reasons[lack]);
        assert_int_equal(placement_is_for_old_node(fixture.registry, &demand, NULL),
                         lack == LACKS_RELEASE);
        fixture_must(&fixture, demanding_launch(vm, 0));
        fixture_bring_up(&fixture, vm);
        assert_verdict(fixture_migration(&fixture, vm, 1), "no-placement");
        fixture_must(&fixture, fixture_vm_command(&fixture, COMMAND_VM_STOPPED, vm));
        assert_string_equal(
            fixture_try_as(&fixture, FIXTURE_ALICE,
                           fixture_vm_command_at(&fixture, COMMAND_RESTART_AUTHORIZED, vm, 1)),
            "no-placement");
        /* One of version 1 needs none of it. */
        assert_verdict(fixture_launch(&fixture, 10 + lack, 1), "none");
    }
}

TEST(nodes_are_not_too_old_where_they_would_refuse_anyway)
{
    const struct command launch = demanding_launch(1, 1);
    const struct placement_demand demand = placement_demand_of_launch(&launch);

    node_lacks(1, LACKS_RELEASE);
    assert_false(placement_is_for_old_node(fixture.registry, &demand, fixture_node(&fixture, 0)));
    fixture_must(&fixture, fixture_node_command(&fixture, COMMAND_NODE_CORDONED, 1));
    assert_false(placement_is_for_old_node(fixture.registry, &demand, NULL));
}

TEST(a_vm_is_evacuated_only_to_a_node_that_has_its_network)
{
    struct command command = launch_on(1, "lan");
    struct pending pending[PENDING_COUNT_MAX];

    command.launch_authorized.policy.on_quarantine = ON_QUARANTINE_MIGRATE;
    fixture_must(&fixture, command);
    fixture_bring_up(&fixture, 1);
    fixture_must(&fixture, fixture_node_command(&fixture, COMMAND_NODE_QUARANTINED, 0));
    assert_int_equal(pending_of_vm(fixture.registry, fixture_vm(&fixture, 1), pending), 1);
    assert_int_equal(pending[0].kind, PENDING_EVACUATE);
    node_lacks(1, LACKS_NETWORK);
    assert_int_equal(pending_of_vm(fixture.registry, fixture_vm(&fixture, 1), pending), 1);
    assert_int_equal(pending[0].kind, PENDING_WITHDRAW);
}

TEST(only_a_vm_with_a_cpu_level_moves_to_another_model)
{
    struct command other = fixture_host(&fixture, 1);

    strcpy(other.host_reported.cpu_model, "another");
    fixture_must(&fixture, other);
    fixture_must(&fixture, launch_on(1, "lan"));
    fixture_bring_up(&fixture, 1);
    assert_verdict(fixture_migration(&fixture, 1, 1), "no-placement");
    fixture_must(&fixture, demanding_launch(2, 0));
    fixture_bring_up(&fixture, 2);
    assert_verdict(fixture_migration(&fixture, 2, 1), "none");
}

TEST(a_platform_that_does_not_exist_is_no_command)
{
    struct command command = launch_on(1, "lan");

    command.launch_authorized.guest.traits.platform.firmware = FIRMWARE_UEFI_SECURE_BOOT;
    assert_does_not_decode(&command);
    command.launch_authorized.guest.traits.platform =
        (struct guest_platform){.cpu = CPU_LEVEL_COUNT};
    assert_does_not_decode(&command);
}
