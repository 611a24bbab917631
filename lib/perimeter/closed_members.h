/*
 * The key holders' statement that the members have been closed since the epoch began (ADR 154).
 * It names the seed and the manifest, so it holds exactly as long as both are in force. It is not
 * part of the bundle, because released programs refuse a bundle with an unknown field.
 */
#ifndef TCCP_PERIMETER_CLOSED_MEMBERS_H
#define TCCP_PERIMETER_CLOSED_MEMBERS_H

#include "lib/perimeter/bundle.h"

enum { CLOSED_MEMBERS_SIZE_MAX = 8 * 1024 }; /* with its signatures */

struct closed_members {
    struct scope scope;
    struct digest seed;     /* endorsement_seed() */
    struct digest manifest; /* SHA-256 of its bytes */
};

/* Names a seed by its public keys. */
struct digest endorsement_seed(const struct endorsement *endorsement);

/* Returns the document's bytes, to be signed as a DOCUMENT_CLOSED_MEMBERS. */
WARN_UNUSED enum status closed_members_build(const struct closed_members *statement,
                                             struct bytes *ret_document);
WARN_UNUSED enum status closed_members_parse(struct view document,
                                             struct closed_members *ret_statement,
                                             struct refusal *ret_refusal);

/* Opens the bytes of a SignedDocument, which the threshold of the root's keys must have signed. */
WARN_UNUSED enum status closed_members_open(struct view bytes, const struct perimeter_root *root,
                                            struct closed_members *ret_statement,
                                            struct refusal *ret_refusal);

/* Also requires that the statement is about this verified bundle, and that the perimeter is not for
 * development. Empty bytes are refused with not-closed. */
WARN_UNUSED enum status closed_members_check(struct view bytes, const struct bundle *bundle,
                                             struct refusal *ret_refusal);

#endif
