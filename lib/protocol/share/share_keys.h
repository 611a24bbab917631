/*
 * The two parts of the key of a VM with a key share (docs/internals/share-protocol.md).
 *
 *     S = vm_subkey(K_VM, "tccp-share", vm)    the share, which the customer's side releases
 *     T = K_VM xor S                           the coordinator's part, which the ticket holds
 *
 * Invariant SHARE-1: no member ever receives S, K_VM or the image's key.
 */
#ifndef TCCP_PROTOCOL_SHARE_KEYS_H
#define TCCP_PROTOCOL_SHARE_KEYS_H

#include "lib/protocol/vm/guest_setup.h"

/* Computes S from K_VM. */
WARN_UNUSED enum status share_derive(struct view key, const struct digest *vm,
                                     struct secret *ret_share);
/* Computes what the ticket holds in the place of K_VM. That is T if the setup has a share, and
 * otherwise a copy of K_VM. `setup` may be NULL. Whatever the leader has to read or seal for a VM
 * is under this key. */
WARN_UNUSED enum status share_ticket_key(const struct guest_setup *setup, struct view key,
                                         const struct digest *vm, struct secret *ret_key);
/* Computes K_VM from T and S. STATUS_UNTRUSTED if they are not the parts of one key. Anybody can
 * make two parts that fit, so the result is the VM's key only after guest_setup_check_key(). */
WARN_UNUSED enum status share_join(struct view part, struct view share, const struct digest *vm,
                                   struct secret *ret_key);

struct share_offer {
    struct digest perimeter_id;
    const struct public_key *service;
    struct view policy; /* the LaunchPolicy of the ticket, which has to require closed hosts */
};
/* Adds a share to a setup. The entropy must be fresh. */
WARN_UNUSED enum status share_seal(struct guest_setup *setup, const struct guest_secrets *secrets,
                                   const struct share_offer *offer,
                                   const uint8_t entropy[HPKE_ENTROPY_SIZE]);
/* Opens the service's envelope. The result has n_U, and S as its key. It counts only once the
 * request is authenticated. Refusals: NOT_AUTHORIZED (the share is another service's), TICKET. */
WARN_UNUSED enum status share_open(const struct guest_setup *setup,
                                   const struct digest *perimeter_id, const struct digest *vm,
                                   const struct private_key *service, struct vm_secret *ret_secret,
                                   struct refusal *ret_refusal);

#endif
