/* A guest keeps its memory only on nodes that have its CPU. */
#include "tcd/core/health/responses.h"
#include "tcd/core/vm/cpus.h"
#include "tcd/core/vm/placement.h"
#include "tcd/core/vm/suspension.h"
#include "tests/unit/tcd/core/second_disk_steps.h"

TESTS_HAVE(.before_each = start, .after_each = stop);

#define POOR "AuthenticAMD,aes"
#define RICH "AuthenticAMD,aes,rdseed,sha-ni"

/* NULL stands for a node of an older release, and "" for one that does not know its CPU yet. */
static void node_reports(unsigned node, const char *cpu)
{
    struct command command = OF_NODE(COMMAND_HOST_REPORTED, node);

    command.host_reported = fixture_node(&fixture, node)->host;
    command.host_reported.guest_version = GUEST_VERSION_DISPLAY;
    command.host_reported.capabilities &= ~CAPABILITY_CPU_CHECKS;
    command.host_reported.capabilities |= cpu ? CAPABILITY_CPU_CHECKS : 0;
    command.host_reported.cpu.description = view_string(cpu ?: "");
    assert_done(command);
}

static const char *guest_reports(unsigned node, const char *cpu)
{
    struct command command = fixture_vm_command_at(&fixture, COMMAND_VM_CPU_REPORTED, VM, node);

    command.vm.cpu = view_string(cpu);
    return fixture_try(&fixture, command);
}

static void boot_on_the_only_rich_node(unsigned node)
{
    struct command launch;

    for (unsigned i = SHARING; i <= ELSEWHERE; i++) {
        node_reports(i, i == node ? RICH : POOR);
    }
    launch = fixture_lasting_launch(&fixture, VM, node);
    launch.launch_authorized.guest.traits.version = GUEST_VERSION_DISPLAY;
    launch.launch_authorized.policy.on_quarantine = ON_QUARANTINE_MIGRATE;
    run_by(launch);
    assert_string_equal(guest_reports(node, RICH), "none");
}

static void save_memory(void)
{
    struct command command = end_of(STOP_ENDED, closed_at(WRITTEN));

    command.vm.saved_generation = vm()->generation;
    assert_done(command);
}

static const char *try_migration(unsigned node)
{
    return fixture_try(&fixture, fixture_migration(&fixture, VM, node));
}

static bool is_recorded(const char *cpu)
{
    return view_equal(vm()->cpu.description, view_string(cpu));
}

static bool is_ordered(unsigned node, const char *cpu)
{
    return view_equal(vm_cpu_for_order(vm(), fixture_node(&fixture, node)), view_string(cpu));
}

static const struct node *evacuation_target(void)
{
    const struct node *destination = NULL;

    (void)response_of(fixture.registry, vm(), fixture_node(&fixture, ALONE), &destination);
    return destination;
}

TEST(a_migration_needs_the_vendor_and_all_features_also_after_a_snapshot)
{
    boot_on_the_only_rich_node(SHARING);
    fixture_restore(&fixture);
    assert_string_equal(try_migration(ALSO_SHARING), "no-placement");
    assert_string_equal(fixture.outcome.detail, "without the CPU features rdseed, sha-ni: 1 node");
    node_reports(ALSO_SHARING, "GenuineIntel,aes,rdseed,sha-ni");
    assert_string_equal(try_migration(ALSO_SHARING), "no-placement");
    assert_string_equal(fixture.outcome.detail, "without the CPU vendor AuthenticAMD: 1 node");
    node_reports(ALSO_SHARING, RICH ",xsave");
    assert_string_equal(try_migration(ALSO_SHARING), "none");
    assert_true(is_ordered(ALSO_SHARING, RICH));
}

TEST(only_its_own_trusted_node_can_change_the_record)
{
    boot_on_the_only_rich_node(SHARING);
    assert_string_equal(guest_reports(ALSO_SHARING, POOR), "registration");
    assert_done(OF_NODE(COMMAND_NODE_QUARANTINED, SHARING));
    assert_string_equal(guest_reports(SHARING, POOR), "wrong-state");
    assert_true(is_recorded(RICH));
}

TEST(an_evacuation_avoids_poorer_nodes_and_uses_older_ones_last)
{
    assert_done(fixture_storage(&fixture, ALONE, "nas", 0));
    assert_done(fixture_storage(&fixture, ELSEWHERE, "nas", 0));
    boot_on_the_only_rich_node(ALONE);
    assert_done(OF_NODE(COMMAND_NODE_QUARANTINED, ALONE));
    assert_null(evacuation_target());
    node_reports(SHARING, NULL);
    assert_true(evacuation_target() == fixture_node(&fixture, SHARING));
    node_reports(ALSO_SHARING, "");
    assert_true(evacuation_target() == fixture_node(&fixture, ALSO_SHARING));
    node_reports(ELSEWHERE, RICH);
    assert_true(evacuation_target() == fixture_node(&fixture, ELSEWHERE));
}

TEST(saved_memory_waits_until_its_node_has_the_features_again)
{
    boot_on_the_only_rich_node(ALONE);
    save_memory();
    node_reports(ALONE, POOR);
    assert_string_equal(start_on(ALONE), "no-placement");
    assert_true(suspension_is_saved(vm()));
    node_reports(ALONE, RICH);
    assert_string_equal(start_on(ALONE), "none");
    assert_true(is_ordered(ALONE, RICH));
    assert_string_equal(guest_reports(ALONE, POOR), "wrong-state");
    fixture_bring_up(&fixture, VM);
    assert_true(is_recorded(RICH));
}

TEST(memory_that_a_start_finds_still_has_its_record)
{
    struct command found;

    boot_on_the_only_rich_node(SHARING);
    assert_done(end_of(STOP_FAILED, closed_at(WRITTEN)));
    assert_string_equal(start_on(SHARING), "none");
    found = OF_VM(COMMAND_VM_MEMORY_FOUND);
    found.vm.saved_generation = vm()->granted_generation;
    assert_done(found);
    assert_true(is_ordered(SHARING, RICH));
}

TEST(a_recovery_keeps_the_record_of_saved_memory)
{
    boot_on_the_only_rich_node(ALONE);
    save_memory();
    assert_done(fixture_recovery(&fixture));
    assert_true(is_ordered(ALONE, RICH));
}

TEST(a_cold_start_may_use_any_cpu_and_forgets_the_record)
{
    boot_on_the_only_rich_node(SHARING);
    assert_done(end_of(STOP_ENDED, closed_at(WRITTEN)));
    assert_string_equal(start_on(ALSO_SHARING), "none");
    assert_true(is_ordered(ALSO_SHARING, ""));
    fixture_bring_up(&fixture, VM);
    assert_true(is_recorded(""));
}

TEST(an_older_node_gets_no_cpu_in_its_order_and_ends_the_record)
{
    boot_on_the_only_rich_node(SHARING);
    save_memory();
    node_reports(ALSO_SHARING, NULL);
    assert_string_equal(start_on(ALSO_SHARING), "none");
    assert_true(is_ordered(ALSO_SHARING, ""));
    fixture_bring_up(&fixture, VM);
    assert_true(is_recorded(""));
}

TEST(a_description_is_stored_once_and_goes_with_its_last_user)
{
    OWN(bytes) struct bytes snapshot = {0};

    boot_on_the_only_rich_node(ALONE);
    assert_true(vm()->cpu.description.data ==
                fixture_node(&fixture, ALONE)->host.cpu.description.data);
    node_reports(ALONE, POOR);
    fixture_restore(&fixture);
    assert_true(is_recorded(RICH));
    fixture_delete(&fixture, VM);
    assert_ok(registry_snapshot(fixture.registry, &snapshot));
    assert_null(memmem(snapshot.data, snapshot.size, RICH, strlen(RICH)));
}
