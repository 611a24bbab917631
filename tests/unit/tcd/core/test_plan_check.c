/* What `vm apply` needs from the state: its check, a launch without a start, and a way back. */
#include "tcd/core/vm/plan_check.h"
#include "tests/unit/tcd/core/disk_steps.h"

TESTS_HAVE(.before_each = start, .after_each = stop);

static struct planned_vm restart(void)
{
    return (struct planned_vm){.vm = vm(),
                               .policy = vm()->policy,
                               .vcpu_count = 1,
                               .memory_size = vm()->memory_size,
                               .starts = true};
}

static const char *verdict_of(const struct planned_vm *changes, size_t count)
{
    struct plan_check plan = {.account = registry_account(fixture.registry, &vm()->customer)};
    struct refusal refusal;

    for (size_t i = 0; i < count; i++) {
        if (plan_check_add(&plan, fixture.registry, &changes[i], &refusal) != STATUS_OK) {
            return refusal_name(refusal.code);
        }
    }
    return "none";
}

TEST(a_local_disk_needs_its_node_and_room_there)
{
    struct planned_vm change;

    run_on(ALONE);
    change = restart();
    change.disk_growth = 3 * FIXTURE_DISK_SIZE;
    assert_string_equal(verdict_of(&change, 1), "no-placement");
    change.disk_growth = 2 * FIXTURE_DISK_SIZE;
    assert_string_equal(verdict_of(&change, 1), "none");
    fixture_expire(&fixture, ALONE);
    assert_string_equal(verdict_of(&change, 1), "no-placement");
}

TEST(a_change_can_use_the_quota_that_an_earlier_one_frees)
{
    struct planned_vm changes[2];

    run_on(SHARING);
    changes[0] = changes[1] = restart();
    changes[1].vm = NULL;
    changes[1].memory_size = 1 << 20;
    changes[0].memory_size = 2 << 20;
    assert_done(fixture_quota(&fixture, FIXTURE_ALICE, BOUND_MEMORY, 2 << 20));
    assert_string_equal(verdict_of(changes, 2), "quota");
    changes[0].memory_size = 1 << 20;
    assert_string_equal(verdict_of(changes, 2), "none");
}

TEST(a_vm_that_is_launched_stopped_waits_for_its_disks_and_a_start)
{
    struct command launch = fixture_lasting_launch(&fixture, VM, ALONE);

    launch.launch_authorized.stays_stopped = true;
    assert_done(launch);
    fixture_restore(&fixture);
    assert_state("stopped");
    assert_string_equal(pending_names(), "");
    assert_done(fixture_disk_command(&fixture, COMMAND_DISK_ADDED, VM, ALONE, 1));
    assert_string_equal(start_on(ALONE), "none");
    fixture_bring_up(&fixture, VM);
    assert_state("running");
}

TEST(only_an_owner_stops_an_ephemeral_vm_whose_start_has_failed)
{
    assert_done(fixture_guest_launch(&fixture, VM, ALONE));
    assert_done(end_of(STOP_FAILED, (struct disk_state){0}));
    assert_verdict_as(FIXTURE_OPERATOR, OF_VM(COMMAND_VM_STOP_REQUESTED), "wrong-state");
    fixture.registry->level = LEVEL_FAILED_STARTS - 1;
    assert_verdict_as(FIXTURE_ALICE, OF_VM(COMMAND_VM_STOP_REQUESTED), "wrong-state");
    fixture.registry->level = LEVEL_FAILED_STARTS;
    assert_verdict_as(FIXTURE_ALICE, OF_VM(COMMAND_VM_STOP_REQUESTED), "none");
    assert_state("stopped");
    fixture.registry->level = LEVEL_LATEST; /* The state has fields of that level. */
}
