/* What a guest's token says (docs/reference/tokens.md). PURE. */
#ifndef TCCP_PROTOCOL_TOKEN_CLAIMS_H
#define TCCP_PROTOCOL_TOKEN_CLAIMS_H

#include "lib/base/sha256.h"
#include "lib/protocol/token/token_line.h"

enum { TOKEN_LIFETIME_S = 300, TOKEN_UNIQUE_ID_SIZE = 16 };

struct token_claims {
    struct digest perimeter_id;
    struct digest customer; /* the key id of the VM's first owner */
    const char *name;
    const char *issuer_prefix; /* may be empty */
    const struct token_request *request;
    uint64_t issued_at_s, expires_at_s;
    uint8_t unique_id[TOKEN_UNIQUE_ID_SIZE];

    struct digest vm, image;
    uint64_t generation;
    bool development;
    uint32_t healthy;      /* a bit for each property */
    uint64_t checked_at_s; /* the time of the oldest of their verdicts */
    uint32_t host_traits;
};

/* Whether a VM's name can be a path segment of a SPIFFE id. */
bool token_name_is_valid(const char *name);

/* The SPIFFE id of a VM, whose name must be valid. */
struct token_subject {
    char text[256];
};
struct token_subject token_subject(const struct digest *perimeter_id, const struct digest *customer,
                                   const char *name);

/* Without a prefix, it is the perimeter id. With one, it ends with the customer's key id, so no
 * choice of prefix yields another customer's issuer. The prefix must be empty or valid. */
struct token_issuer_name {
    char text[256];
};
struct token_issuer_name token_issuer_name(const char *prefix, const struct digest *perimeter_id,
                                           const struct digest *customer);

/* Of the traits that a VM's policy requires, those that its tokens name. As in a launch proof, the
 * host profile does not hold for a VM that an earlier seed opens. */
uint32_t token_host_traits(uint32_t required, bool is_of_earlier_epoch);

WARN_UNUSED enum status token_claims_print(const struct token_claims *claims,
                                           struct bytes *ret_json);

#endif
