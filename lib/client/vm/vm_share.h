/*
 * Lets a command answer for the key share of the one VM that it is waiting for.
 *
 * Invariant: the coordinator's status only says when to try. Whether a node gets the share is
 * decided in lib/client/share/share_answerer.h, exactly as for tccp-share.
 */
#ifndef TCCP_CLIENT_VM_SHARE_H
#define TCCP_CLIENT_VM_SHARE_H

#include "lib/client/share/share_answerer.h"

/* It serves one VM. All but the mandate start as zeroes. */
struct share_turn {
    enum share_mandate mandate;
    struct phrase advice; /* It is set while the VM is left to its service. */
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

/* If a node is waiting for the VM's share, an administrator of the VM answers once, as far as the
 * mandate allows. Anybody else is told who is awaited. A denial is a warning, and no failure. */
enum exit_code share_turn_take(struct share_turn *turn, struct client_session *session,
                               const Tccp__VmStatus *vm);

static inline bool share_turn_has_deferred(const struct share_turn *turn)
{
    return *turn->advice.text != '\0';
}

/* The hint for a wait that has timed out: how to end a denial or a deferral, if there is one. */
const char *share_turn_hint(const struct share_turn *turn, const char *otherwise);

/* Tells the owner of a new VM with a share whether its service is connected. */
enum exit_code share_service_report(struct client_session *session, const struct digest *vm);

#endif
