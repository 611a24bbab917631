/* The leader's relay of key shares, between the requests of callers and the messages of nodes. The
 * clock is the test's, and what is proposed is committed at once. */
#include "tests/support/cluster/leader_fixture.h"
#include "tests/support/health/health_fixture.h"
#include "tests/support/vm/vm.h"

#include "lib/base/message.h"
#include "lib/protocol/share/share_attester.h"
#include "lib/protocol/vm/vm_box.h"
#include "tcd/admin/admin_shares.h"
#include "tcd/core/health/health.h"
#include "tcd/core/vm/placement.h"
#include "tcd/reconcile/base/job.h"
#include "tcd/reconcile/node_messages.h"
#include "tcd/reconcile/share/share_relay.h"

#include <stdlib.h>

#define KIND(name) TCCP__NODE_MESSAGE_KIND__##name

/* Alice's VM and Bob's run on node 0, each with its own service. PLAIN has no share. */
enum { HERS = 1, HIS, PLAIN, FIRST_OTHER };
enum { HER_SERVICE = 7000, HIS_SERVICE, STRANGER };
enum { TICK_MS = 200, CALL_COUNT_MAX = 512 };

/* A request, which the leader may hold, and then its answer. */
struct call {
    struct admin_call call; /* first */
    struct admin_session session;
    Tccp__AdminResponse *response;
};

static struct {
    struct fixture core;
    struct leader leader;
    uint64_t now_ms;
    struct call *calls[CALL_COUNT_MAX];
    unsigned call_count;
    unsigned challenge_count, release_count, health_order_count, reissue_count;
    struct share_challenge challenge; /* the last one */
} world;

static uint64_t clock_ms(void)
{
    return world.now_ms;
}

static enum status on_send(UNUSED uint64_t registration, Tccp__NodeMessageKind kind,
                           struct view payload)
{
    if (kind == KIND(SHARE_CHALLENGE)) {
        assert_ok(share_challenge_parse(payload, &world.challenge));
        world.challenge_count++;
    }
    world.release_count += kind == KIND(SHARE_RELEASE);
    world.health_order_count += kind == KIND(HEALTH_ORDER);
    return STATUS_OK;
}

static void on_propose(struct command *command, proposal_done done, void *argument)
{
    world.reissue_count += command->kind == COMMAND_KEY_REISSUED;
    command->session = command->number = 0;
    leader_commit(&world.leader, command, done, argument);
}

static void on_answer(struct admin_call *admin_call, Tccp__AdminResponse *response)
{
    struct call *call = (struct call *)admin_call;
    OWN(bytes) struct bytes bytes = {0};

    assert_null(call->response);
    assert_ok(protobuf_pack(&response->base, FRAME_SIZE_MAX, &bytes));
    call->response = tccp__admin_response__unpack(NULL, bytes.size, bytes.data);
}

static const struct vm *vm(unsigned number)
{
    return fixture_vm(&world.core, number);
}

static uint64_t registration(unsigned node)
{
    return fixture_node(&world.core, node)->registration.id;
}

static struct command launch_command(unsigned number, unsigned node, uint64_t customer,
                                     uint64_t service)
{
    struct command launch = fixture_guest_launch(&world.core, number, node);

    launch.actor = launch.launch_authorized.customer = fixture_key_id(customer);
    launch.launch_authorized.guest.network_count = 0;
    launch.launch_authorized.guest.traits.version = GUEST_VERSION_FIFTH;
    launch.launch_authorized.memory_size = 1 << 20;
    if (service) {
        launch.launch_authorized.guest.traits.share_service = fixture_key_id(service);
    }
    return launch;
}

static void launch(unsigned number, unsigned node, uint64_t customer, uint64_t service)
{
    fixture_must(&world.core, launch_command(number, node, customer, service));
    leader_assume_key_sent(&world.leader, vm(number), world.now_ms);
}

static void host_report(unsigned node, uint64_t capabilities)
{
    struct command command = fixture_host(&world.core, node);

    command.host_reported.guest_version = GUEST_VERSION_FIFTH;
    command.host_reported.health_version = HEALTH_VERSION_SWITCHES;
    command.host_reported.capabilities |= capabilities;
    fixture_must(&world.core, command);
}

static int start(UNUSED void **state)
{
    memset(&world, 0, sizeof world);
    world.now_ms = 1000000;
    fixture_start_guests(&world.core, 2);
    host_report(0, CAPABILITY_KEY_SHARES);
    host_report(1, CAPABILITY_KEY_SHARES);
    leader_start(
        &world.leader, &world.core,
        (struct leader_hooks){
            .propose = on_propose, .send = on_send, .answer = on_answer, .now_ms = clock_ms});
    reconciler_reset(world.leader.reconciler, world.now_ms);
    launch(HERS, 0, FIXTURE_ALICE, HER_SERVICE);
    launch(HIS, 0, FIXTURE_BOB, HIS_SERVICE);
    launch(PLAIN, 0, FIXTURE_ALICE, 0);
    fixture_bring_up(&world.core, HIS);
    fixture_bring_up(&world.core, PLAIN);
    return 0;
}

static int stop(UNUSED void **state)
{
    for (unsigned i = 0; i < world.call_count; i++) {
        admin_shares_close(&world.calls[i]->session);
    }
    leader_stop(&world.leader);
    for (unsigned i = 0; i < world.call_count; i++) {
        assert_non_null(world.calls[i]->response);
        tccp__admin_response__free_unpacked(world.calls[i]->response, NULL);
        free(world.calls[i]);
    }
    return 0;
}

TESTS_HAVE(.before_each = start, .after_each = stop);

static void pass(uint64_t duration_ms)
{
    for (uint64_t passed_ms = 0; passed_ms < duration_ms; passed_ms += TICK_MS) {
        world.now_ms += TICK_MS;
        reconciler_tick(world.leader.reconciler, world.now_ms);
    }
}

/* --- nodes --- */

static void node_send(unsigned node, Tccp__NodeMessageKind kind, struct bytes message)
{
    assert_true(node_messages_dispatch(world.leader.reconciler, fixture_node(&world.core, node),
                                       kind, bytes_view(&message)));
    bytes_free(&message);
}

static struct share_vms vms_between(unsigned first, unsigned last)
{
    struct share_vms vms = {0};

    for (unsigned number = first; number <= last; number++) {
        vms.at[vms.count++] = vm(number)->id;
    }
    return vms;
}

static void node_ask(unsigned node, unsigned first, unsigned last)
{
    const struct share_vms vms = vms_between(first, last);
    struct bytes message = {0};

    assert_ok(share_ask_build(&vms, &message));
    node_send(node, KIND(SHARE_ASK), message);
}

static void node_ask_nothing(unsigned node)
{
    node_ask(node, 1, 0);
}

/* The relay treats a failure like any other evidence. */
static void node_answer(unsigned node)
{
    struct bytes message = {0};

    assert_ok(share_failure_build(world.challenge.nonce, "no TPM", &message));
    node_send(node, KIND(SHARE_EVIDENCE), message);
}

/* --- callers --- */

static struct call *request(uint64_t key, void (*handle)(struct admin_call *),
                            Tccp__AdminRequest *message)
{
    struct call *call = calloc(1, sizeof *call);
    enum caller caller = key >= HER_SERVICE ? CALLER_UNKNOWN : CALLER_CUSTOMER;

    assert_true(call && world.call_count < CALL_COUNT_MAX);
    if (key == FIXTURE_OPERATOR) {
        caller = CALLER_OPERATOR;
    }
    world.calls[world.call_count++] = call;
    call->session = leader_session(&world.leader, caller, fixture_key_id(key));
    call->call = (struct admin_call){.session = &call->session, .request = message};
    handle(&call->call);
    return call;
}

static const char *outcome(const struct call *call)
{
    if (!call->response) {
        return "held";
    }
    return call->response->kind_case == TCCP__ADMIN_RESPONSE__KIND_FAILURE
               ? call->response->failure->reason
               : "answered";
}

static struct call *watch(uint64_t key, uint64_t cursor, uint32_t wait_ms)
{
    Tccp__ShareWatch message = TCCP__SHARE_WATCH__INIT;

    message.cursor = cursor;
    message.wait_ms = wait_ms;
    return request(key, admin_share_watch, &(Tccp__AdminRequest){.share_watch = &message});
}

static const Tccp__ShareWaiting *waiting(const struct call *call)
{
    assert_string_equal(outcome(call), "answered");
    return call->response->share_waiting;
}

static size_t claim_count(const struct call *call)
{
    size_t count = 0;

    for (size_t i = 0; i < waiting(call)->n_nodes; i++) {
        count += waiting(call)->nodes[i]->n_claims;
    }
    return count;
}

static size_t offered(uint64_t key)
{
    return claim_count(watch(key, 0, 0));
}

static struct call *quote(uint64_t key, unsigned first, unsigned last, uint8_t nonce)
{
    const struct share_vms vms = vms_between(first, last);
    uint8_t nonce_bytes[SHARE_NONCE_SIZE] = {nonce};
    Tccp__EvidenceDemand demand = TCCP__EVIDENCE_DEMAND__INIT;
    Tccp__ShareChallenge challenge = TCCP__SHARE_CHALLENGE__INIT;
    Tccp__ShareQuote message = TCCP__SHARE_QUOTE__INIT;
    OWN(bytes) struct bytes bytes = {0};
    struct share_vms_field field;

    demand.pcr_mask = 1;
    challenge.nonce = protobuf_data(VIEW_OF_ARRAY(nonce_bytes));
    challenge.demand = &demand;
    challenge.vms = share_vms_to_field(&vms, &field);
    challenge.n_vms = vms.count;
    assert_ok(protobuf_pack(&challenge.base, FRAME_SIZE_MAX, &bytes));
    message.registration = registration(0);
    message.challenge = protobuf_data(bytes_view(&bytes));
    return request(key, admin_share_quote, &(Tccp__AdminRequest){.share_quote = &message});
}

static const char *release(uint64_t key, unsigned number, uint8_t nonce)
{
    static const uint8_t empty_lock[16] = "TCCPLOCK", box[VM_KEY_SIZE + VM_BOX_OVERHEAD];
    uint8_t nonce_bytes[SHARE_NONCE_SIZE] = {nonce};
    Tccp__SealedShare share = TCCP__SEALED_SHARE__INIT, *shares[] = {&share};
    Tccp__ShareRelease content = TCCP__SHARE_RELEASE__INIT;
    Tccp__ShareAnswer message = TCCP__SHARE_ANSWER__INIT;
    OWN(bytes) struct bytes bytes = {0};

    share.vm = protobuf_data(digest_view(&vm(number)->id));
    share.sealed = protobuf_data(VIEW_OF_ARRAY(box));
    content.nonce = protobuf_data(VIEW_OF_ARRAY(nonce_bytes));
    content.lock = protobuf_data(VIEW_OF_ARRAY(empty_lock));
    content.shares = shares;
    content.n_shares = 1;
    assert_ok(protobuf_pack(&content.base, FRAME_SIZE_MAX, &bytes));
    message.registration = registration(0);
    message.release = protobuf_data(bytes_view(&bytes));
    return outcome(
        request(key, admin_share_answer, &(Tccp__AdminRequest){.share_answer = &message}));
}

static void deny(uint64_t key, unsigned number)
{
    Tccp__ShareDenial denial = TCCP__SHARE_DENIAL__INIT, *denials[] = {&denial};
    Tccp__ShareAnswer message = TCCP__SHARE_ANSWER__INIT;

    denial.vm = protobuf_data(digest_view(&vm(number)->id));
    denial.reason = protobuf_string("not-closed");
    denial.detail = protobuf_string("\033[2Jzone a");
    message.registration = registration(0);
    message.denials = denials;
    message.n_denials = 1;
    assert_string_equal(
        outcome(request(key, admin_share_answer, &(Tccp__AdminRequest){.share_answer = &message})),
        "answered");
}

static const Tccp__VmStatus *status_for(uint64_t key, unsigned number)
{
    Tccp__VmsList message = TCCP__VMS_LIST__INIT;
    const struct call *call;

    message.word = protobuf_string(vm(number)->name.text);
    message.with_mobility = true;
    call = request(key, admin_vms_list, &(Tccp__AdminRequest){.vms_list = &message});
    assert_int_equal(call->response->vms->n_vms, 1);
    return call->response->vms->vms[0];
}

static const char *cancel(uint64_t key, unsigned number)
{
    Tccp__VmMigrateCancel message = TCCP__VM_MIGRATE_CANCEL__INIT;
    Tccp__RequestId id = {.session = 1, .number = 1};

    message.vm = protobuf_data(digest_view(&vm(number)->id));
    return outcome(request(key, admin_vm_migrate_cancel,
                           &(Tccp__AdminRequest){.id = &id, .vm_migrate_cancel = &message}));
}

/* --- asks and watches --- */

TEST(a_watch_is_answered_as_soon_as_a_node_asks)
{
    const struct call *early = watch(HER_SERVICE, 0, 4000), *other = watch(STRANGER, 0, 60000);
    const Tccp__WaitingNode *node;

    assert_string_equal(outcome(early), "held");
    node_ask(0, HERS, PLAIN);
    assert_int_equal(claim_count(early), 1);
    node = waiting(early)->nodes[0];
    assert_int_equal(node->registration, registration(0));
    assert_true(view_equal(protobuf_view(node->ek_name),
                           tpm_name_view(&fixture_node(&world.core, 0)->ek_name)));
    assert_true(view_equal(protobuf_view(node->claims[0]->vm), digest_view(&vm(HERS)->id)));
    assert_true(
        view_equal(protobuf_view(node->claims[0]->request), bytes_view(&vm(HERS)->request)));
    assert_int_equal(node->claims[0]->epoch, registry_perimeter(world.core.registry)->epoch);
    assert_string_equal(outcome(other), "held");
    pass(SHARE_HOLD_MAX_MS);
    assert_int_equal(claim_count(other), 0);
}

TEST(only_the_service_and_the_administrators_of_an_enrolled_customer_see_a_wait)
{
    struct command removal = fixture_command(&world.core, COMMAND_USER_REMOVED);
    const struct digest service = fixture_key_id(HER_SERVICE);

    node_ask(0, HERS, PLAIN);
    assert_int_equal(offered(FIXTURE_ALICE), 1);
    assert_int_equal(offered(FIXTURE_CAROL), 0);
    assert_non_null(share_services_customer(world.leader.reconciler->services, &service));
    strcpy(removal.user_removed.name.text, "alice");
    fixture_must(&world.core, removal);
    assert_int_equal(offered(FIXTURE_ALICE) + offered(HER_SERVICE), 0);
    assert_string_equal(outcome(quote(HER_SERVICE, HERS, HERS, 1)), "not-authorized");
    pass(2000);
    assert_null(share_services_customer(world.leader.reconciler->services, &service));
    assert_int_equal(offered(HIS_SERVICE), 1);
}

TEST(an_ask_counts_only_while_the_node_has_a_reason)
{
    node_ask(1, HIS, HIS);
    assert_int_equal(offered(HIS_SERVICE), 0);
    /* A new leader can get the ask before it has resumed the job. */
    (void)job_pursue(world.leader.reconciler->context, &vm(HIS)->disk, JOB_BACKUP,
                     (struct job_attempt){.number = 1, .node = fixture_node(&world.core, 1)->id});
    pass(2000);
    assert_int_equal(offered(HIS_SERVICE), 1);
    job_close(job_find(world.leader.reconciler->context, &vm(HIS)->disk, JOB_BACKUP));
    assert_int_equal(status_for(FIXTURE_BOB, HIS)->share_waits_since_s, 0);

    node_ask(0, HERS, HERS);
    fixture_must(&world.core, fixture_vm_command(&world.core, COMMAND_VM_STOPPED, HERS));
    assert_string_equal(outcome(quote(HER_SERVICE, HERS, HERS, 1)), "not-found");
    pass(2000);
    assert_int_equal(offered(HER_SERVICE) + offered(HIS_SERVICE), 0);
}

TEST(a_wait_ends_with_the_connection_and_with_the_leadership)
{
    const struct node_vm_callbacks callbacks = reconciler_callbacks(world.leader.reconciler);
    const struct call *held_watch, *held_quote;

    node_ask(0, HERS, HERS);
    held_quote = quote(HER_SERVICE, HERS, HERS, 1);
    callbacks.on_resumed(callbacks.argument, fixture_node(&world.core, 0));
    assert_string_equal(outcome(held_quote), "not-found");
    assert_int_equal(offered(HER_SERVICE), 0);

    node_ask(0, HERS, HERS);
    held_watch = watch(STRANGER, 0, 4000);
    held_quote = quote(HER_SERVICE, HERS, HERS, 2);
    reconciler_reset(world.leader.reconciler, world.now_ms);
    assert_string_equal(outcome(held_watch), "not-leader");
    assert_string_equal(outcome(held_quote), "not-leader");

    node_ask(0, HERS, HERS);
    assert_int_equal(claim_count(watch(HER_SERVICE, 1, 0)), 1);
    assert_int_equal(claim_count(watch(HER_SERVICE, UINT64_MAX, 0)), 1);
}

TEST(a_vm_that_still_waits_is_offered_again_but_later_after_a_denial)
{
    const struct call *call;
    uint64_t cursor;

    node_ask(0, HERS, HERS);
    call = watch(HER_SERVICE, waiting(watch(HER_SERVICE, 0, 0))->cursor, 4000);
    node_ask(0, HERS, HERS);
    pass(2000);
    assert_string_equal(outcome(call), "held");
    pass(2000);
    assert_int_equal(claim_count(call), 1);

    cursor = waiting(call)->cursor;
    deny(HER_SERVICE, HERS);
    pass(8000);
    assert_int_equal(claim_count(watch(HER_SERVICE, cursor, 0)), 0);
    pass(2000);
    assert_int_equal(claim_count(watch(HER_SERVICE, cursor, 0)), 1);
}

TEST(an_answer_groups_the_claims_by_node_and_is_paged)
{
    enum { COUNT = 100, REQUEST_SIZE = 30 * 1024 };
    static const uint8_t large[REQUEST_SIZE];
    const struct call *first, *second;

    for (unsigned i = 0; i < COUNT; i++) {
        struct command command = launch_command(FIRST_OTHER + i, 1, FIXTURE_ALICE, HER_SERVICE);

        command.launch_authorized.request = VIEW_OF_ARRAY(large);
        fixture_must(&world.core, command);
    }
    node_ask(1, FIRST_OTHER, FIRST_OTHER);
    node_ask(0, HERS, HERS);
    node_ask(1, FIRST_OTHER, FIRST_OTHER + COUNT - 1);
    first = watch(HER_SERVICE, 0, 0);
    assert_int_equal(waiting(first)->n_nodes, 2);
    assert_int_equal(waiting(first)->nodes[0]->n_claims, SHARE_PAGE_SIZE_MAX / REQUEST_SIZE + 1);
    second = watch(HER_SERVICE, waiting(first)->cursor, 0);
    assert_int_equal(claim_count(first) + claim_count(second), COUNT + 1);
}

TEST(the_list_of_vms_shows_the_wait_and_the_denial)
{
    const Tccp__VmStatus *status;
    struct call *service;

    assert_int_equal(status_for(FIXTURE_OPERATOR, HIS)->mobility,
                     TCCP__MOBILITY__MOBILITY_NO_SHARE_SERVICE);
    service = watch(HIS_SERVICE, 0, 0);
    assert_int_equal(status_for(FIXTURE_OPERATOR, HIS)->mobility, TCCP__MOBILITY__MOBILITY_MOVABLE);
    admin_shares_close(&service->session);
    assert_false(status_for(FIXTURE_BOB, HIS)->share_service_connected);

    node_ask(0, HERS, HERS);
    deny(HIS_SERVICE, HERS);
    status = status_for(FIXTURE_ALICE, HERS);
    assert_string_equal(status->cause, CAUSE_WAITS_FOR_SHARE);
    assert_non_null(strstr(status->detail, "not connected"));
    assert_false(admin_shares_is_overdue(&world.leader.admin, vm(HERS)));

    deny(HER_SERVICE, HERS);
    assert_true(admin_shares_is_overdue(&world.leader.admin, vm(HERS)));
    status = status_for(FIXTURE_ALICE, HERS);
    assert_string_equal(status->share_denial_detail, "?[2Jzone a");
    assert_string_equal(status->share_waiting_node, "");
    status = status_for(FIXTURE_OPERATOR, HERS);
    assert_string_equal(status->share_denial, "not-closed");
    assert_string_equal(status->share_denial_detail, "");
    assert_string_equal(status->share_waiting_node, "node-0");
}

/* --- the node's queue --- */

TEST(a_node_gets_one_release_for_each_quote)
{
    const struct call *first, *second, *third;

    node_ask(0, HERS, HIS);
    assert_string_equal(outcome(quote(HER_SERVICE, HERS, HIS, 1)), "not-authorized");
    first = quote(HER_SERVICE, HERS, HERS, 1);
    second = quote(HIS_SERVICE, HIS, HIS, 2);
    third = quote(HER_SERVICE, HERS, HERS, 3);
    assert_int_equal(world.challenge_count, 1);
    assert_string_equal(release(HER_SERVICE, HERS, 1), "not-found");
    node_answer(0);
    assert_true(first->response->share_quoted->evidence.len > 0);
    assert_string_equal(outcome(second), "held");
    assert_string_equal(release(HIS_SERVICE, HIS, 1), "not-found");
    assert_string_equal(release(HER_SERVICE, HERS, 1), "answered");
    assert_string_equal(release(HER_SERVICE, HERS, 1), "not-found");
    assert_int_equal(world.release_count, 1);

    /* Another copy of her service costs no quote, unless the release was of no use. */
    node_answer(0);
    assert_string_equal(outcome(third), "not-found");
    assert_int_equal(offered(HER_SERVICE), 0);
    assert_string_equal(release(HIS_SERVICE, HERS, 2), "not-authorized");
    pass(4000);
    assert_int_equal(offered(HER_SERVICE), 1);
}

TEST(a_slow_quote_is_fetched_by_asking_again_and_a_lost_one_frees_the_queue)
{
    const struct call *call;

    node_ask(0, HERS, HERS);
    call = quote(HER_SERVICE, HERS, HERS, 1);
    pass(SHARE_HOLD_MAX_MS);
    assert_int_equal(call->response->share_quoted->evidence.len, 0);
    node_answer(0);
    assert_true(quote(HER_SERVICE, HERS, HERS, 1)->response->share_quoted->evidence.len > 0);
    assert_string_equal(outcome(quote(HER_SERVICE, HERS, HERS, 1)), "not-found");
    assert_int_equal(world.challenge_count, 1);

    (void)quote(HER_SERVICE, HERS, HERS, 2);
    pass(30000);
    (void)quote(HER_SERVICE, HERS, HERS, 3);
    assert_int_equal(world.challenge_count, 3);
}

TEST(a_customer_with_many_challenges_delays_another_by_one_turn)
{
    node_ask(0, HERS, HIS);
    for (unsigned i = 0; i < SHARE_ROUNDS_OF_CUSTOMER_MAX; i++) {
        assert_string_equal(outcome(quote(HER_SERVICE, HERS, HERS, (uint8_t)i)), "held");
    }
    assert_string_equal(outcome(quote(FIXTURE_ALICE, HERS, HERS, 0)), "rate");
    assert_string_equal(outcome(quote(HIS_SERVICE, HIS, HIS, 200)), "held");
    node_answer(0);
    node_answer(0);
    assert_int_equal(world.challenge.nonce[0], 200);
}

TEST(challenges_leave_the_tpm_idle_for_half_of_the_time)
{
    enum { DURATION_MS = 20000 };
    unsigned answered_count = 0;

    node_ask(0, HERS, HERS);
    for (unsigned i = 0; i < DURATION_MS / TICK_MS; i++) {
        const bool is_quoting = world.challenge_count > answered_count;

        (void)quote(HER_SERVICE, HERS, HERS, (uint8_t)(world.challenge_count + 1));
        world.now_ms += TICK_MS;
        if (is_quoting || world.challenge_count > answered_count) {
            answered_count++;
            node_answer(0);
        }
        reconciler_tick(world.leader.reconciler, world.now_ms);
    }
    assert_in_range(answered_count * TICK_MS, DURATION_MS / 2, DURATION_MS / 2 + 1500);
}

TEST(nothing_is_added_to_a_connection_that_is_backed_up)
{
    node_ask(0, HERS, HERS);
    world.leader.queued_size = 1 << 20;
    (void)quote(HER_SERVICE, HERS, HERS, 1);
    pass(TICK_MS);
    assert_int_equal(world.challenge_count, 0);
    world.leader.queued_size = 0;
    pass(TICK_MS);
    assert_int_equal(world.challenge_count, 1);
}

/* --- waiting is not failing --- */

TEST(the_key_is_not_released_again_while_the_node_waits)
{
    node_ask(0, HERS, HERS);
    pass(120000);
    assert_int_equal(world.reissue_count, 0);
    assert_int_equal(vm(HERS)->state, VM_LAUNCHING);
    node_ask_nothing(0);
    pass(31000);
    assert_true(world.reissue_count > 0);
}

TEST(a_start_that_is_lost_with_its_node_is_repeated_only_with_a_share_and_may_restart)
{
    for (unsigned i = 0; i < 8; i++) {
        const bool has_share = i & 1, may_restart = i & 2, is_lost = i & 4;
        struct command command =
            launch_command(FIRST_OTHER + i, 1, FIXTURE_ALICE, has_share ? HER_SERVICE : 0);

        command.launch_authorized.policy.may_restart = may_restart;
        fixture_must(&world.core, command);
        command = fixture_vm_command(&world.core, COMMAND_VM_STOPPED, FIRST_OTHER + i);
        command.vm.cause = is_lost ? STOP_LOST : STOP_FAILED;
        fixture_must(&world.core, command);
        assert_int_equal(pending_is_to_restart(world.core.registry, vm(FIRST_OTHER + i)),
                         has_share && may_restart && is_lost);
    }
}

static void migration_begin(void)
{
    fixture_must(&world.core, fixture_migration(&world.core, HIS, 1));
    leader_assume_key_sent(&world.leader, vm(HIS), world.now_ms);
    node_ask(0, HERS, HERS);
}

static void pass_an_hour(void)
{
    pass(TICK_MS);
    world.now_ms += 3600000;
    pass(TICK_MS);
}

TEST(a_migration_does_not_time_out_while_either_side_waits)
{
    migration_begin();
    node_ask(1, HIS, HIS);
    pass_an_hour();
    node_ask_nothing(1);
    node_ask(0, HERS, HIS);
    pass_an_hour();
    node_ask(0, HERS, HERS);
    pass(2000);
    assert_int_equal(vm(HIS)->state, VM_MIGRATING);
    pass_an_hour();
    assert_int_not_equal(vm(HIS)->state, VM_MIGRATING);
}

TEST(only_a_migration_that_waits_can_be_cancelled)
{
    migration_begin();
    assert_string_equal(cancel(FIXTURE_ALICE, HERS), "wrong-state");
    assert_string_equal(cancel(FIXTURE_OPERATOR, HIS), "wrong-state");
    node_ask(1, HIS, HIS);
    assert_string_equal(cancel(FIXTURE_ALICE, HIS), "not-found");
    assert_string_equal(cancel(FIXTURE_BOB, HIS), "answered");
    assert_int_equal(vm(HIS)->state, VM_RESUMING);
    assert_int_equal(vm(HIS)->owner.registration, registration(0));
    assert_int_equal(vm(HIS)->granted_generation, vm(HIS)->generation);
}

TEST(a_guest_is_not_judged_while_its_new_agent_waits)
{
    struct vm *record = editable(vm(HIS));

    record->policy.health = (struct health_policy){.rule_count = 1,
                                                   .rules = {{PROPERTY_RUNTIME, HEALTH_SUSPEND, 1}},
                                                   .period_s = 10,
                                                   .counts_unknown = true};
    pass(TICK_MS);
    assert_int_equal(TAKE(world.health_order_count), 1);
    node_ask(0, HIS, HIS);
    pass(120000);
    assert_int_equal(world.health_order_count, 0);
    assert_null(health_watch_of(vm(HIS), PROPERTY_RUNTIME));

    node_ask_nothing(0);
    pass(31000);
    assert_true(world.health_order_count > 0 && health_holds(vm(HIS)));
}

/* --- the state --- */

TEST(a_share_needs_its_format_and_a_node_that_can_ask_and_survives_a_snapshot)
{
    const struct digest service = fixture_key_id(HIS_SERVICE);
    struct placement_demand demand = placement_demand_of(vm(HIS), fixture_node(&world.core, 0));
    struct guest_traits traits = vm(HIS)->guest.traits;

    assert_true(placement_suits(fixture_node(&world.core, 1), &demand));
    host_report(1, 0);
    assert_false(placement_suits(fixture_node(&world.core, 1), &demand));
    traits.version = GUEST_VERSION_FIFTH - 1;
    assert_false(guest_traits_options_are_valid(&traits));
    fixture_restore(&world.core);
    assert_true(digest_equal(&vm(HIS)->guest.traits.share_service, &service));
}
