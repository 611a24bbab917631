/*
 * Keeps this member's audit store in step with the replicated state.
 *
 * Invariants:
 * - Between commands, the store's frontier equals the registry's.
 * - Entries are durable before a snapshot lets raft drop the commands that made them. After a
 *   crash, the replay of the later commands makes the later entries again.
 * - A full disk only postpones writes and snapshots. Any other failure to write halts the member.
 */
#ifndef TCCP_TCD_AUDIT_LOG_H
#define TCCP_TCD_AUDIT_LOG_H

#include "tcd/audit/audit_budget.h"
#include "tcd/audit/audit_repair.h"

struct audit_log_config {
    struct uv_loop_s *loop;
    const char *state_directory;
    const struct consensus *consensus;
    const struct keyring *keyring;
    void (*on_fatal)(void *argument, const char *detail); /* It does not return. */
    void *argument;
};

/* All zeroes until it is opened, which is before the replica starts. */
struct audit_log {
    struct audit_log_config config;
    struct audit_store *store;
    struct audit_repair *repair;
    struct audit_budget budget;
    struct audit_budget anchored_removals; /* a count, and not bytes; see admin_owners.c */
    struct audit_budget reserve_budget;    /* What was admitted while the disks were nearly full. */
    struct audit_writeback *writeback;     /* The one that is running, if any. */
    size_t size_since_writeback;
    bool skips_tick; /* While writebacks follow each other, the loop need not write. */
};

WARN_UNUSED enum status audit_log_open(struct audit_log *log, const struct audit_log_config *config,
                                       struct refusal *ret_refusal);
void audit_log_close(struct audit_log *log);

void audit_log_applied(struct audit_log *log, const struct command *command,
                       const struct outcome *outcome);
void audit_log_restored(struct audit_log *log);
void audit_log_tick(struct audit_log *log);
/* Writes the buffered entries. STATUS_FULL. */
WARN_UNUSED enum status audit_log_flush(struct audit_log *log);
/* Makes the entries durable. STATUS_FULL. */
WARN_UNUSED enum status audit_log_sync(struct audit_log *log);

#endif
