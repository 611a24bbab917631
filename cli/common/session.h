/*
 * Asking the coordinator: finds the leader among the members, verifies it against the pinned
 * perimeter id, asks, and asks again where that is safe (docs/internals/protocol.md, section 1;
 * request ids in proto/admin.proto). Blocks, for as long as --timeout says. Failures are reported.
 */
#ifndef TCCP_CLI_SESSION_H
#define TCCP_CLI_SESSION_H

#include "cli/common/identity.h"
#include "cli/common/request.h"

#include "lib/perimeter/bundle.h"

#include "proto/admin.pb-c.h"

struct cli_session;

/* `bare`: see identity_load(). Over a unix socket there is neither identity nor verification: the
 * socket belongs to the member's own machine. */
enum exit_code cli_session_open(const struct cli *cli, bool bare, struct cli_session **ret_session);
/* The same with this address in place of --addr. It must outlive the session. */
enum exit_code cli_session_open_at(const struct cli *cli, const char *address,
                                   struct cli_session **ret_session);
/* A session with a closed member's local socket, as with --addr relay:HOST. */
enum exit_code cli_session_open_relay(const struct cli *cli, const char *host,
                                      const struct private_key *key,
                                      struct cli_session **ret_session);
void cli_session_close(struct cli_session *session);
DEFINE_OWN_POINTER(cli_session, cli_session_close)

enum session_kind {
    SESSION_READ,   /* changes nothing: asked as often as it takes */
    SESSION_CHANGE, /* gets a request id: asked again with the same one, done once */
    SESSION_ONCE,   /* changes something and has no request id: not asked again once it was sent */
};

/*
 * `what`: "list the nodes". `request` comes from ADMIN_REQUEST(); its tag and id are filled in
 * here. After success, the response is of the kind that admin_request_response_kind() names. The
 * caller frees it in either case, with OWN(admin_response).
 */
enum exit_code session_ask(struct cli_session *session, enum session_kind kind, const char *what,
                           Tccp__AdminRequest *request, Tccp__AdminResponse **ret_response);
static inline void admin_response_cleanup(Tccp__AdminResponse **response)
{
    tccp__admin_response__free_unpacked(*response, NULL);
}

/*
 * What is waited for from now on, in many questions: where --timeout is over before the end, this
 * is said, and EXIT_TIMED_OUT is the result. For what goes on without the caller. That something
 * is not ready is not reported meanwhile: the result is EXIT_NOT_READY. The text, in which the
 * caller may write meanwhile, and the hint are the caller's; NULL: nothing any more.
 */
void session_set_waiting(struct cli_session *session, const char *message, const char *hint);

/* What is refused from now on is not reported: the caller has session_refusal(), and says it in his
 * own way. Returns the previous setting. */
bool session_keep_refusals(struct cli_session *session, bool keeps);

/* Why the last question was refused; REFUSAL_NONE where it was not, or where nobody knows whether
 * it was carried out. */
enum refusal_code session_refusal(const struct cli_session *session);
/* With its detail, where there is one. */
const struct refusal *session_refusal_said(const struct cli_session *session);

/* The time that cli->timeout_s says now begins anew. */
void session_restart_timeout(struct cli_session *session);

/* The same after long work, during which the coordinator may have forgotten the session of changes.
 */
void session_begin_anew(struct cli_session *session);

/* For who holds signals back (interruptions_hold()): one that waits ends each question as a
 * failure. */
void session_heed_interruptions(struct cli_session *session, bool heeds);

/* The next session_ask() calls work() once, while the coordinator prepares its answer. */
void session_overlap(struct cli_session *session, void (*work)(void *argument), void *argument);

/* Fails with "cannot WHAT: ... WHO_NEEDS command level N" if the perimeter is below that level. */
enum exit_code session_require_level(struct cli_session *session, const char *what, unsigned level,
                                     const char *who_needs, const char *hint);

/* Opens a session, calls session_ask() and closes the session. */
enum exit_code ask_once(const struct cli *cli, enum session_kind kind, const char *what,
                        Tccp__AdminRequest *request, Tccp__AdminResponse **ret_response);

/* The same for a SESSION_CHANGE that is answered with Done, which is then printed. */
enum exit_code change_once(const struct cli *cli, const char *what, Tccp__AdminRequest *request);

/* --- many requests and answers at once, through changes of leader --- */

struct session_stream {
    /* A connection is open, perhaps to the leader; nothing that was sent before counts. */
    void (*on_open)(void *argument);
    /* Never a Failure: that leads to another member, or is reported and ends the stream. */
    void (*on_answer)(void *argument, const Tccp__AdminResponse *answer);
    /* The connection is no more. Also one on which nothing came for SESSION_SILENCE_MS. */
    void (*on_lost)(void *argument);
    void *argument;
};
enum { SESSION_SILENCE_MS = 6000 };

/* Runs session_loop() until session_stream_end(), a failure, or --timeout. */
enum exit_code session_stream(struct cli_session *session, const char *what,
                              const struct session_stream *stream);
/* Nothing is sent while there is no connection. */
void session_stream_send(struct cli_session *session, Tccp__AdminRequest *request);
void session_stream_end(struct cli_session *session, enum exit_code result);
struct uv_loop_s *session_loop(struct cli_session *session);

/* How the coordinator was verified; NULL over a unix socket. Valid after a successful question. */
const struct cluster_trust *session_trust(const struct cli_session *session);
const struct identity *session_identity(const struct cli_session *session);
/* The key id of the caller; zeroes over a unix socket. */
struct digest session_caller(const struct cli_session *session);
/* Whether the caller's certificate is an operator's or an auditor's. Valid like session_trust(). */
bool session_is_staff(const struct cli_session *session);

/* In a bare session: asks for a certificate for the identity's key, and verifies it. Other sessions
 * do that by themselves when they find that their certificate has expired. */
enum exit_code session_enroll(struct cli_session *session, const char *what, struct bytes *ret_der,
                              struct certificate *ret_certificate);

#endif
