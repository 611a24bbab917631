/*
 * Runs on the leader, and passes the work that the state has pending (tcd/core/vm/pending.h) to the
 * parts that do it.
 *
 * Invariants:
 * - Everything that the parts keep can be lost. A new leader starts without it, and continues from
 *   the replicated state and the nodes' reports.
 * - A part's state is private to its source file. A part reaches only the state of the parts that
 *   its constructor is given, through their headers, and never sees struct reconciler.
 */
#ifndef TCCP_TCD_RECONCILER_H
#define TCCP_TCD_RECONCILER_H

#include "tcd/keys/keyring.h"
#include "tcd/nodes/leases.h"
#include "tcd/nodes/node_server.h"
#include "tcd/reconcile/image/store_logins.h"
#include "tcd/state/consensus.h"

/* All that the reconciler depends on. What these point to has to outlive it. */
struct reconciler_config {
    const struct consensus *consensus; /* reads the registry, and proposes */
    const struct keyring *keyring;     /* signs, and opens tickets */
    struct node_link nodes;            /* sends */
    const struct leases *leases;
    struct token_issuer *tokens; /* receives the token requests among the messages of nodes */
    struct store_logins store_logins;
    uint64_t (*now_ms)(void); /* time_boot_ms() */
};

/* Request handlers call the parts directly. Each part depends only on earlier ones. */
struct reconciler {
    struct reconcile_context *context;
    struct share_services *services;
    struct share_waits *waits;
    struct share_relay *relay;
    struct key_release *keys;
    struct launch_proofs *proofs;
    struct fencing *fencing;
    struct unknown_vms *unknown;
    struct listed_copies *copies;
    struct rollback_claims *claims;
    struct vm_search *search;
    struct copy_requests *copy_requests;
    struct disk_listings *listings;
    struct disk_search *disk_search;
    struct image_searches *images;
    struct download_waits *downloads;
    struct found_labels *labels;
    struct export_jobs *exports;
    struct snapshot_jobs *snapshots;
    struct backup_jobs *backups;
    struct disk_cleanup *cleanup;
    struct checkpoints *checkpoints;
    struct host_reports *hosts;
    struct placer *placer;
    struct migrations *migrations;
    struct grants *grants;
    struct guest_control *guests;
    struct health_checks *health;
    struct token_issuer *tokens; /* not owned */
};

/* Running out of memory aborts. */
struct reconciler *reconciler_new(const struct reconciler_config *config);
void reconciler_free(struct reconciler *reconciler);
/* For node_server_attach(). */
struct node_vm_callbacks reconciler_callbacks(struct reconciler *reconciler);

/* Proposes or sends what is pending. The leader calls it every few hundred milliseconds. */
void reconciler_tick(struct reconciler *reconciler, uint64_t now_ms);
/* The same for one VM, at once, after a decision about it was committed. */
void reconciler_visit(struct reconciler *reconciler, const struct digest *vm_id);
/* Called for each command that is applied while this member is Raft's leader. */
void reconciler_applied(struct reconciler *reconciler, const struct command *command,
                        const struct outcome *outcome);
/* Forgets everything, because this member has gained or lost the leadership. */
void reconciler_reset(struct reconciler *reconciler, uint64_t now_ms);

#endif
