/* Saved memory is resumed at most once, and is kept until then. */
#include "tcd/core/health/health.h"
#include "tcd/core/vm/suspension.h"
#include "tests/unit/tcd/core/second_disk_steps.h"

TESTS_HAVE(.before_each = start, .after_each = stop);

static void report_host(unsigned node, const char *accelerator)
{
    struct command command = OF_NODE(COMMAND_HOST_REPORTED, node);

    command.host_reported = fixture_node(&fixture, node)->host;
    command.host_reported.guest_version = GUEST_VERSION_DISPLAY;
    (void)snprintf(command.host_reported.accelerator, sizeof command.host_reported.accelerator,
                   "%s", accelerator);
    assert_done(command);
}

static void run_with(unsigned node, bool may_suspend)
{
    struct command launch = fixture_lasting_launch(&fixture, VM, node);

    for (unsigned i = SHARING; i <= ELSEWHERE; i++) {
        report_host(i, "tcg");
    }
    launch.launch_authorized.guest.traits.version = GUEST_VERSION_DISPLAY;
    launch.launch_authorized.policy.may_suspend = may_suspend;
    run_by(launch);
}

static const char *request_by(unsigned actor, bool resumes_by_itself)
{
    struct command command = OF_VM(COMMAND_VM_SUSPEND_REQUESTED);

    command.vm.resumes_by_itself = resumes_by_itself;
    return fixture_try_as(&fixture, actor, command);
}

static void end_saved(uint64_t generation)
{
    struct command command = end_of(STOP_ENDED, closed_at(WRITTEN));

    command.vm.saved_generation = generation;
    assert_done(command);
}

static const char *find(uint64_t generation)
{
    struct command command = OF_VM(COMMAND_VM_MEMORY_FOUND);

    command.vm.saved_generation = generation;
    return fixture_try(&fixture, command);
}

/* Returns the label of the memory. */
static uint64_t suspend_on(unsigned node)
{
    run_with(node, false);
    assert_string_equal(request_by(FIXTURE_ALICE, false), "none");
    end_saved(vm()->generation);
    assert_true(suspension_is_saved(vm()));
    return vm()->granted_generation;
}

static void cordon(unsigned node, bool is_cordoned)
{
    struct command command = fixture_command(&fixture, COMMAND_NODE_CORDONED);

    command.node_cordoned.node = fixture_node_name(node);
    command.node_cordoned.cordoned = is_cordoned;
    assert_done(command);
}

TEST(an_operator_cannot_suspend_a_vm_whose_policy_does_not_allow_it)
{
    run_with(ALONE, false);
    assert_string_equal(request_by(FIXTURE_OPERATOR, false), "not-authorized");
    assert_string_equal(request_by(FIXTURE_BOB, false), "not-authorized");
    assert_string_equal(request_by(FIXTURE_ALICE, false), "none");
    assert_string_equal(pending_names(), "suspend@2");
}

TEST(a_vm_of_a_released_format_is_not_suspended_and_its_orders_stay_as_they_were)
{
    run_on(ALONE);
    assert_string_equal(request_by(FIXTURE_ALICE, false), "wrong-state");
    end_saved(vm()->generation);
    assert_false(suspension_is_saved(vm()));
    assert_int_equal(disk_order_of(&vm()->disk).saved_generation, 0);
    assert_int_equal(disk_order_of(&vm()->disk).memory_size, 0);
}

TEST(a_quarantined_node_is_not_asked_to_save_memory)
{
    run_with(ALONE, false);
    assert_done(OF_NODE(COMMAND_NODE_QUARANTINED, ALONE));
    assert_string_equal(request_by(FIXTURE_ALICE, false), "wrong-state");
}

TEST(memory_that_does_not_fit_the_node_is_not_saved)
{
    run_with(ALONE, false);
    assert_verdict_as(FIXTURE_ALICE, resizing(3 * FIXTURE_DISK_SIZE), "none");
    assert_string_equal(request_by(FIXTURE_ALICE, false), "no-placement");
}

TEST(a_resume_uses_the_saved_memory_up)
{
    const uint64_t label = suspend_on(ALONE);

    assert_int_equal(fixture_node(&fixture, ALONE)->disk_taken,
                     FIXTURE_DISK_SIZE + vm()->memory_size);
    assert_string_equal(start_on(ALONE), "none");
    assert_done(opened(at(WRITTEN)));
    assert_true(disk_order_of(&vm()->disk).must_resume);
    assert_int_equal(disk_order_of(&vm()->disk).saved_generation, label);
    assert_done(OF_VM(COMMAND_GRANT_ISSUED));
    assert_int_equal(fixture_node(&fixture, ALONE)->disk_taken, FIXTURE_DISK_SIZE);
    assert_done(OF_VM(COMMAND_LAUNCHED));

    /* No checkpoint was made, so the files of the suspension would still open. */
    end_saved(label);
    assert_string_equal(start_on(ALONE), "none");
    assert_false(disk_order_of(&vm()->disk).must_resume);
    assert_int_not_equal(disk_order_of(&vm()->disk).saved_generation, label);
    assert_string_equal(find(label), "wrong-state");
}

TEST(a_resume_that_fails_before_its_grant_leaves_the_vm_suspended)
{
    const uint64_t label = suspend_on(ALONE);
    struct command refusal;

    assert_string_equal(start_on(ALONE), "none");
    for (unsigned power_cuts = 0; power_cuts < 2; power_cuts++) {
        assert_done(opened(at(WRITTEN)));
        fence(ALONE);
        assert_state("stopped");
        fixture_register(&fixture, ALONE);
        assert_string_equal(pending_names(), "restart@2");
        assert_done(OF_VM_AT(COMMAND_RESTART_AUTHORIZED, ALONE));
    }
    /* The resume has become an automatic one, so only a refused disk ends the attempts. */
    assert_done(refused((struct disk_state){0}));
    assert_string_equal(pending_names(), "restart@2");
    assert_done(OF_VM_AT(COMMAND_RESTART_AUTHORIZED, ALONE));
    refusal = refused((struct disk_state){0});
    refusal.vm.refused = (struct disk_refusal){vm()->id, "disk-missing"};
    assert_done(refusal);
    assert_true(suspension_is_saved(vm()));
    assert_int_equal(suspension_generation(vm()), label);
    assert_string_equal(pending_names(), "");
}

static struct command snapshot_command(void)
{
    struct command command = OF_VM(COMMAND_SNAPSHOT_REQUESTED);

    (void)snprintf(command.vm.snapshot.text, sizeof command.vm.snapshot.text, "now");
    return command;
}

static void grant_resume(void)
{
    assert_string_equal(start_on(ALONE), "none");
    assert_done(opened(at(WRITTEN)));
    assert_done(OF_VM(COMMAND_GRANT_ISSUED));
}

TEST(a_grant_under_which_the_guest_never_ran_is_taken_back)
{
    const uint64_t label = suspend_on(ALONE);

    for (unsigned crashes = 0; crashes < 2; crashes++) {
        grant_resume();
        assert_verdict_as(FIXTURE_ALICE, snapshot_command(), "wrong-state");
        end_saved(label);
        assert_true(suspension_is_saved(vm()));
        assert_int_equal(suspension_generation(vm()), label);
        assert_int_equal(fixture_node(&fixture, ALONE)->disk_taken,
                         FIXTURE_DISK_SIZE + vm()->memory_size);
    }
    grant_resume();
    end_saved(label + 1);
    assert_false(suspension_is_saved(vm()));
}

TEST(the_grant_of_a_node_that_is_lost_counts_as_used)
{
    const uint64_t label = suspend_on(ALONE);

    grant_resume();
    fence(ALONE);
    fixture_register(&fixture, ALONE);
    grant_resume();
    end_saved(label);
    assert_false(suspension_is_saved(vm()));
}

TEST(a_quarantined_node_cannot_give_its_grant_back)
{
    const uint64_t label = suspend_on(ALONE);

    grant_resume();
    assert_done(OF_NODE(COMMAND_NODE_QUARANTINED, ALONE));
    end_saved(label);
    assert_false(suspension_is_saved(vm()));
}

TEST(a_guest_whose_suspension_failed_runs_only_under_a_new_grant)
{
    uint64_t label;

    run_with(ALONE, false);
    label = vm()->generation;
    assert_string_equal(request_by(FIXTURE_ALICE, false), "none");
    assert_done(OF_VM(COMMAND_VM_SUSPEND_FAILED));
    assert_done(OF_VM(COMMAND_GRANT_ISSUED));
    assert_true(suspension_generation(vm()) > label);
}

TEST(memory_whose_report_was_lost_is_found_at_the_next_start)
{
    uint64_t label;

    run_with(ALONE, false);
    label = vm()->generation;
    fence(ALONE);
    fixture_register(&fixture, ALONE);
    assert_string_equal(start_on(ALONE), "none");
    assert_string_equal(find(label + 1), "wrong-state");
    assert_string_equal(find(label), "none");
    assert_true(disk_order_of(&vm()->disk).must_resume);
}

TEST(the_hardware_of_a_suspended_vm_changes_only_after_a_stop_has_discarded_its_memory)
{
    const uint64_t label = suspend_on(ALONE);

    assert_verdict_as(FIXTURE_ALICE, OF_VM(COMMAND_VM_RESIZED), "wrong-state");
    assert_verdict(OF_DISK(COMMAND_DISK_ADDED, DATA), "wrong-state");
    assert_verdict_as(FIXTURE_ALICE, OF_VM(COMMAND_VM_STOP_REQUESTED), "none");
    assert_done(OF_DISK(COMMAND_DISK_ADDED, DATA));
    assert_string_equal(start_on(ALONE), "none");
    assert_string_equal(find(label), "wrong-state");
}

TEST(a_stop_that_overtakes_a_suspension_says_that_the_memory_is_gone)
{
    run_with(ALONE, false);
    assert_string_equal(request_by(FIXTURE_ALICE, false), "none");
    assert_verdict_as(FIXTURE_ALICE, OF_VM(COMMAND_VM_STOP_REQUESTED), "none");
    end_saved(vm()->generation);
    assert_false(suspension_is_saved(vm()));
    assert_string_equal(vm()->detail, "its saved memory was discarded");
}

TEST(it_resumes_only_where_its_disk_and_its_cpu_are)
{
    (void)suspend_on(SHARING);
    assert_string_equal(start_on(ELSEWHERE), "no-placement");
    report_host(ALSO_SHARING, "kvm");
    assert_string_equal(start_on(ALSO_SHARING), "no-placement");
    report_host(ALSO_SHARING, "tcg");
    assert_string_equal(start_on(ALSO_SHARING), "none");
}

TEST(a_drained_vm_resumes_when_its_node_is_uncordoned)
{
    run_with(ALONE, true);
    cordon(ALONE, true);
    assert_string_equal(request_by(FIXTURE_OPERATOR, true), "none");
    end_saved(vm()->generation);
    assert_string_equal(pending_names(), "");
    cordon(ALONE, false);
    assert_string_equal(pending_names(), "restart@2");
}

TEST(a_host_that_shuts_down_does_not_get_its_vm_back_before_it_has_returned)
{
    run_with(ALONE, true);
    end_saved(vm()->generation);
    assert_string_equal(pending_names(), "");
    fixture_register(&fixture, ALONE);
    assert_string_equal(pending_names(), "restart@2");
}

TEST(a_disk_that_is_added_while_the_host_saves_the_vm_is_detached_again)
{
    run_with(ALONE, true);
    assert_done(OF_DISK(COMMAND_DISK_ADDED, DATA));
    end_saved(vm()->generation);
    assert_true(suspension_is_saved(vm()));
    assert_null(data()->vm);
}

TEST(after_a_recovery_only_an_owner_resumes_it)
{
    run_with(ALONE, true);
    end_saved(vm()->generation);
    assert_done(fixture_recovery(&fixture));
    fixture_register(&fixture, ALONE);
    assert_done(OF_VM(COMMAND_VM_LOCATED));
    assert_false(suspension_ends_by_itself(vm()));
    assert_verdict_as(FIXTURE_OPERATOR, OF_VM_AT(COMMAND_RESTART_AUTHORIZED, ALONE),
                      "not-authorized");
    assert_string_equal(start_on(ALONE), "none");
    assert_true(disk_order_of(&vm()->disk).must_resume);
}

static void suspect_rollback(void)
{
    assert_done(fixture_command(&fixture, COMMAND_ROLLBACK_SUSPECTED));
}

static void assert_needs_consent(void)
{
    assert_state("stopped");
    assert_true(suspension_is_in_doubt(fixture.registry, vm()));
    assert_false(suspension_ends_by_itself(vm()));
    assert_verdict_as(FIXTURE_OPERATOR, OF_VM_AT(COMMAND_RESTART_AUTHORIZED, ALONE),
                      "not-authorized");
    assert_string_equal(start_on(ALONE), "none");
    assert_true(disk_order_of(&vm()->disk).must_resume);
}

TEST(each_suspected_rollback_needs_a_consent_of_its_own)
{
    uint64_t first_s;

    run_with(ALONE, true);
    end_saved(vm()->generation);
    suspect_rollback();
    first_s = registry_perimeter(fixture.registry)->rollback_suspected_s;
    assert_needs_consent();
    assert_done(opened(at(WRITTEN)));
    suspect_rollback();
    assert_true(registry_perimeter(fixture.registry)->rollback_suspected_s > first_s);
    assert_needs_consent();
}

TEST(a_suspension_that_is_reported_after_a_rollback_may_be_an_old_one)
{
    run_with(ALONE, true);
    suspect_rollback();
    assert_string_equal(request_by(FIXTURE_OPERATOR, true), "none");
    end_saved(vm()->generation);
    assert_needs_consent();
}

TEST(memory_that_is_found_after_a_rollback_may_be_from_the_lost_history)
{
    run_with(ALONE, true);
    suspect_rollback();
    assert_done(OF_VM(COMMAND_LAUNCHED));
    assert_string_equal(request_by(FIXTURE_OPERATOR, true), "none");
    fence(ALONE);
    fixture_register(&fixture, ALONE);
    assert_string_equal(start_on(ALONE), "none");
    assert_string_equal(find(vm()->granted_generation), "none");
    assert_needs_consent();
}

TEST(a_guest_that_has_run_since_the_rollback_resumes_by_itself)
{
    run_with(ALONE, true);
    suspect_rollback();
    assert_done(OF_VM(COMMAND_LAUNCHED));
    end_saved(vm()->generation);
    assert_false(suspension_is_in_doubt(fixture.registry, vm()));
    assert_true(suspension_ends_by_itself(vm()));
}

TEST(a_copy_that_a_recovery_finds_has_used_the_memory_up)
{
    struct command located;

    (void)suspend_on(ALONE);
    assert_done(fixture_recovery(&fixture));
    fixture_register(&fixture, ALONE);
    located = OF_VM(COMMAND_VM_LOCATED);
    located.vm.node = fixture_node(&fixture, ALONE)->id;
    assert_done(located);
    assert_int_equal(suspension_generation(vm()), 0);
}

static bool alarms(const struct kernel_baseline *seen)
{
    struct finding_names findings = {0};

    (void)health_judge_boot(&vm()->health.baseline, seen, &findings);
    return health_verdict_of(&findings, &(struct health_policy){0}) != VERDICT_HEALTHY;
}

TEST(a_resume_is_no_fresh_start_for_the_checks_of_its_kernel)
{
    size_t cursor = 0;
    struct kernel_baseline seen;
    struct vm *record;

    (void)suspend_on(ALONE);
    record = table_next(&fixture.registry->vms, &cursor);
    record->health.baseline.start_generation = record->start_generation;
    record->health.baseline.node = record->owner.node;
    record->health.exposed_generation = record->start_generation;
    grant_resume();
    end_saved(record->suspension.former_grant);
    grant_resume();
    seen = (struct kernel_baseline){.boot.constants = {{1}},
                                    .start_generation = record->start_generation,
                                    .node = record->owner.node};
    assert_true(alarms(&seen));
    /* The guest has rebooted between its last scan and the suspension. */
    seen.boot.place.bytes[0] = 1;
    assert_false(alarms(&seen));
    assert_int_equal(record->health.baseline.start_generation, record->start_generation);
    assert_int_equal(record->health.exposed_generation, record->start_generation);
    record->health = (struct vm_health){0};
}

TEST(neither_a_resume_nor_a_migration_clears_the_finding_that_the_kernel_has_moved)
{
    struct vm record = {.start_generation = 3,
                        .health.baseline = {.start_generation = 1, .node = 1}};
    struct kernel_baseline seen = {
        .boot = {.place = {{1}}, .constants = {{2}}}, .start_generation = 1, .node = 1};

    for (unsigned scan = 0; scan < 3; scan++) {
        struct finding_names findings = {0};

        if (scan == 1) {
            health_continue_boot(&record, 1);
            seen.start_generation = 3;
        } else if (scan == 2) {
            seen.node = seen.last_migration = 2;
        }
        record.health.baseline = health_judge_boot(&record.health.baseline, &seen, &findings);
        assert_true(finding_names_have(&findings, FOUND_KERNEL_MOVED));
    }
}
