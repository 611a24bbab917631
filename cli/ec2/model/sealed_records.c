#include "cli/ec2/model/sealed_records.h"

#include "lib/base/message.h"
#include "lib/base/text.h"
#include "lib/crypto/aead.h"
#include "lib/crypto/entropy.h"
#include "lib/crypto/hpke.h"
#include "lib/protocol/wire/signed_message.h"

#include <string.h>

#define KEY_INFO "tccp-ec2-records-key"

enum { SEALED_SIZE_MAX = EC2_SHARED_SIZE_MAX + 8 * 1024 };

/* Each key encrypts one text. */
static const uint8_t nonce[AEAD_NONCE_SIZE];

static struct scope scope_of(const Tccp__Ec2Records *records)
{
    struct scope scope = {.epoch = 0};

    (void)!digest_of_view(protobuf_view(records->perimeter), &scope.perimeter_id);
    return scope;
}

struct envelopes {
    struct bytes sealed[EC2_MEMBER_COUNT_MAX];
    ProtobufCBinaryData fields[EC2_MEMBER_COUNT_MAX];
};

static void envelopes_cleanup(struct envelopes *envelopes)
{
    for (size_t i = 0; i < EC2_MEMBER_COUNT_MAX; i++) {
        bytes_free(&envelopes->sealed[i]);
    }
}

static enum status envelopes_make(const Tccp__Ec2Records *records, struct view signer,
                                  struct view key, struct envelopes *envelopes)
{
    ASSERT(records->n_members <= EC2_MEMBER_COUNT_MAX);
    for (size_t i = 0; i < records->n_members; i++) {
        OWN(public_key) struct public_key *member = NULL;
        uint8_t entropy[HPKE_ENTROPY_SIZE];
        enum status status;

        TRY(public_key_parse(protobuf_view(records->members[i]), &member));
        entropy_fill(entropy, sizeof entropy);
        status = hpke_seal_to_identity(member, view_string(KEY_INFO), signer, key, entropy,
                                       &envelopes->sealed[i]);
        explicit_bzero(entropy, sizeof entropy);
        TRY(status);
        envelopes->fields[i] = protobuf_data(bytes_view(&envelopes->sealed[i]));
    }
    return STATUS_OK;
}

static enum status document_make(const Tccp__Ec2Records *records, struct view signer,
                                 struct view key, struct bytes *ret_document)
{
    Tccp__Ec2SealedRecords sealed = TCCP__EC2_SEALED_RECORDS__INIT;
    OWN(wiped_bytes) struct bytes plaintext = {0};
    OWN(envelopes) struct envelopes envelopes = {0};
    OWN(bytes) struct bytes ciphertext = {0};
    Tccp__Ec2Records shared = *records;

    shared.access_key = shared.secret_key = protobuf_string("");
    shared.endpoint = shared.own_key = protobuf_string("");
    shared.version = (ProtobufCBinaryData){0};
    TRY(protobuf_pack(&shared.base, EC2_SHARED_SIZE_MAX, &plaintext));
    TRY(aead_seal(key, nonce, signer, bytes_view(&plaintext), &ciphertext));
    TRY(envelopes_make(records, signer, key, &envelopes));
    sealed.signer = protobuf_data(signer);
    sealed.n_envelopes = records->n_members;
    sealed.envelopes = envelopes.fields;
    sealed.ciphertext = protobuf_data(bytes_view(&ciphertext));
    return protobuf_pack(&sealed.base, SEALED_SIZE_MAX, ret_document);
}

enum status ec2_records_seal(const Tccp__Ec2Records *records, const struct private_key *signer,
                             struct bytes *ret_bytes)
{
    Tccp__Ec2SignedRecords message = TCCP__EC2_SIGNED_RECORDS__INIT;
    OWN(bytes) struct bytes document = {0}, signature = {0};
    const struct signer custody = signer_of_key(signer);
    const struct scope scope = scope_of(records);
    uint8_t key[AEAD_KEY_SIZE];
    enum status status;

    entropy_fill(key, sizeof key);
    status = document_make(records, private_key_spki(signer), VIEW_OF_ARRAY(key), &document);
    explicit_bzero(key, sizeof key);
    TRY(status);
    TRY(document_signature_make(SIGNED_EC2_RECORDS, &scope, bytes_view(&document), &custody,
                                &signature));
    message.document = protobuf_data(bytes_view(&document));
    message.signature = protobuf_data(bytes_view(&signature));
    return protobuf_pack(&message.base, SEALED_SIZE_MAX, ret_bytes);
}

static enum status trust_check(const struct ec2_reader *reader, ProtobufCBinaryData public_key,
                               const char *role, struct refusal *refusal)
{
    const struct digest key_id = sha256(protobuf_view(public_key));

    return reader->trusts(reader->argument, &key_id)
               ? STATUS_OK
               : refuse(refusal, REFUSAL_NOT_AUTHORIZED, "%s the key %s", role,
                        hex_digest(&key_id).text);
}

static enum status decrypt(const Tccp__Ec2SealedRecords *sealed, const struct private_key *identity,
                           struct bytes *ret_plaintext)
{
    const struct view signer = protobuf_view(sealed->signer);

    for (size_t i = 0; i < sealed->n_envelopes && i < EC2_MEMBER_COUNT_MAX; i++) {
        OWN(secret) struct secret key = {0};

        if (hpke_open_by_identity(identity, view_string(KEY_INFO), signer,
                                  protobuf_view(sealed->envelopes[i]), &key) == STATUS_OK &&
            key.size == AEAD_KEY_SIZE) {
            return aead_open(secret_view(&key), nonce, signer, protobuf_view(sealed->ciphertext),
                             ret_plaintext);
        }
    }
    return STATUS_NOT_FOUND;
}

static enum status records_read(const Tccp__Ec2SealedRecords *sealed,
                                const struct ec2_reader *reader, Tccp__Ec2Records **ret_records,
                                struct refusal *refusal)
{
    OWN(wiped_bytes) struct bytes plaintext = {0};
    OWN(ec2_records) Tccp__Ec2Records *records = NULL;

    if (decrypt(sealed, reader->key, &plaintext) != STATUS_OK) {
        return refuse(refusal, REFUSAL_MALFORMED, "they are not encrypted to your key");
    }
    records = ec2_records_parse(bytes_view(&plaintext));
    if (!records || !view_equal(protobuf_view(records->founder), digest_view(&reader->founder)) ||
        !view_equal(protobuf_view(records->perimeter), protobuf_view(reader->local->perimeter))) {
        return refuse(refusal, REFUSAL_MALFORMED,
                      "they belong to another account, or need a later release of tccp-ec2");
    }
    for (size_t i = 0; i < records->n_members; i++) {
        TRY(trust_check(reader, records->members[i], "one of their members is", refusal));
    }
    ec2_string_set(&records->access_key, reader->local->access_key);
    ec2_string_set(&records->secret_key, reader->local->secret_key);
    ec2_string_set(&records->endpoint, reader->local->endpoint);
    ec2_string_set(&records->own_key, reader->local->own_key);
    *ret_records = TAKE(records);
    return STATUS_OK;
}

enum status ec2_records_open(struct view bytes, const struct ec2_reader *reader,
                             Tccp__Ec2Records **ret_records, struct refusal *refusal)
{
    OWN(message)
    Tccp__Ec2SignedRecords *message = (Tccp__Ec2SignedRecords *)protobuf_unpack_strict(
        &tccp__ec2_signed_records__descriptor, bytes, SEALED_SIZE_MAX);
    OWN(message) Tccp__Ec2SealedRecords *sealed = NULL;
    OWN(public_key) struct public_key *signer = NULL;
    const struct scope scope = scope_of(reader->local);

    if (message) {
        sealed = (Tccp__Ec2SealedRecords *)protobuf_unpack_strict(
            &tccp__ec2_sealed_records__descriptor, protobuf_view(message->document),
            SEALED_SIZE_MAX);
    }
    if (!sealed || public_key_parse(protobuf_view(sealed->signer), &signer) != STATUS_OK) {
        return refuse(refusal, REFUSAL_MALFORMED, "they are damaged");
    }
    TRY(document_signature_check(SIGNED_EC2_RECORDS, &scope, protobuf_view(message->document),
                                 protobuf_view(message->signature), signer, refusal));
    TRY(trust_check(reader, sealed->signer, "they are signed by", refusal));
    if (reader->ret_signer) {
        *reader->ret_signer = public_key_id(signer);
    }
    return records_read(sealed, reader, ret_records, refusal);
}
