/* The node's side of a share's release (docs/internals/share-protocol.md). It does no I/O. */
#ifndef TCCP_PROTOCOL_SHARE_ATTESTER_H
#define TCCP_PROTOCOL_SHARE_ATTESTER_H

#include "lib/crypto/keys.h"
#include "lib/protocol/share/share_messages.h"

WARN_UNUSED enum status share_ask_build(const struct share_vms *vms, struct bytes *ret_message);

/* `evidence` has the EK's fields, and a quote over share_qualifying() of the other arguments.
 * STATUS_TOO_LARGE if the logs are. */
WARN_UNUSED enum status share_evidence_build(const uint8_t nonce[SHARE_NONCE_SIZE],
                                             struct view tk_kem, const struct share_vms *vms,
                                             const struct evidence_view *evidence,
                                             struct bytes *ret_message);
/* The answer to a challenge for which the node has no evidence. */
WARN_UNUSED enum status share_failure_build(const uint8_t nonce[SHARE_NONCE_SIZE],
                                            const char *failure, struct bytes *ret_message);

/* Opens the release's key. `activated` is what the TPM has returned for its credential. */
WARN_UNUSED enum status share_release_unlock(const struct share_release *release,
                                             const struct digest *perimeter_id,
                                             struct view activated,
                                             const struct private_key *tk_kem,
                                             struct secret *ret_key);
/* Opens the share of release->vms.at[index]. Anybody can make a release, so the share is the VM's
 * only after launch_order_join() has accepted it. */
WARN_UNUSED enum status share_release_open(const struct share_release *release, struct view key,
                                           unsigned index, struct secret *ret_share);

#endif
