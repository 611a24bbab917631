/*
 * A session with the coordinator (docs/internals/protocol.md, section 1). It finds the leader and
 * follows elections. Calls block until they are answered or the timeout ends.
 *
 * Invariants:
 * - Nothing is sent over the network before the member is verified against the trust anchor.
 * - A change is carried out at most once, however often it is sent.
 */
#ifndef TCCP_CLIENT_SESSION_H
#define TCCP_CLIENT_SESSION_H

#include "lib/client/base/identity.h"
#include "lib/client/base/remember.h"
#include "lib/client/base/request.h"
#include "lib/perimeter/bundle.h"

#include "proto/admin.pb-c.h"

struct client_session;

struct client;
struct client_callbacks;
struct uv_loop_s;

enum { ADDRESS_COUNT_MAX = 16 };

struct address_list {
    char text[4096]; /* The items may point into it. */
    size_t count;
    const char *items[ADDRESS_COUNT_MAX];
};
/* Whether any of them is a network address. */
bool address_list_needs_identity(const struct address_list *addresses);

/* Another route to one member's local socket. It authenticates the connection itself. */
struct session_relay {
    size_t address_count;
    enum exit_code (*start)(struct session_relay *relay, struct uv_loop_s *loop,
                            const struct client_callbacks *callbacks, void *argument,
                            struct client **ret_transport);
    /* Handles a connection's first frame, and returns whether requests may follow. */
    bool (*greet)(struct session_relay *relay, struct client *transport, struct view frame);
    /* Returns EXIT_DONE if the connection is worth another try. */
    enum exit_code (*on_failure)(struct session_relay *relay, enum status reason,
                                 const char *detail, bool waits);
    void (*close)(struct session_relay *relay);
};

struct session_config {
    struct address_list addresses;
    struct session_relay *relay; /* replaces the addresses */
    /* A unix socket or a relay needs neither of these. */
    struct trust_anchor anchor;
    struct identity identity;
    bool waits_for_members; /* Unreachable members are tried until the timeout ends. */
    bool timeout_is_fixed;  /* The user chose it, so long work does not extend it. */
    /* The session also trusts an epoch before the remembered one, which stays remembered. That
     * seed may have leaked, so such a session must carry no secret. */
    bool accepts_old_epoch;
};

/* Takes over the identity and the relay, even if it fails. `client` must outlive the session. */
enum exit_code client_session_open(const struct client_context *client,
                                   struct session_config *config,
                                   struct client_session **ret_session);
/* What a customer's session does about rollbacks of the coordinator (rollback_memory.c). */
struct rollback_watch {
    void (*warn_of_suspicion)(const struct client_context *client,
                              const struct digest *perimeter_id, uint64_t suspected_at_s);
    void (*check_head)(const struct digest *perimeter_id, struct client_session *session);
};
/* The same with a chosen watch. tccp-share is no customer, so it passes NULL, and does not link the
 * verifier of the audit log. */
enum exit_code session_open_with(const struct client_context *client, struct session_config *config,
                                 const struct rollback_watch *watch,
                                 struct client_session **ret_session);
void client_session_close(struct client_session *session);
DEFINE_OWN_POINTER(client_session, client_session_close)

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
enum exit_code session_ask(struct client_session *session, enum session_kind kind, const char *what,
                           Tccp__AdminRequest *request, Tccp__AdminResponse **ret_response);
static inline void admin_response_cleanup(Tccp__AdminResponse **response)
{
    tccp__admin_response__free_unpacked(*response, NULL);
}

/* As session_ask(), but a refusal is not reported: see session_refusal(). */
enum exit_code session_try(struct client_session *session, enum session_kind kind, const char *what,
                           Tccp__AdminRequest *request, Tccp__AdminResponse **ret_response);
/* Any member answers this. */
enum exit_code session_ask_status(struct client_session *session,
                                  Tccp__AdminResponse **ret_response);

/* As session_ask() for SESSION_READ, but a member of a release that does not know the request is no
 * failure: *ret_response then stays as it is. */
enum exit_code session_ask_if_known(struct client_session *session, const char *what,
                                    Tccp__AdminRequest *request,
                                    Tccp__AdminResponse **ret_response);

/*
 * What is waited for from now on, in many questions: where the timeout is over before the end, this
 * is said, and EXIT_TIMED_OUT is the result. For what goes on without the caller. That something
 * is not ready is not reported meanwhile: the result is EXIT_NOT_READY. The text, in which the
 * caller may write meanwhile, and the hint are the caller's; NULL: nothing any more.
 */
void session_set_waiting(struct client_session *session, const char *message, const char *hint);

/* What is refused from now on is not reported: the caller has session_refusal(), and says it in his
 * own way. Returns the previous setting. */
bool session_keep_refusals(struct client_session *session, bool keeps);

/* Why the last question was refused; REFUSAL_NONE where it was not, or where nobody knows whether
 * it was carried out. */
enum refusal_code session_refusal(const struct client_session *session);
/* With its detail, where there is one. */
const struct refusal *session_refusal_said(const struct client_session *session);

/* Turns on `waits_for_members`, for work that must not be left half done. */
void session_wait_for_members(struct client_session *session);

/* Starts the timeout again. */
void session_restart_timeout(struct client_session *session);

/* Replaces the context's timeout, unless that is fixed, and restarts it. 0 undoes this. */
void session_set_timeout(struct client_session *session, unsigned timeout_s);
unsigned session_timeout_s(const struct client_session *session);
bool session_timeout_is_fixed(const struct client_session *session);

/* Restarts the timeout after long work, during which the coordinator may have forgotten the session
 * of changes.
 */
void session_begin_anew(struct client_session *session);

/* Whether requests fail as soon as the listener cancels. Clean-up work turns this off. */
void session_heed_interruptions(struct client_session *session, bool heeds);

/* The next session_ask() calls work() once, while the coordinator prepares its answer. */
void session_overlap(struct client_session *session, void (*work)(void *argument), void *argument);

/* Fails with "cannot WHAT: ... WHO_NEEDS command level N" if the perimeter is below that level. */
enum exit_code session_require_level(struct client_session *session, const char *what,
                                     unsigned level, const char *who_needs, const char *hint);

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

/* Runs session_loop() until session_stream_end(), a failure, or the timeout. */
enum exit_code session_stream(struct client_session *session, const char *what,
                              const struct session_stream *stream);
/* Nothing is sent while there is no connection. */
void session_stream_send(struct client_session *session, Tccp__AdminRequest *request);
void session_stream_end(struct client_session *session, enum exit_code result);
struct uv_loop_s *session_loop(struct client_session *session);

/* What the session was opened with. */
const struct client_context *session_context(const struct client_session *session);
const struct trust_anchor *session_anchor(const struct client_session *session);

/* How the coordinator was verified; NULL over a unix socket. Valid after a successful question. */
const struct cluster_trust *session_trust(const struct client_session *session);
const struct identity *session_identity(const struct client_session *session);
/* The key id of the caller; zeroes over a unix socket. */
struct digest session_caller(const struct client_session *session);
/* Whether the caller's certificate is an operator's or an auditor's. Valid like session_trust(). */
bool session_is_staff(const struct client_session *session);

/* In a bare session: asks for a certificate for the identity's key, and verifies it. Other sessions
 * do that by themselves when they find that their certificate has expired. */
enum exit_code session_enroll(struct client_session *session, const char *what,
                              struct bytes *ret_der, struct certificate *ret_certificate);

#endif
