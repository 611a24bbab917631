/*
 * Checks this member's audit files in the background, and fetches what they lack from the others.
 *
 * Invariants:
 * - The other members are not trusted either: audit_store_put() verifies what they send.
 * - Of pruned entries, it checks and fetches only the hashes. The check frees their space.
 * - A turn of the loop handles at most one slice.
 * - It never gives up. What no member has is asked for again, at growing intervals.
 */
#ifndef TCCP_TCD_AUDIT_REPAIR_H
#define TCCP_TCD_AUDIT_REPAIR_H

#include "tcd/audit/audit_store.h"
#include "tcd/keys/keyring.h"
#include "tcd/state/consensus.h"

struct audit_repair;

/* All of these outlive the repair. */
struct audit_repair_config {
    struct uv_loop_s *loop;
    struct audit_store *store;
    const struct consensus *consensus;
    const struct keyring *keyring;
};

WARN_UNUSED enum status audit_repair_new(const struct audit_repair_config *config,
                                         struct audit_repair **ret_repair);
void audit_repair_free(struct audit_repair *repair);

/* The entries in [first, end) came with a snapshot, or have just been pruned. */
void audit_repair_check(struct audit_repair *repair, uint64_t first, uint64_t end);
/* These entries could not be read. Returns false if all members have been asked for them in vain,
 * and true if they may still come. */
bool audit_repair_fetch(struct audit_repair *repair, uint64_t first, uint64_t end);
/* How many entries are known to be missing. It is an estimate while they are being fetched. */
uint64_t audit_repair_missing_count(const struct audit_repair *repair);
/* How many of those no member could supply, without the pruned ones and those that earlier releases
 * did not store. */
uint64_t audit_repair_lost_count(const struct audit_repair *repair);
/* Entries were imported, so what is missing has to be counted again. */
void audit_repair_retry(struct audit_repair *repair);

#endif
