#include "lib/tpm/templates.h"

#include <string.h>

/* TPM2_PolicySecret(TPM_RH_ENDORSEMENT), SHA-256: "PolicyA" of the profile's B.3.3. */
static const TPM2B_DIGEST policy_a = {
    .size = 32,
    .buffer = {0x83, 0x71, 0x97, 0x67, 0x44, 0x84, 0xb3, 0xf8, 0x1a, 0x90, 0xcc,
               0x8d, 0x46, 0xa5, 0xd7, 0x24, 0xfd, 0x52, 0xd7, 0x6e, 0x06, 0x52,
               0x0b, 0x64, 0xf2, 0xa1, 0xda, 0x1b, 0x33, 0x14, 0x69, 0xaa},
};
/* "PolicyB", B.3.4. */
static const TPM2B_DIGEST policy_b_sha256 = {
    .size = 32,
    .buffer = {0xca, 0x3d, 0x0a, 0x99, 0xa2, 0xb9, 0x39, 0x06, 0xf7, 0xa3, 0x34,
               0x24, 0x14, 0xef, 0xcf, 0xb3, 0xa3, 0x85, 0xd4, 0x4c, 0xd1, 0xfd,
               0x45, 0x90, 0x89, 0xd1, 0x9b, 0x50, 0x71, 0xc0, 0xb7, 0xa0},
};
static const TPM2B_DIGEST policy_b_sha384 = {
    .size = 48,
    .buffer = {0xb2, 0x6e, 0x7d, 0x28, 0xd1, 0x1a, 0x50, 0xbc, 0x53, 0xd8, 0x82, 0xbc,
               0xf5, 0xfd, 0x3a, 0x1a, 0x07, 0x41, 0x48, 0xbb, 0x35, 0xd3, 0xb4, 0xe4,
               0xcb, 0x1c, 0x0a, 0xd9, 0xbd, 0xe4, 0x19, 0xca, 0xcb, 0x47, 0xba, 0x09,
               0x69, 0x96, 0x46, 0x15, 0x0f, 0x9f, 0xc0, 0x00, 0xf3, 0xf8, 0x0e, 0x12},
};

enum {
    BOUND_TO_TPM = TPMA_OBJECT_FIXEDTPM | TPMA_OBJECT_FIXEDPARENT | TPMA_OBJECT_SENSITIVEDATAORIGIN,
    STORAGE = TPMA_OBJECT_RESTRICTED | TPMA_OBJECT_DECRYPT,
};

static TPMT_SYM_DEF_OBJECT aes_cfb(TPMI_AES_KEY_BITS bits)
{
    return (TPMT_SYM_DEF_OBJECT){
        .algorithm = TPM2_ALG_AES, .keyBits.aes = bits, .mode.aes = TPM2_ALG_CFB};
}

static TPM2B_PUBLIC ecc_storage(TPMI_ECC_CURVE curve, TPMI_ALG_HASH name_hash,
                                TPMI_AES_KEY_BITS aes_bits, TPMA_OBJECT attributes)
{
    return (TPM2B_PUBLIC){
        .publicArea = {.type = TPM2_ALG_ECC,
                       .nameAlg = name_hash,
                       .objectAttributes = BOUND_TO_TPM | STORAGE | attributes,
                       .parameters.eccDetail = {.symmetric = aes_cfb(aes_bits),
                                                .scheme.scheme = TPM2_ALG_NULL,
                                                .curveID = curve,
                                                .kdf.scheme = TPM2_ALG_NULL}},
    };
}

static TPM2B_PUBLIC template_ek_p256(void)
{
    TPM2B_PUBLIC template =
        ecc_storage(TPM2_ECC_NIST_P256, TPM2_ALG_SHA256, 128, TPMA_OBJECT_ADMINWITHPOLICY);

    template.publicArea.authPolicy = policy_a;
    /* The low range says 32 zero bytes where others say nothing; they go into the derivation. */
    template.publicArea.unique.ecc.x.size = 32;
    template.publicArea.unique.ecc.y.size = 32;
    return template;
}

static TPM2B_PUBLIC template_ek_rsa2048(void)
{
    return (TPM2B_PUBLIC){
        .publicArea = {.type = TPM2_ALG_RSA,
                       .nameAlg = TPM2_ALG_SHA256,
                       .objectAttributes = BOUND_TO_TPM | STORAGE | TPMA_OBJECT_ADMINWITHPOLICY,
                       .authPolicy = policy_a,
                       .parameters.rsaDetail = {.symmetric = aes_cfb(128),
                                                .scheme.scheme = TPM2_ALG_NULL,
                                                .keyBits = 2048},
                       .unique.rsa.size = 256},
    };
}

static TPM2B_PUBLIC template_ek_p384(void)
{
    TPM2B_PUBLIC template = ecc_storage(TPM2_ECC_NIST_P384, TPM2_ALG_SHA384, 256,
                                        TPMA_OBJECT_USERWITHAUTH | TPMA_OBJECT_ADMINWITHPOLICY);

    template.publicArea.authPolicy = policy_b_sha384;
    return template;
}

/* What the high range makes of a template of the low range. */
static TPM2B_PUBLIC high_range(TPM2B_PUBLIC template)
{
    template.publicArea.objectAttributes |= TPMA_OBJECT_USERWITHAUTH;
    template.publicArea.authPolicy = policy_b_sha256;
    memset(&template.publicArea.unique, 0, sizeof template.publicArea.unique);
    return template;
}

static TPM2B_PUBLIC template_ek_p256_high(void)
{
    return high_range(template_ek_p256());
}

static TPM2B_PUBLIC template_ek_rsa2048_high(void)
{
    return high_range(template_ek_rsa2048());
}

static TPM2B_PUBLIC template_ek_rsa3072(void)
{
    TPM2B_PUBLIC template = template_ek_rsa2048_high();

    template.publicArea.nameAlg = TPM2_ALG_SHA384;
    template.publicArea.authPolicy = policy_b_sha384;
    template.publicArea.parameters.rsaDetail.symmetric = aes_cfb(256);
    template.publicArea.parameters.rsaDetail.keyBits = 3072;
    return template;
}

const struct ek_kind ek_kinds[TPM_EK_COUNT_MAX] = {
    {"P-256", 0x01c0000a, 0x01c0000c, 0x01c0000b, template_ek_p256},       /* L-2 */
    {"P-256", 0x01c00014, 0x01c00015, 0, template_ek_p256_high},           /* H-2 */
    {"P-384", 0x01c00016, 0x01c00017, 0, template_ek_p384},                /* H-3 */
    {"RSA-2048", 0x01c00002, 0x01c00004, 0x01c00003, template_ek_rsa2048}, /* L-1 */
    {"RSA-2048", 0x01c00012, 0x01c00013, 0, template_ek_rsa2048_high},     /* H-1 */
    {"RSA-3072", 0x01c0001c, 0x01c0001d, 0, template_ek_rsa3072},          /* H-6 */
};

TPM2B_PUBLIC template_ak(void)
{
    return (TPM2B_PUBLIC){
        .publicArea = {.type = TPM2_ALG_ECC,
                       .nameAlg = TPM2_ALG_SHA256,
                       /* NODA: it has no password to guess, and with dictionary attack protection
                          a few power failures would lock it. */
                       .objectAttributes = BOUND_TO_TPM | TPMA_OBJECT_USERWITHAUTH |
                                           TPMA_OBJECT_NODA | TPMA_OBJECT_RESTRICTED |
                                           TPMA_OBJECT_SIGN_ENCRYPT,
                       .parameters.eccDetail = {.symmetric.algorithm = TPM2_ALG_NULL,
                                                .scheme = {.scheme = TPM2_ALG_ECDSA,
                                                           .details.ecdsa.hashAlg =
                                                               TPM2_ALG_SHA256},
                                                .curveID = TPM2_ECC_NIST_P256,
                                                .kdf.scheme = TPM2_ALG_NULL}},
    };
}

TPM2B_PUBLIC template_srk(void)
{
    TPM2B_PUBLIC template = ecc_storage(TPM2_ECC_NIST_P256, TPM2_ALG_SHA256, 128,
                                        TPMA_OBJECT_USERWITHAUTH | TPMA_OBJECT_NODA);

    template.publicArea.unique.ecc.x.size = 32;
    template.publicArea.unique.ecc.y.size = 32;
    return template;
}

TPM2B_PUBLIC template_sealed(const TPM2B_DIGEST *policy)
{
    return (TPM2B_PUBLIC){
        .publicArea = {.type = TPM2_ALG_KEYEDHASH,
                       .nameAlg = TPM2_ALG_SHA256,
                       /* Without USERWITHAUTH: the empty password opens nothing. */
                       .objectAttributes =
                           TPMA_OBJECT_FIXEDTPM | TPMA_OBJECT_FIXEDPARENT | TPMA_OBJECT_NODA,
                       .authPolicy = *policy,
                       .parameters.keyedHashDetail.scheme.scheme = TPM2_ALG_NULL},
    };
}
