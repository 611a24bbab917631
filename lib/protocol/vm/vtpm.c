#include "lib/protocol/vm/vtpm.h"

#include "lib/attest/tpm_structures.h"
#include "lib/crypto/kdf.h"
#include "lib/protocol/wire/sealing.h"

#include <string.h>

enum status vtpm_key_derive(struct view secret, enum vtpm_key use, struct secret *ret_key)
{
    static const char *const tags[] = {[VTPM_KEY_STATE] = "tccp-vtpm-state",
                                       [VTPM_KEY_MIGRATION] = "tccp-vtpm-migration",
                                       [VTPM_KEY_CA] = "tccp-vtpm-ca-key"};

    ASSERT(secret.size == VTPM_SECRET_SIZE);
    return hkdf_secret(secret, (struct view){0}, view_string(tags[use]), VTPM_SECRET_SIZE, ret_key);
}

enum status vtpm_secret_seal(struct view secret, const struct digest *vm, const struct scope *scope,
                             struct view tk_kem, const uint8_t entropy[HPKE_ENTROPY_SIZE],
                             struct bytes *ret_sealed)
{
    OWN(bytes) struct bytes info = {0};

    TRY(sealing_info(SEALING_VTPM, scope, &info));
    return hpke_seal(tk_kem, bytes_view(&info), digest_view(vm), secret, entropy, ret_sealed);
}

enum status vtpm_secret_open(struct view sealed, const struct digest *vm, const struct scope *scope,
                             const struct private_key *tk_kem, struct secret *ret_secret)
{
    OWN(bytes) struct bytes info = {0};

    if (sealed.size != VTPM_SECRET_SIZE + HPKE_OVERHEAD) {
        return STATUS_MALFORMED;
    }
    TRY(sealing_info(SEALING_VTPM, scope, &info));
    return hpke_open(tk_kem, bytes_view(&info), digest_view(vm), sealed, ret_secret);
}

enum status vtpm_ca_key(struct view secret, struct private_key **ret_key)
{
    OWN(secret) struct secret material = {0};

    TRY(vtpm_key_derive(secret, VTPM_KEY_CA, &material));
    return private_key_derive_p256(secret_view(&material), ret_key);
}

enum status vtpm_ek_certify(struct view secret, const struct digest *vm,
                            const struct tpm_public *ek, struct bytes *ret_der)
{
    enum { UNCOMPRESSED = 4, COORDINATE_SIZE = P256_POINT_SIZE / 2 };
    OWN(private_key) struct private_key *ca = NULL;
    uint8_t point[P256_POINT_SIZE] = {UNCOMPRESSED};

    TRY(vtpm_ca_key(secret, &ca));
    if (ek->type == TPM_ALGORITHM_RSA) {
        return certificate_issue_rsa_ek(ca, vm, (struct view){ek->rsa.modulus, ek->rsa.size},
                                        ek->rsa.exponent, ret_der);
    }
    memcpy(point + 1, ek->ecc.x, COORDINATE_SIZE);
    memcpy(point + 1 + COORDINATE_SIZE, ek->ecc.y, COORDINATE_SIZE);
    return certificate_issue_p256_ek(ca, vm, VIEW_OF_ARRAY(point), ret_der);
}
