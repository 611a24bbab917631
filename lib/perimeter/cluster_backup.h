/*
 * A backup of the coordinator (docs/internals/protocol.md, section 12).
 *
 *     file      "TCCPBAK1" | state, in sealed chunks | summary | u32 size of the summary
 *     summary   content | u16 size, signature by tc_sign
 *     content   u16 size, member | u64 raft id | u64 revision | u64 time | u8 closed | salt (32)
 *               | SHA-256 of the sealed state | u32 size, bundle | u32 size, shares
 *
 * Invariants:
 * - Anybody can verify every byte from the perimeter's id, without opening anything. The bundle
 *   endorses tc_sign, which signs the content, which names the sealed state.
 * - The state is encrypted under a key from the seed and the salt. Each backup has a new salt.
 * - The seed is present only as shares for the bundle's key holders (lib/perimeter/seed_shares.h).
 */
#ifndef TCCP_PERIMETER_CLUSTER_BACKUP_H
#define TCCP_PERIMETER_CLUSTER_BACKUP_H

#include "lib/perimeter/bundle.h"

#define CLUSTER_BACKUP_MAGIC "TCCPBAK1"

enum {
    CLUSTER_BACKUP_SIZE_MAX = 0x7fffffff,
    CLUSTER_BACKUP_CHUNK_SIZE = 1024 * 1024, /* The plaintext of each chunk but the last. */
    CLUSTER_BACKUP_PIECE_SIZE = 512 * 1024,  /* What one message carries of a file. */
    CLUSTER_BACKUP_SHARES_SIZE_MAX = 4096,
    CLUSTER_BACKUP_SUMMARY_SIZE_MAX = BUNDLE_SIZE_MAX + 2 * CLUSTER_BACKUP_SHARES_SIZE_MAX,
};

struct backup_content {
    char member[MANIFEST_NAME_LENGTH_MAX + 1]; /* The member that wrote the backup. */
    uint64_t raft_id;
    bool is_closed; /* That member is a closed host. */
    uint64_t revision, state_time_s;
    struct digest salt, state_digest;
    struct view bundle, shares;
};

/* A verified backup. Its views point into the bytes that were verified. */
struct cluster_backup {
    struct digest id; /* The SHA-256 of the content. */
    struct backup_content content;
    struct bundle *bundle; /* It has an endorsement, which may have expired. */
    struct view summary, sealed_state;
};
void cluster_backup_free(struct cluster_backup *backup);
DEFINE_OWN_VALUE(cluster_backup, cluster_backup_free)

/* Refuses with backup-damaged or wrong-perimeter. With a NULL id, any perimeter is accepted. */
WARN_UNUSED enum status cluster_backup_verify(struct view file, const struct digest *perimeter_id,
                                              struct cluster_backup *ret_backup,
                                              struct refusal *ret_refusal);
/* The same for the summary alone, which is all that a key holder needs for a recovery. */
WARN_UNUSED enum status cluster_backup_verify_summary(struct view summary,
                                                      const struct digest *perimeter_id,
                                                      struct cluster_backup *ret_backup,
                                                      struct refusal *ret_refusal);
/* Whether `newer` is a later state of the same history, as far as their summaries can tell. */
bool cluster_backup_supersedes(const struct cluster_backup *newer,
                               const struct cluster_backup *older);
/* Returns STATUS_UNTRUSTED under a wrong key. */
WARN_UNUSED enum status cluster_backup_open_state(const struct cluster_backup *backup,
                                                  struct view key, struct bytes *ret_state);

/* The parts of a new backup. Chunks are numbered from 0. */
WARN_UNUSED enum status cluster_backup_seal_chunk(struct view key, uint64_t number,
                                                  struct view chunk, struct bytes *ret_sealed);
WARN_UNUSED enum status cluster_backup_pack_content(const struct backup_content *content,
                                                    struct bytes *ret_content);
/* What tc_sign signs. */
WARN_UNUSED enum status cluster_backup_input(const struct scope *scope, const struct digest *id,
                                             struct bytes *ret_input);
/* All that follows the last chunk. */
WARN_UNUSED enum status cluster_backup_pack_end(struct view content, struct view signature,
                                                struct bytes *ret_end);

#endif
