/* Connections of users: how many one may have, and how much it may ask for before it is answered.
 * The test holds each call until it chooses to answer it. */
#include "lib/base/protobuf.h"
#include "lib/transport/timer.h"
#include "tcd/admin/admin_call.h"

#include "tests/support/cluster/leader_fixture.h"
#include "tests/support/vm/guest_fixture.h"
#include "tests/unit/tcd/wire.h"

enum { CALLS_MAX = 2000 };
enum { ALICE, BOB, SERVICE, USER_COUNT }; /* two operators, and a bare key */

static struct {
    struct fixture core;
    struct leader leader;
    struct credentials credentials;
    struct bytes certificates[USER_COUNT];
    struct wires wires;
    struct shares users;
    struct admin_call *calls[CALLS_MAX]; /* under way */
    size_t call_count;
    char failure[32]; /* the reason of the last one that a user received */
} world;

/* --- what it leans on --- */

static void on_frame(struct view frame)
{
    Tccp__AdminResponse *response = (Tccp__AdminResponse *)protobuf_unpack(
        &tccp__admin_response__descriptor, frame, FRAME_SIZE_MAX);

    assert_non_null(response);
    if (response->kind_case == TCCP__ADMIN_RESPONSE__KIND_FAILURE) {
        (void)snprintf(world.failure, sizeof world.failure, "%s", response->failure->reason);
    }
    tccp__admin_response__free_unpacked(response, NULL);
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

static void enroll(unsigned user, const char *name)
{
    struct command command = fixture_command(&world.core, COMMAND_USER_ADDED);
    OWN(private_key) struct private_key *key = NULL;

    assert_ok(private_key_generate(KEY_ECDSA_P256, &key));
    (void)snprintf(command.user_added.name.text, sizeof command.user_added.name.text, "%s", name);
    command.user_added.role = USER_OPERATOR;
    command.user_added.key = private_key_spki(key);
    assert_int_equal(fixture_do(&world.core, &command), REFUSAL_NONE);
    assert_ok(credentials_issue(world.leader.keyring.authority, time_wall_s() + 3600, ROLE_OPERATOR,
                                name, private_key_spki(key), (struct view){0}, 0, time_wall_s(),
                                &world.certificates[user]));
}

static int setup(UNUSED void **state)
{
    memset(&world, 0, sizeof world);
    wires_open(&world.wires, on_frame);
    fixture_start(&world.core, 1);
    leader_start(&world.leader, &world.core,
                 (struct leader_hooks){.propose = on_propose, .read = on_read});
    world.credentials.scope = *authority_scope(world.leader.keyring.authority);
    assert_ok(public_key_parse(authority_tc_sign_public(world.leader.keyring.authority),
                               &world.credentials.tc_sign));
    world.leader.keyring.credentials = &world.credentials;
    world.leader.admin.loop = &world.wires.loop;
    world.leader.admin.dispatch = dispatch;
    enroll(ALICE, "alice");
    enroll(BOB, "bob");
    shares_init(&world.users, ADMIN_CONNECTION_OF_USER_MAX);
    return 0;
}

static int teardown(UNUSED void **state)
{
    assert_int_equal(world.call_count, 0);
    wires_close(&world.wires);
    shares_free(&world.users);
    bytes_free(&world.certificates[ALICE]);
    bytes_free(&world.certificates[BOB]);
    bytes_free(&world.certificates[SERVICE]);
    public_key_free(world.credentials.tc_sign);
    leader_stop(&world.leader);
    return 0;
}

TESTS_HAVE(.before_each = setup, .after_each = teardown);

/* As if the user had shown the certificate in a handshake. */
static struct api_session *connect_as(unsigned user, const struct wire *wire)
{
    const struct connection_peer peer = {.address = "test",
                                         .certificate = bytes_view(&world.certificates[user])};
    struct api_session *session =
        admin_session_new(&world.leader.admin, &world.users, wire->near, &peer);

    assert_int_equal(wire->near->phase, PHASE_OPEN);
    assert_int_equal(wire->near->decoder.size_max == FRAME_SIZE_MAX, wire->near->is_recognised);
    return session;
}

static void ask(struct api_session *session, Tccp__AdminRequest__KindCase kind)
{
    Tccp__AdminRequest request = TCCP__ADMIN_REQUEST__INIT;
    Tccp__AuditNote note = TCCP__AUDIT_NOTE__INIT;
    Tccp__NodesList nodes = TCCP__NODES_LIST__INIT;
    Tccp__ReferenceGet reference = TCCP__REFERENCE_GET__INIT;
    OWN(bytes) struct bytes frame = {0};

    request.kind_case = kind;
    if (kind == TCCP__ADMIN_REQUEST__KIND_AUDIT_NOTE) {
        request.audit_note = &note;
    } else if (kind == TCCP__ADMIN_REQUEST__KIND_REFERENCE_GET) {
        request.reference_get = &reference;
    } else {
        request.nodes_list = &nodes;
    }
    assert_ok(protobuf_pack(&request.base, FRAME_SIZE_MAX, &frame));
    session->on_frame(session, bytes_view(&frame));
}

static void answer_last(void)
{
    Tccp__Done done = TCCP__DONE__INIT;

    admin_answer(world.calls[--world.call_count], &done.base);
}

/* --- refusals --- */

TEST(a_user_has_so_many_connections_and_is_told)
{
    enum { MAX = ADMIN_CONNECTION_OF_USER_MAX };
    struct wire *wires[MAX + 2];
    struct api_session *sessions[MAX + 2];

    for (unsigned i = 0; i <= MAX; i++) {
        wires[i] = wire_new(&world.wires);
        sessions[i] = connect_as(ALICE, wires[i]);
        assert_int_equal(wires[i]->near->is_recognised, i < MAX);
    }
    ask(sessions[MAX], TCCP__ADMIN_REQUEST__KIND_AUDIT_NOTE);
    wire_drain(wires[MAX]);
    assert_string_equal(world.failure, "limit");
    assert_true(wires[MAX]->is_closed);
    sessions[MAX]->on_close(sessions[MAX], STATUS_OK, "");
    /* Others are not concerned, nor is she once one has gone. */
    wires[MAX] = wire_new(&world.wires);
    sessions[MAX] = connect_as(BOB, wires[MAX]);
    assert_true(wires[MAX]->near->is_recognised);
    sessions[0]->on_close(sessions[0], STATUS_OK, "");
    wires[MAX + 1] = wire_new(&world.wires);
    sessions[0] = connect_as(ALICE, wires[MAX + 1]);
    assert_true(wires[MAX + 1]->near->is_recognised);
    for (unsigned i = 0; i <= MAX; i++) {
        sessions[i]->on_close(sessions[i], STATUS_OK, "");
    }
}

static void launch_with_share(const struct private_key *service)
{
    struct command command = fixture_command(&world.core, COMMAND_USER_ADDED);
    uint8_t key[CORE_KEY_SIZE_MAX];

    fixture_raise_level(world.core.registry);
    strcpy(command.user_added.name.text, "carol");
    command.user_added.role = USER_CUSTOMER;
    command.user_added.key = fixture_key(FIXTURE_ALICE, key);
    fixture_must(&world.core, command);
    fixture_register(&world.core, 0);
    command = fixture_host(&world.core, 0);
    command.host_reported.guest_version = GUEST_VERSION_FIFTH;
    command.host_reported.capabilities |= CAPABILITY_KEY_SHARES;
    fixture_must(&world.core, command);
    command = fixture_guest_launch(&world.core, 1, 0);
    command.launch_authorized.guest.network_count = 0;
    command.launch_authorized.guest.traits.version = GUEST_VERSION_FIFTH;
    command.launch_authorized.guest.traits.share_service = sha256(private_key_spki(service));
    fixture_must(&world.core, command);
    share_services_note(world.leader.reconciler->services, fixture_vm(&world.core, 1));
}

TEST(a_bare_key_keeps_so_many_connections_once_a_vm_names_it)
{
    enum { MAX = ADMIN_CONNECTION_OF_USER_MAX };
    OWN(private_key) struct private_key *key = NULL;
    struct wire *wires[MAX + 1];
    struct api_session *sessions[MAX + 1];

    assert_ok(private_key_generate(KEY_ECDSA_P256, &key));
    assert_ok(certificate_make_bare(key, time_wall_s() - 60, time_wall_s() + 3600,
                                    &world.certificates[SERVICE]));
    for (unsigned i = 0; i <= MAX; i++) {
        wires[i] = wire_new(&world.wires);
        sessions[i] = connect_as(SERVICE, wires[i]);
    }
    ask(sessions[0], TCCP__ADMIN_REQUEST__KIND_REFERENCE_GET);
    assert_true(world.call_count == 0 && !wires[0]->near->is_recognised);

    launch_with_share(key);
    for (unsigned i = 0; i <= MAX; i++) {
        ask(sessions[i], TCCP__ADMIN_REQUEST__KIND_NODES_LIST);
        ask(sessions[i], TCCP__ADMIN_REQUEST__KIND_REFERENCE_GET);
        assert_int_equal(world.call_count, 1);
        assert_int_equal(wires[i]->near->is_recognised, i < MAX);
        answer_last();
    }
    for (unsigned i = 0; i <= MAX; i++) {
        sessions[i]->on_close(sessions[i], STATUS_OK, "");
    }
}

/* --- service --- */

TEST(answers_that_may_be_large_are_given_one_by_one)
{
    const struct wire *wire = wire_new(&world.wires);
    struct api_session *session = connect_as(ALICE, wire);

    ask(session, TCCP__ADMIN_REQUEST__KIND_NODES_LIST);
    assert_int_equal(wire->near->pauses, 1);
    answer_last();
    assert_int_equal(wire->near->pauses, 0);
    session->on_close(session, STATUS_OK, "");
}

TEST(changes_go_on_together_up_to_a_limit)
{
    const struct wire *wire = wire_new(&world.wires);
    /* The listener's queue has a reference of its own. */
    const unsigned references = wire->near->references - wire->near->is_ready;
    struct api_session *session = connect_as(ALICE, wire);

    while (wire->near->pauses == 0) {
        ask(session, TCCP__ADMIN_REQUEST__KIND_AUDIT_NOTE);
    }
    assert_true(world.call_count > 500);
    answer_last();
    assert_int_equal(wire->near->pauses, 0);
    session->on_close(session, STATUS_OK, "");
    while (world.call_count > 0) {
        answer_last();
    }
    assert_int_equal(wire->near->references - wire->near->is_ready, references);
}

/* admin_answer() relies on this. */
TEST(each_kind_of_response_has_a_type_of_its_own)
{
    const ProtobufCMessageDescriptor *response = &tccp__admin_response__descriptor;

    for (unsigned i = 0; i < response->n_fields; i++) {
        for (unsigned k = 0; response->fields[i].descriptor && k < i; k++) {
            assert_true(response->fields[i].descriptor != response->fields[k].descriptor);
        }
    }
}
