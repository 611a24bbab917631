/* A renewal whose surroundings change while a worker checks its evidence. The node server is real.
 * The test edits the records and the policy, and decides how each appraisal ends. */
#include "lib/base/protobuf.h"
#include "lib/protocol/registration/renewal.h"
#include "lib/protocol/wire/node_message.h"
#include "lib/transport/timer.h"
#include "tcd/nodes/node_session.h"

#include "tests/support/cluster/leader_fixture.h"
#include "tests/support/cluster/perimeter.h"
#include "tests/unit/tcd/wire.h"

#include "tcd/reconcile/reconciler.h"

#include <semaphore.h>

static struct {
    struct fixture core;
    struct leader leader;
    struct perimeter *perimeter;
    struct node *node;
    struct manifest_policy policy;
    struct manifest_reference reference; /* of the policy, where it counts one */

    struct wires wires;
    struct wire *wire;
    struct node_server *server;
    struct node_session session;
    sem_t is_appraised;
    bool is_worker_idle;

    proposal_done committed;
    void *commit;
    unsigned challenges, proposals;
    enum command_kind proposed;
    struct evidence_demand demand; /* of the last challenge */
    uint64_t lease_ms;             /* that the node was told */
    enum refusal_code refused;
} world;

/* --- the log and the node --- */

static void on_propose(struct command *command, proposal_done done, void *argument)
{
    world.proposed = command->kind;
    world.committed = done;
    world.commit = argument;
    world.proposals++;
}

static void on_frame(struct view frame)
{
    Tccp__NodeMessage *message = node_message_unpack(frame);
    const struct view payload = protobuf_view(message->payload);
    uint8_t nonce[NONCE_SIZE];

    if (message->kind == TCCP__NODE_MESSAGE_KIND__RENEW_ACCEPTED) {
        Tccp__RenewAccepted *accepted = (Tccp__RenewAccepted *)protobuf_unpack(
            &tccp__renew_accepted__descriptor, payload, NODE_MESSAGE_SIZE_MAX);

        assert_non_null(accepted);
        world.lease_ms = accepted->lease_ms;
        tccp__renew_accepted__free_unpacked(accepted, NULL);
    } else if (message->kind == TCCP__NODE_MESSAGE_KIND__REFUSED) {
        world.refused = node_message_read_refused(payload).code;
    } else {
        assert_int_equal(message->kind, TCCP__NODE_MESSAGE_KIND__RENEW_CHALLENGE);
        assert_int_equal(world.session.state, NODE_SESSION_RENEWING);
        assert_ok(renewal_read_challenge(payload, world.node->registration.id, nonce, &world.demand,
                                         NULL));
        world.challenges++;
    }
    node_message_free(message);
}

/* --- steps: each ends when the node has received what was sent to it --- */

static void node_receives(void)
{
    wire_drain(world.wire);
    assert_int_equal(world.wire->is_closed, world.refused != REFUSAL_NONE);
}

static void challenge(void)
{
    node_renewal_challenge(&world.session);
    node_receives();
}

static void worker_reaches(UNUSED void *argument)
{
    ASSERT(sem_post(&world.is_appraised) == 0);
}

static void worker_is_idle(UNUSED void *argument)
{
    world.is_worker_idle = true;
}

/* The worker appraises the node's answer. Its one thread runs jobs in order, so the test's own job
 * shows when that is over. The session learns the result only when the loop turns. */
static void appraisal_begins(void)
{
    struct bytes evidence = {0};

    node_renewal_evidence(&world.session, &evidence);
    assert_int_equal(world.session.state, NODE_SESSION_BUSY);
    world.is_worker_idle = false;
    assert_ok(worker_submit(world.server->config.verifiers, worker_reaches, worker_is_idle, NULL));
    assert_int_equal(sem_wait(&world.is_appraised), 0);
}

static void appraisal_ends(enum status status)
{
    world.session.task->status = status;
    assert_true(loop_until(&world.wires.loop, &world.is_worker_idle, WIRE_WAIT_MS));
    node_receives();
}

static void appraise(enum status status)
{
    appraisal_begins();
    appraisal_ends(status);
}

static void commit_renewal(enum refusal_code item)
{
    world.committed(world.commit, STATUS_OK, &(struct outcome){.item_count = 1, .items = &item});
    node_receives();
}

/* --- the world --- */

static void node_connects(void)
{
    node_task_end(&world.session);
    world.wire = wire_new(&world.wires);
    world.session = (struct node_session){.server = world.server, .connection = world.wire->near};
    world.refused = REFUSAL_NONE;
}

/* The manifest's first node becomes the registry's, under the test's policy. */
static void documents_make(void)
{
    OWN(perimeter_test) struct perimeter_test *perimeter = perimeter_test_new();
    OWN(bytes) struct bytes bundle = perimeter_test_bundle(perimeter, 1, 1);
    struct manifest_node *entry;

    assert_ok(in_force_of_bundle(bytes_view(&bundle), &perimeter->root.id, PERIMETER_TEST_NOW_S,
                                 &world.leader.in_force, NULL));
    entry = editable(&world.leader.in_force->bundle->manifest->nodes[0]);
    entry->policy = &world.policy;
    world.policy = (struct manifest_policy){.name = "plain", .references = &world.reference};
    assert_ok(pcr_policy_list(&world.policy.pcrs, 0));
    world.node->ek_name = entry->ek_name;
    world.node->policy = world.node->registration.policy = world.policy.digest;
}

/* A node was asked for evidence. */
static int setup(UNUSED void **state)
{
    struct node_server_config config = {.consensus = &world.leader.consensus};

    memset(&world, 0, sizeof world);
    fixture_start(&world.core, 1);
    fixture_register(&world.core, 0);
    world.perimeter = editable(registry_perimeter(world.core.registry));
    world.node = editable(fixture_node(&world.core, 0));
    leader_start(&world.leader, &world.core, (struct leader_hooks){.propose = on_propose});
    documents_make();
    wires_open(&world.wires, on_frame);
    assert_int_equal(sem_init(&world.is_appraised, 0, 0), 0);
    config.leases = world.leader.leases;
    assert_ok(worker_open(&world.wires.loop, 1, 2, &config.verifiers));
    assert_ok(staged_verdicts_new(&config.staged_verdicts));
    assert_ok(evidence_tap_new(&config.evidence_tap));
    assert_ok(node_server_new(&config, &world.server));
    node_server_attach(world.server, reconciler_callbacks(world.leader.reconciler), NULL);
    node_connects();
    world.session.registration_id = world.node->registration.id;
    world.session.state = NODE_SESSION_LIVE;
    challenge();
    assert_int_equal(world.challenges, 1);
    assert_false(world.session.is_whole);
    return 0;
}

static int teardown(UNUSED void **state)
{
    const struct node_server_config config = world.server->config;

    worker_close(config.verifiers);
    node_task_end(&world.session);
    node_server_free(world.server);
    wires_close(&world.wires);
    staged_verdicts_free(config.staged_verdicts);
    evidence_tap_free(config.evidence_tap);
    in_force_release(world.leader.in_force);
    pcr_policy_free(&world.policy.pcrs);
    leader_stop(&world.leader);
    return sem_destroy(&world.is_appraised);
}

TESTS_HAVE(.before_each = setup, .after_each = teardown);

/* The manifest changed meanwhile, and names sets that are not open yet. */
TEST(whole_evidence_that_cannot_be_asked_for_yet_is_asked_for_later)
{
    appraisal_begins();
    world.policy.reference_count = 1;
    appraisal_ends(STATUS_CONFLICT);
    assert_int_equal(world.challenges, 1);
    /* As a session that waits for its next renewal, which is due. */
    assert_int_equal(world.session.state, NODE_SESSION_LIVE);
    world.policy.reference_count = 0;
    challenge();
    assert_int_equal(world.challenges, 2);
    assert_true(world.session.is_whole);
}

TEST(node_that_was_found_bad_meanwhile_is_neither_renewed_nor_asked_again)
{
    static const enum status ends[] = {STATUS_OK, STATUS_REFUSED, STATUS_CONFLICT};

    for (size_t i = 0; i < ARRAY_SIZE(ends); i++) {
        appraisal_begins();
        node_session_keep(&world.session, world.node);
        appraisal_ends(ends[i]);
        assert_int_equal(world.session.state, NODE_SESSION_HELD);
        assert_int_equal(world.challenges, 1);
        assert_int_equal(world.proposals, 0);
        assert_null(world.server->batch);
    }
}

/* Neither is the node quarantined for what the new policy may accept, nor sent away. */
TEST(verdict_of_a_policy_that_has_moved_is_not_committed)
{
    static const enum status ends[] = {STATUS_OK, STATUS_REFUSED};

    for (unsigned i = 0; i < ARRAY_SIZE(ends); i++) {
        appraisal_begins();
        world.node->policy.bytes[0] = world.policy.digest.bytes[0] + 1;
        appraisal_ends(ends[i]);
        assert_int_equal(world.proposals, 0);
        assert_null(world.server->batch);
        assert_int_equal(world.session.state, NODE_SESSION_RENEWING);
        assert_int_equal(world.challenges, i + 2);
        world.policy.digest = world.node->policy;
    }
}

TEST(renewal_whose_policy_moved_before_the_commit_is_asked_for_again)
{
    appraise(STATUS_OK);
    node_renewal_flush(world.server);
    assert_int_equal(world.proposals, 1);
    commit_renewal(REFUSAL_STALE_VERSION);
    assert_int_equal(world.session.state, NODE_SESSION_RENEWING);
    assert_int_equal(world.challenges, 2);
}

/* Whoever has the longest logs must not be put off for ever, nor take the others' room by showing
 * what nobody counted. */
TEST(whole_evidence_takes_room_and_waits_for_it_an_hour_at_most)
{
    struct registration *registration = &world.node->registration;

    world.policy.pcrs.needs_ima_log = true;
    registration->progress.ima_count = IMA_ENTRY_COUNT_MAX;
    appraise(STATUS_CONFLICT);
    assert_true(world.session.is_whole);
    assert_int_equal(world.server->reappraisal_size, IMA_LOG_SIZE_MAX);

    /* The policy has changed since the node was appraised. */
    registration->policy.bytes[0]++;
    world.node->policy_since_s = time_wall_s() - 1000;
    world.session.is_whole = false;
    challenge();
    assert_true(world.session.is_whole);
    assert_int_equal(world.server->reappraisal_size, IMA_LOG_SIZE_MAX);

    world.session.is_whole = false;
    world.server->reappraisal_size = 3 * (size_t)IMA_LOG_SIZE_MAX; /* others' */
    challenge();
    assert_false(world.session.is_whole);
    assert_true(world.session.task->keeps_verdict);
    world.node->policy_since_s = time_wall_s() - 3601;
    challenge();
    assert_true(world.session.is_whole);
}

/* A quote for the old epoch would be a reason for quarantine, and the node's VMs would be paused.
 */
TEST(node_of_an_older_epoch_registers_anew)
{
    world.perimeter->epoch++;
    world.session.state = NODE_SESSION_LIVE;
    challenge();
    assert_int_equal(world.refused, REFUSAL_OLD_EPOCH);
    assert_int_equal(world.challenges, 1);
}

TEST(bad_evidence_puts_the_node_into_quarantine)
{
    appraise(STATUS_REFUSED);
    assert_int_equal(world.proposals, 1);
    assert_int_equal(world.proposed, COMMAND_NODE_QUARANTINED);
    assert_null(world.server->batch);
}

/* The node would hold its lease for longer than the coordinators do. */
TEST(node_is_told_no_longer_lease_than_was_committed)
{
    static const uint32_t cases[][3] = {{5, 30, 5000}, {30, 5, 5000}};

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        world.node->registration.lease_s = cases[i][0];
        world.perimeter->lease_s = cases[i][1];
        appraise(STATUS_OK);
        node_renewal_flush(world.server);
        commit_renewal(REFUSAL_NONE);
        assert_int_equal(world.lease_ms, cases[i][2]);
        challenge();
    }
}

/* The host would be refused for not showing what nobody asked for. */
TEST(renewal_asks_for_what_the_verdict_rests_on)
{
    world.node->registration.progress.boot_pcr_mask = 1u << 15;
    challenge();
    assert_false(world.session.is_whole);
    assert_int_equal(world.demand.pcr_mask, 1u << 15 | 1u << 0);
}

TEST(set_that_has_said_nothing_yet_is_shown_everything)
{
    static const struct reference_set set = {.digest = {{9}}};
    struct open_reference open = {.digest = set.digest, .set = &set}, *list[] = {&open};

    world.reference = (struct manifest_reference){.digest = set.digest, .staged = true};
    world.policy.reference_count = 1;
    world.leader.in_force->open = list;
    world.leader.in_force->open_count = 1;
    challenge();
    world.leader.in_force->open = NULL;
    world.leader.in_force->open_count = 0;
    assert_true(world.session.is_whole);
}

/* Nothing new may begin on a host that nobody has judged by the policy of now. */
TEST(older_verdict_is_not_committed_as_one_by_the_new_policy)
{
    struct node_task *task = world.session.task;

    world.policy.digest = world.node->policy = (struct digest){{7}};
    task->keeps_verdict = true;
    appraise(STATUS_OK);
    task->keeps_verdict = false;
    appraise(STATUS_OK);
    assert_int_equal(world.server->batch->count, 2);
    assert_true(digest_is_zero(&world.server->batch->items[0].policy));
    assert_true(digest_equal(&world.server->batch->items[1].policy, &world.policy.digest));
    node_renewal_drop(world.server);
}

TEST(node_whose_policy_has_ended_is_told_so)
{
    world.reference.not_after_s = 1;
    world.policy.reference_count = 1;
    world.session.state = NODE_SESSION_LIVE;
    challenge();
    assert_int_equal(world.refused, REFUSAL_REFERENCE_ENDED);
    assert_int_equal(world.challenges, 1);
}

static enum refusal_code resume(const struct node_identity *identity)
{
    Tccp__Resume message = TCCP__RESUME__INIT;
    OWN(bytes) struct bytes payload = {0};

    message.registration_id = world.node->registration.id;
    assert_ok(protobuf_pack(&message.base, NODE_MESSAGE_SIZE_MAX, &payload));
    node_connects();
    world.session.identity = *identity;
    node_renewal_resume(&world.session, &payload);
    node_receives();
    return world.refused;
}

TEST(only_the_registered_key_goes_on_with_its_registration)
{
    struct registration *registration = &world.node->registration;
    const struct node_identity good = {.role = ROLE_NODE,
                                       .registration_id = registration->id,
                                       .key_id = sha256(view_string("key"))};
    struct node_identity other_role = good, other_registration = good, other_key = good;

    memcpy(registration->tk_sign, "key", 3);
    registration->tk_sign_size = 3;
    other_role.role = ROLE_MEMBER;
    assert_int_equal(resume(&other_role), REFUSAL_CERTIFICATE_ROLE);
    other_registration.registration_id++;
    assert_int_equal(resume(&other_registration), REFUSAL_REGISTRATION);
    other_key.key_id.bytes[0] ^= 1;
    assert_int_equal(resume(&other_key), REFUSAL_REGISTRATION);
    registration->live = false;
    assert_int_equal(resume(&good), REFUSAL_NO_LEASE);
    registration->live = true;
    assert_int_equal(world.challenges, 1);
    assert_int_equal(resume(&good), REFUSAL_NONE);
    assert_int_equal(world.challenges, 2);
}
