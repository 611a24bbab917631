/*
 * The file "number" of a closed member (docs/internals/member-state.md). It ties the TPM's number
 * to the log, and holds what an ordinary member keeps in the files "member" and "recovery":
 *
 *     "TCCPNUM2" | u64 number | u64 index | link (32) | u64 term | u64 vote | run (32)
 *     | u64 installing index | u32 size, member | u32 size, recovery order | HMAC of all that
 *
 * Invariants:
 * - The file is read once, at the start. After that the copy in memory decides.
 * - It is replaced as a whole, so its parts cannot be mixed with older ones.
 * - It never names the number 0, which would match any TPM.
 * - The file "stopped" beside it is the stop mark: a MAC of the anchor that a clean stop wrote for
 *   an intact log. It fits no other anchor, and each start outdates that one before it speaks.
 * - The loop and the TPM's thread may use it at the same time.
 */
#ifndef TCCP_TCD_STATE_ANCHOR_H
#define TCCP_TCD_STATE_ANCHOR_H

#include "lib/base/secret.h"
#include "tcd/replication/replica.h"

enum anchored_file { ANCHORED_MEMBER, ANCHORED_RECOVERY, ANCHORED_COUNT };

struct state_anchor;
void state_anchor_free(struct state_anchor *anchor); /* NULL is ignored. */
DEFINE_OWN_POINTER(state_anchor, state_anchor_free)

/* The anchor of a new, empty log in `directory`. It writes nothing yet. The key is copied. */
WARN_UNUSED enum status state_anchor_new(const char *directory, struct view key, uint64_t number,
                                         struct state_anchor **ret_anchor);
/* Returns STATUS_UNTRUSTED if the file is missing, or was not written under this key. */
WARN_UNUSED enum status state_anchor_load(const char *directory, struct view key,
                                          struct state_anchor **ret_anchor);

/* After the log was closed: stores its end and the stop mark, if the log is intact. */
WARN_UNUSED enum status state_anchor_mark_stop(struct state_anchor *anchor);

/* For state_number.c. The new number is durable when the call returns. */
uint64_t state_anchor_number(struct state_anchor *anchor);
WARN_UNUSED enum status state_anchor_set_number(struct state_anchor *anchor, uint64_t number);

/* For replica_open(). Without an anchor, the log is not authenticated. */
struct replica_authentication state_anchor_authentication(struct state_anchor *anchor);

/* As file_read() and file_replace(). An ordinary member has no anchor, and passes NULL: these are
 * then separate files in its state directory. */
WARN_UNUSED enum status anchored_file_read(struct state_anchor *anchor, const char *state_directory,
                                           enum anchored_file file, struct bytes *ret_content);
WARN_UNUSED enum status anchored_file_write(struct state_anchor *anchor,
                                            const char *state_directory, enum anchored_file file,
                                            struct view content);

struct anchor_content {
    uint64_t number;
    struct log_anchor log;
    struct view files[ANCHORED_COUNT];
    struct view mac;
};

/* The result points into `file`, and is not authenticated yet. */
WARN_UNUSED enum status state_anchor_parse(struct view file, struct anchor_content *ret_content);

#endif
