/*
 * Drives live migrations: the tickets for both sides, their reports and the decision
 * (docs/internals/protocol.md, section 5).
 *
 * Invariants:
 * - Tickets and decisions are made from the replicated state alone, so both sides and the next
 *   leader see the same. A decision is thus sent only after its commit.
 * - The destination gets its ticket only after the order with the VM's key.
 * - A side's report is proposed only if it is signed by the registration that the ticket names.
 * - A timeout can abort a migration, but never complete one. It does not run while a side waits
 *   for the VM's key share.
 */
#ifndef TCCP_TCD_MIGRATIONS_H
#define TCCP_TCD_MIGRATIONS_H

#include "tcd/nodes/leases.h"
#include "tcd/reconcile/disk/snapshot_jobs.h"
#include "tcd/reconcile/host/placer.h"
#include "tcd/reconcile/key/key_release.h"
#include "tcd/reconcile/share/share_waits.h"

struct migrations *migrations_new(struct reconcile_context *context, struct key_release *keys,
                                  struct snapshot_jobs *snapshots, struct placer *placer,
                                  const struct share_waits *waits, const struct leases *leases);

/* These carry out PENDING_EVACUATE, PENDING_TICKET_SOURCE, PENDING_TICKET_DESTINATION, PENDING_DONE
 * and PENDING_ABORT. */
void migrations_evacuate(struct migrations *migrations, const struct vm *vm,
                         const struct node *destination);
void migrations_drive_source(struct migrations *migrations, const struct vm *vm,
                             const struct node *node);
void migrations_drive_destination(struct migrations *migrations, const struct vm *vm,
                                  const struct node *node);
void migrations_complete(struct migrations *migrations, const struct vm *vm);
void migrations_abort(struct migrations *migrations, const struct vm *vm);
/* Sends both nodes the decision on the last migration, unless the owner has resumed the VM. */
void migrations_send_decision(const struct reconcile_context *context, const struct vm *vm);

/* These handle what the two sides send. progress may be NULL. */
void migrations_receive_ready(struct migrations *migrations, const struct node *node,
                              struct view message);
void migrations_receive_report(struct migrations *migrations, const struct node *node,
                               struct view message);
void migrations_progressed(struct migrations *migrations, const struct node *node,
                           const struct vm *vm, const Tccp__MigrationProgress *progress);
void migrations_failed(struct migrations *migrations, const struct node *node, const struct vm *vm,
                       const char *detail);

/* Of the VM's open migration, or else of its last one. NULL if the source has not reported to this
 * leader. It is valid until the event loop continues. */
Tccp__MigrationProgress *migrations_progress(const struct migrations *migrations,
                                             const struct vm *vm);

#endif
