#include "lib/perimeter/tpm_lock.h"

#include "lib/attest/ek_certificate.h"
#include "lib/base/protobuf.h"
#include "lib/crypto/aead.h"
#include "lib/crypto/kdf.h"

#define MAGIC "TCCPLOCK"

/* Each key seals only one message. */
static const uint8_t nonce[AEAD_NONCE_SIZE];

enum status member_tpm_check(const struct manifest *manifest, const struct manifest_member *member,
                             const Tccp__Evidence *evidence, uint64_t now_s,
                             struct member_tpm *ret_tpm, struct refusal *ret_refusal)
{
    const struct ek_trust trust = {
        .cas = manifest->cas,
        .ca_count = manifest->ca_count,
        .now_s = now_s,
        .accepts_expired = manifest_accepts_expired_ek(manifest, tpm_name_view(&member->ek_name)),
    };
    struct ek_facts facts;

    if (tpm_public_parse(protobuf_view(evidence->ek_public), &ret_tpm->ek) != STATUS_OK ||
        !tpm_name_equal(&ret_tpm->ek.name, &member->ek_name)) {
        return refuse(ret_refusal, REFUSAL_EK_NOT_IN_MANIFEST, "member %s", member->name);
    }
    ret_tpm->ak_name = member->ak_name;
    return ek_certificate_check(protobuf_view(evidence->ek_certificate),
                                protobuf_view(evidence->ek_issuers), &ret_tpm->ek, &trust, &facts,
                                ret_refusal);
}

static enum status key_derive(struct view secret, struct secret *ret_key)
{
    return hkdf_secret(secret, (struct view){0}, view_string("tccp-tpm-lock"), AEAD_KEY_SIZE,
                       ret_key);
}

enum status tpm_lock_make(const struct member_tpm *tpm, struct view content,
                          const uint8_t entropy[TPM_LOCK_ENTROPY_SIZE], struct bytes *ret_lock)
{
    const struct view secret = {entropy, CREDENTIAL_SECRET_SIZE};
    const struct view rest = {entropy + CREDENTIAL_SECRET_SIZE, CREDENTIAL_ENTROPY_SIZE};
    OWN(bytes) struct bytes blob = {0}, encrypted = {0}, sealed = {0};
    OWN(writer) struct writer writer = writer_new(TPM_LOCK_SIZE_MAX);
    OWN(secret) struct secret key = {0};

    TRY(credential_make(&tpm->ek, &tpm->ak_name, secret, rest, &blob, &encrypted));
    TRY(key_derive(secret, &key));
    TRY(aead_seal(secret_view(&key), nonce, view_string(MAGIC), content, &sealed));
    writer_view(&writer, view_string(MAGIC));
    writer_sized16(&writer, tpm_name_view(&tpm->ek.name));
    writer_sized16(&writer, bytes_view(&blob));
    writer_sized16(&writer, bytes_view(&encrypted));
    writer_sized16(&writer, bytes_view(&sealed));
    return writer_take(&writer, ret_lock);
}

bool tpm_lock_is(struct view bytes)
{
    return view_begins_with(bytes, MAGIC);
}

enum status tpm_lock_parse(struct view bytes, struct tpm_lock *ret_lock)
{
    struct reader reader = reader_of(bytes);

    if (!tpm_lock_is(bytes) || bytes.size > TPM_LOCK_SIZE_MAX) {
        return STATUS_MALFORMED;
    }
    (void)reader_view(&reader, sizeof MAGIC - 1);
    ret_lock->ek_name = reader_sized16(&reader, TPM_NAME_SIZE_MAX);
    ret_lock->credential_blob = reader_sized16(&reader, TPM_LOCK_SIZE_MAX);
    ret_lock->credential_secret = reader_sized16(&reader, TPM_LOCK_SIZE_MAX);
    ret_lock->sealed = reader_sized16(&reader, TPM_LOCK_SIZE_MAX);
    return reader_done(&reader) ? STATUS_OK : STATUS_MALFORMED;
}

enum status tpm_lock_open(const struct tpm_lock *lock, struct view activated,
                          struct bytes *ret_content)
{
    OWN(secret) struct secret key = {0};

    TRY(key_derive(activated, &key));
    return aead_open(secret_view(&key), nonce, view_string(MAGIC), lock->sealed, ret_content);
}
