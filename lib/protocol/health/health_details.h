/* What findings are about: the names of a guest's modules, tasks and symbols. A node seals them for
 * the VM's owners, and the coordinator signs only their digest. */
#ifndef TCCP_PROTOCOL_HEALTH_DETAILS_H
#define TCCP_PROTOCOL_HEALTH_DETAILS_H

#include "lib/base/refusal.h"
#include "lib/health/finding_names.h"
#include "lib/protocol/vm/vm_box.h"

enum {
    HEALTH_DETAILS_SIZE_MAX = 4096, /* bytes of plaintext */
    HEALTH_SALT_SIZE = 16,
};

struct health_details_entropy {
    uint8_t salt[HEALTH_SALT_SIZE], nonce[AEAD_NONCE_SIZE];
};

/* The box of the findings that have a subject, and the digest of what is in it. */
WARN_UNUSED enum status health_details_seal(const struct health_findings *findings,
                                            struct view box_key,
                                            const struct health_details_entropy *entropy,
                                            struct bytes *ret_box, struct digest *ret_digest);

/* Findings go by their names here: a node may be newer than its reader. */
struct health_details {
    unsigned count, left_out;
    struct health_detail {
        char finding[HEALTH_NAME_LENGTH_MAX + 1];
        char subject[HEALTH_SUBJECT_LENGTH_MAX + 1]; /* printable ASCII */
    } items[HEALTH_ITEM_COUNT_MAX];
};
/* Of what was in the box. REFUSAL_MALFORMED. */
WARN_UNUSED enum status health_details_parse(struct view bytes, struct health_details *ret_details,
                                             struct refusal *refusal);

#endif
