/* What a closed host says is wrong with it. tests/system/closed_hosts/host.bats uses the programs'
 * real lines.
 */
#include "appliance/host/diagnosis.h"
#include "tests/support/base/test.h"

#include <string.h>

#define LINE(program, rest) program ": 2026-01-01T00:00:00.000Z warning " rest "\n"
#define LOST(why) LINE("nodeagent", "coordinator-connection-lost reason=\"x\" detail=\"" why "\"")
#define REGISTERED(program) LINE(program, "registered node=n1 registration=5")

enum { NOW_S = 1800000000 };

static struct host_facts facts_of(const char *lines)
{
    struct host_facts facts = {.init = {.service = SERVICE_RUNNING, .reset_clears_memory = true},
                               .now_s = NOW_S};

    service_history_parse(&facts.history, view_string(lines), 0);
    return facts;
}

static void expect(const struct host_facts *facts, uint64_t caller_s, const char *code,
                   const char *part)
{
    const struct host_diagnosis diagnosis = host_diagnose(facts, caller_s);

    assert_string_equal(diagnosis.code, code);
    assert_non_null(strstr(diagnosis.text, part));
}

TEST(a_refused_event_is_named_until_only_the_network_has_failed_for_a_while)
{
    struct host_facts facts = facts_of(LINE(
        "nodeagent",
        "refused-by-coordinator reason=event-unexpected detail=\"event 9 \"a b\" c\" hint=\"h\""));

    service_history_parse(
        &facts.history,
        view_string(LINE("nodeagent", "refused-by-coordinator reason=rate detail=\"d\"")), 1);
    service_history_parse(&facts.history, view_string(LOST("b:1: timed out")), 2);
    expect(&facts, 0, "boot-refused", "(event 9 \"a b\" c)");
    service_history_parse(&facts.history, view_string(LOST("a:1: timed out")), 200);
    expect(&facts, 0, "wrong-network", "a:1: timed out");
}

TEST(the_times_of_the_tpm_outlast_a_restart_of_the_service)
{
    const struct host_facts facts =
        facts_of(LINE("tcd", "tpm-times command_ms=9 quote_ms=700 counter_ms=40 ek_ms=300")
                     LINE("tcd", "running member=tc1")
                         LINE("tcd", "tpm-times command_ms=8 quote_ms=0 counter_ms=50 ek_ms=0"));

    assert_int_equal(facts.history.tpm_times.command_ms, 8);
    assert_int_equal(facts.history.tpm_times.quote_ms, 700);
    assert_int_equal(facts.history.tpm_times.counter_ms, 50);
    assert_int_equal(facts.history.tpm_times.ek_ms, 300);
}

TEST(a_volume_stays_locked_through_further_registrations_until_it_is_mounted)
{
    struct host_facts facts =
        facts_of(LINE("nodeagent", "volume-locked text=\"another TPM\"") REGISTERED("nodeagent"));

    expect(&facts, 0, "volume-locked", "another TPM");
    service_history_parse(&facts.history, view_string(LINE("init", "volume-mounted formatted=no")),
                          1);
    expect(&facts, 0, "starting", "node");
}

TEST(the_callers_clock_tells_a_wrong_clock_from_an_expired_endorsement)
{
    const struct host_facts facts = facts_of(LOST("a:1: the certificate has expired: long ago"));

    expect(&facts, 0, "wrong-clock", "or renew the endorsement");
    expect(&facts, NOW_S - 86400, "wrong-clock", "but yours says");
    expect(&facts, NOW_S + 5, "endorsement-expired", "relay:");
}

TEST(a_clock_that_init_has_set_forward_is_wrong_until_it_is_set_again)
{
    struct host_facts facts = facts_of(REGISTERED("tccp-launcher"));

    facts.init.was_clock_behind = true;
    facts.init.image.time_s = NOW_S;
    expect(&facts, 0, "wrong-clock", "older than its image");
    facts.now_s += 86400;
    expect(&facts, 0, "ok", "registered");
}

TEST(a_full_disk_is_reported_even_by_a_registered_node)
{
    struct host_facts facts = facts_of(REGISTERED("tccp-launcher"));

    facts.volume_size = 1000 << 20;
    facts.volume_free = 49 << 20;
    expect(&facts, 0, "disk-full", "49 of 1000 MiB");
    facts.volume_free = 50 << 20;
    expect(&facts, 0, "ok", "registered");
}

TEST(a_registration_ends_with_the_service_but_not_with_chronyd)
{
    struct host_facts facts =
        facts_of(REGISTERED("tccp-launcher") LINE("init", "service-ended program=chronyd"));

    expect(&facts, 0, "ok", "registered");
    service_history_parse(&facts.history,
                          view_string(LINE("init", "service-ended program=tccp-launcher")), 1);
    expect(&facts, 0, "service-failed", "tccp-launcher");
}

TEST(lines_that_the_rate_limit_held_back_do_not_undo_later_ones)
{
    const char *const late[] = {
        LINE("tcd", "seed-current manifest=1 repeated=4"),
        LINE("tccp-launcher", "tpm-unavailable reason=\"gone\" repeated=0"),
        LINE("init", "service-ended program=tccp-launcher repeated=1"),
    };
    struct host_facts facts =
        facts_of(REGISTERED("tccp-launcher") LINE("tcd", "seed-current manifest=2"));

    for (size_t i = 0; i < ARRAY_SIZE(late); i++) {
        service_history_parse(&facts.history, view_string(late[i]), 1);
    }
    assert_int_equal(facts.history.sealed_manifest, 2);
    expect(&facts, 0, "ok", "registered");
}

TEST(a_host_with_pinned_time_servers_names_them_and_not_its_configuration)
{
    struct host_facts facts = facts_of("");

    facts.init.image.nts = (struct nts_pin){.count = 1, .list = "a.test"};
    expect(&facts, NOW_S + 3600, "wrong-clock", "NTS servers");
    facts.init.awaits_time = true;
    expect(&facts, NOW_S + 3600, "awaiting-time", "a.test");
}

TEST(a_failed_drive_is_reported_until_the_agent_can_write_again)
{
    struct host_facts facts =
        facts_of(LINE("tccp-launcher", "drive-failed directory=\"/d\" error=\"I/O error\"")
                     REGISTERED("tccp-launcher"));

    expect(&facts, 0, "drive-failed", "I/O error");
    service_history_parse(&facts.history, view_string(LINE("tccp-launcher", "drive-works")), 1);
    expect(&facts, 0, "ok", "registered");
    facts.is_volume_read_only = true;
    expect(&facts, 0, "drive-failed", "read-only");
}

TEST(a_host_without_a_lease_says_so)
{
    struct host_facts facts = facts_of(REGISTERED("tccp-launcher"));

    memcpy(facts.init.dhcp_interface, "eth0", sizeof "eth0");
    expect(&facts, 0, "wrong-network", "no DHCP server has given eth0");
    facts.init.lease.address[0] = 10;
    expect(&facts, 0, "ok", "registered");
}

TEST(memory_that_outlives_a_reset_is_a_fault_unless_the_image_allows_it)
{
    struct host_facts facts = facts_of(REGISTERED("tccp-launcher"));

    facts.init.reset_clears_memory = false;
    expect(&facts, 0, "memory-not-cleared", "--allow-uncleared-memory");
    facts.init.image.allows_uncleared_memory = true;
    expect(&facts, 0, "ok", "registered");
}
