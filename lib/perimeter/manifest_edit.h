/*
 * Changes to the text form that programs make for people, in place: comments, order, encoding and
 * line ends stay as they are. Pure.
 *
 * Each edit takes a text that compiles, and returns one that compiles. Otherwise it fails with
 * STATUS_MALFORMED, and fills in *ret_error.
 */
#ifndef TCCP_PERIMETER_MANIFEST_EDIT_H
#define TCCP_PERIMETER_MANIFEST_EDIT_H

#include "lib/perimeter/manifest_text.h"

/* Compiles a text, and parses the result. */
WARN_UNUSED enum status manifest_text_open(struct view text, struct manifest **ret_manifest,
                                           struct text_error *ret_error);

/* Values of the `manifest` section. Those that are 0 stay as they are. */
struct manifest_head {
    uint64_t version, epoch, not_after_s;
};
WARN_UNUSED enum status manifest_edit_head(struct view text, const struct manifest_head *head,
                                           struct bytes *ret_text, struct text_error *ret_error);

/* What `--show-identity` and `tccpctl host identity` print. */
struct manifest_identity {
    char name[MANIFEST_NAME_LENGTH_MAX + 1]; /* "" if the text has only a placeholder */
    struct tpm_name ek_name;
    struct tpm_name ak_name; /* of size 0 for a node */
};
/* Reads a plain text (plain_text.h) with one `member` or `node` section. */
WARN_UNUSED enum status manifest_identity_parse(struct view text,
                                                struct manifest_identity *ret_identity,
                                                struct text_error *ret_error);

/*
 * The text for a next version in which this host is other hardware: it has the new keys, `replaces`
 * names its former EK (for a member, its AK), and `version` is one more.
 *
 * Refused: not-found (no such host in that role), already-exists (it has these keys, or is a node
 * that has a `replaces`, which it may still need to unlock its volume).
 */
WARN_UNUSED enum status manifest_edit_replace(struct view text,
                                              const struct manifest_identity *host,
                                              struct bytes *ret_text, struct text_error *ret_error,
                                              struct refusal *ret_refusal);

/*
 * Puts `policy`, a plain text with one policy of PCR values, in the place of the section of that
 * name. The version stays. A line in *ret_error is one of `policy`, if `text` compiles.
 *
 * Refused: not-found (no such policy), wrong-state (it names reference sets, which would be lost).
 */
WARN_UNUSED enum status manifest_edit_policy(struct view text, struct view policy,
                                             struct bytes *ret_text, struct text_error *ret_error,
                                             struct refusal *ret_refusal);

/*
 * The text for that next version, in which the policy names this reference set in that way: `value`
 * is what stands behind `reference <hex> =`, or NULL where it is not named any more. Several edits
 * may make one version.
 *
 * Refused: not-found (no such policy, or a set that is to go and is not named), already-exists (it
 * is named in that way).
 */
WARN_UNUSED enum status manifest_edit_reference(struct view text, const char *policy,
                                                const struct digest *set, const char *value,
                                                uint64_t version, struct bytes *ret_text,
                                                struct text_error *ret_error,
                                                struct refusal *ret_refusal);

#endif
