/* Inside the admin server: one request on its way to its answer. */
#ifndef TCCP_TCD_ADMIN_CALL_H
#define TCCP_TCD_ADMIN_CALL_H

#include "tcd/admin/admin_requests.h"
#include "tcd/admin/admin_server.h"
#include "tcd/admin/authorize.h"
#include "tcd/nodes/console_relay.h"
#include "tcd/nodes/shares.h"
#include "tcd/reconcile/share/share_waits.h"

#include "proto/admin.pb-c.h"

struct admin_session {
    struct api_session api; /* first */
    const struct admin *admin;
    /* Delivers the answer and ends the call. */
    void (*answer)(struct admin_call *call, Tccp__AdminResponse *response);
    struct connection *connection; /* held by the session and by each call */
    unsigned references;           /* itself while it is open, and its calls */
    bool open;
    size_t calls_size; /* that its calls may take of our memory */
    bool paused;       /* it is too much: nothing is read until one ends */
    struct shares *users;
    struct share *share;          /* of its key; NULL: no user's */
    bool is_surplus;              /* a user whose key has as many connections as it may */
    struct timer *stranger_timer; /* of who has no place here, or comes to enroll; else NULL */
    enum caller caller;
    struct digest key_id; /* of the caller's key; zero on the local socket */
    struct bytes spki;    /* likewise; empty */
    char address[64];
    struct console_user console;
    uint64_t console_tag; /* of its last request about a console, which all frames to it bear */
    struct share_watch share_watch;
    bool attends_shares; /* It has joined the reconciler's share_services. */
};

struct admin_call {
    struct admin_session *session;
    Tccp__AdminRequest *request;
    size_t size;              /* that it may take: itself and its answer */
    struct digest changed_vm; /* The reconciler visits it after the commit. Zeroes mean none. */
};

/* Each of these answers the call and frees it: exactly one of them ends every call. The type
 * of the reply selects the kind of the AdminResponse, so no two kinds may have the same type. */
void admin_answer(struct admin_call *call, const ProtobufCMessage *reply);
void admin_refuse(struct admin_call *call, const struct refusal *refusal);
PRINTF_LIKE(3, 4)
void admin_refuse_with(struct admin_call *call, enum refusal_code code, const char *format, ...);
void admin_fail(struct admin_call *call, enum status status);
/* The refusal is read only if the status is STATUS_REFUSED. */
void admin_refuse_or_fail(struct admin_call *call, enum status status,
                          const struct refusal *refusal);
/* Without an answer: for a frame that was passed on. */
void admin_end(struct admin_call *call);
/* Turns a command into an answer: proposes it as the caller's, and answers Done, SessionOpened or a
 * failure. */
void admin_propose(struct admin_call *call, struct command *command);

#endif
