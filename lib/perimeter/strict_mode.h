/*
 * The key holders' statement that a perimeter is in strict mode (ADR 154). Like the statement on
 * closed members, it names the seed and the manifest, and travels beside the bundle.
 *
 * Invariants:
 * - Once members have applied a statement, every later manifest and epoch needs one.
 * - A lapse is a statement too. It lets the key holders sign manifests while they cannot vouch for
 *   every copy of the seed. The members' rules stay, but no proof is strict until a rotation.
 */
#ifndef TCCP_PERIMETER_STRICT_MODE_H
#define TCCP_PERIMETER_STRICT_MODE_H

#include "lib/perimeter/closed_members.h"

/* The statement's file has the name of the signed manifest or endorsement, and this suffix. */
#define STRICT_SUFFIX ".strict"

enum { STRICT_SIZE_MAX = 8 * 1024 }; /* bytes, with the signatures */

struct strict_statement {
    struct scope scope;
    struct digest seed;     /* endorsement_seed() */
    struct digest manifest; /* SHA-256 of its bytes */
    bool has_lapsed;
};

enum strict_mode { STRICT_OFF, STRICT_ON, STRICT_LAPSED };
/* Returns "no", "yes" or "lapsed". */
const char *strict_mode_name(enum strict_mode mode);

/* Returns the document's bytes, to be signed as a DOCUMENT_STRICT. */
WARN_UNUSED enum status strict_statement_build(const struct strict_statement *statement,
                                               struct bytes *ret_document);
WARN_UNUSED enum status strict_statement_parse(struct view document,
                                               struct strict_statement *ret_statement,
                                               struct refusal *ret_refusal);

/* Opens the bytes of a SignedDocument, which the threshold of the root's keys must have signed. */
WARN_UNUSED enum status strict_statement_open(struct view bytes, const struct perimeter_root *root,
                                              struct strict_statement *ret_statement,
                                              struct refusal *ret_refusal);

/* Checks the conditions that these two documents show by themselves: the threshold is a majority,
 * the perimeter is not for development, and each node's policy enforces a reference set. Whoever
 * has those sets must also check that they are for closed hosts. Refuses with not-strict. */
WARN_UNUSED enum status strict_conditions_check(const struct perimeter_root *root,
                                                const struct manifest *manifest,
                                                struct refusal *ret_refusal);

/* Opens a statement, and requires that it is about this verified bundle, which must meet
 * strict_conditions_check(). The result is STRICT_ON or STRICT_LAPSED. Empty bytes are refused. */
WARN_UNUSED enum status strict_statement_check(struct view bytes, const struct bundle *bundle,
                                               enum strict_mode *ret_mode,
                                               struct refusal *ret_refusal);

/* Like strict_statement_check(), but also refuses a lapse. */
WARN_UNUSED enum status strict_mode_require(struct view bytes, const struct bundle *bundle,
                                            struct refusal *ret_refusal);

#endif
