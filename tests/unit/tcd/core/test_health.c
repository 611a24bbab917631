/* Subscriptions, verdicts and responses in the state (docs/internals/health-protocol.md). */
#include "lib/perimeter/era.h"
#include "tcd/core/health/health.h"
#include "tcd/core/vm/pending.h"
#include "tcd/core/vm/placement.h"
#include "tests/support/base/test.h"
#include "tests/support/health/health_fixture.h"

#include <stdio.h>
#include <string.h>

enum { VM = 1 };

static struct fixture core;

static const struct vm *vm(void)
{
    return fixture_vm(&core, VM);
}

static int stop(void **state)
{
    (void)state;
    fixture_restore(&core);
    fixture_stop(&core);
    return 0;
}

TESTS_HAVE(.after_each = stop);

static void start(unsigned nodes, enum health_property property, enum health_response response,
                  uint32_t in_a_row)
{
    fixture_start_health(&core, nodes, VM,
                         (struct health_policy){.rule_count = response != HEALTH_IGNORE,
                                                .rules = {{property, response, in_a_row}}});
}

static void judge(enum health_property property, enum health_verdict verdict)
{
    fixture_must(&core, fixture_verdict(&core, VM, property, verdict));
}

static struct command about_vm(enum command_kind kind)
{
    return fixture_vm_command(&core, kind, VM);
}

static void quarantine(unsigned node)
{
    struct command command = fixture_node_command(&core, COMMAND_NODE_QUARANTINED, node);

    strcpy(command.node_quarantined.reason, "pcr-not-allowed");
    fixture_must(&core, command);
}

/* "withdraw@0;" */
static const char *pending(void)
{
    static char text[128];
    struct pending items[PENDING_COUNT_MAX];
    const size_t count = pending_of_vm(core.registry, vm(), items);

    text[0] = '\0';
    for (size_t i = 0; i < count; i++) {
        (void)snprintf(text + strlen(text), sizeof text - strlen(text), "%s@%s;",
                       pending_kind_name(items[i].kind), items[i].node->name.text + 5);
    }
    return text;
}

static void start_suspended(void)
{
    start(2, PROPERTY_RUNTIME, HEALTH_SUSPEND, 1);
    judge(PROPERTY_RUNTIME, VERDICT_UNHEALTHY);
    assert_string_equal(pending(), "withdraw@0;");
    fixture_must(&core, about_vm(COMMAND_GRANT_WITHDRAWN));
    assert_int_equal(vm()->state, VM_PAUSED);
    assert_string_equal(pending(), "pause@0;");
}

static void move_to(unsigned node)
{
    fixture_migrate(&core, VM, node);
    fixture_must(&core, fixture_migration_command(&core, COMMAND_MIGRATION_DONE, VM, SIDE_SOURCE));
    fixture_grant(&core, VM);
    fixture_must(&core, about_vm(COMMAND_RESUMED));
}

static void abort_migration(void)
{
    fixture_must(&core,
                 fixture_migration_command(&core, COMMAND_MIGRATION_ABORTED, VM, SIDE_SOURCE));
}

/* --- who may say what --- */

TEST(nobody_but_an_owner_subscribes_and_no_user_gives_a_verdict)
{
    start(1, 0, HEALTH_IGNORE, 0);
    assert_string_equal(
        fixture_try_as(&core, FIXTURE_BOB, fixture_subscription(&core, VM, PROPERTY_CPU, 5)),
        "not-authorized");
    assert_string_equal(
        fixture_try_as(&core, FIXTURE_OPERATOR, fixture_subscription(&core, VM, PROPERTY_CPU, 5)),
        "not-authorized");
    assert_string_equal(fixture_try_as(&core, FIXTURE_ALICE,
                                       fixture_verdict(&core, VM, PROPERTY_CPU, VERDICT_HEALTHY)),
                        "not-authorized");
    assert_null(health_watch_of(vm(), PROPERTY_CPU));
}

TEST(a_measurement_counts_only_from_the_good_and_live_owner_at_this_generation)
{
    struct command command;

    start(2, 0, HEALTH_IGNORE, 0);
    command = fixture_verdict(&core, VM, PROPERTY_RUNTIME, VERDICT_HEALTHY);
    command.health_judged.registration = fixture_node(&core, 1)->registration.id;
    assert_string_equal(fixture_try(&core, command), "registration");

    command = fixture_verdict(&core, VM, PROPERTY_RUNTIME, VERDICT_HEALTHY);
    command.rests.generation--;
    assert_string_equal(fixture_try(&core, command), "generation");

    command = fixture_verdict(&core, VM, PROPERTY_RUNTIME, VERDICT_HEALTHY);
    quarantine(0);
    assert_string_equal(fixture_try(&core, command), "no-lease");
    fixture_register(&core, 0);
    assert_string_equal(fixture_try(&core, command), "registration");
    assert_null(health_worst(vm(), 0));

    command.health_judged.measurement = (struct digest){{0}};
    command.health_judged.items[0].result.verdict = VERDICT_UNKNOWN;
    fixture_must(&core, command);
    assert_int_equal(health_worst(vm(), 0)->last.verdict, VERDICT_UNKNOWN);
}

TEST(a_node_whose_lease_has_ended_is_no_witness)
{
    start(1, 0, HEALTH_IGNORE, 0);
    fixture_expire(&core, 0);
    assert_string_equal(
        fixture_try(&core, fixture_verdict(&core, VM, PROPERTY_RUNTIME, VERDICT_HEALTHY)),
        "no-lease");
}

TEST(a_vm_with_a_policy_on_health_goes_only_to_nodes_that_measure)
{
    struct placement_demand demand;

    start(2, PROPERTY_CPU, HEALTH_NOTIFY, 1);
    demand = placement_demand_of(vm(), fixture_node(&core, 0));
    assert_non_null(placement_pick(core.registry, &demand, vm()->owner.node));
    fixture_must(&core, fixture_host(&core, 1));
    assert_null(placement_pick(core.registry, &demand, vm()->owner.node));
    assert_string_equal(fixture_try(&core, fixture_migration(&core, VM, 1)), "no-placement");
}

TEST(a_required_trait_is_shown_at_a_registration_or_lost_by_a_verdict)
{
    struct launch_policy secure = {.health.host_traits = 1U << TRAIT_SECURE_BOOT};
    struct launch_policy isolated = {.health.host_traits = 1U << TRAIT_ISOLATION};
    struct command command;

    start(2, 0, HEALTH_IGNORE, 0);
    command = fixture_registration(&core, 1);
    command.node_registered.traits = 1U << TRAIT_SECURE_BOOT;
    fixture_must(&core, command);
    assert_int_equal(placement_allows(fixture_node(&core, 0), &secure), REFUSAL_NO_PLACEMENT);
    assert_int_equal(placement_allows(fixture_node(&core, 1), &secure), REFUSAL_NONE);

    judge(PROPERTY_CPU, VERDICT_UNHEALTHY);
    judge(PROPERTY_MEMORY, VERDICT_UNKNOWN);
    assert_int_equal(placement_allows(fixture_node(&core, 0), &isolated), REFUSAL_NONE);
    judge(PROPERTY_MEMORY, VERDICT_UNHEALTHY);
    fixture_restore(&core);
    command = fixture_guest_launch(&core, VM + 1, 0);
    command.launch_authorized.policy.health = isolated.health;
    assert_string_equal(fixture_try(&core, command), "no-placement");
    fixture_register(&core, 0);
    assert_int_equal(placement_allows(fixture_node(&core, 0), &isolated), REFUSAL_NONE);
}

TEST(a_node_that_returns_without_the_host_profile_does_not_readopt_a_vm_that_needs_it)
{
    struct command command;

    start(2, 0, HEALTH_IGNORE, 0);
    command = fixture_registration(&core, 1);
    command.node_registered.traits = 1U << TRAIT_HOST_PROFILE;
    fixture_must(&core, command);
    fixture_restore(&core);
    command = fixture_guest_launch(&core, VM + 1, 1);
    command.launch_authorized.policy.health.host_traits = 1U << TRAIT_HOST_PROFILE;
    fixture_must(&core, command);
    fixture_grant(&core, VM + 1);
    fixture_must(&core, fixture_vm_command(&core, COMMAND_LAUNCHED, VM + 1));
    fixture_register(&core, 1);
    assert_string_equal(
        fixture_try(&core, fixture_vm_command_at(&core, COMMAND_VM_READOPTED, VM + 1, 1)),
        "no-placement");
}

/* An older node could not even read the policy. */
TEST(a_rule_on_covert_channels_needs_a_node_that_knows_them)
{
    struct command command;

    start(2, PROPERTY_COVERT, HEALTH_SUSPEND, 1);
    command = fixture_host(&core, 1);
    command.host_reported.health_version = HEALTH_VERSION_FIRST;
    fixture_must(&core, command);
    command = fixture_guest_launch(&core, VM + 1, 1);
    command.launch_authorized.policy.health = vm()->policy.health;
    assert_string_equal(fixture_try(&core, command), "no-placement");
    command.launch_authorized.policy.health.rules[0].property = PROPERTY_CPU;
    fixture_must(&core, command);
    judge(PROPERTY_COVERT, VERDICT_UNHEALTHY);
    assert_true(health_holds(vm()));
}

/* --- verdicts --- */

TEST(no_sequence_number_comes_twice_not_even_after_a_recovery)
{
    struct command located;

    start(1, 0, HEALTH_IGNORE, 0);
    judge(PROPERTY_CPU, VERDICT_HEALTHY);
    judge(PROPERTY_RUNTIME, VERDICT_HEALTHY);
    fixture_restore(&core);
    judge(PROPERTY_CPU, VERDICT_HEALTHY);
    assert_int_equal(health_watch_of(vm(), PROPERTY_RUNTIME)->sequence, 2);
    assert_int_equal(health_watch_of(vm(), PROPERTY_CPU)->sequence, 3);

    fixture_must(&core, fixture_recovery(&core));
    located = about_vm(COMMAND_VM_LOCATED);
    located.vm.node = vm()->owner.node;
    fixture_must(&core, located);
    fixture_register(&core, 0);
    fixture_must(&core, about_vm(COMMAND_VM_READOPTED));
    judge(PROPERTY_CPU, VERDICT_HEALTHY);
    assert_int_equal(health_watch_of(vm(), PROPERTY_CPU)->sequence, era_floor(1) + 1);
}

TEST(only_a_change_makes_a_leaf_and_history_keeps_the_last_ones)
{
    start(1, 0, HEALTH_IGNORE, 0);
    judge(PROPERTY_CPU, VERDICT_HEALTHY);
    assert_int_equal(core.outcome.leaf_count, 1);
    judge(PROPERTY_CPU, VERDICT_HEALTHY);
    assert_int_equal(core.outcome.leaf_count, 0);
    assert_int_equal(vm()->health.event_count, 1);
    for (unsigned i = 0; i < 20; i++) {
        judge(PROPERTY_CPU, i % 2 ? VERDICT_UNHEALTHY : VERDICT_UNKNOWN);
        assert_int_equal(core.outcome.leaf_count, 1);
    }
    assert_int_equal(vm()->health.event_count, HEALTH_EVENT_COUNT_MAX);
    assert_int_equal(vm()->health.events[HEALTH_EVENT_COUNT_MAX - 1].sequence, 22);
    assert_string_equal(pending(), "");
}

TEST(verdicts_from_before_a_start_say_nothing_of_the_vm)
{
    start(1, 0, HEALTH_IGNORE, 0);
    judge(PROPERTY_RUNTIME, VERDICT_HEALTHY);
    fixture_must(&core, about_vm(COMMAND_VM_STOPPED));
    assert_string_equal(
        fixture_try(&core, fixture_verdict(&core, VM, PROPERTY_RUNTIME, VERDICT_HEALTHY)),
        "wrong-state");
    assert_string_equal(fixture_try_as(&core, FIXTURE_ALICE, about_vm(COMMAND_RESTART_AUTHORIZED)),
                        "none");
    assert_null(health_worst(vm(), 0));
}

TEST(a_subscription_outlasts_a_migration_and_does_not_end_what_the_policy_asks_for)
{
    start(2, PROPERTY_RUNTIME, HEALTH_NOTIFY, 1);
    assert_int_equal(health_period_s(vm(), PROPERTY_RUNTIME), HEALTH_PERIOD_DEFAULT_S);
    assert_int_equal(health_period_s(vm(), PROPERTY_CPU), 0);
    fixture_must(&core, fixture_subscription(&core, VM, PROPERTY_CPU, 300));
    fixture_must(&core, fixture_subscription(&core, VM, PROPERTY_RUNTIME, 300));
    move_to(1);
    fixture_restore(&core);
    assert_int_equal(health_period_s(vm(), PROPERTY_CPU), 300);
    assert_int_equal(health_period_s(vm(), PROPERTY_RUNTIME), HEALTH_PERIOD_DEFAULT_S);
    fixture_must(&core, fixture_subscription(&core, VM, PROPERTY_RUNTIME, 5));
    assert_int_equal(health_period_s(vm(), PROPERTY_RUNTIME), 5);
    fixture_must(&core, fixture_subscription(&core, VM, PROPERTY_RUNTIME, 0));
    fixture_must(&core, fixture_subscription(&core, VM, PROPERTY_CPU, 0));
    assert_int_equal(health_period_s(vm(), PROPERTY_RUNTIME), HEALTH_PERIOD_DEFAULT_S);
    assert_int_equal(health_period_s(vm(), PROPERTY_CPU), 0);
}

/* --- responses --- */

TEST(only_a_healthy_verdict_ends_a_row_of_bad_ones)
{
    start(1, PROPERTY_RUNTIME, HEALTH_SUSPEND, 2);
    judge(PROPERTY_RUNTIME, VERDICT_UNHEALTHY);
    judge(PROPERTY_RUNTIME, VERDICT_HEALTHY);
    judge(PROPERTY_RUNTIME, VERDICT_UNHEALTHY);
    judge(PROPERTY_CPU, VERDICT_UNHEALTHY);
    judge(PROPERTY_CPU, VERDICT_HEALTHY);
    judge(PROPERTY_RUNTIME, VERDICT_UNKNOWN);
    assert_false(health_holds(vm()));
    judge(PROPERTY_RUNTIME, VERDICT_UNHEALTHY);
    assert_true(health_holds(vm()));
}

TEST(rules_follow_each_other_and_may_count_unknown_verdicts)
{
    fixture_start_health(&core, 1, VM,
                         (struct health_policy){.rule_count = 2,
                                                .rules = {{PROPERTY_RUNTIME, HEALTH_TERMINATE, 3},
                                                          {PROPERTY_RUNTIME, HEALTH_NOTIFY, 1}},
                                                .counts_unknown = true});
    judge(PROPERTY_RUNTIME, VERDICT_UNKNOWN);
    assert_int_equal(vm()->health.events[0].response, HEALTH_NOTIFY);
    judge(PROPERTY_RUNTIME, VERDICT_UNKNOWN);
    assert_int_equal(vm()->health.event_count, 1);
    assert_string_equal(pending(), "");
    judge(PROPERTY_RUNTIME, VERDICT_UNKNOWN);
    assert_int_equal(vm()->health.events[1].response, HEALTH_TERMINATE);
    assert_string_equal(pending(), "stop@0;");
}

TEST(a_held_vm_gets_no_grant_from_a_new_agent_and_keeps_its_verdict)
{
    start_suspended();
    fixture_register(&core, 0);
    fixture_must(&core, about_vm(COMMAND_VM_READOPTED));
    assert_string_equal(fixture_try(&core, about_vm(COMMAND_GRANT_ISSUED)), "wrong-state");
    assert_string_equal(
        fixture_try(&core, fixture_verdict(&core, VM, PROPERTY_RUNTIME, VERDICT_HEALTHY)),
        "wrong-state");
    assert_string_equal(pending(), "withdraw@0;");
}

TEST(a_held_vm_that_is_lost_is_started_by_nobody_but_an_owner)
{
    start_suspended();
    fixture_expire(&core, 0);
    fixture_must(&core, about_vm(COMMAND_VM_FENCED));
    assert_true(vm()->lost_with_node && vm()->policy.may_restart);
    assert_string_equal(pending(), "");
    assert_string_equal(
        fixture_try_as(&core, FIXTURE_OPERATOR,
                       fixture_vm_command_at(&core, COMMAND_RESTART_AUTHORIZED, VM, 1)),
        "not-authorized");
    assert_string_equal(
        fixture_try_as(&core, FIXTURE_ALICE,
                       fixture_vm_command_at(&core, COMMAND_RESTART_AUTHORIZED, VM, 1)),
        "none");
    assert_false(health_holds(vm()));
}

TEST(only_an_owner_resumes_and_only_what_is_suspended)
{
    start_suspended();
    assert_string_equal(fixture_try(&core, about_vm(COMMAND_HEALTH_RESUMED)), "not-authorized");
    assert_string_equal(fixture_try_as(&core, FIXTURE_OPERATOR, about_vm(COMMAND_HEALTH_RESUMED)),
                        "not-authorized");
    assert_string_equal(fixture_try_as(&core, FIXTURE_ALICE, about_vm(COMMAND_HEALTH_RESUMED)),
                        "none");
    assert_string_equal(pending(), "grant@0;");
    assert_string_equal(fixture_try_as(&core, FIXTURE_ALICE, about_vm(COMMAND_HEALTH_RESUMED)),
                        "wrong-state");
    fixture_grant(&core, VM);
    fixture_must(&core, about_vm(COMMAND_RESUMED));
    judge(PROPERTY_RUNTIME, VERDICT_UNHEALTHY);
    assert_true(health_holds(vm()));
}

static const char *resume_for(uint64_t grace_s)
{
    struct command command = about_vm(COMMAND_HEALTH_RESUMED);

    command.vm.grace_ms = grace_s * 1000;
    return fixture_try_as(&core, FIXTURE_ALICE, command);
}

static void judge_at(uint64_t time_s, enum health_property property, enum health_verdict verdict)
{
    struct command command = fixture_verdict(&core, VM, property, verdict);

    command.time_s = time_s;
    fixture_must(&core, command);
}

TEST(a_grace_period_outlasts_the_leader_and_ends_by_itself)
{
    uint64_t end_s;

    start_suspended();
    assert_string_equal(resume_for(600), "none");
    end_s = registry_time_s(core.registry) + 600;
    fixture_restore(&core);
    judge_at(end_s - 1, PROPERTY_RUNTIME, VERDICT_UNHEALTHY);
    assert_false(health_holds(vm()));
    assert_int_equal(health_watch_of(vm(), PROPERTY_RUNTIME)->time_s, end_s - 1);
    judge_at(end_s, PROPERTY_RUNTIME, VERDICT_UNHEALTHY);
    assert_true(health_holds(vm()));
}

TEST(only_a_suspension_opens_a_grace_period_and_an_owner_or_a_start_ends_it)
{
    start_suspended();
    assert_string_equal(resume_for(600), "none");
    assert_string_equal(resume_for(1200), "none");
    assert_true(health_has_grace(vm(), registry_time_s(core.registry) + 1199));
    assert_string_equal(resume_for(0), "none");
    assert_string_equal(resume_for(600), "wrong-state");
    judge(PROPERTY_RUNTIME, VERDICT_UNHEALTHY);
    assert_string_equal(resume_for(600), "none");
    fixture_must(&core, about_vm(COMMAND_VM_STOPPED));
    assert_string_equal(fixture_try_as(&core, FIXTURE_ALICE, about_vm(COMMAND_RESTART_AUTHORIZED)),
                        "none");
    assert_false(health_has_grace(vm(), registry_time_s(core.registry)));
}

TEST(a_verdict_gets_stale_unless_the_vm_is_held_for_it)
{
    const struct health_watch *cpu;
    uint64_t at_s;

    start(1, PROPERTY_RUNTIME, HEALTH_SUSPEND, 1);
    judge(PROPERTY_CPU, VERDICT_HEALTHY);
    at_s = registry_time_s(core.registry);
    judge_at(at_s + 200, PROPERTY_MEMORY, VERDICT_HEALTHY);
    cpu = health_watch_of(vm(), PROPERTY_CPU);
    assert_false(health_is_stale(vm(), cpu, at_s + 300));
    assert_true(health_is_stale(vm(), cpu, at_s + 301));
    assert_int_equal(health_worst(vm(), at_s + 301)->property, PROPERTY_MEMORY);
    fixture_must(&core, fixture_subscription(&core, VM, PROPERTY_CPU, 3600));
    assert_false(health_is_stale(vm(), cpu, at_s + 7200));
    assert_true(health_is_stale(vm(), cpu, at_s + 7201));
    judge(PROPERTY_RUNTIME, VERDICT_UNHEALTHY);
    assert_false(health_is_stale(vm(), health_watch_of(vm(), PROPERTY_RUNTIME), at_s + 7201));
}

static void snapshot_of_suspended(uint32_t health_version)
{
    struct command command;

    fixture_start_guests(&core, 1);
    command = fixture_host(&core, 0);
    command.host_reported.health_version = health_version;
    fixture_must(&core, command);
    command = fixture_lasting_launch(&core, VM, 0);
    command.launch_authorized.policy.health =
        (struct health_policy){.rule_count = 1, .rules = {{PROPERTY_RUNTIME, HEALTH_SUSPEND, 1}}};
    fixture_must(&core, command);
    fixture_bring_up(&core, VM);
    judge(PROPERTY_RUNTIME, VERDICT_UNHEALTHY);
    fixture_must(&core, about_vm(COMMAND_GRANT_WITHDRAWN));
    fixture_must(&core, fixture_snapshot_command(&core, COMMAND_SNAPSHOT_REQUESTED, VM, 0, "a"));
}

TEST(a_suspended_vm_has_its_snapshot_taken_and_gets_no_grant_for_it)
{
    struct command taken;

    snapshot_of_suspended(HEALTH_VERSION_SNAPSHOTS);
    assert_string_equal(pending(), "pause@0;snapshot@0;");
    taken = fixture_snapshot_command(&core, COMMAND_SNAPSHOT_TAKEN, VM, 0, "");
    taken.vm.disk = fixture_disk_state(vm()->disk.state.writer, 5, true);
    fixture_must(&core, taken);
    assert_string_equal(pending(), "pause@0;");
}

TEST(an_older_node_is_not_asked_for_the_snapshot_of_a_suspended_vm)
{
    snapshot_of_suspended(HEALTH_VERSION_SWITCHES);
    assert_string_equal(pending(), "pause@0;");
}

TEST(a_quarantined_node_is_not_asked_for_the_snapshot_of_a_suspended_vm)
{
    snapshot_of_suspended(HEALTH_VERSION_SNAPSHOTS);
    quarantine(0);
    assert_string_equal(pending(), "pause@0;");
}

TEST(an_owners_word_does_not_let_a_vm_run_on_a_bad_node)
{
    start_suspended();
    quarantine(0);
    assert_string_equal(fixture_try_as(&core, FIXTURE_ALICE, about_vm(COMMAND_HEALTH_RESUMED)),
                        "none");
    assert_int_equal(vm()->state, VM_PAUSED);
}

TEST(a_held_vm_does_not_move_and_its_open_migration_is_aborted)
{
    start(2, PROPERTY_RUNTIME, HEALTH_SUSPEND, 1);
    judge(PROPERTY_RUNTIME, VERDICT_UNHEALTHY);
    assert_string_equal(fixture_try(&core, fixture_migration(&core, VM, 1)), "wrong-state");
    assert_string_equal(fixture_try_as(&core, FIXTURE_ALICE, about_vm(COMMAND_HEALTH_RESUMED)),
                        "none");
    fixture_migrate(&core, VM, 1);
    judge(PROPERTY_RUNTIME, VERDICT_UNHEALTHY);
    assert_string_equal(pending(), "abort@0;");
    abort_migration();
    assert_string_equal(pending(), "withdraw@0;");
}

TEST(a_terminated_vm_has_no_grace_says_why_and_waits_for_an_owner)
{
    struct command stop_request;

    start(1, PROPERTY_RUNTIME, HEALTH_TERMINATE, 1);
    judge(PROPERTY_RUNTIME, VERDICT_UNHEALTHY);
    assert_string_equal(pending(), "stop@0;");
    assert_string_equal(fixture_try_as(&core, FIXTURE_ALICE, about_vm(COMMAND_HEALTH_RESUMED)),
                        "wrong-state");
    fixture_must(&core, about_vm(COMMAND_VM_STOPPED));
    assert_string_equal(vm()->detail, "terminate by its policy: runtime-integrity was unhealthy");
    assert_string_equal(
        fixture_try_as(&core, FIXTURE_OPERATOR, about_vm(COMMAND_RESTART_AUTHORIZED)),
        "not-authorized");
    assert_string_equal(fixture_try_as(&core, FIXTURE_ALICE, about_vm(COMMAND_RESTART_AUTHORIZED)),
                        "none");
    fixture_bring_up(&core, VM);

    stop_request = about_vm(COMMAND_VM_STOP_REQUESTED);
    stop_request.vm.grace_ms = 60000;
    fixture_must(&core, stop_request);
    assert_int_equal(pending_stop_grace_ms(vm(), fixture_node(&core, 0)), 60000);
    judge(PROPERTY_RUNTIME, VERDICT_UNHEALTHY);
    assert_int_equal(pending_stop_grace_ms(vm(), fixture_node(&core, 0)), 0);
}

TEST(a_starved_vm_moves_and_begins_anew_there)
{
    start(2, PROPERTY_CPU, HEALTH_MIGRATE, 2);
    judge(PROPERTY_CPU, VERDICT_UNHEALTHY);
    judge(PROPERTY_CPU, VERDICT_UNHEALTHY);
    assert_string_equal(pending(), "evacuate@1;");
    move_to(1);
    judge(PROPERTY_CPU, VERDICT_UNHEALTHY);
    assert_string_equal(pending(), "destroy@0;");
    /* It waits for the copy that it has left, and is not suspended for that. */
    judge(PROPERTY_CPU, VERDICT_UNHEALTHY);
    assert_string_equal(pending(), "destroy@0;");
    fixture_must(&core, fixture_vm_command_at(&core, COMMAND_COPY_DESTROYED, VM, 0));
    assert_string_equal(pending(), "evacuate@0;");
}

TEST(a_vm_that_has_nowhere_to_go_is_suspended)
{
    start(1, PROPERTY_CPU, HEALTH_MIGRATE, 1);
    judge(PROPERTY_CPU, VERDICT_UNHEALTHY);
    assert_string_equal(pending(), "withdraw@0;");
    fixture_must(&core, about_vm(COMMAND_GRANT_WITHDRAWN));
    assert_true(health_holds(vm()));
    assert_string_equal(vm()->detail, "suspend by its policy: cpu-availability was unhealthy");
}

TEST(so_is_one_whose_migration_fails)
{
    start(2, PROPERTY_CPU, HEALTH_MIGRATE, 1);
    judge(PROPERTY_CPU, VERDICT_UNHEALTHY);
    fixture_must(&core, fixture_migration(&core, VM, 1));
    abort_migration();
    assert_true(health_holds(vm()));
    assert_string_equal(pending(), "withdraw@0;");
}

TEST(a_migration_with_a_bad_node_is_remembered)
{
    start(3, 0, HEALTH_IGNORE, 0);
    move_to(1);
    fixture_must(&core, fixture_vm_command_at(&core, COMMAND_COPY_DESTROYED, VM, 0));
    assert_int_equal(vm()->health.exposed_generation, 0);
    fixture_must(&core, fixture_migration(&core, VM, 2));
    quarantine(2);
    abort_migration();
    assert_true(vm()->health.exposed_generation >= vm()->start_generation);
}
