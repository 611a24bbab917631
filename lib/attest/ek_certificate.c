#include "lib/attest/ek_certificate.h"

#include "lib/attest/ek_x509.h"

#include <string.h>
#include <strings.h>

/* TCG EK Credential Profile. */
#define OID_EK_CERTIFICATE "2.23.133.8.1"
#define OID_TPM_MANUFACTURER "2.23.133.2.1"
#define OID_TPM_MODEL "2.23.133.2.2"
#define OID_TPM_VERSION "2.23.133.2.3"

enum { OID_TEXT_SIZE = 80, RSA_EXPONENT = 65537 };

static bool oid_is(const ASN1_OBJECT *object, const char *oid)
{
    char text[OID_TEXT_SIZE];
    int size = OBJ_obj2txt(text, sizeof text, object, 1);

    return size > 0 && (size_t)size < sizeof text && strcmp(text, oid) == 0;
}

static bool has_ek_usage(X509 *certificate)
{
    EXTENDED_KEY_USAGE *usages = X509_get_ext_d2i(certificate, NID_ext_key_usage, NULL, NULL);
    bool found = false;

    for (int i = 0; usages && i < sk_ASN1_OBJECT_num(usages); i++) {
        found |= oid_is(sk_ASN1_OBJECT_value(usages, i), OID_EK_CERTIFICATE);
    }
    EXTENDED_KEY_USAGE_free(usages);
    return found;
}

/* The text that a directory name has for this attribute; empty where it has none. */
static struct view name_text(const X509_NAME *name, const char *oid)
{
    for (int i = 0; i < X509_NAME_entry_count(name); i++) {
        const X509_NAME_ENTRY *entry = X509_NAME_get_entry(name, i);
        const ASN1_STRING *text = X509_NAME_ENTRY_get_data(entry);

        if (oid_is(X509_NAME_ENTRY_get_object(entry), oid) && ASN1_STRING_length(text) > 0) {
            return (struct view){ASN1_STRING_get0_data(text), (size_t)ASN1_STRING_length(text)};
        }
    }
    return (struct view){0};
}

static bool is_of_tpm(const X509_NAME *name)
{
    return name_text(name, OID_TPM_MANUFACTURER).size > 0 &&
           name_text(name, OID_TPM_MODEL).size > 0 && name_text(name, OID_TPM_VERSION).size > 0;
}

/* By the TCG's Vendor ID Registry: four characters, in hexadecimal. */
static bool is_of_chip(const X509_NAME *name)
{
    static const char makers[][sizeof "id:00000000"] = {
        "id:414D4400", /* AMD */
        "id:41544D4C", /* Atmel */
        "id:49465800", /* Infineon */
        "id:494E5443", /* Intel */
        "id:4E544300", /* Nuvoton */
        "id:4E545A00", /* Nationz */
        "id:53544D20", /* STMicroelectronics */
    };
    const struct view maker = name_text(name, OID_TPM_MANUFACTURER);

    for (size_t i = 0; i < ARRAY_SIZE(makers) && maker.size == sizeof *makers - 1; i++) {
        if (strncasecmp((const char *)maker.data, makers[i], maker.size) == 0) {
            return true;
        }
    }
    return false;
}

/* Is a directory name in the subject alternative name so? */
static bool has_name(X509 *certificate, bool (*is_so)(const X509_NAME *name))
{
    GENERAL_NAMES *names = X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
    bool found = false;

    for (int i = 0; names && i < sk_GENERAL_NAME_num(names); i++) {
        const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);

        found |= name->type == GEN_DIRNAME && is_so(name->d.directoryName);
    }
    GENERAL_NAMES_free(names);
    return found;
}

static enum status extensions_check(X509 *certificate, const struct tpm_public *ek,
                                    struct refusal *refusal)
{
    uint32_t needed =
        ek->type == TPM_ALGORITHM_RSA ? (uint32_t)KU_KEY_ENCIPHERMENT : (uint32_t)KU_KEY_AGREEMENT;
    uint32_t usage;

    if (X509_get_extension_flags(certificate) & EXFLAG_CA) {
        return refuse(refusal, REFUSAL_EK_CERTIFICATE, "it is a CA's");
    }
    if (!has_ek_usage(certificate)) {
        return refuse(refusal, REFUSAL_EK_CERTIFICATE,
                      "extended key usage " OID_EK_CERTIFICATE " is missing");
    }
    usage = X509_get_key_usage(certificate); /* All bits, so refused, where it is missing. */
    if (!(usage & needed) || (usage & (KU_KEY_CERT_SIGN | KU_CRL_SIGN))) {
        return refuse(refusal, REFUSAL_EK_CERTIFICATE, "key usage 0x%x", usage);
    }
    if (!has_name(certificate, is_of_tpm)) {
        return refuse(refusal, REFUSAL_EK_CERTIFICATE,
                      "manufacturer, model or version of the TPM is missing");
    }
    return STATUS_OK;
}

/* RSAPublicKey (RFC 8017, A.1.1) in the one form that it has for a TPM's key: a modulus of 2048
 * bits or more whose first bit is set, and the exponent 65537. */
static bool rsa_key_read(struct reader *reader, struct tpm_public *key)
{
    static const uint8_t exponent[] = {0x02, 0x03, 0x01, 0x00, 0x01};
    size_t size;

    reader_require(reader, reader_u16(reader) == 0x3082);
    size = reader_u16(reader);
    reader_require(reader, size == reader->left && reader_u16(reader) == 0x0282);
    size = reader_u16(reader);
    if (size == 0 || size - 1 > sizeof key->rsa.modulus || reader_u8(reader) != 0) {
        return false;
    }
    key->type = TPM_ALGORITHM_RSA;
    key->rsa.size = size - 1;
    key->rsa.bits = (uint16_t)(8 * key->rsa.size);
    key->rsa.exponent = RSA_EXPONENT;
    reader_copy(reader, key->rsa.modulus, key->rsa.size);
    return view_equal(reader_rest(reader), VIEW_OF_ARRAY(exponent)) && reader_done(reader);
}

static bool ecc_key_read(struct reader *reader, int curve, struct tpm_public *key)
{
    reader_require(reader, curve == NID_X9_62_prime256v1 || curve == NID_secp384r1);
    key->type = TPM_ALGORITHM_ECC;
    key->ecc.curve = curve == NID_secp384r1 ? TPM_CURVE_P384 : TPM_CURVE_P256;
    key->ecc.size = tpm_curve_size(key->ecc.curve);
    reader_require(reader, reader_u8(reader) == POINT_CONVERSION_UNCOMPRESSED);
    reader_copy(reader, key->ecc.x, key->ecc.size);
    reader_copy(reader, key->ecc.y, key->ecc.size);
    return reader_done(reader);
}

static bool key_read(X509 *certificate, struct tpm_public *ret_key)
{
    const ASN1_OBJECT *object;
    const uint8_t *octets;
    const void *parameter;
    X509_ALGOR *algorithm;
    struct reader reader;
    int size, parameter_type, kind;

    *ret_key = (struct tpm_public){0};
    if (X509_PUBKEY_get0_param(NULL, &octets, &size, &algorithm,
                               X509_get_X509_PUBKEY(certificate)) != 1) {
        return false;
    }
    reader = reader_of((struct view){octets, (size_t)size});
    X509_ALGOR_get0(&object, &parameter_type, &parameter, algorithm);
    kind = OBJ_obj2nid(object);
    if (kind == NID_rsaEncryption || kind == NID_rsaesOaep) {
        return rsa_key_read(&reader, ret_key);
    }
    return kind == NID_X9_62_id_ecPublicKey && parameter_type == V_ASN1_OBJECT &&
           ecc_key_read(&reader, OBJ_obj2nid(parameter), ret_key);
}

bool ek_certificate_key(struct view der, struct tpm_public *ret_key)
{
    OWN_X509 X509 *certificate = ek_x509_of(der);
    bool has_key = certificate && !(X509_get_extension_flags(certificate) & EXFLAG_CA) &&
                   key_read(certificate, ret_key);

    ERR_clear_error();
    return has_key;
}

static bool key_equal(const struct tpm_public *left, const struct tpm_public *right)
{
    if (left->type != right->type) {
        return false;
    }
    if (left->type == TPM_ALGORITHM_RSA) {
        return left->rsa.exponent == right->rsa.exponent && left->rsa.size == right->rsa.size &&
               memcmp(left->rsa.modulus, right->rsa.modulus, left->rsa.size) == 0;
    }
    return left->ecc.curve == right->ecc.curve &&
           memcmp(left->ecc.x, right->ecc.x, left->ecc.size) == 0 &&
           memcmp(left->ecc.y, right->ecc.y, left->ecc.size) == 0;
}

struct view ek_certificate_find(const struct certificate_list *list, struct view public_area)
{
    struct tpm_public ek, key;
    struct view found = {0};
    uint64_t found_end_s = 0;

    if (tpm_public_parse(public_area, &ek) != STATUS_OK) {
        return found;
    }
    for (size_t i = 0; i < list->count; i++) {
        OWN_X509 X509 *certificate = ek_x509_of(list->items[i]);

        if (certificate && key_read(certificate, &key) && key_equal(&key, &ek) &&
            ek_x509_end_s(certificate) > found_end_s) {
            found = list->items[i];
            found_end_s = ek_x509_end_s(certificate);
        }
    }
    return found;
}

static enum status profile_check(X509 *certificate, const struct tpm_public *ek,
                                 struct refusal *refusal)
{
    struct tpm_public key;

    TRY(extensions_check(certificate, ek, refusal));
    TRY(ek_template_check(ek, refusal));
    return key_read(certificate, &key) && key_equal(&key, ek)
               ? STATUS_OK
               : refuse(refusal, REFUSAL_EK_MISMATCH,
                        "the certificate is for another key than the public area");
}

static enum status certificate_read(struct view der, X509 **ret_certificate,
                                    struct refusal *refusal)
{
    *ret_certificate = ek_x509_of(der);
    return *ret_certificate ? STATUS_OK
                            : refuse(refusal, REFUSAL_EK_CERTIFICATE,
                                     "not one X.509 certificate (%zu bytes)", der.size);
}

enum status ek_certificate_profile_check(struct view der, const struct tpm_public *ek,
                                         struct refusal *refusal)
{
    OWN_X509 X509 *certificate = NULL;
    enum status status;

    TRY(certificate_read(der, &certificate, refusal));
    status = profile_check(certificate, ek, refusal);
    ERR_clear_error(); /* What OpenSSL complained about is in the refusal. */
    return status;
}

enum status ek_certificate_check(struct view der, struct view issuers, const struct tpm_public *ek,
                                 const struct ek_trust *trust, struct ek_facts *ret_facts,
                                 struct refusal *refusal)
{
    OWN(ek_authorities) struct ek_authorities *authorities = NULL;
    OWN_X509 X509 *certificate = NULL;
    struct ek_trust whole = *trust;
    enum status status;

    TRY(certificate_read(der, &certificate, refusal));
    if (!whole.authorities) {
        TRY(ek_authorities_new(trust->cas, trust->ca_count, &authorities));
        whole.authorities = authorities;
    }
    status = ek_chain_check(certificate, issuers, &whole, &ret_facts->not_after_s, refusal);
    if (status == STATUS_OK) {
        ret_facts->is_of_chip = has_name(certificate, is_of_chip);
        status = profile_check(certificate, ek, refusal);
    }
    ERR_clear_error();
    return status;
}
