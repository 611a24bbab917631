/* The ETE's endorsement of a cluster's keys (docs/internals/protocol.md, section 1). */
#ifndef TCCP_PERIMETER_ENDORSEMENT_H
#define TCCP_PERIMETER_ENDORSEMENT_H

#include "lib/perimeter/root.h"

enum {
    ENDORSEMENT_FORMAT = 1,
    ENDORSEMENT_SIZE_MAX = 4096,
    ENDORSEMENT_VALIDITY_MAX_S = 30 * 24 * 3600,
};

/* A value. */
struct endorsement {
    struct digest perimeter_id;
    uint64_t epoch;
    struct perimeter_key tc_sign; /* P-256 */
    uint8_t tc_kem[P256_POINT_SIZE];
    uint64_t not_before_s, not_after_s;
};

/* Parses the document's bytes: well formed, one encoding, tc_sign a P-256 key, tc_kem a point of
 * P-256, not_before < not_after, at most ENDORSEMENT_VALIDITY_MAX_S apart. Not signatures, not
 * dates. */
WARN_UNUSED enum status endorsement_parse(struct view document, struct endorsement *ret_endorsement,
                                          struct refusal *ret_refusal);

/* Parses it and refuses it unless it belongs to root's perimeter and is signed by the threshold. */
WARN_UNUSED enum status endorsement_check_signed(const Tccp__SignedDocument *document,
                                                 const struct perimeter_root *root,
                                                 struct endorsement *ret_endorsement,
                                                 struct refusal *ret_refusal);
/* Refuses it unless `now_s` lies within its validity. */
WARN_UNUSED enum status endorsement_check_dates(const struct endorsement *endorsement,
                                                uint64_t now_s, struct refusal *ret_refusal);
/* Both of these checks. */
WARN_UNUSED enum status endorsement_check(const Tccp__SignedDocument *document,
                                          const struct perimeter_root *root, uint64_t now_s,
                                          struct endorsement *ret_endorsement,
                                          struct refusal *ret_refusal);

/* The document's bytes; to be signed with document_sign(). Checked by endorsement_parse(). */
WARN_UNUSED enum status endorsement_build(const struct endorsement *endorsement,
                                          struct bytes *ret_document);

/* The cluster's two public keys, checked as above, into *endorsement; the rest of it stays. */
WARN_UNUSED enum status endorsement_read_keys(ProtobufCBinaryData tc_sign,
                                              ProtobufCBinaryData tc_kem,
                                              struct endorsement *endorsement,
                                              struct refusal *ret_refusal);

#endif
