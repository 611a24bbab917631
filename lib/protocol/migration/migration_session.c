#include "lib/protocol/migration/migration_session.h"

#include "lib/crypto/kdf.h"
#include "lib/protocol/vm/vm_keys.h"

enum status migration_vm_subkey(struct view vm_key, const struct digest *vm,
                                struct secret *ret_subkey)
{
    return vm_subkey(vm_key, "tccp-migration-key", vm, ret_subkey);
}

enum status migration_session_secret(const struct scope *scope, enum migration_keying keying,
                                     struct view subkey, const struct digest *exported,
                                     struct secret *ret_secret)
{
    struct canonical info = canonical_begin("tccp-migration-secret", scope);
    const struct digest info_hash = canonical_hash(&info);

    if (keying == KEYING_TLS_ONLY) {
        return secret_copy(digest_view(exported), ret_secret);
    }
    ASSERT(subkey.size == MIGRATION_SECRET_SIZE);
    return hkdf_secret(subkey, digest_view(exported), digest_view(&info_hash),
                       MIGRATION_SECRET_SIZE, ret_secret);
}

/* What may be known: it is of no use for finding K_S or what else comes from it. */
static struct digest derive_public(struct view secret, const struct digest *info)
{
    struct digest prk, value;

    ASSERT(secret.size == MIGRATION_SECRET_SIZE);
    prk = hkdf_extract((struct view){0}, secret);
    hkdf_expand(&prk, digest_view(info), value.bytes, sizeof value.bytes);
    secret_wipe(&prk, sizeof prk);
    return value;
}

struct digest migration_session_id(const struct scope *scope, struct view secret)
{
    struct canonical info = canonical_begin("tccp-migration-session", scope);
    struct digest info_hash = canonical_hash(&info);

    return derive_public(secret, &info_hash);
}

struct digest migration_session_proof(const struct scope *scope, enum migration_keying keying,
                                      struct view secret, enum migration_side sender)
{
    struct canonical info;
    struct digest info_hash;

    if (keying == KEYING_TLS_ONLY) {
        return migration_session_id(scope, secret);
    }
    info = canonical_begin("tccp-migration-proof", scope);
    canonical_field(&info, view_string(sender == SIDE_SOURCE ? "source" : "destination"));
    info_hash = canonical_hash(&info);
    return derive_public(secret, &info_hash);
}

static struct digest channel_info(const char *tag, const struct scope *scope,
                                  enum migration_channel channel, enum migration_side receiver)
{
    static const char *const channels[] = {
        [CHANNEL_MEMORY] = "memory", [CHANNEL_DISK] = "disk", [CHANNEL_TPM] = "tpm"};
    static const char *const directions[] = {
        [SIDE_DESTINATION] = "to-destination", [SIDE_SOURCE] = "to-source"};
    struct canonical info = canonical_begin(tag, scope);

    canonical_field(&info, view_string(directions[receiver]));
    canonical_field(&info, view_string(channels[channel < CHANNEL_DISK ? channel : CHANNEL_DISK]));
    if (channel > CHANNEL_DISK) {
        canonical_number(&info, channel - CHANNEL_DISK);
    }
    return canonical_hash(&info);
}

enum status migration_channel_key(const struct scope *scope, struct view secret,
                                  enum migration_channel channel, enum migration_side receiver,
                                  struct secret *ret_key)
{
    struct digest info_hash = channel_info("tccp-migration-channel", scope, channel, receiver);

    ASSERT(secret.size == MIGRATION_SECRET_SIZE);
    return hkdf_secret(secret, (struct view){0}, digest_view(&info_hash), MIGRATION_PSK_SIZE,
                       ret_key);
}

void migration_channel_token(const struct scope *scope, struct view secret,
                             enum migration_channel channel, enum migration_side receiver,
                             struct digest *ret_token)
{
    struct digest info_hash = channel_info("tccp-migration-token", scope, channel, receiver);

    *ret_token = derive_public(secret, &info_hash);
}
