/*
 * Lets a command answer for the key share of the one VM that it is waiting for.
 *
 * Invariant: the coordinator's status only says when to try. Whether a node gets the share is
 * decided in lib/client/share/share_answerer.h, exactly as for tccp-share.
 */
#ifndef TCCP_CLIENT_VM_SHARE_H
#define TCCP_CLIENT_VM_SHARE_H

#include "lib/client/share/share_answerer.h"

/* It starts as zeroes, and serves one VM. */
struct share_turn {
    struct share_answerer *answerer;
    struct phrase announced; /* to a caller who cannot answer */
    unsigned released_count;
    struct refusal denial; /* this program's last one, unless it has released the share since */
};
void share_turn_free(struct share_turn *turn);
DEFINE_OWN_VALUE(share_turn, share_turn_free)

static inline bool vm_waits_for_share(const Tccp__VmStatus *vm)
{
    return vm->share_waits_since_s != 0;
}

/* If a node is waiting for the VM's share, an administrator of the VM answers once, and anybody
 * else is told who is awaited. A denial is reported as a warning, and is no failure. */
enum exit_code share_turn_take(struct share_turn *turn, struct client_session *session,
                               const Tccp__VmStatus *vm);

/* Tells the owner of a new VM with a share whether its service is connected. */
enum exit_code share_service_report(struct client_session *session, const struct digest *vm);

#endif
