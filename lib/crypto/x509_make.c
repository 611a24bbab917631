/* Making certificates of our profile (RFC 5280). */
#include "lib/base/text.h"
#include "lib/crypto/sign.h"
#include "lib/crypto/x509_profile.h"
#include "lib/crypto/x509_vtpm.h"

#include <stdio.h>
#include <string.h>

enum { DERIVED_SERIAL_SIZE = 16 };

static void put_attribute(struct writer *writer, struct view oid, struct view value)
{
    size_t set = der_begin(writer, DER_SET);
    size_t pair = der_begin(writer, DER_SEQUENCE);

    der_put(writer, DER_OID, oid);
    der_put(writer, DER_UTF8_STRING, value);
    der_end(writer, pair);
    der_end(writer, set);
}

static void put_name(struct writer *writer, struct view common_name)
{
    size_t names = der_begin(writer, DER_SEQUENCE);

    put_attribute(writer, x509_oid_common_name, common_name);
    der_end(writer, names);
}

static void put_time(struct writer *writer, uint64_t seconds)
{
    struct x509_time time = x509_time_of(seconds);

    der_put(writer, time.tag, view_string(time.text));
}

static void put_extension(struct writer *writer, struct view oid, bool critical,
                          struct view contents)
{
    static const uint8_t der_true = 0xff;
    size_t mark = der_begin(writer, DER_SEQUENCE);

    der_put(writer, DER_OID, oid);
    if (critical) {
        der_put(writer, DER_BOOLEAN, (struct view){&der_true, 1});
    }
    der_put(writer, DER_OCTET_STRING, contents);
    der_end(writer, mark);
}

/* What goes into the part that is signed. */
struct content {
    struct view serial, issuer, subject, spki;
    uint64_t not_before_s, not_after_s;
    bool is_authority;
    struct view identity, bundle; /* contents of those extensions; absent when empty */
    struct view usage;            /* of a leaf; empty for digitalSignature */
    struct view extensions;       /* further ones, encoded */
};

static void put_extensions(struct writer *writer, const struct content *content)
{
    const struct view leaf_usage = content->usage.size > 0 ? content->usage : x509_leaf_usage;
    size_t tagged = der_begin(writer, DER_CONTEXT_3);
    size_t list = der_begin(writer, DER_SEQUENCE);

    put_extension(writer, x509_oid_basic_constraints, true,
                  content->is_authority ? x509_authority_constraints : x509_leaf_constraints);
    put_extension(writer, x509_oid_key_usage, true,
                  content->is_authority ? x509_authority_usage : leaf_usage);
    if (content->identity.size > 0) {
        put_extension(writer, x509_oid_identity, true, content->identity);
    }
    if (content->bundle.size > 0) {
        put_extension(writer, x509_oid_bundle, false, content->bundle);
    }
    writer_view(writer, content->extensions);
    der_end(writer, list);
    der_end(writer, tagged);
}

static enum status make(const struct private_key *signer, const struct content *content,
                        struct bytes *ret_der)
{
    OWN(writer) struct writer writer = writer_new(CERTIFICATE_SIZE_MAX);
    OWN(bytes) struct bytes signature = {0};
    struct view algorithm = x509_signature_algorithm(private_key_algorithm(signer));
    size_t whole, signed_start, signed_part, mark;

    if (content->not_before_s > content->not_after_s || content->not_after_s > X509_TIME_MAX_S) {
        return STATUS_MALFORMED;
    }
    whole = der_begin(&writer, DER_SEQUENCE);
    signed_start = writer.size;
    signed_part = der_begin(&writer, DER_SEQUENCE);
    mark = der_begin(&writer, DER_CONTEXT_0);
    der_put_number(&writer, DER_INTEGER, 2); /* version 3 */
    der_end(&writer, mark);
    der_put(&writer, DER_INTEGER, content->serial);
    writer_view(&writer, algorithm);
    put_name(&writer, content->issuer);
    mark = der_begin(&writer, DER_SEQUENCE);
    put_time(&writer, content->not_before_s);
    put_time(&writer, content->not_after_s);
    der_end(&writer, mark);
    put_name(&writer, content->subject);
    writer_view(&writer, content->spki);
    put_extensions(&writer, content);
    der_end(&writer, signed_part);
    if (writer.status != STATUS_OK) {
        return writer.status;
    }
    TRY(sign_message(signer, (struct view){writer.data + signed_start, writer.size - signed_start},
                     &signature));
    writer_view(&writer, algorithm);
    mark = der_begin(&writer, DER_BIT_STRING);
    writer_u8(&writer, 0); /* unused bits */
    writer_view(&writer, bytes_view(&signature));
    der_end(&writer, mark);
    der_end(&writer, whole);
    return writer_take(&writer, ret_der);
}

/* RFC 5280, section 4.1.2.2: positive, at most 20 bytes, and DER's shortest form. */
static bool serial_good(struct view serial)
{
    return serial.size >= 1 && serial.size <= CERTIFICATE_SERIAL_SIZE_MAX &&
           serial.data[0] >= 0x01 && serial.data[0] <= 0x7f;
}

/* A serial for those that nobody numbers: of the contents, so the same contents are the same
 * certificate but for its signature. */
static void serial_derive(const struct content *content, uint8_t ret_serial[DERIVED_SERIAL_SIZE])
{
    uint8_t times[16];
    struct digest digest;

    for (unsigned i = 0; i < 8; i++) {
        times[i] = (uint8_t)(content->not_before_s >> (56 - 8 * i));
        times[8 + i] = (uint8_t)(content->not_after_s >> (56 - 8 * i));
    }
    digest = sha256_list(
        (struct view[]){content->spki, VIEW_OF_ARRAY(times), content->bundle, content->extensions},
        4);
    memcpy(ret_serial, digest.bytes, DERIVED_SERIAL_SIZE);
    ret_serial[0] = (uint8_t)((ret_serial[0] & 0x3f) | 0x40);
}

static enum status identity_encode(const struct certificate *content, struct bytes *ret_identity)
{
    OWN(writer) struct writer writer = writer_new(CERTIFICATE_SIZE_MAX);
    size_t mark = der_begin(&writer, DER_SEQUENCE);

    der_put_number(&writer, DER_ENUMERATED, content->role);
    der_put(&writer, DER_OCTET_STRING, digest_view(&content->scope.perimeter_id));
    der_put_number(&writer, DER_INTEGER, content->scope.epoch);
    der_put_number(&writer, DER_INTEGER, content->registration_id);
    der_put(&writer, DER_OCTET_STRING,
            (struct view){content->kem_point, content->has_kem ? P256_POINT_SIZE : 0});
    der_end(&writer, mark);
    return writer_take(&writer, ret_identity);
}

enum status certificate_issue(const struct private_key *tc_sign, const struct certificate *content,
                              struct bytes *ret_der)
{
    OWN(public_key) struct public_key *subject_key = NULL;
    OWN(public_key) struct public_key *kem = NULL;
    OWN(bytes) struct bytes identity = {0};
    struct view subject = {(const uint8_t *)content->subject,
                           strnlen(content->subject, sizeof content->subject)};
    struct view serial = {content->serial, content->serial_size};

    ASSERT(private_key_algorithm(tc_sign) == KEY_ECDSA_P256);
    if (content->role == ROLE_NONE || !x509_name_good(subject) || !serial_good(serial)) {
        return STATUS_MALFORMED;
    }
    TRY(public_key_parse(certificate_spki(content), &subject_key));
    if (content->has_kem) {
        TRY(public_key_parse_point(VIEW_OF_ARRAY(content->kem_point), &kem));
    }
    TRY(identity_encode(content, &identity));
    return make(tc_sign,
                &(struct content){.serial = serial,
                                  .issuer = view_string(X509_AUTHORITY_NAME),
                                  .subject = subject,
                                  .spki = certificate_spki(content),
                                  .not_before_s = content->not_before_s,
                                  .not_after_s = content->not_after_s,
                                  .identity = bytes_view(&identity)},
                ret_der);
}

enum status certificate_make_bare(const struct private_key *key, uint64_t not_before_s,
                                  uint64_t not_after_s, struct bytes *ret_der)
{
    uint8_t serial[DERIVED_SERIAL_SIZE];
    struct content content = {.serial = VIEW_OF_ARRAY(serial),
                              .issuer = view_string(X509_BARE_NAME),
                              .subject = view_string(X509_BARE_NAME),
                              .spki = private_key_spki(key),
                              .not_before_s = not_before_s,
                              .not_after_s = not_after_s};

    serial_derive(&content, serial);
    return make(key, &content, ret_der);
}

enum status certificate_make_authority(const struct private_key *tc_sign, struct view bundle,
                                       uint64_t not_before_s, uint64_t not_after_s,
                                       struct bytes *ret_der)
{
    uint8_t serial[DERIVED_SERIAL_SIZE];
    struct content content = {.serial = VIEW_OF_ARRAY(serial),
                              .issuer = view_string(X509_AUTHORITY_NAME),
                              .subject = view_string(X509_AUTHORITY_NAME),
                              .spki = private_key_spki(tc_sign),
                              .not_before_s = not_before_s,
                              .not_after_s = not_after_s,
                              .is_authority = true,
                              .bundle = bundle};

    ASSERT(private_key_algorithm(tc_sign) == KEY_ECDSA_P256);
    if (bundle.size == 0) {
        return STATUS_MALFORMED;
    }
    if (bundle.size > CERTIFICATE_BUNDLE_SIZE_MAX) {
        return STATUS_TOO_LARGE;
    }
    serial_derive(&content, serial);
    return make(tc_sign, &content, ret_der);
}

/* --- virtual TPMs --- */

#define DER(...) VIEW_OF_ARRAY(((const uint8_t[]){__VA_ARGS__}))
#define TCG_ARC 0x67, 0x81, 0x05 /* 2.23.133 */
#define OID_SUBJECT_KEY_ID DER(0x55, 0x1d, 0x0e)
#define OID_AUTHORITY_KEY_ID DER(0x55, 0x1d, 0x23)
#define OID_ALTERNATIVE_NAME DER(0x55, 0x1d, 0x11)
#define OID_EXTENDED_USAGE DER(0x55, 0x1d, 0x25)
#define USAGE_EK_CERTIFICATE DER(0x30, 0x07, 0x06, 0x05, TCG_ARC, 0x08, 0x01)
#define USAGE_KEY_ENCIPHERMENT DER(0x03, 0x02, 0x05, 0x20)
#define USAGE_KEY_AGREEMENT DER(0x03, 0x02, 0x03, 0x08)
#define RSA_ENCRYPTION                                                                             \
    DER(0x06, 0x09, 0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 0x01, 0x01, 0x01, 0x05, 0x00)

/* RFC 7093, section 2, allows a hash of the whole SubjectPublicKeyInfo as a key identifier. */
static enum status put_key_ids(struct writer *extensions, struct view subject_spki,
                               struct view issuer_spki)
{
    enum { KEY_ID_SIZE = 20 };
    const struct digest subject_id = sha256(subject_spki), issuer_id = sha256(issuer_spki);
    OWN(writer) struct writer subject = writer_new(CERTIFICATE_SIZE_MAX);
    OWN(writer) struct writer issuer = writer_new(CERTIFICATE_SIZE_MAX);
    const size_t mark = der_begin(&issuer, DER_SEQUENCE);

    der_put(&issuer, DER_PRIMITIVE_0, (struct view){issuer_id.bytes, KEY_ID_SIZE});
    der_end(&issuer, mark);
    der_put(&subject, DER_OCTET_STRING, (struct view){subject_id.bytes, KEY_ID_SIZE});
    TRY(issuer.status);
    TRY(subject.status);
    put_extension(extensions, OID_SUBJECT_KEY_ID, false, (struct view){subject.data, subject.size});
    put_extension(extensions, OID_AUTHORITY_KEY_ID, false, (struct view){issuer.data, issuer.size});
    return extensions->status;
}

static enum status make_for_vtpm(const struct private_key *ca, const struct digest *vm,
                                 struct content content, struct writer *extensions,
                                 struct bytes *ret_der)
{
    const struct hex_digest id = hex_digest(vm);
    char issuer[CERTIFICATE_SUBJECT_SIZE_MAX + 1];
    uint8_t serial[DERIVED_SERIAL_SIZE];

    TRY(put_key_ids(extensions, content.spki, private_key_spki(ca)));
    content.extensions = (struct view){extensions->data, extensions->size};
    (void)snprintf(issuer, sizeof issuer, "tccp vTPM CA %.32s", id.text);
    content.issuer = view_string(issuer);
    content.subject = view_string(content.is_authority ? issuer : id.text);
    serial_derive(&content, serial);
    content.serial = VIEW_OF_ARRAY(serial);
    return make(ca, &content, ret_der);
}

static enum status put_vtpm_chain(struct writer *extensions, struct view chain)
{
    OWN(writer) struct writer attributes = writer_new(CERTIFICATE_SIZE_MAX);
    const size_t list = der_begin(&attributes, DER_SEQUENCE);
    const size_t attribute = der_begin(&attributes, DER_SEQUENCE);
    size_t values;

    der_put(&attributes, DER_OID, x509_oid_vtpm_chain);
    values = der_begin(&attributes, DER_SET);
    der_put(&attributes, DER_OCTET_STRING, chain);
    der_end(&attributes, values);
    der_end(&attributes, attribute);
    der_end(&attributes, list);
    TRY(attributes.status);
    put_extension(extensions, x509_oid_directory_attributes, false,
                  (struct view){attributes.data, attributes.size});
    return extensions->status;
}

enum status certificate_make_vtpm_ca(enum vtpm_ca_form form, const struct private_key *ca,
                                     const struct digest *vm, struct view chain,
                                     uint64_t not_before_s, uint64_t not_after_s,
                                     struct bytes *ret_der)
{
    OWN(writer) struct writer extensions = writer_new(CERTIFICATE_SIZE_MAX);
    struct content content = {.spki = private_key_spki(ca),
                              .not_before_s = not_before_s,
                              .not_after_s = not_after_s,
                              .is_authority = true};

    if (form == VTPM_CA_LEGACY) {
        content.bundle = chain;
    } else {
        TRY(put_vtpm_chain(&extensions, chain));
    }
    return make_for_vtpm(ca, vm, content, &extensions, ret_der);
}

static enum status ek_issue(const struct private_key *ca, const struct digest *vm, struct view spki,
                            struct view usage, struct bytes *ret_der)
{
    OWN(writer) struct writer tpm = writer_new(CERTIFICATE_SIZE_MAX);
    OWN(writer) struct writer extensions = writer_new(CERTIFICATE_SIZE_MAX);
    const size_t names = der_begin(&tpm, DER_SEQUENCE);
    const size_t directory_name = der_begin(&tpm, DER_CONTEXT_4);
    const size_t attributes = der_begin(&tpm, DER_SEQUENCE);
    const struct content content = {.spki = spki, .not_after_s = X509_TIME_MAX_S, .usage = usage};

    /* The manufacturer that swtpm reports, the model, and no version, since nodes may differ. */
    put_attribute(&tpm, DER(TCG_ARC, 0x02, 0x01), view_string("id:49424D00"));
    put_attribute(&tpm, DER(TCG_ARC, 0x02, 0x02), view_string("swtpm"));
    put_attribute(&tpm, DER(TCG_ARC, 0x02, 0x03), view_string("id:00000000"));
    der_end(&tpm, attributes);
    der_end(&tpm, directory_name);
    der_end(&tpm, names);
    TRY(tpm.status);
    put_extension(&extensions, OID_ALTERNATIVE_NAME, false, (struct view){tpm.data, tpm.size});
    put_extension(&extensions, OID_EXTENDED_USAGE, false, USAGE_EK_CERTIFICATE);
    return make_for_vtpm(ca, vm, content, &extensions, ret_der);
}

enum status certificate_issue_rsa_ek(const struct private_key *ca, const struct digest *vm,
                                     struct view modulus, uint32_t exponent, struct bytes *ret_der)
{
    OWN(writer) struct writer spki = writer_new(CERTIFICATE_SIZE_MAX);
    const size_t whole = der_begin(&spki, DER_SEQUENCE);
    size_t bits, key, number;

    der_put(&spki, DER_SEQUENCE, RSA_ENCRYPTION);
    bits = der_begin(&spki, DER_BIT_STRING);
    writer_u8(&spki, 0); /* unused bits */
    key = der_begin(&spki, DER_SEQUENCE);
    number = der_begin(&spki, DER_INTEGER);
    writer_u8(&spki, 0); /* the sign */
    writer_view(&spki, modulus);
    der_end(&spki, number);
    der_put_number(&spki, DER_INTEGER, exponent);
    der_end(&spki, key);
    der_end(&spki, bits);
    der_end(&spki, whole);
    TRY(spki.status);
    return ek_issue(ca, vm, (struct view){spki.data, spki.size}, USAGE_KEY_ENCIPHERMENT, ret_der);
}

enum status certificate_issue_p256_ek(const struct private_key *ca, const struct digest *vm,
                                      struct view point, struct bytes *ret_der)
{
    OWN(public_key) struct public_key *key = NULL;

    TRY(public_key_parse_point(point, &key));
    return ek_issue(ca, vm, public_key_spki(key), USAGE_KEY_AGREEMENT, ret_der);
}
