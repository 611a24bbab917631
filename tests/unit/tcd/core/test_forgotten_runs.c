/* The state's own checks when it catches up with a node after a rollback. */
#include "lib/perimeter/era.h"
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
    command.vm.allow_number = command.vm.reboot_number = 5;
    assert_done(command);
    assert_verdict(command, "wrong-state");
    assert_int_equal(vm()->guest.reboot_number, 6);
    assert_int_equal(vm()->guest.allow_number, 5);
    assert_true(vm()->recall.is_firewall_partial);
}

TEST(owner_lists_skip_the_numbers_of_a_suspected_rollback)
{
    run_on(SHARING);
    assert_int_equal(owner_number_floor(fixture.registry, &vm()->disk), 0);
    suspect_rollback();
    assert_true(owner_number_floor(fixture.registry, &vm()->disk) >= 100);
}
