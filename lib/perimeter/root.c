#include "lib/perimeter/root.h"

#include "lib/base/message.h"
#include "lib/perimeter/root_private.h"

#include <inttypes.h>
#include <string.h>
#include <strings.h>

void perimeter_id_print(const struct digest *id, char *ret_text)
{
    memcpy(ret_text, PERIMETER_ID_PREFIX, sizeof PERIMETER_ID_PREFIX - 1);
    base32_encode(digest_view(id), ret_text + sizeof PERIMETER_ID_PREFIX - 1);
}

enum status perimeter_id_parse(const char *text, struct digest *ret_id)
{
    static const size_t prefix_length = sizeof PERIMETER_ID_PREFIX - 1;

    if (strncasecmp(text, PERIMETER_ID_PREFIX, prefix_length) != 0) {
        return STATUS_MALFORMED;
    }
    return base32_decode(text + prefix_length, ret_id->bytes, sizeof ret_id->bytes);
}

const struct perimeter_key *root_key(const struct perimeter_root *root, const struct digest *key_id)
{
    for (size_t i = 0; i < root->key_count; i++) {
        if (digest_equal(&root->keys[i].id, key_id)) {
            return &root->keys[i];
        }
    }
    return NULL;
}

enum status root_set_keys(struct perimeter_root *root, const ProtobufCBinaryData *keys,
                          size_t key_count, uint32_t threshold, struct refusal *ret_refusal)
{
    if (key_count < 1 || key_count > PERIMETER_KEY_COUNT_MAX) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "%zu keys; 1 to %d are possible", key_count,
                      PERIMETER_KEY_COUNT_MAX);
    }
    if (threshold < 1 || threshold > key_count) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "a threshold of %" PRIu32 " of %zu keys",
                      threshold, key_count);
    }
    root->key_count = 0;
    for (size_t i = 0; i < key_count; i++) {
        OWN(public_key) struct public_key *key = NULL;
        struct perimeter_key *place = &root->keys[i];
        struct view spki = protobuf_view(keys[i]);
        enum status status = public_key_parse(spki, &key);
        struct digest id;

        if (status == STATUS_MALFORMED) {
            return refuse(ret_refusal, REFUSAL_MALFORMED,
                          "key %zu is no ECDSA P-256 or Ed25519 key", i + 1);
        }
        TRY(status);
        id = public_key_id(key);
        if (root_key(root, &id)) {
            return refuse(ret_refusal, REFUSAL_MALFORMED, "key %zu is there twice", i + 1);
        }
        place->id = id;
        place->size = spki.size;
        memcpy(place->spki, spki.data, spki.size);
        root->key_count++;
    }
    root->threshold = threshold;
    return STATUS_OK;
}

/* For people only, but it is printed: no control characters, nothing that could not be told apart
 * on a screen. */
static bool perimeter_name_is_valid(const char *name)
{
    size_t length = strlen(name);

    if (length < 1 || length >= PERIMETER_NAME_SIZE || name[0] == ' ' || name[length - 1] == ' ') {
        return false;
    }
    for (; *name; name++) {
        if (*name < 0x20 || *name > 0x7e) {
            return false;
        }
    }
    return true;
}

static enum status root_read(const Tccp__PerimeterRoot *message, struct perimeter_root *ret_root,
                             struct refusal *ret_refusal)
{
    if (message->format != ROOT_FORMAT) {
        return refuse(ret_refusal, REFUSAL_VERSION, "root of format %" PRIu32, message->format);
    }
    if (!perimeter_name_is_valid(message->name)) {
        return refuse(ret_refusal, REFUSAL_MALFORMED,
                      "the perimeter's name is not 1 to %d printable ASCII characters",
                      PERIMETER_NAME_SIZE - 1);
    }
    if (message->salt.len != PERIMETER_SALT_SIZE) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "a salt of %zu bytes", message->salt.len);
    }
    memcpy(ret_root->name, message->name, strlen(message->name) + 1);
    return root_set_keys(ret_root, message->keys, message->n_keys, message->threshold, ret_refusal);
}

enum status root_parse(struct view bytes, struct perimeter_root *ret_root,
                       struct refusal *ret_refusal)
{
    struct perimeter_root root = {.id = sha256(bytes)};
    OWN(message) Tccp__PerimeterRoot *message = NULL;

    if (bytes.size > PERIMETER_ROOT_SIZE_MAX) {
        return refuse(ret_refusal, REFUSAL_TOO_LARGE, "a root of %zu bytes", bytes.size);
    }
    message = (Tccp__PerimeterRoot *)protobuf_unpack_strict(&tccp__perimeter_root__descriptor,
                                                            bytes, PERIMETER_ROOT_SIZE_MAX);
    if (!message) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "not a perimeter root");
    }
    TRY(root_read(message, &root, ret_refusal));
    root.chain[0] = root.id;
    *ret_root = root;
    return STATUS_OK;
}
