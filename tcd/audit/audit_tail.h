/*
 * The end of the audit log, as a backup carries it. An export that is older than the backup can be
 * proved only with the hashes of what came after it, and the state's frontier does not have those.
 *
 * A tail is a sequence of sized32 slices. It has the newest entries, and before those, consistency
 * proofs whose distance grows with their age. An export that ends n entries before the backup is
 * thus restored either completely, or except for at most its last n/16 entries.
 */
#ifndef TCCP_TCD_AUDIT_TAIL_H
#define TCCP_TCD_AUDIT_TAIL_H

#include "tcd/audit/audit_store.h"

enum { AUDIT_TAIL_ENTRY_COUNT = 8192, AUDIT_TAIL_SIZE_MAX = 8 * 1024 * 1024 };

/* Appends the tail to `output`, without whatever the store lacks. Both functions block. */
void audit_tail_write(struct audit_store *store, struct writer *output);

/* Stores the tail durably in the files in `directory`. STATUS_UNTRUSTED if it is not of the log
 * with this frontier. */
WARN_UNUSED enum status audit_tail_restore(struct view tail, const struct merkle_frontier *frontier,
                                           const char *directory);

#endif
