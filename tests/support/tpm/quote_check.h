/* Imports an AK and checks one quote. The product keeps the imported key for later quotes. */
#ifndef TCCP_TESTS_QUOTE_CHECK_H
#define TCCP_TESTS_QUOTE_CHECK_H

#include "lib/attest/quote.h"

static inline enum status quote_check(const struct tpm_public *ak, struct view attest,
                                      struct view signature, struct view qualifying,
                                      uint32_t pcr_mask, struct tpm_quote_info *ret_info,
                                      struct refusal *refusal)
{
    OWN(attestation_key) struct attestation_key *key = NULL;

    TRY(attestation_key_new(ak, &key, refusal));
    return quote_check_by(key, attest, signature, qualifying, pcr_mask, ret_info, refusal);
}

#endif
