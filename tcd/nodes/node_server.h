/*
 * Nodes and joining members: their connections, registrations and renewals
 * (docs/internals/protocol.md, section 3).
 *
 * The decisions are made in lib/protocol and tcd/core; here each connection has a session that
 * brings one step's result to the next: worker threads check, the TPM quotes, the replica commits.
 * A session has one thing under way at a time; a peer that speaks out of turn is refused.
 */
#ifndef TCCP_TCD_NODE_SERVER_H
#define TCCP_TCD_NODE_SERVER_H

#include "lib/daemon/worker.h"
#include "lib/protocol/cluster/measures.h"
#include "lib/protocol/disk/storage_space.h"
#include "tcd/keys/keyring.h"
#include "tcd/keys/quoter.h"
#include "tcd/nodes/api_session.h"
#include "tcd/nodes/console_relay.h"
#include "tcd/nodes/evidence_tap.h"
#include "tcd/nodes/leases.h"
#include "tcd/nodes/node_link.h"
#include "tcd/nodes/refusals.h"
#include "tcd/nodes/staged_verdicts.h"
#include "tcd/state/consensus.h"

struct node_server;
struct pcr_bank;

/* What these point to has to outlive the server's sessions. */
struct node_server_config {
    const struct consensus *consensus;
    const struct keyring *keyring;
    struct quoter *quoter;
    struct worker *verifiers;
    struct leases *leases;
    struct refusals *refusals;
    struct staged_verdicts *staged_verdicts;
    struct evidence_tap *evidence_tap;
};

/* All that the server knows about VMs. */
struct node_vm_callbacks {
    /* A message from a live registration, of a kind that the server does not handle itself. False:
     * the kind is not about VMs either, and the node is refused. */
    bool (*on_message)(void *argument, const struct node *node, Tccp__NodeMessageKind kind,
                       struct view payload);
    /* The node has resumed its registration on a new connection. */
    void (*on_resumed)(void *argument, const struct node *node);
    /* Does a quarantined or revoked node still have to be told something about its VMs? Its
     * connection is kept until it does not. */
    bool (*needs_connection)(void *argument, uint64_t registration_id);
    void *argument;
};

WARN_UNUSED enum status node_server_new(const struct node_server_config *config,
                                        struct node_server **ret_server);
/* Valid as long as the server. */
struct node_link node_server_link(struct node_server *server);
/* Before the first session. These two parts send through the link, so they are made after the
 * server. */
void node_server_attach(struct node_server *server, struct node_vm_callbacks vms,
                        struct console_relay *console_relay);
/* After the API's connections and the workers were closed. */
void node_server_free(struct node_server *server);

/* A session for a connection whose application protocol is ALPN_NODE; NULL when memory runs out. */
struct api_session *node_session_new(struct node_server *server, struct connection *connection,
                                     const struct connection_peer *peer);

/* The leadership was won or lost: a member that does not lead sends its sessions to the one that
 * does. */
void node_server_leadership(struct node_server *server, bool leads);
/* A command was applied: what the sessions have to know of it. */
void node_server_applied(struct node_server *server, const struct command *command,
                         const struct outcome *outcome);
/* Every few hundred milliseconds, on every member: ends the connections of those who did not
 * register in time, whatever they sent meanwhile. now_ms: time_boot_ms(). */
void node_server_expire(struct node_server *server, uint64_t now_ms);
/* Every few hundred milliseconds, on the leader: renewals that are due. now_ms: time_boot_ms(). */
void node_server_tick(struct node_server *server, uint64_t now_ms);

/* Has the node of this registration a connection to this member? */
bool node_server_reaches(const struct node_server *server, uint64_t registration_id);
/* The PCRs in the last evidence that was accepted on that connection; NULL if there is no
 * connection. */
const struct pcr_bank *node_server_quoted_pcrs(const struct node_server *server,
                                               uint64_t registration_id);
/* The free space that was last reported on that connection; zeroes if there is none. */
struct storage_space node_server_space(const struct node_server *server, uint64_t registration_id);

/* Sets the measures that only this server knows. */
void node_server_measure(const struct node_server *server, struct measures *measures);

#endif
