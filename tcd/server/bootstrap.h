/* What a rotation shares with a founding: a new seed, and the request for its endorsement. */
#ifndef TCCP_TCD_BOOTSTRAP_H
#define TCCP_TCD_BOOTSTRAP_H

#include "tcd/server/tcd.h"

WARN_UNUSED enum status bootstrap_make_seed(const struct scope *scope,
                                            struct authority **ret_authority);
/* What the TPM quotes for that request. */
struct digest bootstrap_qualifying(const struct authority *authority,
                                   const struct manifest_member *member, struct view challenge);
/* An EndorsementRequest: the seed's public keys, with the quote over them. */
WARN_UNUSED enum status bootstrap_pack_request(const struct tcd *tcd,
                                               const struct authority *authority,
                                               const struct host_evidence *evidence,
                                               struct view challenge, struct bytes *ret_request);
/* Ends the call: with the request if `status` is STATUS_OK. */
void bootstrap_answer(struct admin_call *call, enum status status, struct view request);

#endif
