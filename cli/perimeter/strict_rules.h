/*
 * When a key may sign the statement on strict mode (ADR 154). These functions are pure.
 *
 * Invariants:
 * - A key that has signed the statement signs it, or its lapse, with every later manifest and
 *   epoch. Both allow only closed hosts whose images meet strict_image_check().
 * - Strict mode begins in an epoch only when nothing is pending: every image pins the latest
 *   succession, and every member has confirmed the last withdrawal.
 * - After that, a withdrawal or a succession may stay pending until the endorsement ends. Members
 *   can only confirm a manifest that is in force, and only pin a succession that is in force.
 * - A member that has left the manifest cannot confirm, so the next withdrawal needs a lapse.
 * - A lapse lasts for the epoch. It needs a new manifest, because the operator could otherwise keep
 *   the earlier statement in force.
 *
 * A key judges only by its own ledger. That is enough, because the threshold is a majority: the
 * signers of a statement include a signer of each earlier manifest. A succession can end that
 * overlap, so a key signs none while it knows of a member that has left.
 */
#ifndef TCCP_CLI_STRICT_RULES_H
#define TCCP_CLI_STRICT_RULES_H

#include "cli/policy/closed_image.h"

#include "lib/perimeter/strict_mode.h"

#define STRICT_HINT_LAPSE                                                                          \
    "have the seed replaced, or let strict mode lapse until then with `ete sign --lapse` on a "    \
    "new manifest (in a site file, `strict = false`)"

/* Refuses with not-strict. The detail continues a sentence that begins with the image's name. */
WARN_UNUSED enum status strict_image_check(const struct image_identity *image,
                                           uint64_t succession_min, struct refusal *ret_refusal);

/* Where copies of an epoch's seed may still open in a boot that the manifest does not allow. */
struct seed_copies {
    uint64_t withdrawal; /* It rises with each manifest that allows members less than the last. */
    bool is_retired[MANIFEST_MEMBER_COUNT_MAX]; /* This member has no such copy. */
    size_t former_count; /* This many members may have one, and are no longer in the manifest. */
};

/* `confirmed` says, in the manifest's order, which members have just confirmed this manifest. */
struct seed_copies seed_copies_find(struct view ledger, const struct manifest *manifest,
                                    const bool confirmed[MANIFEST_MEMBER_COUNT_MAX]);
/* Whether a member has left a strict epoch, up to the key's last manifest. A succession leads to a
 * withdrawal, and the new keys would not know that this member cannot confirm it. */
bool seed_copies_bar_succession(struct view ledger, const struct manifest *last);
/* These are the digests of the entries LEDGER_BOOT, and LEDGER_MEMBER or LEDGER_RETIRED. */
struct digest seed_copies_boot(const struct pcr_policy *policy, unsigned pcr, size_t index);
struct digest seed_copies_member(const struct manifest *manifest, size_t index);

/* What a key knows when it is asked to sign. */
struct signer_facts {
    struct view ledger;
    const struct perimeter_root *root;
    const struct manifest *manifest;
    const struct closed_image *images; /* All that the manifest allows. */
    size_t image_count;
    bool has_ordinary_nodes;
    bool has_seed;    /* Otherwise this is the manifest of an epoch that is yet to be founded. */
    bool is_founding; /* The key is endorsing the founder's request. */
    enum strict_mode adopted; /* This comes from a complete statement about the epoch. */
    struct seed_copies copies;
};

/* The mode of the manifest's epoch, as far as the key knows. */
enum strict_mode strict_mode_known(const struct signer_facts *facts);
/* The mode that the key signs unless it is asked for another. */
enum strict_mode strict_mode_default(const struct signer_facts *facts);

struct strict_objection {
    struct refusal refusal; /* Its code is REFUSAL_NONE if there is no objection. */
    const char *hint;
    bool can_wait; /* It is only an objection to a longer endorsement. */
};

/* `mode` is STRICT_ON or STRICT_LAPSED. */
struct strict_objection strict_objection_find(const struct signer_facts *facts,
                                              enum strict_mode mode);

#endif
