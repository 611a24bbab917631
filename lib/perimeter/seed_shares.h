/*
 * The shares of the seed in a backup, and their way to the member that recovers. For each key of
 * the root, in the root's order, a backup has
 *
 *     digest of the share (32) | u16 size, the share, sealed to that key
 *
 * Invariants:
 * - Each backup has its own polynomial, so shares of different backups do not combine.
 * - A share opens only beside the seed's public keys, the manifest, the key holders, the salt and
 *   the closed flag with which it was dealt. Nothing else that is sealed to a key opens as a share.
 * - No function returns a share in the clear. A released share opens only for the recipient that
 *   the order names, and only with that order.
 */
#ifndef TCCP_PERIMETER_SEED_SHARES_H
#define TCCP_PERIMETER_SEED_SHARES_H

#include "lib/crypto/hpke.h"
#include "lib/perimeter/cluster_backup.h"

/* Returns the bytes for content->shares. The entropy must be fresh and secret. */
WARN_UNUSED enum status seed_shares_deal(struct view seed, const struct bundle *bundle,
                                         const struct backup_content *content,
                                         const uint8_t entropy[HPKE_ENTROPY_SIZE],
                                         struct bytes *ret_shares);

/* Opens this key's share, and compares it with its digest. Refuses with not-found if the backup has
 * no share for the key, and otherwise with share-damaged. */
WARN_UNUSED enum status seed_share_check(const struct cluster_backup *backup,
                                         const struct private_key *key,
                                         struct refusal *ret_refusal);
/* Also seals the share to the recipient in `order`, a ClusterRecovery that names this backup. The
 * caller must have appraised that recipient. */
WARN_UNUSED enum status seed_share_release(const struct cluster_backup *backup,
                                           const struct private_key *key, struct view order,
                                           const uint8_t entropy[HPKE_ENTROPY_SIZE],
                                           struct bytes *ret_sealed, struct refusal *ret_refusal);

/* Joins the shares that were released for `order`. Refuses with too-few-shares, or with
 * share-damaged and the holder's key. */
WARN_UNUSED enum status seed_shares_join(const struct cluster_backup *backup,
                                         const struct private_key *recipient, struct view order,
                                         const Tccp__RestoreOrder *released,
                                         struct secret *ret_seed, struct refusal *ret_refusal);

#endif
