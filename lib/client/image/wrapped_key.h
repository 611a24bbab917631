/*
 * An image's key that is encrypted to one or more identities. Pure.
 *
 *     "tccp-image-key-1\n" | for each identity: its key id | HPKE ciphertext | its signature
 *
 * The last two follow their sizes (u16). The signature is over the first line and the ciphertext.
 *
 * Invariant: an identity accepts only a copy that it has signed, because VMs' keys are derived from
 * this one, and anybody could encrypt a key of their own choice to it.
 */
#ifndef TCCP_CLIENT_WRAPPED_KEY_H
#define TCCP_CLIENT_WRAPPED_KEY_H

#include "lib/crypto/keys.h"

/* Whether the file claims to be one. A plain key is never mistaken for that. */
bool wrapped_key_is_one(struct view file);

/* Makes a file that the identity can open too. `former` is the present file, or empty. */
WARN_UNUSED enum status wrapped_key_add(struct view former, struct view key,
                                        const struct private_key *identity, struct bytes *ret_file);

/* STATUS_NOT_FOUND if it is for other identities. Any other failure means that it is damaged. */
WARN_UNUSED enum status wrapped_key_open(struct view file, const struct private_key *identity,
                                         struct secret *ret_key);

#endif
