#include "lib/crypto/x509_profile.h"

#include "lib/base/time_text.h"

/* 2.25.185190498647057040837749881351092901984, the arc of our extensions. */
#define ARC                                                                                        \
    0x69, 0x82, 0x96, 0xd2, 0xb2, 0xa1, 0xcd, 0xab, 0x8a, 0xa4, 0xe3, 0xab, 0x9f, 0xab, 0xbd,      \
        0xe6, 0xbc, 0xa4, 0xb0, 0x60

#define BYTES(...)                                                                                 \
    {                                                                                              \
        (const uint8_t[]){__VA_ARGS__}, sizeof((const uint8_t[]){__VA_ARGS__})                     \
    }

const struct view x509_oid_common_name = BYTES(0x55, 0x04, 0x03);
const struct view x509_oid_basic_constraints = BYTES(0x55, 0x1d, 0x13);
const struct view x509_oid_key_usage = BYTES(0x55, 0x1d, 0x0f);
const struct view x509_oid_directory_attributes = BYTES(0x55, 0x1d, 0x09);
const struct view x509_oid_identity = BYTES(ARC, 0x01);
const struct view x509_oid_bundle = BYTES(ARC, 0x02);
const struct view x509_oid_vtpm_chain = BYTES(ARC, 0x03);
const struct view x509_leaf_constraints = BYTES(0x30, 0x00);
const struct view x509_authority_constraints =
    BYTES(0x30, 0x06, 0x01, 0x01, 0xff, 0x02, 0x01, 0x00);
const struct view x509_leaf_usage = BYTES(0x03, 0x02, 0x07, 0x80);
const struct view x509_authority_usage = BYTES(0x03, 0x02, 0x02, 0x04);

static const struct view ecdsa_with_sha256 =
    BYTES(0x30, 0x0a, 0x06, 0x08, 0x2a, 0x86, 0x48, 0xce, 0x3d, 0x04, 0x03, 0x02);
static const struct view ed25519 = BYTES(0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70);

struct view x509_signature_algorithm(enum key_algorithm algorithm)
{
    return algorithm == KEY_ED25519 ? ed25519 : ecdsa_with_sha256;
}

/* ---- times ---- */

/* RFC 5280, section 4.1.2.5: a time has its century only from the year 2050 on. */
#define GENERALIZED_FROM_S UINT64_C(2524608000)
enum { CENTURY_LENGTH = 2 };

/* Both forms are the text of time_print() without its separators. */
static bool is_separator(char character)
{
    return character == '-' || character == 'T' || character == ':';
}

struct x509_time x509_time_of(uint64_t seconds)
{
    const bool is_utc = seconds < GENERALIZED_FROM_S;
    struct x509_time time = {.tag = is_utc ? DER_UTC_TIME : DER_GENERALIZED_TIME, .text = ""};
    char text[TIME_TEXT_SIZE], *to = time.text;

    time_print(seconds, text);
    for (const char *at = text + (is_utc ? CENTURY_LENGTH : 0); *at; at++) {
        if (!is_separator(*at)) {
            *to++ = *at;
        }
    }
    return time;
}

uint64_t x509_read_time(struct reader *reader)
{
    const bool is_utc = der_next_is(reader, DER_UTC_TIME);
    struct reader given = der_enter(reader, is_utc ? DER_UTC_TIME : DER_GENERALIZED_TIME);
    uint8_t text[] = "20yy-mm-ddThh:mm:ssZ";
    uint64_t seconds = 0;

    for (size_t i = is_utc ? CENTURY_LENGTH : 0; i < sizeof text - 1; i++) {
        if (!is_separator((char)text[i])) {
            text[i] = reader_u8(&given);
        }
    }
    if (is_utc && text[CENTURY_LENGTH] >= '5') {
        text[0] = '1';
        text[1] = '9';
    }
    reader_require(reader,
                   reader_done(&given) &&
                       time_parse((struct view){text, sizeof text - 1}, &seconds) == STATUS_OK &&
                       is_utc == (seconds < GENERALIZED_FROM_S));
    return reader->bad ? 0 : seconds;
}

/* ---- names ---- */

bool x509_name_good(struct view name)
{
    if (name.size == 0 || name.size > CERTIFICATE_SUBJECT_SIZE_MAX) {
        return false;
    }
    for (size_t i = 0; i < name.size; i++) {
        if (name.data[i] < 0x20 || name.data[i] > 0x7e) {
            return false;
        }
    }
    return true;
}
