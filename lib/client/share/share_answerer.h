/*
 * Answers nodes that wait for a customer's key share (docs/internals/share-protocol.md). It is the
 * I/O around lib/protocol/share/share_verifier.h, for tccp-share, tccpctl and tccp-ec2. Invariants:
 *
 * - A release is in the log, and on the disk, before it is sent.
 * - The pin in the state directory binds every program that answers.
 * - A pin on another machine is not known here. So unless the user has asked for the answer, only a
 *   machine with a pin, or with the key of the VM's service, answers.
 * - No manifest and no policy change is accepted that is older than one seen before.
 */
#ifndef TCCP_CLIENT_SHARE_ANSWERER_H
#define TCCP_CLIENT_SHARE_ANSWERER_H

#include "lib/client/session/session.h"

enum share_mandate {
    SHARE_UNASKED, /* The program is only waiting for the VM. */
    SHARE_ASKED,   /* The user has started it in order to answer. */
};

/* It may serve several sessions with one perimeter, one at a time. Creating it does no I/O. If the
 * context is verbose, each release and each new denial is a note. */
struct share_answerer;
enum exit_code share_answerer_new(const struct client_context *client, enum share_mandate mandate,
                                  struct share_answerer **ret_answerer);
void share_answerer_free(struct share_answerer *answerer);
DEFINE_OWN_POINTER(share_answerer, share_answerer_free)

struct share_outcome {
    unsigned released_count, denied_count; /* of VMs */
    unsigned deferred_count;               /* of VMs that are left to their service */
    struct refusal denial;                 /* the last one, or REFUSAL_NONE */
};

/*
 * Answers the next waiting node, with one quote for all its VMs. The key of the session's identity
 * is the service's or an administrator's. Unless `vm` is NULL, only that VM is answered. The leader
 * may hold the question for `wait_ms` if nothing waits.
 *
 * A denial is not a failure: it goes to the log, to the leader and to *ret_outcome. Neither is a
 * node that goes away during the exchange. The session's timeout is not restarted. Callers repeat
 * the step, with a pause if nothing was released.
 */
enum exit_code share_answerer_step(struct share_answerer *answerer, struct client_session *session,
                                   const struct digest *vm, unsigned wait_ms,
                                   struct share_outcome *ret_outcome);

#endif
