/*
 * Tickets: the customer's key and policy for one VM, sealed to the coordinator
 * (docs/internals/protocol.md, section 4, steps 2 and 3; section 10).
 *
 *     HPKE-Seal(tc_kem, info = sealing_info(SEALING_TICKET), aad = H(ImageManifest),
 *               SecretBody {n_U, K_VM, TicketBody {policy, cust_sign, expiry, strict}})
 */
#ifndef TCCP_PROTOCOL_TICKET_H
#define TCCP_PROTOCOL_TICKET_H

#include "lib/base/canonical.h"
#include "lib/crypto/hpke.h"
#include "lib/protocol/vm/launch_policy.h"
#include "lib/protocol/vm/vm_secret.h"

/* A ticket is refused when it would be valid for longer: until it expires its VM's tombstone stays.
 */
#define TICKET_VALIDITY_MAX_S (UINT64_C(92) * 24 * 3600)

/* What the customer seals. */
struct ticket_content {
    struct view nonce;  /* n_U: VM_NONCE_SIZE fresh bytes */
    struct view key;    /* K_VM: VM_KEY_SIZE */
    struct view policy; /* LaunchPolicy, bytes */
    struct view cust_sign;
    uint64_t expiry_s;
    bool is_strict; /* The client has verified strict mode before it made the key. */
};

/* tc_kem: the endorsed point. image: H(ImageManifest). entropy: fresh. */
WARN_UNUSED enum status ticket_seal(const struct ticket_content *content, const struct scope *scope,
                                    struct view tc_kem, const struct digest *image,
                                    const uint8_t entropy[HPKE_ENTROPY_SIZE],
                                    struct bytes *ret_ticket);

/* A ticket that was opened. */
struct ticket {
    struct vm_secret secret;
    struct launch_policy policy;
    uint8_t cust_sign[SPKI_SIZE_MAX];
    size_t cust_sign_size;
    uint64_t expiry_s;
    bool is_strict;
};
void ticket_free(struct ticket *ticket);
DEFINE_OWN_VALUE(ticket, ticket_free)

/* Takes the plaintext over on success. REFUSAL_TICKET. */
WARN_UNUSED enum status ticket_parse(struct secret *plaintext, struct ticket *ret_ticket,
                                     struct refusal *refusal);

#endif
