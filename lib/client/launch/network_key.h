/*
 * The preshared key of a private network whose members have key shares (ADR 227). Invariants:
 *
 * - A key is either derived from the caller's private key, or read from a launch request or a
 * policy change that the caller has signed for a VM with a share in this very network. The caller's
 * former keys count as the caller. Being listed as a VM's first owner proves nothing, because
 * anybody can hand that position over.
 * - So the first owner signs only keys that come from here, and never one that a VM already has.
 * - Only the caller's word puts a key into a guest that somebody else has launched: the VM itself
 *   gets none, and its exports and successors do not name the network.
 * - A coordinator that hides or invents members can keep a VM from its peers, but cannot choose or
 *   learn its key.
 */
#ifndef TCCP_CLIENT_NETWORK_KEY_H
#define TCCP_CLIENT_NETWORK_KEY_H

#include "lib/client/vm/vm_owner.h"

/* Pure. */
WARN_UNUSED enum status network_key_derive(const struct private_key *owner,
                                           const struct digest *perimeter_id, const char *network,
                                           struct secret *ret_key);

#define FORMER_KEY_HINT                                                                            \
    "if you have replaced your key, name the old one with `tccpctl user former-key OLD.key.pub`"

struct network_candidate {
    const struct vm_settings *settings;
    bool has_share;
    struct digest replaces; /* the VM itself or its predecessor; zeroes for a new VM */
    bool is_trial;          /* Warnings are left to the call that follows. */
};
/* Refuses a VM that cannot be in the caller's network that its policy names. *key starts as zeroes,
 * and stays empty unless the VM has a share and names a network. */
enum exit_code network_key_choose(struct client_session *session,
                                  const struct network_candidate *candidate, struct secret *key);

/* Whether the VM has a share, and neither the caller nor a former key has launched it. Whoever has
 * can open its boot data, and may be the coordinator. */
bool network_key_is_withheld(const struct client_context *client, const struct owned_vm *vm);

#endif
