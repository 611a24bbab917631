/* Large evidence at the coordinator: who gets room, what becomes of it at every step, and who is
 * too slow. The session around it, the verifier and the clock are the test's. */
#include "tcd/nodes/node_session.h"

#include "tests/support/base/test.h"

#include <stdlib.h>
#include <string.h>

enum { PART = EVIDENCE_PART_SIZE_MAX, SIZE = 2 * PART, TOTAL = 3 * PART, HOST_COUNT = 4 };

struct world {
    struct node_server server;
    struct node_session sessions[HOST_COUNT];
    unsigned goes, refusals, aborts, registrations, renewals;
    size_t taken_size;
    const struct node_session *went; /* the last one that may send */
    uint64_t now_ms;
    bool announced_badly;
};

static struct world *world;

/* --- what it leans on --- */

static uint64_t now_ms(void)
{
    return world->now_ms;
}

static const char *address(const struct node_session *session)
{
    (void)session;
    return "test";
}

static void on_send(struct node_session *session, Tccp__NodeMessageKind kind, struct view payload)
{
    assert_int_equal(kind, TCCP__NODE_MESSAGE_KIND__EVIDENCE_GO);
    assert_int_equal(payload.size, 0);
    world->goes++;
    world->went = session;
}

static void on_refuse(struct node_session *session, const struct refusal *refusal)
{
    assert_true(refusal->code != REFUSAL_NONE);
    session->state = NODE_SESSION_ENDING;
    world->refusals++;
}

static void on_abort(struct connection *connection, enum status reason, const char *detail)
{
    assert_non_null(connection);
    assert_int_equal(reason, STATUS_TIMEOUT);
    assert_true(strlen(detail) > 0);
    world->aborts++;
}

static enum status identify(struct node_session *session,
                            const struct evidence_announcement *announcement, const char **ret_name)
{
    (void)announcement;
    *ret_name = (const char *)session->task->verifier;
    return world->announced_badly ? refuse(&session->refusal, REFUSAL_CREDENTIAL, "MAC")
                                  : STATUS_OK;
}

static void take_registration(struct node_session *session, struct bytes *payload)
{
    session->state = NODE_SESSION_BUSY;
    world->registrations++;
    world->taken_size = payload->size;
    session->task->input = TAKE(*payload);
}

static void take_renewal(struct node_session *session, struct bytes *payload)
{
    session->state = NODE_SESSION_BUSY;
    world->renewals++;
    world->taken_size = payload->size;
    session->task->input = TAKE(*payload);
}

static const struct node_transfer_calls calls = {
    .now_ms = now_ms,
    .address = address,
    .send = on_send,
    .refuse = on_refuse,
    .abort = on_abort,
    .identify = identify,
    .take_registration = take_registration,
    .take_renewal = take_renewal,
};

/* --- the world --- */

static int setup(void **state)
{
    static char names[HOST_COUNT][4] = {"n0", "n1", "n2", "n3"};

    (void)state;
    world = calloc(1, sizeof *world);
    world->now_ms = 1000000;
    world->server.transfer_calls = &calls;
    evidence_budget_init(&world->server.evidence_budget, TOTAL);
    for (size_t i = 0; i < HOST_COUNT; i++) {
        struct node_session *session = &world->sessions[i];

        session->server = &world->server;
        session->connection = (struct connection *)session;
        session->state = NODE_SESSION_CHALLENGED;
        session->task = calloc(1, sizeof *session->task);
        session->task->verifier = (struct verifier *)names[i];
    }
    return 0;
}

/* As node_task_end(): a session may end at any time. */
static void session_end(struct node_session *session)
{
    if (session->task) {
        node_transfer_drop(session);
        bytes_free(&session->task->input);
        free(TAKE(session->task));
    }
}

static int teardown(void **state)
{
    (void)state;
    for (size_t i = 0; i < HOST_COUNT; i++) {
        session_end(&world->sessions[i]);
    }
    assert_int_equal(world->server.evidence_budget.used, 0);
    assert_null(world->server.evidence_budget.waiting.first);
    assert_null(world->server.evidence_budget.granted.first);
    free(TAKE(world));
    return 0;
}

TESTS_HAVE(.before_each = setup, .after_each = teardown);

static void announce(struct node_session *session, uint64_t size)
{
    struct evidence_announcement announcement = {
        .kind = session->registration_id ? TCCP__NODE_MESSAGE_KIND__RENEW_EVIDENCE
                                         : TCCP__NODE_MESSAGE_KIND__REGISTER_EVIDENCE,
        .size = size,
    };
    OWN(bytes) struct bytes message = {0};

    assert_ok(evidence_announce(&announcement, &message));
    node_transfer_announce(session, &message);
}

static void part(struct node_session *session, size_t size)
{
    OWN(bytes) struct bytes payload = {calloc(1, size), size};

    node_transfer_part(session, &payload);
}

/* --- refusals --- */

TEST(an_announcement_that_does_not_hold_takes_no_room)
{
    struct node_session *session = &world->sessions[0];

    world->announced_badly = true;
    announce(session, SIZE);
    assert_int_equal(world->refusals, 1);
    assert_int_equal(session->refusal.code, REFUSAL_CREDENTIAL);
    assert_int_equal(session->task->transfer.place.state, EVIDENCE_PLACE_NONE);
}

TEST(evidence_larger_than_any_may_be_takes_no_room)
{
    struct node_session *session = &world->sessions[0];

    announce(session, EVIDENCE_MESSAGE_SIZE_MAX + 1ULL);
    assert_int_equal(world->refusals, 1);
    assert_int_equal(session->refusal.code, REFUSAL_TOO_LARGE);
    assert_int_equal(session->task->transfer.place.state, EVIDENCE_PLACE_NONE);
}

TEST(large_evidence_that_was_not_announced_is_refused)
{
    OWN(bytes)
    struct bytes most = {calloc(1, EVIDENCE_DIRECT_SIZE_MAX), EVIDENCE_DIRECT_SIZE_MAX};
    OWN(bytes)
    struct bytes more = {calloc(1, EVIDENCE_DIRECT_SIZE_MAX + 1), EVIDENCE_DIRECT_SIZE_MAX + 1};

    world->sessions[0].registration_id = 7;
    world->sessions[0].state = NODE_SESSION_RENEWING;
    node_transfer_direct(&world->sessions[0], &more);
    assert_int_equal(world->refusals, 1);
    assert_int_equal(world->sessions[0].refusal.code, REFUSAL_TOO_LARGE);
    assert_int_equal(world->renewals, 0);
    node_transfer_direct(&world->sessions[1], &most);
    assert_int_equal(world->registrations, 1);
}

TEST(a_host_takes_room_on_one_connection_only)
{
    struct node_session *first = &world->sessions[0], *second = &world->sessions[1];
    struct node_session *third = &world->sessions[2];

    second->task->verifier = third->task->verifier = first->task->verifier;
    announce(first, SIZE);
    announce(second, SIZE);
    assert_int_equal(world->refusals, 1);
    assert_int_equal(second->refusal.code, REFUSAL_RATE);
    /* The same while it waits. */
    session_end(first);
    announce(&world->sessions[3], TOTAL);
    second->state = third->state = NODE_SESSION_CHALLENGED;
    announce(second, SIZE);
    assert_int_equal(second->state, NODE_SESSION_ANNOUNCED);
    announce(third, SIZE);
    assert_int_equal(world->refusals, 2);
}

TEST(a_part_that_does_not_fit_gives_the_room_to_the_next)
{
    announce(&world->sessions[0], SIZE);
    announce(&world->sessions[1], SIZE);
    assert_int_equal(world->goes, 1);
    part(&world->sessions[0], PART);
    part(&world->sessions[0], PART - 1);
    assert_int_equal(world->refusals, 1);
    assert_int_equal(world->sessions[0].refusal.code, REFUSAL_MALFORMED);
    assert_ptr_equal(world->went, &world->sessions[1]);
    assert_int_equal(world->registrations, 0);
}

TEST(who_sends_nothing_is_cut_off)
{
    announce(&world->sessions[0], SIZE);
    node_transfer_expire(&world->server, world->now_ms + 9999);
    assert_int_equal(world->aborts, 0);
    node_transfer_expire(&world->server, world->now_ms + 10000);
    assert_int_equal(world->aborts, 1);
    assert_int_equal(world->sessions[0].state, NODE_SESSION_ENDING);
    /* Once. */
    node_transfer_expire(&world->server, world->now_ms + 10000);
    assert_int_equal(world->aborts, 1);
}

TEST(who_sends_a_part_now_and_then_is_cut_off_too)
{
    unsigned parts = 0;

    evidence_budget_init(&world->server.evidence_budget, 32 * PART);
    announce(&world->sessions[0], 20 * PART);
    while (world->sessions[0].state == NODE_SESSION_RECEIVING) {
        world->now_ms += 9000;
        node_transfer_expire(&world->server, world->now_ms);
        if (world->sessions[0].state == NODE_SESSION_RECEIVING) {
            part(&world->sessions[0], PART);
            parts++;
        }
    }
    assert_int_equal(world->aborts, 1);
    assert_int_equal(parts, 6); /* a minute */
}

TEST(who_waits_is_not_cut_off_for_it)
{
    announce(&world->sessions[0], SIZE);
    announce(&world->sessions[1], SIZE);
    world->now_ms += 9000;
    part(&world->sessions[0], PART);
    node_transfer_expire(&world->server, world->now_ms + 9999);
    assert_int_equal(world->aborts, 0);
    /* Its time begins with its turn. */
    world->now_ms += 9999;
    session_end(&world->sessions[0]);
    assert_int_equal(world->sessions[1].state, NODE_SESSION_RECEIVING);
    assert_true(world->sessions[1].register_until_ms > world->now_ms);
    node_transfer_expire(&world->server, world->now_ms + 9999);
    assert_int_equal(world->aborts, 0);
}

/* --- room --- */

TEST(room_outlasts_the_transfer_until_it_was_appraised)
{
    announce(&world->sessions[0], SIZE);
    announce(&world->sessions[1], SIZE);
    part(&world->sessions[0], PART);
    part(&world->sessions[0], PART);
    assert_int_equal(world->registrations, 1);
    assert_int_equal(world->taken_size, SIZE);
    assert_int_equal(world->goes, 1);
    /* It takes its time, and nothing is cut off. */
    node_transfer_expire(&world->server, world->now_ms + 1000000);
    assert_int_equal(world->aborts, 0);
    node_transfer_drop(&world->sessions[0]);
    assert_int_equal(world->goes, 2);
    assert_ptr_equal(world->went, &world->sessions[1]);
}

TEST(a_connection_that_dies_at_any_step_leaves_its_room_to_the_next)
{
    for (unsigned step = 0; step < 4; step++) {
        struct node_session *session = &world->sessions[0];
        size_t used = world->server.evidence_budget.used;

        session->state = NODE_SESSION_CHALLENGED;
        session->task = session->task ? session->task : calloc(1, sizeof *session->task);
        session->task->verifier = (struct verifier *)(uintptr_t) "n0";
        assert_int_equal(used, 0);
        announce(session, TOTAL);
        announce(&world->sessions[1], SIZE);
        assert_ptr_equal(world->went, session);
        for (unsigned sent = 0; sent < step; sent++) {
            part(session, PART);
        }
        assert_int_equal(world->registrations, step == 3);
        session_end(session);
        assert_ptr_equal(world->went, &world->sessions[1]);
        assert_int_equal(world->server.evidence_budget.used, SIZE);
        node_transfer_drop(&world->sessions[1]);
        world->sessions[1].state = NODE_SESSION_CHALLENGED;
    }
}

TEST(who_left_the_line_is_passed_over)
{
    announce(&world->sessions[0], TOTAL);
    announce(&world->sessions[1], SIZE);
    announce(&world->sessions[2], SIZE);
    announce(&world->sessions[3], PART + 1);
    session_end(&world->sessions[1]);               /* gone */
    world->sessions[2].state = NODE_SESSION_ENDING; /* redirected, and not gone yet */
    session_end(&world->sessions[0]);
    assert_int_equal(world->goes, 2);
    assert_ptr_equal(world->went, &world->sessions[3]);
    assert_int_equal(world->server.evidence_budget.used, PART + 1);
}

TEST(a_renewal_waits_and_goes_like_a_registration)
{
    struct node_session *session = &world->sessions[0];

    session->registration_id = 7;
    session->state = NODE_SESSION_RENEWING;
    session->task->verifier = NULL;
    announce(session, SIZE);
    assert_ptr_equal(world->went, session);
    part(session, PART);
    part(session, PART);
    assert_int_equal(world->renewals, 1);
    assert_int_equal(world->registrations, 0);
    assert_int_equal(world->taken_size, SIZE);
}
