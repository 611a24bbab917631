/* When the leader issues a token, and what it says. The tests decide when a read barrier ends. */
#include "tests/support/cluster/leader_fixture.h"
#include "tests/support/health/health_fixture.h"
#include "tests/support/vm/vm.h"

#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/transport/timer.h"
#include "tcd/core/health/health.h"
#include "tcd/core/vm/suspension.h"
#include "tcd/reconcile/reconciler.h"
#include "tcd/reconcile/token/token_issuer.h"
#include "tcd/reconcile/token/token_rules.h"

#include <stdlib.h>

enum { VM = 1, OTHER = 2, NEEDS = 1U << PROPERTY_STARTUP | 1U << PROPERTY_RUNTIME };

static struct {
    struct fixture core;
    struct leader leader;
    struct bundle bundle;
    struct in_force in_force;
    struct token_issuer *issuer;
    replica_done barrier;
    unsigned token_count;
    uint64_t since_reset_ms; /* in the next requests; 0, as from an agent of 0.4 */
    char result[32], claims[TOKEN_MESSAGE_SIZE_MAX];
} world;

static void claims_decode(const char *token)
{
    OWN(bytes) struct bytes json = {0};
    uint8_t text[TOKEN_MESSAGE_SIZE_MAX];
    size_t size = 0;

    for (const char *at = strchr(token, '.') + 1; *at != '.'; at++) {
        text[size++] = (uint8_t)(*at == '-' ? '+' : *at == '_' ? '/' : *at);
    }
    while (size % 4 != 0) {
        text[size++] = '=';
    }
    assert_ok(base64_decode((struct view){text, size}, sizeof text, &json));
    (void)snprintf(world.claims, sizeof world.claims, "%.*s", (int)json.size, json.data);
}

static enum status on_send(UNUSED uint64_t registration, Tccp__NodeMessageKind kind,
                           struct view payload)
{
    Tccp__TokenReply *reply = tccp__token_reply__unpack(NULL, payload.size, payload.data);

    assert_int_equal(kind, TCCP__NODE_MESSAGE_KIND__TOKEN_REPLY);
    (void)snprintf(world.result, sizeof world.result, "%s", reply->token[0] ? "ok" : reply->reason);
    if (reply->token[0]) {
        claims_decode(reply->token);
        world.token_count++;
    }
    tccp__token_reply__free_unpacked(reply, NULL);
    return STATUS_OK;
}

static enum status on_read(replica_done done, UNUSED void *argument)
{
    assert_true(!world.barrier);
    world.barrier = done;
    return STATUS_OK;
}

static void on_propose(UNUSED struct command *command, UNUSED proposal_done done,
                       UNUSED void *argument)
{
    fail_msg("%s", "a token must cost no command");
}

static void barrier_end(enum status status)
{
    const replica_done done = TAKE(world.barrier);

    ASSERT(done);
    done(world.issuer, status);
}

static void judge(unsigned vm, enum health_property property, enum health_verdict verdict)
{
    struct health_watch *watch;

    fixture_must(&world.core, fixture_verdict(&world.core, vm, property, verdict));
    watch = editable(health_watch_of(fixture_vm(&world.core, vm), property));
    watch->time_s = time_wall_s();
}

static void judge_healthy(unsigned vm)
{
    judge(vm, PROPERTY_STARTUP, VERDICT_HEALTHY);
    judge(vm, PROPERTY_RUNTIME, VERDICT_HEALTHY);
}

static struct command launch_of(unsigned vm)
{
    struct command launch = fixture_guest_launch(&world.core, vm, 0);

    launch.launch_authorized.guest.network_count = 0;
    launch.launch_authorized.policy.health = (struct health_policy){
        .token_needs = NEEDS, .rule_count = 1, .rules = {{PROPERTY_CPU, HEALTH_SUSPEND, 1}}};
    return launch;
}

static void run_healthy(unsigned vm, struct command launch)
{
    fixture_must(&world.core, launch);
    fixture_bring_up(&world.core, vm);
    judge_healthy(vm);
}

static void endorse(const struct authority *authority)
{
    struct endorsement *endorsement = &world.bundle.endorsement;

    assert_ok(endorsement_read_keys(protobuf_data(authority_tc_sign_public(authority)),
                                    protobuf_data(authority_tc_kem_point(authority)), endorsement,
                                    NULL));
    endorsement->perimeter_id = authority_scope(authority)->perimeter_id;
    endorsement->epoch = authority_scope(authority)->epoch;
    endorsement->not_after_s = UINT64_MAX;
    world.bundle.has_endorsement = true;
    world.in_force.bundle = &world.bundle;
    world.leader.in_force = &world.in_force;
}

static int start(UNUSED void **state)
{
    memset(&world, 0, sizeof world);
    fixture_start_guests(&world.core, 2);
    fixture_host_measures(&world.core, 0);
    fixture_host_measures(&world.core, 1);
    run_healthy(VM, launch_of(VM));
    leader_start(&world.leader, &world.core,
                 (struct leader_hooks){.send = on_send, .read = on_read, .propose = on_propose});
    endorse(world.leader.keyring.authority);
    world.issuer =
        token_issuer_new(&world.leader.consensus, &world.leader.keyring, world.leader.nodes);
    return 0;
}

static int stop(UNUSED void **state)
{
    token_issuer_free(world.issuer);
    leader_stop(&world.leader);
    return 0;
}

TESTS_HAVE(.before_each = start, .after_each = stop);

static void request_send(unsigned node, unsigned vm, const char *audience)
{
    Tccp__TokenRequest request = TCCP__TOKEN_REQUEST__INIT;
    OWN(bytes) struct bytes bytes = {0};

    request.vm = protobuf_data(digest_view(&fixture_vm(&world.core, vm)->id));
    request.id = protobuf_string("1");
    request.audience = protobuf_string(audience);
    request.since_reset_ms = world.since_reset_ms;
    assert_ok(protobuf_pack(&request.base, TOKEN_MESSAGE_SIZE_MAX, &bytes));
    world.result[0] = '\0';
    token_issuer_request(world.issuer, world.leader.reconciler->health,
                         fixture_node(&world.core, node)->registration.id, bytes_view(&bytes));
}

static const char *ask(unsigned node, unsigned vm)
{
    request_send(node, vm, "vault");
    if (world.barrier) {
        barrier_end(STATUS_OK);
    }
    return world.result;
}

static uint64_t claim_number(const char *key)
{
    const char *at = strstr(world.claims, key);

    ASSERT(at);
    return strtoull(at + strlen(key), NULL, 10);
}

TEST(no_token_unless_every_named_property_is_healthy)
{
    judge(VM, PROPERTY_MIGRATION, VERDICT_UNHEALTHY);
    assert_string_equal(ask(0, VM), "ok");
    judge(VM, PROPERTY_STARTUP, VERDICT_UNKNOWN);
    assert_string_equal(ask(0, VM), "not-checked");
    judge(VM, PROPERTY_RUNTIME, VERDICT_UNHEALTHY);
    assert_string_equal(ask(0, VM), "unhealthy");
    judge_healthy(VM);
    assert_string_equal(ask(0, VM), "ok");
}

TEST(a_verdict_on_the_kernel_from_before_a_reset_yields_no_token)
{
    struct vm *vm = editable(fixture_vm(&world.core, VM));

    world.since_reset_ms = 1;
    assert_string_equal(ask(0, VM), "not-checked");
    vm->policy.health.token_needs = 1U << PROPERTY_STARTUP;
    assert_string_equal(ask(0, VM), "ok");
}

TEST(a_verdict_counts_for_two_periods)
{
    const struct vm *vm = fixture_vm(&world.core, VM);
    const uint64_t end_s =
        health_watch_of(vm, PROPERTY_STARTUP)->time_s + UINT64_C(2) * HEALTH_PERIOD_DEFAULT_S;
    const struct health_policy daily = {.token_needs = NEEDS, .period_s = HEALTH_PERIOD_MAX_S};

    assert_int_equal(token_decide(world.core.registry, vm, vm->owner.registration, end_s),
                     TOKEN_GRANTED);
    assert_int_equal(token_decide(world.core.registry, vm, vm->owner.registration, end_s + 1),
                     TOKEN_NOT_CHECKED);
    assert_int_equal(health_policy_period_s(&daily, PROPERTY_RUNTIME), HEALTH_TOKEN_PERIOD_MAX_S);
}

TEST(a_verdict_that_commits_during_the_barrier_counts)
{
    request_send(0, VM, "vault");
    judge(VM, PROPERTY_RUNTIME, VERDICT_UNHEALTHY);
    barrier_end(STATUS_OK);
    assert_string_equal(world.result, "unhealthy");
}

TEST(no_token_after_a_quarantine)
{
    struct command command = fixture_node_command(&world.core, COMMAND_NODE_QUARANTINED, 0);

    (void)snprintf(command.node_quarantined.reason, sizeof command.node_quarantined.reason,
                   "pcr-not-allowed");
    fixture_must(&world.core, command);
    assert_string_equal(ask(0, VM), "node-not-good");
}

TEST(no_token_claims_a_trait_that_the_node_lacks)
{
    struct vm *vm = editable(fixture_vm(&world.core, VM));

    vm->policy.health.host_traits = 1U << TRAIT_HOST_PROFILE;
    assert_string_equal(ask(0, VM), "node-not-good");
    vm->policy.health.host_traits = 0;
    assert_string_equal(ask(0, VM), "ok");
}

TEST(no_token_after_the_lease_has_expired)
{
    fixture_expire(&world.core, 0);
    assert_string_equal(ask(0, VM), "node-not-good");
}

TEST(no_token_from_the_moment_of_a_suspension_for_any_property)
{
    judge(VM, PROPERTY_CPU, VERDICT_UNHEALTHY);
    assert_string_equal(ask(0, VM), "not-running");
}

TEST(no_token_after_a_suspension_to_disk_even_for_a_request_that_was_waiting)
{
    struct command command = fixture_storage(&world.core, 0, "nas", 0);
    const struct vm *vm;

    command.host_reported.guest_version = GUEST_VERSION_DISPLAY;
    command.host_reported.health_version = fixture_node(&world.core, 0)->host.health_version;
    fixture_must(&world.core, command);
    command = launch_of(OTHER);
    command.launch_authorized.guest.traits.version = GUEST_VERSION_DISPLAY;
    command.launch_authorized.guest.traits.disk_lasts = true;
    run_healthy(OTHER, command);
    vm = fixture_vm(&world.core, OTHER);
    request_send(0, OTHER, "vault");

    command = fixture_vm_command(&world.core, COMMAND_VM_STOPPED, OTHER);
    command.vm.cause = STOP_ENDED;
    command.vm.disk = fixture_disk_state(vm->disk.state.writer, 1, true);
    command.vm.saved_generation = vm->generation;
    fixture_must(&world.core, command);
    assert_true(suspension_is_saved(vm));
    barrier_end(STATUS_OK);
    assert_string_equal(world.result, "not-running");
}

TEST(no_token_from_a_leader_that_does_not_know_that_it_is_deposed)
{
    request_send(0, VM, "vault");
    assert_string_equal(world.result, "");
    barrier_end(STATUS_NOT_LEADER);
    assert_string_equal(world.result, "no-leader");
}

TEST(after_a_migration_only_the_destination_gets_tokens_and_only_after_a_check)
{
    fixture_migrate(&world.core, VM, 1);
    judge_healthy(VM);
    assert_string_equal(ask(0, VM), "ok");
    assert_string_equal(ask(1, VM), "not-running");
    fixture_must(&world.core,
                 fixture_migration_command(&world.core, COMMAND_MIGRATION_DONE, VM, SIDE_SOURCE));
    fixture_grant(&world.core, VM);
    fixture_must(&world.core, fixture_vm_command(&world.core, COMMAND_RESUMED, VM));
    assert_string_equal(ask(1, VM), "not-checked");
    judge_healthy(VM);
    assert_string_equal(ask(0, VM), "not-running");
    assert_string_equal(ask(1, VM), "ok");
}

TEST(no_token_for_a_vm_whose_policy_allows_none)
{
    struct command launch = launch_of(OTHER);

    launch.launch_authorized.policy.health.token_needs = 0;
    run_healthy(OTHER, launch);
    assert_string_equal(ask(0, OTHER), "not-enabled");
}

TEST(a_chosen_issuer_ends_with_the_perimeter_and_the_first_owner)
{
    struct command launch = launch_of(OTHER);
    char perimeter[PERIMETER_ID_TEXT_SIZE], expected[512];
    char *prefix = launch.launch_authorized.policy.token_issuer;

    /* This is the longest prefix. */
    (void)snprintf(prefix, TOKEN_PREFIX_LENGTH_MAX + 1, "https://%0*d",
                   TOKEN_PREFIX_LENGTH_MAX - (int)strlen("https://"), 0);
    run_healthy(OTHER, launch);
    perimeter_id_print(&world.bundle.endorsement.perimeter_id, perimeter);
    assert_string_equal(ask(0, OTHER), "ok");
    (void)snprintf(expected, sizeof expected, "\"iss\":\"%s/%s/%s\",", prefix, perimeter,
                   hex_digest(&launch.launch_authorized.customer).text);
    assert_non_null(strstr(world.claims, expected));
    assert_string_equal(ask(0, VM), "ok");
    (void)snprintf(expected, sizeof expected, "\"iss\":\"%s\",", perimeter);
    assert_non_null(strstr(world.claims, expected));
}

TEST(an_owner_cannot_add_a_claim_through_the_issuer)
{
    struct vm *vm = editable(fixture_vm(&world.core, VM));

    ASSERT(vm);
    strcpy(vm->policy.token_issuer, "https://a\",\"sub\":\"other");
    assert_string_equal(ask(0, VM), "not-enabled");
}

TEST(a_node_cannot_add_a_claim_through_the_audience)
{
    request_send(0, VM, "vault\",\"sub\":\"other");
    assert_string_equal(world.result, "malformed");
}

TEST(neither_the_same_name_nor_a_second_key_yields_anothers_subject)
{
    const struct digest alice = fixture_key_id(FIXTURE_ALICE), bob = fixture_key_id(FIXTURE_BOB);
    struct command launch = launch_of(OTHER);

    launch.launch_authorized.name = fixture_vm(&world.core, VM)->name;
    assert_string_equal(fixture_try(&world.core, launch), "already-exists");
    launch.launch_authorized.customer = bob;
    launch.launch_authorized.guest.traits.second_key = alice;
    run_healthy(OTHER, launch);
    assert_string_equal(ask(0, OTHER), "ok");
    assert_non_null(strstr(world.claims, hex_digest(&bob).text));
    assert_null(strstr(world.claims, hex_digest(&alice).text));
    assert_false(token_name_is_valid("..") || token_name_is_valid("a/b") ||
                 token_name_is_valid("a@b"));
}

TEST(a_token_lasts_five_minutes_but_not_beyond_its_keys_endorsement)
{
    struct endorsement *endorsement = &world.bundle.endorsement;

    assert_string_equal(ask(0, VM), "ok");
    assert_int_equal(claim_number("\"exp\":") - claim_number("\"iat\":"), 300);
    endorsement->not_after_s = time_wall_s() + 200;
    assert_string_equal(ask(0, VM), "ok");
    assert_int_equal(claim_number("\"exp\":"), endorsement->not_after_s);
    endorsement->not_after_s = time_wall_s();
    assert_string_equal(ask(0, VM), "no-leader");
}

TEST(the_old_key_signs_nothing_once_a_rotation_is_committed)
{
    world.bundle.endorsement.epoch++;
    assert_string_equal(ask(0, VM), "no-leader");
}

TEST(requests_share_the_next_barrier_and_a_flood_takes_one_place)
{
    struct measures measures;

    for (unsigned i = 0; i < 1000; i++) {
        request_send(0, VM, "flood");
    }
    for (unsigned vm = OTHER; vm < OTHER + TOKEN_BATCH_COUNT_MAX; vm++) {
        run_healthy(vm, launch_of(vm));
        request_send(0, vm, "vault");
    }
    barrier_end(STATUS_OK);
    assert_int_equal(world.token_count, 1);
    barrier_end(STATUS_OK);
    assert_int_equal(world.token_count, 1 + TOKEN_BATCH_COUNT_MAX);
    barrier_end(STATUS_OK);
    token_issuer_measure(world.issuer, &measures);
    assert_int_equal(measures.values[MEASURE_TOKENS_ISSUED], 2 + TOKEN_BATCH_COUNT_MAX);
    assert_int_equal(measures.values[MEASURE_TOKEN_BARRIERS], 3);
}

TEST(no_reply_is_added_to_a_congested_connection)
{
    world.leader.queued_size = 1 << 20;
    assert_string_equal(ask(0, VM), "");
}
