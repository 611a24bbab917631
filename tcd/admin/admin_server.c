#include "tcd/admin/admin_server.h"

#include "lib/base/envelope.h"
#include "lib/base/log.h"
#include "lib/transport/timer.h"
#include "tcd/admin/admin_shares.h"
#include "tcd/admin/admission.h"
#include "tcd/core/cause.h"
#include "tcd/core/cluster/rotation.h"
#include "tcd/reconcile/reconciler.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Of one connection: what its calls that are under way may take. That is a thousand changes, whose
 * answers are small, or one question about the state. */
enum { CALLS_SIZE_MAX = FRAME_SIZE_MAX, CALL_SIZE = 4096 };

/* A stranger may enroll, and has no reason to stay. */
enum { STRANGER_TIMEOUT_MS = 60000 };

/* A ShareAnswer with the most denials. */
enum { SERVICE_FRAME_SIZE_MAX = 192 * 1024 };

/* --- calls --- */

static void session_release(struct admin_session *session)
{
    if (--session->references == 0) {
        connection_release(session->connection);
        bytes_free(&session->spki);
        free(session);
    }
}

/* Who asks for more than is answered waits. */
static void session_throttle(struct admin_session *session)
{
    bool pause = session->calls_size >= CALLS_SIZE_MAX;

    if (pause == session->paused || !session->open) {
        return;
    }
    session->paused = pause;
    if (pause) {
        connection_pause(session->connection);
    } else {
        connection_resume(session->connection);
    }
}

void admin_end(struct admin_call *call)
{
    struct admin_session *session = call->session;

    session->calls_size -= call->size;
    session_throttle(session);
    envelope_free(&call->request->base);
    free(call);
    session_release(session);
}

static void answer_failure(struct admin_call *call, const char *reason, const char *detail,
                           const char *leader_address);

void admin_answer(struct admin_call *call, const ProtobufCMessage *reply)
{
    Tccp__AdminResponse response = TCCP__ADMIN_RESPONSE__INIT;

    for (unsigned i = 0; i < response.base.descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &response.base.descriptor->fields[i];

        if (field->descriptor == reply->descriptor) {
            response.kind_case = (Tccp__AdminResponse__KindCase)field->id;
            memcpy((uint8_t *)&response + field->offset, &reply, sizeof(void *));
            break;
        }
    }
    ASSERT(response.kind_case != TCCP__ADMIN_RESPONSE__KIND__NOT_SET);
    call->session->answer(call, &response);
}

static void answer_on_connection(struct admin_call *call, Tccp__AdminResponse *response)
{
    OWN(bytes) struct bytes bytes = {0};
    enum status status;

    response->tag = call->request->tag;
    if (call->session->open) {
        status = envelope_pack(&response->base, FRAME_SIZE_MAX, &bytes);
        if (status == STATUS_TOO_LARGE) {
            answer_failure(
                call, refusal_name(REFUSAL_TOO_LARGE),
                "the answer is too long for one message: ask for one of them by its name", "");
            return;
        }
        if (status != STATUS_OK ||
            connection_send(call->session->connection, bytes_view(&bytes)) != STATUS_OK) {
            connection_abort(call->session->connection, STATUS_IO, "an answer could not be sent");
        }
    }
    admin_end(call);
}

static void answer_failure(struct admin_call *call, const char *reason, const char *detail,
                           const char *leader_address)
{
    Tccp__Failure failure = TCCP__FAILURE__INIT;

    failure.reason = protobuf_string(reason);
    failure.detail = protobuf_string(detail);
    failure.cause = protobuf_string(cause_name(refusal_of_name(reason), detail));
    failure.leader_address = protobuf_string(leader_address);
    admin_answer(call, &failure.base);
}

void admin_refuse(struct admin_call *call, const struct refusal *refusal)
{
    answer_failure(call, refusal_name(refusal->code), refusal->detail, "");
}

void admin_refuse_with(struct admin_call *call, enum refusal_code code, const char *format, ...)
{
    char detail[REFUSAL_DETAIL_SIZE];
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(detail, sizeof detail, format, arguments);
    va_end(arguments);
    answer_failure(call, refusal_name(code), detail, "");
}

/* Not ready is only who may answer otherwise when asked the same again. */
static enum refusal_code refusal_of_status(enum status status)
{
    static const enum refusal_code lasting[STATUS_COUNT] = {
        [STATUS_MALFORMED] = REFUSAL_MALFORMED,
        [STATUS_TOO_LARGE] = REFUSAL_TOO_LARGE,
        [STATUS_UNSUPPORTED] = REFUSAL_LEVEL,
    };

    return lasting[status] != REFUSAL_NONE ? lasting[status] : REFUSAL_NOT_READY;
}

void admin_fail(struct admin_call *call, enum status status)
{
    if (status == STATUS_NOT_LEADER) {
        answer_failure(call, "not-leader", "this member does not lead",
                       consensus_leader_address(call->session->admin->consensus));
    } else if (status == STATUS_UNKNOWN) {
        answer_failure(call, "outcome-unknown",
                       "the leadership was lost meanwhile: ask again with the same request id",
                       consensus_leader_address(call->session->admin->consensus));
    } else {
        answer_failure(call, refusal_name(refusal_of_status(status)), status_text(status), "");
    }
}

void admin_refuse_or_fail(struct admin_call *call, enum status status,
                          const struct refusal *refusal)
{
    if (status == STATUS_REFUSED) {
        admin_refuse(call, refusal);
    } else {
        admin_fail(call, status);
    }
}

/* --- proposals --- */

static void answer_outcome(struct admin_call *call, const struct outcome *outcome)
{
    Tccp__SessionOpened opened = TCCP__SESSION_OPENED__INIT;
    Tccp__Done done = TCCP__DONE__INIT;

    if (call->request->kind_case == TCCP__ADMIN_REQUEST__KIND_SESSION_OPEN) {
        opened.session = outcome->id;
        opened.rollback_suspected_at_s =
            registry_perimeter(admin_registry(call->session->admin))->rollback_suspected_s;
        admin_answer(call, &opened.base);
    } else {
        done.revision = outcome->revision;
        done.leaf_index = outcome->leaf_index;
        admin_answer(call, &done.base);
    }
}

static void proposed(void *argument, enum status status, const struct outcome *outcome)
{
    struct admin_call *call = argument;

    if (status != STATUS_OK) {
        admin_fail(call, status);
    } else if (outcome->verdict != REFUSAL_NONE) {
        admin_refuse_with(call, outcome->verdict, "%s", outcome->detail ? outcome->detail : "");
    } else {
        if (!digest_is_zero(&call->changed_vm)) {
            reconciler_visit(call->session->admin->reconciler, &call->changed_vm);
        }
        answer_outcome(call, outcome);
    }
}

void admin_propose(struct admin_call *call, struct command *command)
{
    const struct admin *admin = call->session->admin;
    const Tccp__RequestId *id = call->request->id;

    if (!consensus_leads(admin->consensus)) {
        admin_fail(call, STATUS_NOT_LEADER);
        return;
    }
    if (command->kind != COMMAND_SESSION_OPENED) {
        /* Without a number, a request that is sent again would be done twice. */
        if (!id || id->session == 0 || id->number == 0) {
            admin_refuse_with(call, REFUSAL_MALFORMED, "a change without a request id");
            return;
        }
        command->session = id->session;
        command->number = id->number;
    }
    command->actor = call->session->key_id;
    registry_rest(admin_registry(admin), &command->rests);
    consensus_propose(admin->consensus, command, proposed, call);
}

/* --- sessions --- */

static const enum admin_when whens[] = {
#define X(request, callers, when, take) [TCCP__ADMIN_REQUEST__KIND_##request] = ADMIN_##when,
    ADMIN_REQUEST_LIST(X)
#undef X
};

static void confirmed(void *argument, enum status status)
{
    struct admin_call *call = argument;

    if (status == STATUS_OK) {
        call->session->admin->dispatch(call);
    } else {
        admin_fail(call, status);
    }
}

static bool reads_state(Tccp__AdminRequest__KindCase kind)
{
    return (size_t)kind < ARRAY_SIZE(whens) && whens[kind] == ADMIN_CONFIRMED;
}

static enum caller caller_of_user_role(enum user_role role)
{
    static const enum caller callers[USER_ROLE_COUNT] = {
        [USER_OPERATOR] = CALLER_OPERATOR,
        [USER_CUSTOMER] = CALLER_CUSTOMER,
        [USER_AUDITOR] = CALLER_AUDITOR,
    };

    ASSERT((unsigned)role < USER_ROLE_COUNT);
    return callers[role];
}

/*
 * Who asks, at this request. A user that was removed, or was added again in another role, keeps a
 * certificate until it expires, and no rights but to enroll: the state decides. One that this
 * member's state does not know may be known to the leader, who is ahead: STATUS_NOT_LEADER.
 */
static enum status caller_now(const struct admin_session *session, enum caller *ret_caller)
{
    const struct user *user;

    *ret_caller = session->caller;
    if (session->caller == CALLER_LOCAL || session->caller == CALLER_UNKNOWN ||
        session->caller == CALLER_MEMBER) {
        return STATUS_OK;
    }
    user = registry_user_by_key(admin_registry(session->admin), &session->key_id);
    if (!user && !consensus_leads(session->admin->consensus)) {
        return STATUS_NOT_LEADER;
    }
    if (!user || caller_of_user_role(user->role) != session->caller) {
        *ret_caller = CALLER_UNKNOWN;
    }
    return STATUS_OK;
}

/* A key that a VM names for its share keeps its connection like a user. The places are counted by
 * customer, who could otherwise get more of them with each VM. */
static bool service_recognise(struct admin_session *session)
{
    const struct digest *customer =
        share_services_customer(session->admin->reconciler->services, &session->key_id);

    if (customer && !session->share) {
        const struct digest account = sha256(digest_view(customer));

        connection_set_frame_size_max(session->connection, SERVICE_FRAME_SIZE_MAX);
        session->share = share_take(session->users, &account);
        if (session->share) {
            connection_recognise(session->connection);
        }
    }
    return customer != NULL;
}

static bool may_read(const struct consensus *consensus, Tccp__AdminRequest__KindCase kind)
{
    if (consensus_has_handed_over(consensus)) {
        return consensus->calls->is_leader(consensus) &&
               (kind == TCCP__ADMIN_REQUEST__KIND_HANDOVER_GIVE ||
                kind == TCCP__ADMIN_REQUEST__KIND_AUDIT_HEAD_GET ||
                kind == TCCP__ADMIN_REQUEST__KIND_ENROLL);
    }
    return consensus_leads(consensus);
}

static void on_frame(struct api_session *api, struct view frame)
{
    struct admin_session *session = (struct admin_session *)api;
    struct refusal refusal = {0};
    struct admin_call *call = malloc(sizeof *call);
    Tccp__AdminRequest *request = (Tccp__AdminRequest *)envelope_unpack(
        &tccp__admin_request__descriptor, frame, FRAME_SIZE_MAX);
    enum caller caller;
    enum status status;

    if (!call || !request) {
        free(call);
        envelope_free((ProtobufCMessage *)request);
        connection_abort(session->connection, STATUS_MALFORMED, "a frame that is no AdminRequest");
        return;
    }
    *call = (struct admin_call){
        .session = session,
        .request = request,
        .size = frame.size + (reads_state(request->kind_case) ? FRAME_SIZE_MAX : CALL_SIZE),
    };
    session->references++;
    session->calls_size += call->size;
    session_throttle(session);
    if (session->is_surplus) {
        admin_refuse_with(call, REFUSAL_LIMIT, "this key has %d connections already",
                          ADMIN_CONNECTION_OF_USER_MAX);
        connection_close(session->connection);
        return;
    }
    status = caller_now(session, &caller);
    if (status != STATUS_OK) {
        admin_fail(call, status);
        return;
    }
    if (caller == CALLER_UNKNOWN && service_recognise(session)) {
        caller = CALLER_SERVICE;
    }
    if (authorize(caller, request->kind_case, &refusal) != STATUS_OK) {
        log_event(LOG_WARNING, "request-denied", "peer=%s caller=\"%s\" kind=%d", session->address,
                  caller_name(caller), (int)request->kind_case);
        admin_refuse(call, &refusal);
        return;
    }
    /* A customer who has missed the lost epochs would seal a new VM's key to this seed. */
    if (caller == CALLER_CUSTOMER && registry_seed_is_replaced(admin_registry(session->admin))) {
        admin_refuse_with(call, REFUSAL_NOT_READY,
                          "it was restored with a replaced seed, and serves no customer until the "
                          "operator has rotated that");
        return;
    }
    if (admission_check(call, &refusal) != STATUS_OK) {
        admin_refuse(call, &refusal);
        return;
    }
    if (!reads_state(request->kind_case)) {
        call->session->admin->dispatch(call);
        return;
    }
    status = may_read(session->admin->consensus, request->kind_case)
                 ? consensus_read(session->admin->consensus, confirmed, call)
                 : STATUS_NOT_LEADER;
    if (status != STATUS_OK) {
        admin_fail(call, status);
    }
}

static void on_close(struct api_session *api, enum status reason, const char *detail)
{
    struct admin_session *session = (struct admin_session *)api;

    log_event(LOG_DEBUG, "client-disconnected", "peer=%s reason=\"%s\" detail=\"%s\"",
              session->address, status_text(reason), detail);
    session->open = false;
    console_relay_user_gone(session->admin->console_relay, &session->console);
    admin_shares_close(session);
    share_give_back(session->users, session->share);
    timer_free(session->stranger_timer);
    session_release(session);
}

static void on_stranger_timeout(void *argument)
{
    struct admin_session *session = argument;

    if (session->share && service_recognise(session)) {
        timer_start(session->stranger_timer, STRANGER_TIMEOUT_MS);
    } else {
        connection_abort(session->connection, STATUS_TIMEOUT, "not enrolled in time");
    }
}

/* The caller's role comes from its certificate; on the local socket from being able to open it. */
static enum status identify(struct admin_session *session, const struct connection_peer *peer)
{
    struct certificate certificate;

    if (peer->is_local) {
        session->caller = CALLER_LOCAL;
        return STATUS_OK;
    }
    TRY(credentials_identify(session->admin->keyring->credentials, peer->certificate, time_wall_s(),
                             &certificate, NULL));
    session->caller =
        certificate.role == ROLE_NONE ? CALLER_UNKNOWN : caller_of_role(certificate.role);
    if (session->caller == CALLER_COUNT || certificate.spki_size == 0) {
        return STATUS_DENIED;
    }
    if (session->caller == CALLER_MEMBER &&
        !registry_member(admin_registry(session->admin), certificate.registration_id)) {
        return STATUS_DENIED;
    }
    TRY(bytes_copy(certificate_spki(&certificate), &session->spki));
    session->key_id = sha256(certificate_spki(&certificate));
    if (session->caller != CALLER_UNKNOWN) {
        session->share = share_take(session->users, &session->key_id);
        session->is_surplus = !session->share;
    }
    return STATUS_OK;
}

struct api_session *admin_session_new(const struct admin *admin, struct shares *users,
                                      struct connection *connection,
                                      const struct connection_peer *peer)
{
    struct admin_session *session = calloc(1, sizeof *session);

    if (!session) {
        return NULL;
    }
    session->api = (struct api_session){.on_frame = on_frame, .on_close = on_close};
    session->admin = admin;
    session->answer = answer_on_connection;
    session->users = users;
    session->connection = connection_hold(connection);
    session->references = 1;
    session->open = true;
    (void)snprintf(session->address, sizeof session->address, "%s", peer->address);
    if (identify(session, peer) != STATUS_OK) {
        session->caller = CALLER_COUNT;
        connection_abort(connection, STATUS_DENIED, "this certificate is of no user");
    } else if (session->caller != CALLER_UNKNOWN && !session->is_surplus) {
        connection_recognise(connection);
        connection_set_frame_size_max(connection, FRAME_SIZE_MAX);
    } else if (timer_new(admin->loop, on_stranger_timeout, session, &session->stranger_timer) ==
               STATUS_OK) {
        timer_start(session->stranger_timer, STRANGER_TIMEOUT_MS);
    } else {
        connection_abort(connection, STATUS_NO_MEMORY, "no memory for a timer");
    }
    return &session->api;
}
