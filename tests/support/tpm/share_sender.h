/* The customer's two messages of a share's release, from a sender that appraises nothing and may
 * send anything. The node's side cannot tell it from tccp-share. */
#ifndef TCCP_TESTS_SUPPORT_SHARE_SENDER_H
#define TCCP_TESTS_SUPPORT_SHARE_SENDER_H

#include "lib/attester/host.h"
#include "lib/protocol/share/share_messages.h"

/* A nonce begins with its number, and is zero otherwise. */
struct bytes share_sender_challenge(uint8_t nonce, const struct share_vms *vms);
/* Gives the same share to each of the VMs. tk_kem is the node's point. */
struct bytes share_sender_release(uint8_t nonce, const struct share_vms *vms, struct view share,
                                  const struct host *host, const struct digest *perimeter_id,
                                  struct view tk_kem);

#endif
