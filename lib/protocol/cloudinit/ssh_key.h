/* Keys of SSH: the host key of a VM, and the public keys of who may log in. */
#ifndef TCCP_PROTOCOL_SSH_KEY_H
#define TCCP_PROTOCOL_SSH_KEY_H

#include "lib/base/refusal.h"
#include "lib/base/secret.h"
#include "lib/base/sha256.h"

/*
 * The host key is Ed25519, of the seed vm_subkey(K_VM, "tccp-ssh-host-key"): the client that makes
 * K_VM knows it before the guest has started. key: K_VM.
 */
struct ssh_public_key {
    char text[96]; /* "ssh-ed25519 AAAA..." */
};
WARN_UNUSED enum status ssh_host_key_public(struct view key, const struct digest *vm,
                                            struct ssh_public_key *ret_public);
/* OpenSSH's file of the private key, without a passphrase: lines of text, without a NUL. */
WARN_UNUSED enum status ssh_host_key_private(struct view key, const struct digest *vm,
                                             struct secret *ret_file);

/*
 * Adds the keys of a text like id_ed25519.pub or authorized_keys to `lines`, as "[OPTIONS] TYPE
 * BASE64 COMMENT\n". A comment that is not printable ASCII is left out. REFUSAL_MALFORMED, with a
 * sentence for who named the file, which quotes nothing of it.
 */
WARN_UNUSED enum status ssh_keys_parse(struct view text, struct writer *lines,
                                       struct refusal *ret_refusal);

#endif
