/* A renewal whose surroundings change while a worker checks its evidence. The session, the policy
 * and the worker around it are the test's. */
#include "lib/base/protobuf.h"
#include "lib/protocol/registration/renewal.h"
#include "lib/protocol/wire/node_message.h"
#include "lib/transport/timer.h"
#include "tcd/nodes/node_session.h"

#include "tests/support/base/test.h"
#include "tests/support/cluster/leader_fixture.h"

#include <stdlib.h>
#include <string.h>

static struct {
    struct fixture core;
    struct leader leader;
    struct node_server server;
    struct node_session session;
    struct perimeter *perimeter;
    struct node *node;
    struct in_force in_force;
    struct bundle bundle;
    struct manifest manifest;
    struct manifest_policy policy;
    struct manifest_node entry;
    enum status references; /* of the policy: are they open? */
    struct reference_set staged;
    size_t staged_count;
    void (*done)(struct node_session *session);
    proposal_done committed;
    void *commit;
    unsigned challenges, proposals;
    enum command_kind proposed;
    struct evidence_demand demand; /* of the last challenge */
    uint64_t lease_ms;             /* that the node was told */
    enum refusal_code refused;
} world;

/* --- what it leans on --- */

const struct manifest_node *manifest_node_by_ek(const struct manifest *manifest,
                                                struct view ek_name)
{
    (void)manifest, (void)ek_name;
    return &world.entry;
}

static void on_propose(struct command *command, proposal_done done, void *argument)
{
    world.proposed = command->kind;
    world.committed = done;
    world.commit = argument;
    world.proposals++;
}

enum status node_task_begin(struct node_session *session, struct in_force *in_force)
{
    node_task_end(session);
    session->task = calloc(1, sizeof *session->task);
    assert_non_null(session->task);
    session->task->in_force = in_force;
    return STATUS_OK;
}

void node_task_end(struct node_session *session)
{
    if (session->task) {
        world.server.reappraisal_size -= session->task->reappraisal_size;
        bytes_free(&session->task->input);
        free(TAKE(session->task));
    }
}

enum status node_task_use_references(struct node_session *session,
                                     const struct manifest_policy *policy)
{
    (void)policy;
    session->task->references.staged = (struct reference_list){world.staged_count, {&world.staged}};
    return world.references;
}

struct refusal node_policy_ended(const struct manifest_policy *policy)
{
    (void)policy;
    return refusal_make(REFUSAL_REFERENCE_ENDED, "ended");
}

void node_session_work(struct node_session *session, void (*work)(void *session),
                       void (*done)(struct node_session *session))
{
    (void)work;
    session->state = NODE_SESSION_BUSY;
    world.done = done;
}

void node_session_send(struct node_session *session, Tccp__NodeMessageKind kind,
                       struct view payload)
{
    uint8_t nonce[NONCE_SIZE];

    if (kind == TCCP__NODE_MESSAGE_KIND__RENEW_ACCEPTED) {
        Tccp__RenewAccepted *accepted = (Tccp__RenewAccepted *)protobuf_unpack(
            &tccp__renew_accepted__descriptor, payload, NODE_MESSAGE_SIZE_MAX);

        assert_non_null(accepted);
        world.lease_ms = accepted->lease_ms;
        tccp__renew_accepted__free_unpacked(accepted, NULL);
        return;
    }
    assert_int_equal(kind, TCCP__NODE_MESSAGE_KIND__RENEW_CHALLENGE);
    assert_int_equal(session->state, NODE_SESSION_RENEWING);
    assert_ok(
        renewal_read_challenge(payload, session->registration_id, nonce, &world.demand, NULL));
    world.challenges++;
}

void node_session_refuse(struct node_session *session, const struct refusal *refusal)
{
    session->state = NODE_SESSION_ENDING;
    world.refused = refusal->code;
}

void node_session_keep(struct node_session *session, const struct node *node)
{
    (void)node;
    session->state = NODE_SESSION_HELD;
}

void node_session_redirect(struct node_session *session)
{
    (void)session;
}

bool node_session_job_ended(struct node_session *session)
{
    session->has_job = false;
    return true;
}

void node_session_bind(struct node_session *session, uint64_t registration_id)
{
    (void)session, (void)registration_id;
}

void node_tap_begin(struct node_session *session, bool is_whole)
{
    (void)session, (void)is_whole;
}

void node_tap_renewal(struct node_session *session, const struct digest *qualifying)
{
    (void)session, (void)qualifying;
}

void node_tap_end(struct node_session *session)
{
    (void)session;
}

void connection_close(struct connection *connection)
{
    (void)connection;
    fail_msg("the connection was closed");
}

void connection_set_frame_size_max(struct connection *connection, size_t size_max)
{
    (void)connection, (void)size_max;
}

/* --- the world --- */

/* A node was asked, answered, and a worker checks what it said. */
static int setup(void **state)
{
    struct bytes evidence = {0};

    (void)state;
    memset(&world, 0, sizeof world);
    fixture_start(&world.core, 1);
    fixture_register(&world.core, 0);
    world.perimeter = EDITABLE(struct perimeter, registry_perimeter(world.core.registry));
    world.node = EDITABLE(struct node, fixture_node(&world.core, 0));
    world.node->policy = world.node->registration.policy = (struct digest){{0}};
    leader_start(&world.leader, &world.core, (struct leader_hooks){.propose = on_propose});
    world.leader.in_force = &world.in_force;
    world.server.config = (struct node_server_config){.consensus = &world.leader.consensus,
                                                      .leases = world.leader.leases};
    world.server.vms = vm_orders_callbacks(world.leader.orders);
    assert_ok(staged_verdicts_new(&world.server.config.staged_verdicts));
    world.in_force.bundle = &world.bundle;
    world.bundle.manifest = &world.manifest;
    world.entry = (struct manifest_node){.name = "n1", .policy = &world.policy};
    assert_ok(pcr_policy_list(&world.policy.pcrs, 0));
    world.session.server = &world.server;
    world.session.registration_id = world.node->registration.id;
    world.session.state = NODE_SESSION_LIVE;
    node_renewal_challenge(&world.session);
    assert_int_equal(world.challenges, 1);
    assert_false(world.session.is_whole);
    node_renewal_evidence(&world.session, &evidence);
    assert_int_equal(world.session.state, NODE_SESSION_BUSY);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    node_task_end(&world.session);
    pcr_policy_free(&world.policy.pcrs);
    staged_verdicts_free(world.server.config.staged_verdicts);
    leader_stop(&world.leader);
    return 0;
}

TESTS_HAVE(.before_each = setup, .after_each = teardown);

/* The manifest changed meanwhile, and names sets that are not open yet. */
TEST(whole_evidence_that_cannot_be_asked_for_yet_is_asked_for_later)
{
    world.session.task->status = STATUS_CONFLICT;
    world.references = STATUS_NOT_READY;
    world.done(&world.session);
    assert_int_equal(world.challenges, 1);
    /* As a session that waits for its next renewal, which is due. */
    assert_int_equal(world.session.state, NODE_SESSION_LIVE);
    world.references = STATUS_OK;
    node_renewal_challenge(&world.session);
    assert_int_equal(world.challenges, 2);
    assert_true(world.session.is_whole);
}

TEST(node_that_was_found_bad_meanwhile_is_neither_renewed_nor_asked_again)
{
    static const enum status ends[] = {STATUS_OK, STATUS_REFUSED, STATUS_CONFLICT};

    for (size_t i = 0; i < ARRAY_SIZE(ends); i++) {
        world.session.state = NODE_SESSION_HELD;
        world.session.task->status = ends[i];
        world.done(&world.session);
        assert_int_equal(world.session.state, NODE_SESSION_HELD);
        assert_int_equal(world.challenges, 1);
        assert_int_equal(world.proposals, 0);
        assert_null(world.server.batch);
    }
}

/* Neither is the node quarantined for what the new policy may accept, nor sent away. */
TEST(verdict_of_a_policy_that_has_moved_is_not_committed)
{
    static const enum status ends[] = {STATUS_OK, STATUS_REFUSED};
    struct bytes evidence = {0};

    for (unsigned i = 0; i < ARRAY_SIZE(ends); i++) {
        world.session.task->status = ends[i];
        world.node->policy.bytes[0] = world.policy.digest.bytes[0] + 1;
        world.done(&world.session);
        assert_int_equal(world.proposals, 0);
        assert_null(world.server.batch);
        assert_int_equal(world.session.state, NODE_SESSION_RENEWING);
        assert_int_equal(world.challenges, i + 2);
        world.policy.digest = world.node->policy;
        node_renewal_evidence(&world.session, &evidence);
    }
}

TEST(renewal_whose_policy_moved_before_the_commit_is_asked_for_again)
{
    enum refusal_code item = REFUSAL_STALE_VERSION;

    world.done(&world.session);
    node_renewal_flush(&world.server);
    assert_int_equal(world.proposals, 1);
    world.committed(world.commit, STATUS_OK, &(struct outcome){.item_count = 1, .items = &item});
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
    world.session.task->status = STATUS_CONFLICT;
    world.done(&world.session);
    assert_true(world.session.is_whole);
    assert_int_equal(world.server.reappraisal_size, IMA_LOG_SIZE_MAX);

    /* The policy has changed since the node was appraised. */
    registration->policy.bytes[0]++;
    world.node->policy_since_s = time_wall_s() - 1000;
    world.session.is_whole = false;
    node_renewal_challenge(&world.session);
    assert_true(world.session.is_whole);
    assert_int_equal(world.server.reappraisal_size, IMA_LOG_SIZE_MAX);

    world.session.is_whole = false;
    world.server.reappraisal_size = 3 * (size_t)IMA_LOG_SIZE_MAX; /* others' */
    node_renewal_challenge(&world.session);
    assert_false(world.session.is_whole);
    assert_true(world.session.task->keeps_verdict);
    world.node->policy_since_s = time_wall_s() - 3601;
    node_renewal_challenge(&world.session);
    assert_true(world.session.is_whole);
}

/* A quote for the old epoch would be a reason for quarantine, and the node's VMs would be paused.
 */
TEST(node_of_an_older_epoch_registers_anew)
{
    world.perimeter->epoch++;
    world.session.state = NODE_SESSION_LIVE;
    node_renewal_challenge(&world.session);
    assert_int_equal(world.refused, REFUSAL_OLD_EPOCH);
    assert_int_equal(world.challenges, 1);
}

TEST(bad_evidence_puts_the_node_into_quarantine)
{
    world.session.task->status = STATUS_REFUSED;
    world.done(&world.session);
    assert_int_equal(world.proposals, 1);
    assert_int_equal(world.proposed, COMMAND_NODE_QUARANTINED);
    assert_null(world.server.batch);
}

/* The node would hold its lease for longer than the coordinators do. */
TEST(node_is_told_no_longer_lease_than_was_committed)
{
    static const uint32_t cases[][3] = {{5, 30, 5000}, {30, 5, 5000}};
    enum refusal_code item = REFUSAL_NONE;

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct bytes evidence = {0};

        world.node->registration.lease_s = cases[i][0];
        world.perimeter->lease_s = cases[i][1];
        world.done(&world.session);
        node_renewal_flush(&world.server);
        world.committed(world.commit, STATUS_OK,
                        &(struct outcome){.item_count = 1, .items = &item});
        assert_int_equal(world.lease_ms, cases[i][2]);
        node_renewal_challenge(&world.session);
        node_renewal_evidence(&world.session, &evidence);
    }
}

/* The host would be refused for not showing what nobody asked for. */
TEST(renewal_asks_for_what_the_verdict_rests_on)
{
    world.node->registration.progress.boot_pcr_mask = 1u << 15;
    node_renewal_challenge(&world.session);
    assert_false(world.session.is_whole);
    assert_int_equal(world.demand.pcr_mask, 1u << 15 | 1u << 0);
}

TEST(set_that_has_said_nothing_yet_is_shown_everything)
{
    world.staged_count = 1;
    node_renewal_challenge(&world.session);
    assert_true(world.session.is_whole);
}

/* Nothing new may begin on a host that nobody has judged by the policy of now. */
TEST(older_verdict_is_not_committed_as_one_by_the_new_policy)
{
    struct node_task *task = world.session.task;

    world.policy.digest = world.node->policy = (struct digest){{7}};
    task->keeps_verdict = true;
    world.done(&world.session);
    task->keeps_verdict = false;
    world.done(&world.session);
    assert_int_equal(world.server.batch->count, 2);
    assert_true(digest_is_zero(&world.server.batch->items[0].policy));
    assert_true(digest_equal(&world.server.batch->items[1].policy, &world.policy.digest));
    node_renewal_drop(&world.server);
}

TEST(node_whose_policy_has_ended_is_told_so)
{
    world.references = STATUS_EXPIRED;
    world.session.state = NODE_SESSION_LIVE;
    node_renewal_challenge(&world.session);
    assert_int_equal(world.refused, REFUSAL_REFERENCE_ENDED);
    assert_int_equal(world.challenges, 1);
}

static enum refusal_code resume(const struct node_identity *identity)
{
    Tccp__Resume message = TCCP__RESUME__INIT;
    OWN(bytes) struct bytes payload = {0};

    message.registration_id = world.node->registration.id;
    assert_ok(protobuf_pack(&message.base, NODE_MESSAGE_SIZE_MAX, &payload));
    world.refused = REFUSAL_NONE;
    world.session.identity = *identity;
    node_renewal_resume(&world.session, &payload);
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
