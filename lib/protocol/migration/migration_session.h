/*
 * The keys of one migration between two nodes (docs/internals/protocol.md, section 5 and 10).
 *
 * Source and destination have a TLS connection with each other, each by its TK, checked against the
 * ticket. K_S is derived from a subkey of K_VM and from the exporter value of that connection
 * (RFC 8446, section 7.5) with H(ticket) as context: another connection or another ticket is
 * another session. From K_S come each side's proof, the session's id, which both report, and for
 * every channel and direction a pre-shared key, and the token by which the destination knows whom
 * to give its socket to.
 */
#ifndef TCCP_PROTOCOL_MIGRATION_SESSION_H
#define TCCP_PROTOCOL_MIGRATION_SESSION_H

#include "lib/base/canonical.h"
#include "lib/base/secret.h"
#include "lib/protocol/migration/migration_side.h"
#include "lib/protocol/types/disk_state.h"

/* The session's application protocol decides what K_S depends on. */
#define MIGRATION_ALPN "tccp-migration/2"
#define MIGRATION_ALPN_TLS_ONLY "tccp-migration/1"
enum migration_keying {
    KEYING_VM_KEY,
    KEYING_TLS_ONLY, /* K_S is the exporter value. Agents before 0.4 know nothing else. */
};

#define MIGRATION_EXPORTER_LABEL "EXPORTER-tccp-migration"
enum {
    MIGRATION_SECRET_SIZE = 32,
    MIGRATION_PSK_SIZE = 32,
};

/* How a channel begins, in the clear: so many bytes that no TLS record begins with, then its token.
 */
#define MIGRATION_CHANNEL_MAGIC "TCCP"
enum {
    MIGRATION_CHANNEL_MAGIC_SIZE = 4,
    MIGRATION_CHANNEL_GREETING_SIZE = MIGRATION_CHANNEL_MAGIC_SIZE + SHA256_SIZE,
};

enum migration_channel {
    CHANNEL_MEMORY,
    CHANNEL_TPM,
    CHANNEL_DISK, /* of slot 0; those of the other slots follow */
    CHANNEL_COUNT = CHANNEL_DISK + DISK_SLOT_COUNT,
};
static inline enum migration_channel migration_disk_channel(unsigned slot)
{
    return (enum migration_channel)(CHANNEL_DISK + slot);
}

/* K_M, of MIGRATION_SECRET_SIZE bytes. An agent keeps this subkey instead of K_VM. */
WARN_UNUSED enum status migration_vm_subkey(struct view vm_key, const struct digest *vm,
                                            struct secret *ret_subkey);
/* K_S, from K_M and the connection's exporter value. */
WARN_UNUSED enum status migration_session_secret(const struct scope *scope,
                                                 enum migration_keying keying, struct view subkey,
                                                 const struct digest *exported,
                                                 struct secret *ret_secret);
/* What `sender` puts into its hello. With KEYING_VM_KEY the two sides' proofs differ, so that a
 * destination without K_S cannot answer by repeating what it has received. */
struct digest migration_session_proof(const struct scope *scope, enum migration_keying keying,
                                      struct view secret, enum migration_side sender);

/* secret: K_S, of its size. Public: both sides report it, and the coordinator's decision names it.
 */
struct digest migration_session_id(const struct scope *scope, struct view secret);

/* The key of one channel whose state flows to the receiver. */
WARN_UNUSED enum status migration_channel_key(const struct scope *scope, struct view secret,
                                              enum migration_channel channel,
                                              enum migration_side receiver, struct secret *ret_key);
/*
 * The token of one channel. It shows that who connects was told by the other end of the session,
 * and no more: the network sees it. What the channel carries is protected by its key, of which the
 * token says nothing.
 */
void migration_channel_token(const struct scope *scope, struct view secret,
                             enum migration_channel channel, enum migration_side receiver,
                             struct digest *ret_token);

#endif
