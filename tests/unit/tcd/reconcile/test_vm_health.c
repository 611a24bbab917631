/* When the leader has a VM looked at, and what it makes of the answer. What it proposes is
 * committed at once here; no tick comes but where a test says so. */
#include "tests/support/cluster/leader_fixture.h"
#include "tests/support/health/health_fixture.h"
#include "tests/support/vm/vm.h"

#include "lib/base/log.h"
#include "lib/protocol/health/health_message.h"
#include "tcd/core/health/health.h"
#include "tcd/reconcile/health/health_checks.h"
#include "tcd/reconcile/migration/migrations.h"
#include "tcd/reconcile/node_messages.h"
#include "tcd/reconcile/reconciler.h"

enum { VM = 1, SOON_MS = 300 };

static struct {
    struct fixture core;
    struct leader leader;
    struct private_key *tk_sign[2];
    uint64_t now_ms;
    unsigned order_count, pause_count, answer_count;
    struct health_order order; /* the last one */
    enum status answer;
} world;

static enum status on_send(uint64_t registration_id, Tccp__NodeMessageKind kind,
                           struct view payload)
{
    if (kind == TCCP__NODE_MESSAGE_KIND__HEALTH_ORDER) {
        assert_ok(health_order_parse(payload, &world.order, NULL));
        assert_int_equal(world.order.registration, registration_id);
        world.order_count++;
    }
    world.pause_count += kind == TCCP__NODE_MESSAGE_KIND__VM_COMMAND;
    return STATUS_OK;
}

static const struct vm *vm(void)
{
    return fixture_vm(&world.core, VM);
}

/* The fixture's launch requests do not parse, so any attempt to restart the VM is logged. */
static void forbid_restarts(enum log_level level, const char *line)
{
    (void)level;
    assert_null(strstr(line, "vm-not-restarted"));
}

/* Two nodes, with keys that sign. The policy suspends for a bad kernel, and looks seldom. */
static int start(void **state)
{
    (void)state;
    memset(&world, 0, sizeof world);
    log_set_sink(forbid_restarts, LOG_DEBUG);
    fixture_start_health(&world.core, 2, VM,
                         (struct health_policy){.rule_count = 1,
                                                .rules = {{PROPERTY_RUNTIME, HEALTH_SUSPEND, 1}},
                                                .period_s = 3600,
                                                .host_traits = 1U << TRAIT_ISOLATION});
    for (unsigned node = 0; node < 2; node++) {
        struct command command = fixture_registration(&world.core, node);

        assert_ok(private_key_generate(KEY_ECDSA_P256, &world.tk_sign[node]));
        command.node_registered.tk_sign = private_key_spki(world.tk_sign[node]);
        fixture_must(&world.core, command);
        fixture_host_measures(&world.core, node);
    }
    fixture_must(&world.core, fixture_vm_command(&world.core, COMMAND_VM_READOPTED, VM));
    fixture_grant(&world.core, VM);
    leader_start(&world.leader, &world.core, (struct leader_hooks){.send = on_send});
    /* Ahead of the clock, which so plays no part. */
    world.now_ms = time_boot_ms() + UINT64_C(1000) * 1000 * 1000;
    reconciler_reset(world.leader.reconciler, world.now_ms);
    return 0;
}

static int stop(void **state)
{
    (void)state;
    leader_stop(&world.leader);
    private_key_free(world.tk_sign[0]);
    private_key_free(world.tk_sign[1]);
    return 0;
}

TESTS_HAVE(.before_each = start, .after_each = stop);

static unsigned orders_after(uint64_t passed_ms)
{
    world.order_count = 0;
    world.now_ms += passed_ms;
    reconciler_tick(world.leader.reconciler, world.now_ms);
    return world.order_count;
}

/* finding: about the kernel, or FOUND_COUNT. */
static void measure_as(unsigned node, const struct health_order *order, enum health_finding finding,
                       uint8_t constants)
{
    static const struct health_entropy entropy;
    static const uint8_t key[32] = {1};
    const struct signer signer = signer_of_key(world.tk_sign[node]);
    struct health_reading readings[PROPERTY_COUNT] = {
        [PROPERTY_RUNTIME].boot = {.place = {{1}}, .constants = {{constants}}},
        [PROPERTY_CPU].cpu_percent = 99};
    OWN(bytes) struct bytes bytes = {0};

    if (finding != FOUND_COUNT) {
        health_findings_add(&readings[PROPERTY_RUNTIME].findings, finding, "subject");
    }
    health_findings_add(&readings[PROPERTY_COVERT].findings, FOUND_TWO_PEAKS, "5 ms and 15 ms");
    health_findings_add(&readings[PROPERTY_MEMORY].findings, FOUND_QEMU_TRACED, "gdb");
    assert_ok(health_measurement_make(order, readings, VIEW_OF_ARRAY(key), &entropy,
                                      authority_scope(world.leader.keyring.authority), &signer,
                                      &bytes));
    node_messages_dispatch(world.leader.reconciler, fixture_node(&world.core, node),
                           TCCP__NODE_MESSAGE_KIND__HEALTH_MEASUREMENT, bytes_view(&bytes));
}

static void measure(void)
{
    measure_as(0, &world.order, FOUND_COUNT, 1);
}

static void answered(void *argument, enum status status)
{
    (void)argument;
    world.answer = status;
    world.answer_count++;
}

static enum status ask(enum health_property property)
{
    struct health_question question = {.nonce = {{7}}, .answered = answered};

    question.wants[property] = true;
    return health_checks_request(world.leader.reconciler->health, vm(), &question);
}

static const struct health_watch *watch(enum health_property property)
{
    return health_watch_of(vm(), property);
}

/* The policy's first look is over. */
static void settle(void)
{
    assert_int_equal(orders_after(0), 1);
    measure();
    assert_int_equal(watch(PROPERTY_RUNTIME)->last.verdict, VERDICT_HEALTHY);
}

/* The first check of a VM with tokens has this finding. */
static void settle_with_tokens(bool counts_unknown, enum health_finding finding)
{
    struct vm *record = editable(vm());

    record->policy.health = (struct health_policy){.token_needs = 1U << PROPERTY_RUNTIME,
                                                   .counts_unknown = counts_unknown};
    assert_int_equal(orders_after(0), 1);
    measure_as(0, &world.order, finding, 1);
}

static uint64_t world_clock_ms(void)
{
    return world.now_ms;
}

static bool covers_boot(uint64_t since_reset_ms)
{
    world.leader.reconciler->context->clock_ms = world_clock_ms;
    return health_checks_cover_boot(world.leader.reconciler->health, &vm()->id, since_reset_ms);
}

TEST(for_tokens_a_reset_causes_one_check_which_has_to_begin_after_it)
{
    settle_with_tokens(false, FOUND_COUNT);
    assert_int_equal(orders_after(5000), 0);
    assert_true(covers_boot(6000));
    assert_int_equal(orders_after(SOON_MS), 0);

    assert_false(covers_boot(1000));
    assert_int_equal(orders_after(SOON_MS), 1);
    /* The guest is reset again while that check is open. */
    world.now_ms += 1000;
    measure();
    assert_false(covers_boot(500));
    assert_int_equal(orders_after(SOON_MS), 1);
    measure();
    assert_true(covers_boot(500 + SOON_MS));
    assert_int_equal(orders_after(5000), 0);
}

TEST(for_tokens_an_unknown_verdict_is_retried_soon_but_not_for_ever)
{
    settle_with_tokens(false, FOUND_NO_REGISTERS);
    for (unsigned i = 0; i < 60; i++) {
        assert_int_equal(orders_after(5000), 1);
        measure_as(0, &world.order, FOUND_NO_REGISTERS, 1);
    }
    assert_int_equal(orders_after(5000), 0);
}

TEST(for_tokens_an_unknown_verdict_that_rules_count_is_not_retried_early)
{
    settle_with_tokens(true, FOUND_NO_REGISTERS);
    assert_int_equal(orders_after(5000), 0);
}

TEST(for_tokens_a_new_generation_is_checked_at_once)
{
    settle_with_tokens(false, FOUND_COUNT);
    assert_int_equal(orders_after(5000), 0);
    fixture_must(&world.core, fixture_migration(&world.core, VM, 1));
    leader_assume_key_sent(&world.leader, vm(), world.now_ms);
    assert_int_equal(orders_after(SOON_MS), 1);
}

TEST(a_node_speaks_of_its_own_vms_only_and_only_to_the_open_order)
{
    struct health_order old;

    settle();
    old = world.order;
    assert_int_equal(orders_after(3600 * 1000), 1);
    measure_as(1, &world.order, FOUND_HIDDEN_TASK, 1);
    measure_as(0, &old, FOUND_HIDDEN_TASK, 1);
    assert_int_equal(vm()->health.sequence, 1);
    measure();
    measure_as(0, &world.order, FOUND_HIDDEN_TASK, 1);
    assert_int_equal(vm()->health.sequence, 2);
    assert_false(health_holds(vm()));
}

TEST(a_question_is_served_only_by_a_look_that_began_after_it)
{
    assert_int_equal(orders_after(0), 1);
    assert_ok(ask(PROPERTY_RUNTIME));
    assert_ok(ask(PROPERTY_CPU));
    measure();
    assert_int_equal(world.answer_count, 0);
    assert_int_equal(orders_after(SOON_MS), 1);
    measure();
    assert_int_equal(world.answer_count, 2);
    assert_ok(world.answer);
    assert_int_equal(watch(PROPERTY_CPU)->last.cpu_percent, 95);
    assert_int_equal(orders_after(SOON_MS), 0);
}

TEST(a_verdict_has_the_nonce_that_its_look_began_with)
{
    const struct digest nonce = fixture_digest("nonce", 10);

    assert_int_equal(orders_after(0), 1);
    fixture_must(&world.core, fixture_subscription(&world.core, VM, PROPERTY_RUNTIME, 10));
    measure();
    assert_true(digest_is_zero(&watch(PROPERTY_RUNTIME)->last.nonce));
    assert_int_equal(orders_after(9000), 0);
    assert_int_equal(orders_after(1000), 1);
    measure();
    assert_true(digest_equal(&watch(PROPERTY_RUNTIME)->last.nonce, &nonce));
}

TEST(silence_is_unknown_and_a_new_leader_looks_at_once)
{
    settle();
    assert_ok(ask(PROPERTY_CPU));
    reconciler_reset(world.leader.reconciler, world.now_ms);
    assert_status(world.answer, STATUS_NOT_LEADER);
    assert_int_equal(orders_after(SOON_MS), 1);
    assert_int_equal(orders_after(2000), 1);
    assert_int_equal(orders_after(30000), 0);
    assert_string_equal(watch(PROPERTY_RUNTIME)->last.findings.text, "no-answer");
    assert_int_equal(watch(PROPERTY_RUNTIME)->last.verdict, VERDICT_UNKNOWN);
}

TEST(a_late_leader_asks_a_node_before_it_concludes_that_there_is_no_answer)
{
    settle();
    reconciler_reset(world.leader.reconciler, world.now_ms);
    world.leader.nodes_are_away = true;
    assert_int_equal(orders_after(SOON_MS), 0);
    world.leader.nodes_are_away = false;
    assert_int_equal(orders_after(31000), 1);
    assert_int_equal(watch(PROPERTY_RUNTIME)->last.verdict, VERDICT_HEALTHY);
    assert_int_equal(orders_after(3000), 0);
    assert_int_equal(watch(PROPERTY_RUNTIME)->last.verdict, VERDICT_UNKNOWN);
}

TEST(a_bad_node_and_an_old_one_are_not_asked)
{
    struct command quarantine = fixture_node_command(&world.core, COMMAND_NODE_QUARANTINED, 0);

    fixture_must(&world.core, fixture_host(&world.core, 0));
    assert_int_equal(orders_after(0), 0);
    assert_string_equal(watch(PROPERTY_RUNTIME)->last.findings.text, "node-too-old");
    fixture_host_measures(&world.core, 0);
    fixture_must(&world.core, quarantine);
    assert_ok(ask(PROPERTY_STARTUP));
    assert_int_equal(orders_after(SOON_MS), 0);
    assert_string_equal(watch(PROPERTY_STARTUP)->last.findings.text,
                        "node-not-believed node-not-good");
    assert_int_equal(watch(PROPERTY_STARTUP)->last.verdict, VERDICT_UNHEALTHY);
}

/* It would refuse the whole order. */
TEST(a_node_is_not_asked_for_a_property_that_it_does_not_know)
{
    struct command older = fixture_host(&world.core, 0);

    older.host_reported.health_version = HEALTH_VERSION_FIRST;
    fixture_must(&world.core, older);
    settle();
    assert_ok(ask(PROPERTY_COVERT));
    assert_ok(ask(PROPERTY_CPU));
    assert_int_equal(orders_after(SOON_MS), 1);
    assert_false(world.order.wants[PROPERTY_COVERT]);
    measure();
    assert_string_equal(watch(PROPERTY_COVERT)->last.findings.text, "node-too-old");
    assert_int_equal(watch(PROPERTY_CPU)->last.verdict, VERDICT_HEALTHY);

    fixture_host_measures(&world.core, 0);
    assert_ok(ask(PROPERTY_COVERT));
    assert_int_equal(orders_after(SOON_MS), 1);
    measure();
    assert_int_equal(watch(PROPERTY_COVERT)->last.verdict, VERDICT_UNHEALTHY);
    assert_true(watch(PROPERTY_COVERT)->details.size > 0);
}

TEST(a_start_that_is_not_shown_is_not_the_images_and_no_detail_tells_of_the_host)
{
    settle();
    assert_ok(ask(PROPERTY_STARTUP));
    assert_ok(ask(PROPERTY_MEMORY));
    assert_ok(ask(PROPERTY_MIGRATION));
    assert_int_equal(orders_after(SOON_MS), 1);
    assert_false(world.order.wants[PROPERTY_MIGRATION]);
    measure();
    assert_string_equal(watch(PROPERTY_STARTUP)->last.findings.text, "startup-differs");
    assert_string_equal(watch(PROPERTY_MEMORY)->last.findings.text, "qemu-traced");
    assert_int_equal(watch(PROPERTY_MEMORY)->details.size, 0);
    assert_int_equal(watch(PROPERTY_MIGRATION)->last.verdict, VERDICT_HEALTHY);

    /* The node is not as the policy requires from then on. */
    assert_ok(ask(PROPERTY_STARTUP));
    assert_int_equal(orders_after(SOON_MS), 1);
    measure();
    assert_string_equal(watch(PROPERTY_STARTUP)->last.findings.text, "node-unfit startup-differs");
}

TEST(a_response_follows_its_commit_at_once_and_who_still_waits_is_refused)
{
    settle();
    reconciler_reset(world.leader.reconciler, world.now_ms);
    assert_int_equal(orders_after(SOON_MS), 1);
    assert_ok(ask(PROPERTY_CPU));
    measure_as(0, &world.order, FOUND_COUNT, 2);
    assert_string_equal(watch(PROPERTY_RUNTIME)->last.findings.text, "constants-changed");
    assert_int_equal(vm()->state, VM_PAUSED);
    assert_int_equal(world.pause_count, 1);
    assert_status(world.answer, STATUS_REFUSED);
    assert_int_equal(orders_after(3600 * 1000), 0);
}

TEST(a_migration_has_the_look_begun_anew_and_its_blind_moments_are_no_verdict)
{
    struct health_order before;

    assert_int_equal(orders_after(0), 1);
    before = world.order;
    fixture_must(&world.core, fixture_migration(&world.core, VM, 1));
    leader_assume_key_sent(&world.leader, vm(), world.now_ms);
    assert_int_equal(orders_after(SOON_MS), 1);
    measure_as(0, &before, FOUND_COUNT, 1);
    measure_as(0, &world.order, FOUND_NO_REGISTERS, 0);
    assert_null(watch(PROPERTY_RUNTIME));
    measure();
    assert_int_equal(watch(PROPERTY_RUNTIME)->generation, vm()->generation);
}

TEST(the_throttle_of_a_migration_is_not_taken_for_a_covert_channel)
{
    Tccp__MigrationProgress progress = TCCP__MIGRATION_PROGRESS__INIT;

    settle();
    fixture_must(&world.core, fixture_migration(&world.core, VM, 1));
    leader_assume_key_sent(&world.leader, vm(), world.now_ms);
    assert_ok(ask(PROPERTY_COVERT));
    assert_int_equal(orders_after(SOON_MS), 1);
    progress.migration = vm()->migration;
    progress.throttle_percent = 50;
    migrations_progressed(world.leader.reconciler->migrations, fixture_node(&world.core, 0), vm(),
                          &progress);
    measure();
    assert_null(watch(PROPERTY_COVERT));
    progress.throttle_percent = 0;
    migrations_progressed(world.leader.reconciler->migrations, fixture_node(&world.core, 0), vm(),
                          &progress);
    measure();
    assert_int_equal(watch(PROPERTY_COVERT)->last.verdict, VERDICT_UNHEALTHY);
}

TEST(only_so_many_questions_wait)
{
    unsigned count = 0;

    while (ask(PROPERTY_CPU) == STATUS_OK) {
        count++;
    }
    assert_int_equal(count, 16);
}

/* The state's time is years behind the leader's clock, so for the leader the period is over. */
TEST(the_end_of_a_grace_period_makes_a_check_due_however_long_the_period)
{
    struct command resume;

    settle();
    fixture_must(&world.core,
                 fixture_verdict(&world.core, VM, PROPERTY_RUNTIME, VERDICT_UNHEALTHY));
    assert_true(health_holds(vm()));
    resume = fixture_vm_command(&world.core, COMMAND_HEALTH_RESUMED, VM);
    resume.vm.grace_ms = 600000;
    assert_string_equal(fixture_try_as(&world.core, FIXTURE_ALICE, resume), "none");
    assert_int_equal(orders_after(SOON_MS), 1);
}
