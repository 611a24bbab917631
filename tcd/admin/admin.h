/*
 * What the handlers of requests work with. They report on most parts of a member, but can change
 * only those that are not const here.
 *
 * Invariants:
 * - tcd/server fills this in once, before it opens a port, and keeps it until the last call has
 *   ended. That may be after the call's connection was closed.
 * - A request on the local socket can arrive before the member runs. The keyring and the log may
 *   then be empty; a handler that has seen consensus_leads() finds both.
 */
#ifndef TCCP_TCD_ADMIN_H
#define TCCP_TCD_ADMIN_H

#include "tcd/audit/audit_log.h"
#include "tcd/keys/keyring.h"
#include "tcd/keys/quoter.h"
#include "tcd/members/leadership.h"
#include "tcd/members/levels.h"
#include "tcd/nodes/node_server.h"
#include "tcd/reconcile/reconciler.h"

struct admin_call;

/* How far this member is on its way into the coordinator. */
struct own_status {
    const char *phase;
    const char *rejoin_reason; /* NULL unless it has to join again */
    bool is_seed_locked;       /* that reason is only the boot or the TPM */
};

struct admin {
    struct uv_loop_s *loop;
    const char *member; /* this member's name */
    struct digest perimeter_id;
    bool memory_is_locked;
    struct store_logins store_logins;
    struct view image_store_ca;

    const struct consensus *consensus;
    const struct activity *activity;
    const struct keyring *keyring;
    struct quoter *quoter;
    struct audit_log *audit;

    const struct peers *peers;
    struct leadership *leadership;
    struct levels *levels;

    const struct node_server *node_server;
    const struct leases *leases;
    const struct refusals *refusals;
    const struct staged_verdicts *staged_verdicts;
    struct evidence_tap *evidence_tap;
    struct console_relay *console_relay;
    struct token_issuer *tokens;
    struct reconciler *reconciler;
    struct backups *backups;
    struct admin_slices *slices;

    /* Passes an authorized call to its handler (admin_requests.h). tcd/server does that, because it
     * handles the requests that found or recover a cluster itself. */
    void (*dispatch)(struct admin_call *call);
    struct own_status (*own_status)(void *argument);
    void *argument; /* for own_status(), and for the handlers in tcd/server */
};

static inline const struct registry *admin_registry(const struct admin *admin)
{
    return consensus_registry(admin->consensus);
}

#endif
