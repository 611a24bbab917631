/* The state's own checks when it catches up with a node after a rollback. */
#include "lib/perimeter/era.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/tenant/owner_lists.h"
#include "tcd/core/vm/forgotten_runs.h"
#include "tests/support/cluster/leader_fixture.h"
#include "tests/unit/tcd/core/second_disk_steps.h"

TESTS_HAVE(.before_each = start, .after_each = stop);

static void suspect_rollback(void)
{
    assert_done(fixture_command(&fixture, COMMAND_ROLLBACK_SUSPECTED));
}

/* The node runs the VM under a grant that is two generations ahead of the state. */
static struct command recalled(unsigned node, bool has_grant)
{
    struct command command = OF_VM_AT(COMMAND_VM_RUN_RECALLED, node);
    const uint64_t generation = vm()->generation + 2;

    command.vm.run = (struct recalled_run){
        .runs = true, .generation = generation, .grant_generation = has_grant ? generation : 0};
    return command;
}

TEST(a_stopped_vm_needs_a_grant_and_a_recorded_suspicion)
{
    run_on(SHARING);
    stop_cleanly();
    assert_verdict(recalled(SHARING, true), "wrong-state");
    suspect_rollback();
    assert_verdict(recalled(SHARING, false), "wrong-state");
    assert_done(recalled(SHARING, true));
    assert_state("resuming");
}

TEST(a_running_vm_stays_on_its_node)
{
    run_on(SHARING);
    suspect_rollback();
    assert_verdict(recalled(SHARING + 1, true), "wrong-state");
}

TEST(a_vm_goes_only_to_a_node_that_can_have_its_disks)
{
    run_on(SHARING);
    stop_cleanly();
    suspect_rollback();
    assert_verdict(recalled(ALONE, true), "wrong-state");
    assert_verdict(recalled(ELSEWHERE, true), "wrong-state");
    assert_done(recalled(ALSO_SHARING, true));
}

TEST(no_node_pushes_a_generation_into_the_next_era)
{
    run_with_data_on(SHARING);
    ((struct disk *)editable(data()))->generation = ERA_SPAN / 2;
    assert_done(recalled(SHARING, false));
    assert_int_equal(data()->generation, ERA_SPAN / 2);
    assert_false(forgotten_generation(fixture.registry, &(struct vm){.generation = ERA_SPAN / 2},
                                      ERA_SPAN / 2 + 1));
}

TEST(a_forgotten_writer_continues_all_disks_but_cannot_set_them_back)
{
    struct disk_state boot, second;
    struct command command;

    run_with_data_on(SHARING);
    stop_with_all_disks();
    suspect_rollback();
    command = recalled(SHARING, true);
    boot = by(command.vm.run.generation, at(vm()->disk.state.sequence));
    second = by(data()->generation + 2, data_at(data()->state.sequence + 1, false));
    assert_done(command);
    fixture_restore(&fixture);
    assert_string_equal(note(by(boot.writer, at(boot.sequence - 1))), "stale-version");
    assert_string_equal(note(forked(boot)), "stale-version");
    assert_string_equal(note(by(vm()->generation, boot)), "stale-version");
    assert_string_equal(note(boot), "none");
    assert_string_equal(note_data(second), "none");
    assert_remembered(boot);
    fixture_restore(&fixture);
}

TEST(a_vm_gets_the_size_with_which_it_runs)
{
    struct command command;

    run_on(SHARING);
    stop_cleanly();
    suspect_rollback();
    command = recalled(SHARING, true);
    command.vm.run.vcpu_count = vm()->vcpu_count + 1;
    command.vm.run.memory_size = UINT64_C(384) << 20;
    assert_done(command);
    assert_int_equal(vm()->vcpu_count, command.vm.run.vcpu_count);
    assert_int_equal(vm()->memory_size, command.vm.run.memory_size);
}

TEST(later_requests_get_numbers_that_the_node_has_not_seen)
{
    struct command command;

    run_on(SHARING);
    assert_done(OF_VM(COMMAND_VM_REBOOT_REQUESTED));
    command = OF_VM(COMMAND_VM_NUMBERS_RECALLED);
    command.vm.allow_number = command.vm.reboot_number = UINT64_MAX;
    assert_verdict(command, "wrong-state");
    command.vm.allow_number = command.vm.reboot_number = FIXTURE_NUMBER_FLOOR + 5;
    assert_done(command);
    assert_verdict(command, "wrong-state");
    assert_int_equal(vm()->guest.reboot_number, FIXTURE_NUMBER_FLOOR + 6);
    assert_int_equal(vm()->guest.allow_number, FIXTURE_NUMBER_FLOOR + 5);
    assert_true(vm()->recall.is_firewall_partial);
}

TEST(owner_lists_skip_the_numbers_of_a_suspected_rollback)
{
    run_on(SHARING);
    assert_int_equal(owner_number_floor(fixture.registry, &vm()->disk), 0);
    suspect_rollback();
    assert_true(owner_number_floor(fixture.registry, &vm()->disk) >= 100);
}

/* --- numbers after a rollback that nobody has noticed --- */

enum { FORGOTTEN_COUNT = 3 };

/* Makes the request at this date, and returns the number that the VM's node gets with it. */
typedef uint64_t numbered_request(uint64_t date_s);

static void apply_at(struct command command, uint64_t date_s)
{
    command.time_s = date_s;
    assert_done(command);
}

static uint64_t firewall_change(uint64_t date_s)
{
    struct command command = OF_VM(COMMAND_VM_ALLOWED);

    command.vm.allow = (struct firewall_text){"none"};
    apply_at(command, date_s);
    return vm()->guest.allow_number;
}

static uint64_t reboot_request(uint64_t date_s)
{
    apply_at(OF_VM(COMMAND_VM_REBOOT_REQUESTED), date_s);
    return vm()->guest.reboot_number;
}

/* Makes the request a few times, rolls the state back, and returns the last number. */
static uint64_t forget(numbered_request *request, uint64_t date_s)
{
    OWN(bytes) struct bytes saved = {0};
    uint64_t number = 0;

    assert_ok(registry_snapshot(fixture.registry, &saved));
    for (unsigned i = 0; i < FORGOTTEN_COUNT; i++) {
        number = request(date_s);
    }
    registry_free(fixture.registry);
    assert_ok(registry_restore(bytes_view(&saved), &fixture.registry));
    return number;
}

static void assert_not_reused(numbered_request *request)
{
    uint64_t date_s = registry_time_s(fixture.registry);

    /* The second round shows that an earlier suspicion does not end the protection. */
    for (unsigned round = 0; round < 2; round++) {
        const uint64_t forgotten = forget(request, date_s += 10);

        assert_true(request(++date_s) > forgotten);
        suspect_rollback();
    }
}

TEST(a_firewall_does_not_get_the_number_of_a_forgotten_one)
{
    run_on(SHARING);
    assert_not_reused(firewall_change);
}

TEST(a_reboot_does_not_get_the_number_of_a_forgotten_one)
{
    run_on(SHARING);
    assert_not_reused(reboot_request);
}

TEST(a_suspicion_skips_the_forgotten_numbers_although_the_date_stands_still)
{
    const uint64_t date_s = registry_time_s(fixture.registry);
    uint64_t forgotten;

    run_on(SHARING);
    forgotten = forget(firewall_change, date_s);
    suspect_rollback();
    assert_true(firewall_change(date_s) > forgotten);
}

TEST(the_operator_of_closed_members_cannot_use_up_numbers_by_setting_the_date)
{
    const uint64_t date_s = registry_time_s(fixture.registry);
    /* The core only reads which perimeter a statement names, so this one will do. */
    OWN(bytes) struct bytes statement = fixture_strict_document(fixture.manifest.epoch, false);
    struct command closing = fixture_command(&fixture, COMMAND_ENDORSEMENT_APPLIED);
    uint64_t forgotten;

    closing.manifest_applied.closed_members = bytes_view(&statement);
    fixture_must(&fixture, closing);
    run_on(SHARING);
    forgotten = forget(firewall_change, date_s + 86400);
    suspect_rollback();
    assert_true(firewall_change(date_s) > forgotten);
}

TEST(no_date_pushes_a_number_beyond_the_middle_of_its_era)
{
    run_on(SHARING);
    assert_true(firewall_change(ERA_SPAN / 100) < ERA_SPAN / 2);
}

static uint64_t snapshot_attempt(uint64_t date_s)
{
    uint64_t number;

    apply_at(fixture_snapshot_command(&fixture, COMMAND_SNAPSHOT_REQUESTED, VM, 0, "a"), date_s);
    number = snapshot_wanted(&vm()->disk)->number;
    apply_at(fixture_snapshot_command(&fixture, COMMAND_SNAPSHOT_DELETED, VM, 0, "a"), date_s);
    return number;
}

TEST(a_snapshot_does_not_get_the_number_of_a_forgotten_one)
{
    run_on(SHARING);
    stop_cleanly();
    assert_not_reused(snapshot_attempt);
}
