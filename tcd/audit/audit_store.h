/*
 * The audit log's entries and Merkle tree in two files (docs/internals/audit.md).
 *
 * Invariants:
 * - The files are never trusted. The only trusted value is the frontier in memory, which comes from
 *   the replicated state. No slice leaves or enters the store unless it leads to that frontier.
 * - The files therefore need no header, checksum or order of writes. Whatever a crash, an editor or
 *   an abandoned fork has left in them counts as missing, and is overwritten.
 * - A pruned entry is neither read nor put. Its hashes stay, so that every head that was ever
 * signed can still be compared with the present log.
 * - Memory use does not depend on the size of the log.
 */
#ifndef TCCP_TCD_AUDIT_STORE_H
#define TCCP_TCD_AUDIT_STORE_H

#include "lib/protocol/audit/audit_slice.h"

struct audit_store;

/* audit_store_write_back() is due after this many bytes of entries. */
enum { AUDIT_WRITEBACK_SIZE = 1024 * 1024 };

/* The log as it was at some size. Only the store's own functions make one. */
struct audit_tree {
    uint64_t size;
    struct digest root;
};

/* Creates the directory and its files if necessary. The log is empty until it is restored or
 * appended to. STATUS_IO with errno. */
WARN_UNUSED enum status audit_store_open(const char *directory, struct audit_store **ret_store);
/* A second store on the same files, from which another thread may read the log as it is now. */
WARN_UNUSED enum status audit_store_clone(struct audit_store *store,
                                          struct audit_store **ret_clone);
/* Writes what is buffered, if it can. */
void audit_store_free(struct audit_store *store);
DEFINE_OWN_POINTER(audit_store, audit_store_free)

/* --- writing: STATUS_IO with errno, or STATUS_FULL, after which the buffers are still kept --- */

/* Continues from a snapshot's frontier. */
WARN_UNUSED enum status audit_store_restore(struct audit_store *store,
                                            const struct merkle_frontier *frontier);
/* Follows the state's mark. The space of an earlier entry is freed when its slice is next put. */
void audit_store_prune(struct audit_store *store, uint64_t before);
uint64_t audit_store_pruned_before(const struct audit_store *store);
/* Buffers the next entry. STATUS_TOO_LARGE if the disk has been full for too long. */
WARN_UNUSED enum status audit_store_append(struct audit_store *store, struct view entry,
                                           struct digest leaf_hash);
WARN_UNUSED enum status audit_store_flush(struct audit_store *store);
/* Makes everything durable. */
WARN_UNUSED enum status audit_store_sync(struct audit_store *store);
/* Makes durable what was flushed before. Any thread may call it. */
WARN_UNUSED enum status audit_store_sync_flushed(const struct audit_store *store);
/* Leaves what is buffered to audit_store_write_back(), or to a flush if that comes first. */
void audit_store_hand_over(struct audit_store *store);
/* Writes what was handed over, and starts writing the files to the drive, which keeps the next sync
 * short. The next flush or sync reports any error. Any thread may call it. */
void audit_store_write_back(struct audit_store *store);
/* Writes whatever the files lack of a slice. STATUS_UNTRUSTED if it is not of this tree. */
WARN_UNUSED enum status audit_store_put(struct audit_store *store, const struct audit_tree *tree,
                                        const struct audit_slice *slice);

/* --- reading: STATUS_NOT_FOUND if the files cannot prove it --- */

struct audit_tree audit_store_tree(const struct audit_store *store);
WARN_UNUSED enum status audit_store_tree_at(struct audit_store *store, uint64_t size,
                                            struct audit_tree *ret_tree);

/*
 * A packed slice of entries from `first` on, which may end before `end`. It is the empty slice if
 * the two are equal. *ret_next is the index at which to continue, also after STATUS_NOT_FOUND.
 */
WARN_UNUSED enum status audit_store_read(struct audit_store *store, const struct audit_tree *tree,
                                         uint64_t first, uint64_t end, struct bytes *ret_slice,
                                         uint64_t *ret_next);
/* The same for a slice that has only hashes, which also exists for pruned entries. */
WARN_UNUSED enum status audit_store_read_hashes(struct audit_store *store,
                                                const struct audit_tree *tree, uint64_t first,
                                                uint64_t end, struct bytes *ret_slice,
                                                uint64_t *ret_next);

/* For searching: an entry that is NOT verified. It is valid until the next call to the store. */
WARN_UNUSED enum status audit_store_peek(struct audit_store *store, uint64_t index,
                                         struct audit_entry *ret_entry);

#endif
