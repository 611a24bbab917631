/* Connections of users: how many one may have, and how much it may ask for before it is answered.
 * The connection and what answers are the test's. */
#include "lib/base/protobuf.h"
#include "lib/transport/timer.h"
#include "tcd/admin/admin_call.h"

#include "tests/support/base/test.h"
#include "tests/support/cluster/leader_fixture.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uv.h>

enum { CALLS_MAX = 2000 };

struct connection {
    unsigned references, pauses;
    bool is_recognised, is_closed;
    char failure[32]; /* the reason of the last one that was sent */
};

struct world {
    struct fixture core;
    struct leader leader;
    uv_loop_t loop;
    struct shares users;
    struct admin_call *calls[CALLS_MAX]; /* under way */
    size_t call_count;
};

static struct world world;

/* --- what it leans on --- */

struct connection *connection_hold(struct connection *connection)
{
    connection->references++;
    return connection;
}

void connection_release(struct connection *connection)
{
    connection->references--;
}

void connection_recognise(struct connection *connection)
{
    connection->is_recognised = true;
}

void connection_set_frame_size_max(struct connection *connection, size_t size_max)
{
    assert_true(connection->is_recognised && size_max == FRAME_SIZE_MAX);
}

void connection_pause(struct connection *connection)
{
    connection->pauses++;
}

void connection_resume(struct connection *connection)
{
    connection->pauses--;
}

void connection_close(struct connection *connection)
{
    connection->is_closed = true;
}

void connection_abort(struct connection *connection, enum status reason, const char *detail)
{
    (void)connection, (void)reason;
    fail_msg("%s", detail);
}

enum status connection_send(struct connection *connection, struct view content)
{
    Tccp__AdminResponse *response = (Tccp__AdminResponse *)protobuf_unpack(
        &tccp__admin_response__descriptor, content, FRAME_SIZE_MAX);

    assert_non_null(response);
    if (response->kind_case == TCCP__ADMIN_RESPONSE__KIND_FAILURE) {
        (void)snprintf(connection->failure, sizeof connection->failure, "%s",
                       response->failure->reason);
    }
    tccp__admin_response__free_unpacked(response, NULL);
    return STATUS_OK;
}

/* A certificate is just its key: an operator's. */
enum status credentials_identify(const struct credentials *credentials, struct view certificate,
                                 uint64_t now_s, struct certificate *ret_certificate,
                                 struct refusal *ret_refusal)
{
    (void)credentials, (void)now_s, (void)ret_refusal;
    *ret_certificate = (struct certificate){.role = ROLE_OPERATOR, .spki_size = certificate.size};
    memcpy(ret_certificate->spki, certificate.data, certificate.size);
    return STATUS_OK;
}

static void call_keep(struct admin_call *call)
{
    assert_true(world.call_count < CALLS_MAX);
    world.calls[world.call_count++] = call;
}

static enum status on_read(replica_done done, void *argument)
{
    (void)done;
    call_keep(argument);
    return STATUS_OK;
}

static void on_propose(struct command *command, proposal_done done, void *argument)
{
    (void)command, (void)done, (void)argument;
    fail();
}

/* No handler is reached but that of notes. */
static void dispatch(struct admin_call *call)
{
    assert_int_equal(call->request->kind_case, TCCP__ADMIN_REQUEST__KIND_AUDIT_NOTE);
    call_keep(call);
}

/* --- the world --- */

static int setup(void **state)
{
    (void)state;
    memset(&world, 0, sizeof world);
    assert_int_equal(uv_loop_init(&world.loop), 0);
    fixture_start(&world.core, 1);
    leader_start(&world.leader, &world.core,
                 (struct leader_hooks){.propose = on_propose, .read = on_read});
    world.leader.admin.loop = &world.loop;
    world.leader.admin.dispatch = dispatch;
    shares_init(&world.users, ADMIN_CONNECTION_OF_USER_MAX);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    assert_int_equal(world.call_count, 0);
    shares_free(&world.users);
    leader_stop(&world.leader);
    (void)uv_run(&world.loop, UV_RUN_DEFAULT);
    return uv_loop_close(&world.loop);
}

TESTS_HAVE(.before_each = setup, .after_each = teardown);

static struct api_session *connect_as(uint64_t user, struct connection *connection)
{
    uint8_t key[CORE_KEY_SIZE_MAX];
    const struct connection_peer peer = {.address = "test", .certificate = fixture_key(user, key)};

    return admin_session_new(&world.leader.admin, &world.users, connection, &peer);
}

static void ask(struct api_session *session, Tccp__AdminRequest__KindCase kind)
{
    Tccp__AdminRequest request = TCCP__ADMIN_REQUEST__INIT;
    Tccp__AuditNote note = TCCP__AUDIT_NOTE__INIT;
    Tccp__NodesList nodes = TCCP__NODES_LIST__INIT;
    OWN(bytes) struct bytes frame = {0};

    request.kind_case = kind;
    if (kind == TCCP__ADMIN_REQUEST__KIND_AUDIT_NOTE) {
        request.audit_note = &note;
    } else {
        request.nodes_list = &nodes;
    }
    assert_ok(protobuf_pack(&request.base, FRAME_SIZE_MAX, &frame));
    session->on_frame(session, bytes_view(&frame));
}

static void answer_last(void)
{
    Tccp__AdminResponse response = TCCP__ADMIN_RESPONSE__INIT;

    admin_answer(world.calls[--world.call_count], &response);
}

/* --- refusals --- */

TEST(a_user_has_so_many_connections_and_is_told)
{
    enum { MAX = ADMIN_CONNECTION_OF_USER_MAX };
    struct connection connections[MAX + 2] = {0};
    struct api_session *sessions[MAX + 2];

    for (unsigned i = 0; i <= MAX; i++) {
        sessions[i] = connect_as(FIXTURE_OPERATOR, &connections[i]);
        assert_int_equal(connections[i].is_recognised, i < MAX);
    }
    ask(sessions[MAX], TCCP__ADMIN_REQUEST__KIND_AUDIT_NOTE);
    assert_string_equal(connections[MAX].failure, "limit");
    assert_true(connections[MAX].is_closed);
    sessions[MAX]->on_close(sessions[MAX], STATUS_OK, "");
    /* Others are not concerned, nor is she once one has gone. */
    sessions[MAX] = connect_as(FIXTURE_AUDITOR, &connections[MAX]);
    assert_true(connections[MAX].is_recognised);
    sessions[0]->on_close(sessions[0], STATUS_OK, "");
    sessions[0] = connect_as(FIXTURE_OPERATOR, &connections[MAX + 1]);
    assert_true(connections[MAX + 1].is_recognised);
    for (unsigned i = 0; i <= MAX; i++) {
        sessions[i]->on_close(sessions[i], STATUS_OK, "");
    }
}

/* --- service --- */

TEST(answers_that_may_be_large_are_given_one_by_one)
{
    struct connection connection = {0};
    struct api_session *session = connect_as(FIXTURE_OPERATOR, &connection);

    ask(session, TCCP__ADMIN_REQUEST__KIND_NODES_LIST);
    assert_int_equal(connection.pauses, 1);
    answer_last();
    assert_int_equal(connection.pauses, 0);
    session->on_close(session, STATUS_OK, "");
}

TEST(changes_go_on_together_up_to_a_limit)
{
    struct connection connection = {0};
    struct api_session *session = connect_as(FIXTURE_OPERATOR, &connection);

    while (connection.pauses == 0) {
        ask(session, TCCP__ADMIN_REQUEST__KIND_AUDIT_NOTE);
    }
    assert_true(world.call_count > 500);
    answer_last();
    assert_int_equal(connection.pauses, 0);
    session->on_close(session, STATUS_OK, "");
    while (world.call_count > 0) {
        answer_last();
    }
    assert_int_equal(connection.references, 0);
}
