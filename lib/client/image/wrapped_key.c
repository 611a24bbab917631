#include "lib/client/image/wrapped_key.h"

#include "lib/crypto/entropy.h"
#include "lib/crypto/hpke.h"
#include "lib/crypto/sign.h"
#include "lib/protocol/vm/vm_secret.h"

static const char magic[] = "tccp-image-key-1\n";

bool wrapped_key_is_one(struct view file)
{
    return file.size > VM_KEY_SIZE && view_begins_with(file, magic);
}

struct key_copy {
    struct view ciphertext, signature;
};

static enum status copy_find(struct view file, const struct digest *key_id,
                             struct key_copy *ret_copy)
{
    struct reader reader = reader_of(file);
    bool is_found = false;

    reader_require(&reader, view_equal(reader_view(&reader, sizeof magic - 1), view_string(magic)));
    while (!reader.bad && reader.left > 0) {
        const struct view recipient = reader_view(&reader, SHA256_SIZE);
        const struct view ciphertext = reader_sized16(&reader, VM_KEY_SIZE + HPKE_OVERHEAD);
        const struct view signature = reader_sized16(&reader, SIGNATURE_SIZE_MAX);

        if (view_equal(recipient, digest_view(key_id))) {
            *ret_copy = (struct key_copy){ciphertext, signature};
            is_found = true;
        }
    }
    if (!reader_done(&reader)) {
        return STATUS_MALFORMED;
    }
    return is_found ? STATUS_OK : STATUS_NOT_FOUND;
}

static enum status signed_text_make(struct view ciphertext, struct bytes *ret_text)
{
    OWN(writer) struct writer text = writer_new(SECRET_SIZE_MAX);

    writer_view(&text, view_string(magic));
    writer_view(&text, ciphertext);
    return writer_take(&text, ret_text);
}

enum status wrapped_key_add(struct view former, struct view key, const struct private_key *identity,
                            struct bytes *ret_file)
{
    const struct digest key_id = sha256(private_key_spki(identity));
    OWN(writer) struct writer file = writer_new(SECRET_SIZE_MAX - 1);
    OWN(public_key) struct public_key *recipient = NULL;
    OWN(bytes) struct bytes ciphertext = {0}, text = {0}, signature = {0};
    uint8_t entropy[HPKE_ENTROPY_SIZE];
    struct key_copy present;
    enum status status;

    if (copy_find(former, &key_id, &present) == STATUS_OK) {
        return bytes_copy(former, ret_file);
    }
    TRY(private_key_public(identity, &recipient));
    entropy_fill(entropy, sizeof entropy);
    status = hpke_seal_to_identity(recipient, view_string(magic), (struct view){0}, key, entropy,
                                   &ciphertext);
    secret_wipe(entropy, sizeof entropy);
    TRY(status);
    TRY(signed_text_make(bytes_view(&ciphertext), &text));
    TRY(sign_message(identity, bytes_view(&text), &signature));
    writer_view(&file, former.size > 0 ? former : view_string(magic));
    writer_view(&file, digest_view(&key_id));
    writer_sized16(&file, bytes_view(&ciphertext));
    writer_sized16(&file, bytes_view(&signature));
    return writer_take(&file, ret_file);
}

enum status wrapped_key_open(struct view file, const struct private_key *identity,
                             struct secret *ret_key)
{
    const struct digest key_id = sha256(private_key_spki(identity));
    OWN(public_key) struct public_key *signer = NULL;
    OWN(bytes) struct bytes text = {0};
    struct key_copy copy;

    TRY(copy_find(file, &key_id, &copy));
    TRY(private_key_public(identity, &signer));
    TRY(signed_text_make(copy.ciphertext, &text));
    TRY(signature_check(signer, bytes_view(&text), copy.signature));
    return hpke_open_by_identity(identity, view_string(magic), (struct view){0}, copy.ciphertext,
                                 ret_key);
}
