/*
 * How a closed member comes to its volume and its anchor: by founding, by joining, or at a restart
 * (docs/internals/member-state.md).
 *
 * Invariants:
 * - A closed member never runs without tcd->anchor. Nothing on its drive can change that.
 * - A seed founds a cluster only while the TPM's counter has the value that it had when the seed
 *   was made. The founding mark is a MAC of that value, and the first entry raises the counter.
 * - It founds a cluster only under the manifest and the key holders with which it was made. The
 *   mark covers those too, and so does the request's quote.
 *
 * Every function blocks. ret_sentence holds INIT_SENTENCE_SIZE characters.
 */
#ifndef TCCP_TCD_CLOSED_MEMBER_H
#define TCCP_TCD_CLOSED_MEMBER_H

#include "tcd/server/tcd.h"

/* Stores a seed that this process has just made, with its founding mark. On the TPM's thread. */
WARN_UNUSED enum status closed_founding_begin(struct tcd *tcd, const struct authority *authority,
                                              struct tpm *tpm);
/* Stores the request for the seed's first endorsement, and reads it back. */
WARN_UNUSED enum status closed_request_write(const struct tcd *tcd, struct view request);
WARN_UNUSED enum status closed_request_read(const struct tcd *tcd, struct bytes *ret_request);
/* At a start: takes the record's seed. Returns STATUS_CONFLICT if it has founded a cluster already,
 * sets *ret_refusal only if the bundle was swapped, and otherwise fails as authority_load(). */
WARN_UNUSED enum status closed_founding_resume(struct tcd *tcd, const struct seed_record *record,
                                               struct refusal *ret_refusal);
/* The seed was endorsed: stores the documents, unlocks the volume, and prepares an empty state. */
WARN_UNUSED enum status closed_founding_complete(struct tcd *tcd, const struct in_force *in_force,
                                                 struct refusal *ret_refusal);

/* The member was admitted: unlocks the volume, prepares an empty state, and stores the seed. On the
 * TPM's thread. Returns STATUS_UNTRUSTED if the volume stays locked. */
WARN_UNUSED enum status closed_member_join(struct tcd *tcd, const struct authority *authority,
                                           const struct in_force *in_force, uint64_t raft_id,
                                           struct tpm *tpm);
/* Only the first two of those steps, for a recovery from a backup. */
WARN_UNUSED enum status closed_member_clear(struct tcd *tcd, const struct authority *authority,
                                            const struct in_force *in_force, struct tpm *tpm);

/* At a restart, with the seed in the keyring: unlocks the volume and loads the anchor. Returns
 * STATUS_UNTRUSTED, with a sentence, if the member has to join again. */
WARN_UNUSED enum status closed_member_open(struct tcd *tcd, char *ret_sentence);

#endif
