#include "lib/client/session/session.h"

#include "lib/base/protobuf.h"
#include "lib/client/base/wire.h"
#include "lib/crypto/x509.h"
#include "lib/transport/client.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uv.h>

#define ALPN_ADMIN "tccp-admin/1"

enum {
    ROUNDS_MAX = 3, /* attempts at every address, before anything was asked */
    DETAIL_SIZE = 400,
    TIMEOUT_REPEAT_MS = 200,
    INTERRUPTION_POLL_MS = 100,
    MOVE_COUNT_MAX = 4,
    ELECTION_MS = 2000, /* several of them, where votes are split */
    RIVAL_MS = 250,
    HEAD_TIMEOUT_S = 3,
};

struct client_session {
    const struct client_context *client;
    uv_loop_t loop;
    uv_timer_t timer, interruption_timer;
    struct client *transport;
    struct tls_context *tls;
    struct identity identity;
    struct address_list addresses;
    struct session_relay *relay;
    const struct rollback_watch *watch;
    bool is_greeted, waits_for_members, timeout_is_fixed, accepts_old_epoch;
    unsigned timeout_s; /* 0: that of the context */
    struct trust_anchor anchor;

    struct bundle_expectation expectation;
    struct cluster_trust trust;
    bool trusted;
    enum certificate_role role; /* in our certificate; ROLE_NONE where that is not valid */
    bool own_is_over;           /* our certificate */
    bool needs_renewal;         /* of it, before anything is sent */
    unsigned rejections;        /* of it by members that we trust, in a row */
    struct refusal refusal;     /* of the last member that was not trusted */
    unsigned refusals;          /* in a row */

    /* The question that is out. */
    enum session_kind kind;
    Tccp__AdminRequest__KindCase asked;
    const char *what;
    struct bytes question; /* empty: none */
    uint64_t tag;
    bool sent;
    Tccp__AdminResponse *answer;
    enum exit_code result;
    bool done;
    unsigned failures; /* of connections, in a row */
    bool saw_no_leader;
    const char *waiting, *waiting_hint;
    bool keeps_refusals;
    bool was_answered;                   /* the last question, if only with a refusal */
    char detail[DETAIL_SIZE];            /* of the last failure */
    enum refusal_code answered;          /* the refusal that was the answer */
    struct refusal said;                 /* all of it */
    const struct session_stream *stream; /* in the place of a question; NULL: none */
    void (*overlapped)(void *argument);
    void *overlapped_argument;

    /* For changes. */
    uint64_t server_session, number;
    unsigned moves; /* refusals of this one, since the state had moved under it */
};

const struct client_context *session_context(const struct client_session *session)
{
    return session->client;
}

const struct trust_anchor *session_anchor(const struct client_session *session)
{
    return &session->anchor;
}

const struct cluster_trust *session_trust(const struct client_session *session)
{
    return session->trusted ? &session->trust : NULL;
}

const struct identity *session_identity(const struct client_session *session)
{
    return &session->identity;
}

struct digest session_caller(const struct client_session *session)
{
    const struct private_key *key = session->identity.key;

    return key ? sha256(private_key_spki(key)) : (struct digest){{0}};
}

bool session_is_staff(const struct client_session *session)
{
    return session->role == ROLE_OPERATOR || session->role == ROLE_AUDITOR;
}

enum refusal_code session_refusal(const struct client_session *session)
{
    return session->answered;
}

void session_set_waiting(struct client_session *session, const char *message, const char *hint)
{
    session->waiting = message;
    session->waiting_hint = hint;
}

const struct refusal *session_refusal_said(const struct client_session *session)
{
    return &session->said;
}

bool session_keep_refusals(struct client_session *session, bool keeps)
{
    const bool kept = session->keeps_refusals;

    session->keeps_refusals = keeps;
    return kept;
}

/* --- who is at the other end --- */

/* Such a certificate fails at its signature, because each epoch has a key of its own. */
static bool is_from_before_rotation(const struct client_session *session, enum refusal_code reason)
{
    struct certificate bare;

    return reason == REFUSAL_CERTIFICATE_CHAIN &&
           (session->trust.endorsement.epoch > 1 || session->accepts_old_epoch) &&
           certificate_check_bare(bytes_view(&session->identity.certificate), now_s(), &bare,
                                  NULL) != STATUS_OK;
}

static enum status member_check(struct client_session *session, const struct view *chain,
                                size_t count, struct refusal *ret_refusal)
{
    OWN(public_key) struct public_key *tc_sign = NULL;
    struct certificate certificate;
    struct refusal own = {0};
    struct scope scope;
    enum status status;

    if (count != 2) {
        return refuse(ret_refusal, REFUSAL_CERTIFICATE_CHAIN,
                      "the peer sent %zu certificates, but a member's and its CA's are expected",
                      count);
    }
    session->expectation.now_s = now_s();
    TRY(cluster_trust_check(chain[1], &session->expectation, &session->trust, ret_refusal));
    TRY(public_key_parse(perimeter_key_view(&session->trust.endorsement.tc_sign), &tc_sign));
    scope = (struct scope){session->trust.root.id, session->trust.endorsement.epoch};
    TRY(certificate_check(chain[0], tc_sign, &scope, session->expectation.now_s, &certificate,
                          ret_refusal));
    TRY(certificate_require_role(&certificate, ROLE_MEMBER, ret_refusal));
    /* A member only ends the connection of who shows one that is over. */
    status =
        identity_check_certificate(&session->identity, &session->trust,
                                   bytes_view(&session->identity.certificate), &certificate, &own);
    session->role = status == STATUS_OK ? certificate.role : ROLE_NONE;
    session->own_is_over = status == STATUS_REFUSED && (own.code == REFUSAL_CERTIFICATE_EXPIRED ||
                                                        own.code == REFUSAL_OLD_EPOCH ||
                                                        is_from_before_rotation(session, own.code));
    return STATUS_OK;
}

static enum status verify(void *argument, const struct view *chain, size_t count,
                          struct refusal *ret_refusal)
{
    struct client_session *session = argument;
    enum status status = member_check(session, chain, count, ret_refusal);

    session->trusted = status == STATUS_OK;
    if (status == STATUS_REFUSED) {
        session->refusal = *ret_refusal;
        session->refusals++;
    }
    return status;
}

/* --- the question and its answer --- */

static void finish(struct client_session *session, enum exit_code result)
{
    session->result = result;
    session->done = true;
}

static bool awaits_greeting(const struct client_session *session)
{
    return session->relay && !session->is_greeted;
}

static void send_question(struct client_session *session)
{
    if (session->done || session->needs_renewal || awaits_greeting(session) ||
        !session->question.size || !client_connection(session->transport)) {
        return;
    }
    if (client_send(session->transport, bytes_view(&session->question)) == STATUS_OK) {
        session->sent = true;
    }
}

static void stream_open(struct client_session *session)
{
    struct connection *connection = client_connection(session->transport);

    if (session->stream && !session->done && !session->needs_renewal && !awaits_greeting(session) &&
        connection) {
        connection_set_idle_timeout(connection, SESSION_SILENCE_MS);
        session->stream->on_open(session->stream->argument);
    }
}

static void stream_lose(struct client_session *session)
{
    if (session->stream && !session->done) {
        session->stream->on_lost(session->stream->argument);
    }
}

static void on_open(struct client *client, void *argument, const struct connection_peer *peer)
{
    struct client_session *session = argument;

    connection_set_frame_size_max(client_connection(client), FRAME_SIZE_MAX);
    if (awaits_greeting(session)) {
        return;
    }
    session->failures = session->refusals = 0;
    (void)peer;
    if (session->own_is_over) {
        session->needs_renewal = true;
        return;
    }
    send_question(session);
    stream_open(session);
}

/* True when the question goes on to another member, or to the same one later. */
static bool goes_on(struct client_session *session, const Tccp__Failure *failure)
{
    const enum wire_failure reason = wire_failure_of(failure->reason);
    const struct connection_peer *peer = connection_peer(client_connection(session->transport));

    if (reason == WIRE_FAILURE_OTHER) {
        return false;
    }
    session->saw_no_leader = true;
    /* A local socket leads to one member only. */
    if (peer->is_local || session->relay ||
        (session->kind == SESSION_ONCE && reason == WIRE_FAILURE_OUTCOME_UNKNOWN)) {
        return false;
    }
    (void)client_redirect(session->transport, failure->leader_address);
    return true;
}

static void answer_failure(struct client_session *session, const Tccp__Failure *failure)
{
    const struct refusal refusal = wire_refusal_of(failure, session->asked);
    const enum refusal_code code = refusal.code;
    const enum wire_failure reason = wire_failure_of(failure->reason);

    (void)snprintf(session->detail, sizeof session->detail, "%s", failure->detail);
    if (goes_on(session, failure)) {
        return;
    }
    if (code == REFUSAL_STALE_VERSION && session->kind == SESSION_CHANGE &&
        session->moves < MOVE_COUNT_MAX) {
        session->moves++;
        finish(session, EXIT_NOT_READY);
        return;
    }
    if (code != REFUSAL_CODE_COUNT) {
        session->said = refusal;
        session->answered = code == REFUSAL_UNKNOWN_REQUEST ? REFUSAL_NONE : code;
        finish(session, (session->keeps_refusals && session->answered != REFUSAL_NONE) ||
                                (session->waiting && code == REFUSAL_NOT_READY)
                            ? exit_code_of(code)
                            : client_refuse(session->client, session->what, &refusal));
    } else if (reason == WIRE_FAILURE_NOT_LEADER || reason == WIRE_FAILURE_NO_QUORUM) {
        finish(session,
               client_fail(
                   session->client, EXIT_NOT_READY,
                   "run it with an enrolled identity, and give --addr with the members' addresses",
                   "this member is not the leader%s%s", *failure->leader_address ? "; ask " : "",
                   failure->leader_address));
    } else {
        finish(session,
               client_fail(session->client, EXIT_FAILED,
                           "check the current state before you try again", "cannot %s: %s: %s",
                           session->what, failure->reason, failure->detail));
    }
}

static void on_frame(struct client *client, void *argument, struct view frame)
{
    struct client_session *session = argument;
    Tccp__AdminResponse *answer = (Tccp__AdminResponse *)protobuf_unpack(
        &tccp__admin_response__descriptor, frame, FRAME_SIZE_MAX);

    session->rejections = 0;
    if (!answer) {
        finish(session,
               client_fail(session->client, EXIT_FAILED, "",
                           "%s sent a response that cannot be parsed", client_address(client)));
        return;
    }
    if (session->done || answer->tag != session->tag) {
        tccp__admin_response__free_unpacked(answer, NULL);
        return;
    }
    if (answer->kind_case == TCCP__ADMIN_RESPONSE__KIND_FAILURE) {
        stream_lose(session);
        answer_failure(session, answer->failure);
        tccp__admin_response__free_unpacked(answer, NULL);
        return;
    }
    /* Only now: who does not lead must not be asked again and again without a pause. */
    client_confirm(client);
    if (session->stream) {
        session->detail[0] = '\0';
        session->stream->on_answer(session->stream->argument, answer);
        tccp__admin_response__free_unpacked(answer, NULL);
        return;
    }
    session->answer = answer;
    finish(session, EXIT_DONE);
}

static void on_relayed_frame(struct client *client, void *argument, struct view frame)
{
    struct client_session *session = argument;

    if (!awaits_greeting(session)) {
        on_frame(client, session, frame);
    } else if (session->relay->greet(session->relay, client, frame)) {
        session->is_greeted = true;
        on_open(client, session, NULL);
    }
}

static enum exit_code report_distrust(const struct client_session *session)
{
    const enum refusal_code code = session->refusal.code;
    const char *hint = refusal_hint(code);
    char renewal[DETAIL_SIZE];

    if (code == REFUSAL_CERTIFICATE_EXPIRED) {
        (void)snprintf(renewal, sizeof renewal,
                       "if this machine's clock is right, the endorsement has expired: %s",
                       refusal_hint(REFUSAL_ENDORSEMENT_EXPIRED));
        hint = renewal;
    } else if (code == REFUSAL_OLD_EPOCH) {
        hint = "if it was restored from before a rotation, it serves you again after the next one; "
               "`tccpctl status --old-epoch` shows operators the next step";
    } else if (code == REFUSAL_WRONG_PERIMETER) {
        hint = "`tccpctl config` shows the addresses and the pinned id";
    }
    return client_refuse_with(session->client, "trust the coordinator", &session->refusal, hint);
}

static void on_failure(struct client *client, void *argument, enum status reason,
                       const char *detail, bool is_final)
{
    struct client_session *session = argument;

    (void)is_final;
    if (session->needs_renewal) {
        return; /* The member closes the connection of a certificate that has expired. */
    }
    (void)snprintf(session->detail, sizeof session->detail, "%s", detail);
    session->failures++;
    session->rejections =
        reason == STATUS_UNTRUSTED && session->trusted ? session->rejections + 1 : 0;
    if (session->client->verbose) {
        client_note(session->client, "%s", detail);
    }
    stream_lose(session);
    if (session->done) {
        return;
    }
    if (session->refusals >= session->addresses.count) {
        finish(session, report_distrust(session));
    } else if (session->rejections >= ROUNDS_MAX * session->addresses.count &&
               !session->waits_for_members) {
        finish(session, client_fail(session->client, EXIT_DENIED,
                                    "if the clocks agree, run `tccpctl user enroll`",
                                    "no member accepts the identity %s: %s", session->identity.path,
                                    detail));
    } else if (session->sent && session->kind == SESSION_ONCE) {
        finish(session, client_fail(session->client, EXIT_FAILED,
                                    "check the current state before you try again",
                                    "the connection was lost before the answer came: %s", detail));
    } else if (!session->sent && session->failures >= ROUNDS_MAX * session->addresses.count &&
               !session->waiting && !session->waits_for_members) {
        finish(session,
               client_fail(
                   session->client, EXIT_NOT_READY,
                   strncmp(client_address(client), "unix:", 5) == 0
                       ? "if no member runs on this machine, run `tccpctl join`, or give the "
                         "members' addresses with --addr or TCCP_ADDR"
                       : "on a member's machine, `tccpctl cluster status` says why it does not "
                         "answer; for a closed one, run `tccpctl host status HOST`",
                   "no member can be reached: %s", detail));
    }
}

static void on_relay_failure(struct client *client, void *argument, enum status reason,
                             const char *detail, bool is_final)
{
    struct client_session *session = argument;
    const bool waits = session->sent || session->waiting || session->waits_for_members;
    const enum exit_code result =
        session->done ? EXIT_DONE
                      : session->relay->on_failure(session->relay, reason, detail, waits);

    session->is_greeted = false;
    if (result != EXIT_DONE) {
        finish(session, result);
    }
    on_failure(client, session, reason, detail, is_final);
}

static void time_is_up(struct client_session *session)
{
    if (session->waiting) {
        finish(session,
               client_fail(session->client, EXIT_TIMED_OUT, session->waiting_hint, "%s%s%s",
                           session->waiting, *session->detail ? "; last: " : "", session->detail));
    } else if (session->sent && session->kind != SESSION_READ) {
        finish(session,
               client_fail(session->client, EXIT_TIMED_OUT,
                           "check the current state before you try again",
                           "cannot %s: no answer in %u s; it may or may not have been done%s%s",
                           session->what, session_timeout_s(session),
                           *session->detail ? "; last: " : "", session->detail));
    } else if (session->saw_no_leader) {
        finish(session, client_fail(session->client, EXIT_NOT_READY,
                                    "run `tccpctl cluster status` on each member for details; for "
                                    "a closed one, add --addr relay:HOST",
                                    "the cluster has no leader%s%s", *session->detail ? ": " : "",
                                    session->detail));
    } else {
        finish(session, client_fail(session->client, EXIT_TIMED_OUT, "", "no answer in %u s%s%s",
                                    session_timeout_s(session), *session->detail ? ": " : "",
                                    session->detail));
    }
}

static void on_timeout(uv_timer_t *timer)
{
    struct client_session *session = timer->data;

    if (!session->done) {
        time_is_up(session);
    }
}

void session_restart_timeout(struct client_session *session)
{
    /* Writing to a slow reader may have taken longer than all of it. */
    uv_update_time(&session->loop);
    /* Again and again: between two questions nobody would hear of it. */
    (void)uv_timer_start(&session->timer, on_timeout, (uint64_t)session_timeout_s(session) * 1000,
                         TIMEOUT_REPEAT_MS);
}

void session_set_timeout(struct client_session *session, unsigned timeout_s)
{
    if (!session->timeout_is_fixed) {
        session->timeout_s = timeout_s;
        session_restart_timeout(session);
    }
}

unsigned session_timeout_s(const struct client_session *session)
{
    return session->timeout_s ?: session->client->timeout_s;
}

bool session_timeout_is_fixed(const struct client_session *session)
{
    return session->timeout_is_fixed;
}

void session_wait_for_members(struct client_session *session)
{
    session->waits_for_members = true;
}

void session_begin_anew(struct client_session *session)
{
    session->server_session = session->number = 0;
    session_restart_timeout(session);
}

static void on_interruption_poll(uv_timer_t *timer)
{
    struct client_session *session = timer->data;

    if (!session->done && client_is_cancelled(session->client)) {
        finish(session, client_fail(session->client, EXIT_FAILED, "", "interrupted"));
    }
}

void session_heed_interruptions(struct client_session *session, bool heeds)
{
    if (heeds) {
        (void)uv_timer_start(&session->interruption_timer, on_interruption_poll, 0,
                             INTERRUPTION_POLL_MS);
    } else {
        (void)uv_timer_stop(&session->interruption_timer);
    }
}

static enum exit_code certificate_renew(struct client_session *session);

static void run_until_done(struct client_session *session)
{
    while (!session->done) {
        enum exit_code exit_code;

        /* A renewal has a loop of its own. This one runs before each attempt, because the timeout
         * would otherwise never end for a caller who asks again whenever the renewal fails. */
        (void)uv_run(&session->loop, session->needs_renewal ? UV_RUN_NOWAIT : UV_RUN_ONCE);
        exit_code =
            session->needs_renewal && !session->done ? certificate_renew(session) : EXIT_DONE;
        if (exit_code != EXIT_DONE) {
            finish(session, exit_code);
        }
    }
}

/* --- streams --- */

enum exit_code session_stream(struct client_session *session, const char *what,
                              const struct session_stream *stream)
{
    session->what = what;
    session->tag++;
    session->kind = SESSION_READ;
    session->asked = TCCP__ADMIN_REQUEST__KIND__NOT_SET;
    session->sent = session->done = session->saw_no_leader = false;
    session->detail[0] = '\0';
    session->stream = stream;
    session->was_answered = false;
    session_restart_timeout(session);
    stream_open(session);
    run_until_done(session);
    session->stream = NULL;
    session_restart_timeout(session);
    return session->result;
}

void session_stream_send(struct client_session *session, Tccp__AdminRequest *request)
{
    struct connection *connection = client_connection(session->transport);
    OWN(bytes) struct bytes frame = {0};

    request->tag = session->tag;
    if (connection && (protobuf_pack(&request->base, FRAME_SIZE_MAX, &frame) != STATUS_OK ||
                       connection_send(connection, bytes_view(&frame)) != STATUS_OK)) {
        connection_abort(connection, STATUS_IO, "a request could not be sent");
    }
}

void session_stream_end(struct client_session *session, enum exit_code result)
{
    if (!session->done) {
        finish(session, result);
        uv_stop(&session->loop);
    }
}

struct uv_loop_s *session_loop(struct client_session *session)
{
    return &session->loop;
}

/* --- asking --- */

void session_overlap(struct client_session *session, void (*work)(void *argument), void *argument)
{
    session->overlapped = work;
    session->overlapped_argument = argument;
}

/* Sends the packed question and runs the loop until it is answered. */
static enum exit_code ask(struct client_session *session, enum session_kind kind,
                          Tccp__AdminRequest *request, Tccp__AdminResponse **ret_response)
{
    request->tag = ++session->tag;
    bytes_free(&session->question);
    CLIENT_TRY(client_check(session->client, "send a request",
                            protobuf_pack(&request->base, FRAME_SIZE_MAX, &session->question)));
    session->kind = kind;
    session->asked = request->kind_case;
    session->sent = session->done = session->saw_no_leader = false;
    session->detail[0] = '\0';
    session->answer = NULL;
    session->answered = REFUSAL_NONE;
    send_question(session);
    if (session->overlapped) {
        (void)uv_run(&session->loop, UV_RUN_NOWAIT); /* This writes the question. */
        TAKE(session->overlapped)(session->overlapped_argument);
    }
    run_until_done(session);
    bytes_free(&session->question);
    session->was_answered = session->answer || session->answered != REFUSAL_NONE;
    *ret_response = session->answer;
    return session->result;
}

/* A change needs a session that the coordinator knows: one for each run of the program. */
static enum exit_code request_id_fill(struct client_session *session, Tccp__RequestId *ret_id)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    if (session->server_session == 0) {
        /* Asked twice it opens two sessions, which does no harm. */
        CLIENT_TRY(ask(session, SESSION_READ, ADMIN_EMPTY(session_open), &response));
        if (response->kind_case != TCCP__ADMIN_RESPONSE__KIND_SESSION_OPENED ||
            response->session_opened->session == 0) {
            return client_fail(session->client, EXIT_FAILED, "",
                               "the coordinator opened no session");
        }
        session->server_session = response->session_opened->session;
        if (session->watch && session->role == ROLE_CUSTOMER) {
            session->watch->warn_of_suspicion(session->client, &session->expectation.perimeter_id,
                                              response->session_opened->rollback_suspected_at_s);
        }
    }
    ret_id->session = session->server_session;
    ret_id->number = ++session->number;
    return EXIT_DONE;
}

enum exit_code session_ask(struct client_session *session, enum session_kind kind, const char *what,
                           Tccp__AdminRequest *request, Tccp__AdminResponse **ret_response)
{
    Tccp__RequestId id = TCCP__REQUEST_ID__INIT;
    enum exit_code exit_code;
    unsigned moves;

    session->what = what;
    session->moves = 0;
    do {
        moves = session->moves;
        exit_code = EXIT_DONE;
        *ret_response = NULL;
        if (kind == SESSION_CHANGE) {
            exit_code = request_id_fill(session, &id);
            request->id = &id;
        }
        if (exit_code == EXIT_DONE) {
            exit_code = ask(session, kind, request, ret_response);
        }
        request->id = NULL;
        /* A node was renewed meanwhile, say: nothing was changed, and the same is asked anew. */
    } while (session->moves > moves);
    CLIENT_TRY(exit_code);
    if (session->trusted) {
        CLIENT_TRY(remember(session->client, &session->trust.root, &session->trust.seen));
        /* A session can last for months, and connects again without reading the files. */
        session->expectation.memory.chain = session->trust.seen.chain;
    }
    /* NOLINTNEXTLINE(clang-analyzer-core.NullDereference): only an answer gives EXIT_DONE. */
    if ((*ret_response)->kind_case != admin_request_response_kind(request)) {
        return client_fail(session->client, EXIT_FAILED, "",
                           "cannot %s: the coordinator sent an unexpected response", what);
    }
    return EXIT_DONE;
}

enum exit_code session_try(struct client_session *session, enum session_kind kind, const char *what,
                           Tccp__AdminRequest *request, Tccp__AdminResponse **ret_response)
{
    const bool kept = session_keep_refusals(session, true);
    const enum exit_code exit_code = session_ask(session, kind, what, request, ret_response);

    session->keeps_refusals = kept;
    return exit_code;
}

enum exit_code session_ask_status(struct client_session *session,
                                  Tccp__AdminResponse **ret_response)
{
    return session_ask(session, SESSION_READ, "ask for the status", ADMIN_EMPTY(status),
                       ret_response);
}

enum exit_code session_ask_if_known(struct client_session *session, const char *what,
                                    Tccp__AdminRequest *request, Tccp__AdminResponse **ret_response)
{
    const enum exit_code exit_code =
        session_try(session, SESSION_READ, what, request, ret_response);

    if (exit_code == EXIT_DONE || session_refusal(session) == REFUSAL_NONE) {
        return exit_code;
    }
    /* The first release calls an unknown request malformed. */
    return session_refusal(session) == REFUSAL_VERSION ||
                   session_refusal(session) == REFUSAL_MALFORMED
               ? EXIT_DONE
               : client_refuse(session->client, what, session_refusal_said(session));
}

enum exit_code session_require_level(struct client_session *session, const char *what,
                                     unsigned level, const char *who_needs, const char *hint)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    const struct refusal refusal =
        refusal_make(REFUSAL_LEVEL, "%s command level %u", who_needs, level);

    CLIENT_TRY(session_ask(session, SESSION_READ, what, ADMIN_EMPTY(status), &response));
    return response->status->level >= level
               ? EXIT_DONE
               : client_refuse_with(session->client, what, &refusal, hint);
}

/* --- opening and closing --- */

static enum exit_code tls_open(struct client_session *session)
{
    static const char *const alpn[] = {ALPN_ADMIN, NULL};
    const struct view chain = bytes_view(&session->identity.certificate);

    return tls_context_new(
               &(struct tls_config){
                   .role = TLS_CLIENT,
                   .chain = &chain,
                   .chain_count = 1,
                   .private_key = session->identity.key,
                   .alpn = alpn,
                   .verify = verify,
                   .verify_argument = session,
               },
               &session->tls) == STATUS_OK
               ? EXIT_DONE
               : client_fail(session->client, EXIT_FAILED, "run `tccpctl user enroll`",
                             "the certificate of %s does not match its key",
                             session->identity.path);
}

static enum exit_code connect_start(struct client_session *session)
{
    enum status status;

    if (session->identity.key) {
        CLIENT_TRY(tls_open(session));
    }
    status = client_open(
        &(struct client_config){
            .loop = &session->loop,
            .addresses = session->addresses.items,
            .address_count = session->addresses.count,
            .tls = session->tls,
            .election_ms = ELECTION_MS,
            .rival_ms = RIVAL_MS,
            .callbacks = {on_open, on_frame, on_failure},
            .argument = session,
        },
        &session->transport);

    return client_check(session->client, "connect", status);
}

static bool addresses_copy(const struct address_list *list, struct address_list *ret_copy)
{
    size_t used = 0;

    for (size_t i = 0; i < list->count; i++) {
        const size_t size = strlen(list->items[i]) + 1;

        if (size > sizeof ret_copy->text - used) {
            return false;
        }
        ret_copy->items[ret_copy->count++] = memcpy(ret_copy->text + used, list->items[i], size);
        used += size;
    }
    return true;
}

static enum exit_code session_start(struct client_session *session,
                                    const struct address_list *addresses)
{
    if (session->relay) {
        session->addresses.count = session->relay->address_count;
        return session->relay->start(
            session->relay, &session->loop,
            &(struct client_callbacks){on_open, on_relayed_frame, on_relay_failure, NULL}, session,
            &session->transport);
    }
    if (!addresses_copy(addresses, &session->addresses)) {
        return client_fail_status(session->client, "connect", STATUS_TOO_LARGE);
    }
    if (session->identity.key) {
        CLIENT_TRY(remember_load(session->client, &session->anchor, &session->expectation));
        if (session->accepts_old_epoch) {
            session->expectation.memory.epoch = 0;
        }
    } else if (address_list_needs_identity(addresses)) {
        return client_fail_usage(session->client, "no identity is given");
    }
    return connect_start(session);
}

bool address_list_needs_identity(const struct address_list *addresses)
{
    for (size_t i = 0; i < addresses->count; i++) {
        if (strncmp(addresses->items[i], "unix:", 5) != 0) {
            return true;
        }
    }
    return false;
}

enum exit_code session_open_with(const struct client_context *client, struct session_config *config,
                                 const struct rollback_watch *watch,
                                 struct client_session **ret_session)
{
    OWN(client_session) struct client_session *session = calloc(1, sizeof *session);

    if (!session || uv_loop_init(&session->loop) != 0) {
        free(TAKE(session));
        identity_free(&config->identity);
        if (config->relay) {
            config->relay->close(config->relay);
        }
        (void)client_fail_status(client, "start", STATUS_NO_MEMORY);
        return EXIT_FAILED;
    }
    session->client = client;
    session->watch = watch;
    session->relay = TAKE(config->relay);
    session->identity = TAKE(config->identity);
    session->anchor = config->anchor;
    session->waits_for_members = config->waits_for_members;
    session->timeout_is_fixed = config->timeout_is_fixed;
    session->accepts_old_epoch = config->accepts_old_epoch;
    (void)uv_timer_init(&session->loop, &session->timer);
    (void)uv_timer_init(&session->loop, &session->interruption_timer);
    session->timer.data = session->interruption_timer.data = session;
    CLIENT_TRY(session_start(session, &config->addresses));
    session_restart_timeout(session);
    *ret_session = TAKE(session);
    return EXIT_DONE;
}

/* This comes last, so that the remembered head covers what the command has done. The command's
 * result is decided by now, so a failure is not reported. */
static void head_check(struct client_session *session)
{
    const struct client_context *client = session->client;
    struct client_failure ignored;
    struct client_context silent = *client;

    silent.failure = &ignored;
    session->timeout_s = HEAD_TIMEOUT_S;
    session->client = &silent;
    session->overlapped = NULL;
    session_set_waiting(session, NULL, NULL);
    session_restart_timeout(session);
    session->watch->check_head(&session->expectation.perimeter_id, session);
    session->client = client;
}

void client_session_close(struct client_session *session)
{
    if (session->watch && session->role == ROLE_CUSTOMER && session->was_answered) {
        head_check(session);
    }
    session->done = true;
    uv_close((uv_handle_t *)&session->timer, NULL);
    uv_close((uv_handle_t *)&session->interruption_timer, NULL);
    if (session->transport) {
        client_close(session->transport);
    }
    (void)uv_run(&session->loop, UV_RUN_DEFAULT);
    (void)uv_loop_close(&session->loop);
    tls_context_release(session->tls);
    if (session->relay) {
        session->relay->close(session->relay);
    }
    identity_free(&session->identity);
    bytes_free(&session->question);
    free(session);
}

/* --- certificates --- */

enum exit_code session_enroll(struct client_session *session, const char *what,
                              struct bytes *ret_der, struct certificate *ret_certificate)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    struct refusal refusal = {0};
    struct view der;
    enum status status;

    CLIENT_TRY(session_ask(session, SESSION_READ, what, ADMIN_EMPTY(enroll), &response));
    if (!session->trusted) {
        return client_fail(session->client, EXIT_UNTRUSTED, "", "the coordinator was not verified");
    }
    der = protobuf_view(response->enrolled->certificate);
    status = identity_check_certificate(&session->identity, &session->trust, der, ret_certificate,
                                        &refusal);
    if (status == STATUS_OK) {
        status = bytes_copy(der, ret_der);
    }
    return client_check_either(session->client, "accept the certificate that was issued", status,
                               &refusal);
}

/* Enrolls on a second connection. That borrows the key, so nobody types a passphrase twice. */
static enum exit_code certificate_fetch(const struct client_session *session, struct bytes *ret_der)
{
    OWN(client_session) struct client_session *bare = NULL;
    struct certificate certificate;
    struct session_config config = {
        .addresses = session->addresses,
        .anchor = session->anchor,
        .identity = session->identity,
        .waits_for_members = session->waits_for_members,
    };

    config.identity.borrows_key = true;
    config.identity.certificate = (struct bytes){0};
    CLIENT_TRY(identity_make_bare(session->client, &config.identity));
    CLIENT_TRY(session_open_with(session->client, &config, NULL, &bare));
    bare->expectation = session->expectation;
    session_set_timeout(bare, session->timeout_s);
    return session_enroll(bare, "renew the expired certificate", ret_der, &certificate);
}

/* A user's certificate expires with each endorsement. The question that is out has not been sent on
 * this connection, and goes on with the new certificate. */
static enum exit_code certificate_renew(struct client_session *session)
{
    struct bytes der = {0};

    CLIENT_TRY(certificate_fetch(session, &der));
    if (session->client->verbose) {
        client_note(session->client, "renewed the certificate of %s", session->identity.path);
    }
    identity_renew_certificate(session->client, &session->identity, der);
    client_close(TAKE(session->transport));
    tls_context_release(TAKE(session->tls));
    session->needs_renewal = false;
    return connect_start(session);
}
