/* Encodes roots and successions. The launcher only reads them, so it does not link this file. */
#include "lib/perimeter/root.h"

#include "lib/base/protobuf.h"
#include "lib/perimeter/root_private.h"

static enum status keys_fill(const struct view *keys, size_t key_count,
                             ProtobufCBinaryData ret_keys[PERIMETER_KEY_COUNT_MAX])
{
    if (key_count > PERIMETER_KEY_COUNT_MAX) {
        return STATUS_MALFORMED;
    }
    for (size_t i = 0; i < key_count; i++) {
        ret_keys[i] = protobuf_data(keys[i]);
    }
    return STATUS_OK;
}

enum status root_build(const char *name, const struct view *keys, size_t key_count,
                       uint32_t threshold, const uint8_t salt[PERIMETER_SALT_SIZE],
                       struct bytes *ret_bytes)
{
    ProtobufCBinaryData fields[PERIMETER_KEY_COUNT_MAX];
    Tccp__PerimeterRoot message;
    OWN(bytes) struct bytes bytes = {0};
    struct perimeter_root root;

    TRY(keys_fill(keys, key_count, fields));
    tccp__perimeter_root__init(&message);
    message.format = ROOT_FORMAT;
    message.name = protobuf_string(name);
    message.keys = fields;
    message.n_keys = key_count;
    message.threshold = threshold;
    message.salt = protobuf_data((struct view){salt, PERIMETER_SALT_SIZE});
    TRY(protobuf_pack(&message.base, PERIMETER_ROOT_SIZE_MAX, &bytes));
    if (root_parse(bytes_view(&bytes), &root, NULL) != STATUS_OK) {
        return STATUS_MALFORMED;
    }
    *ret_bytes = TAKE(bytes);
    return STATUS_OK;
}

enum status succession_build(const struct perimeter_root *root, const struct view *keys,
                             size_t key_count, uint32_t threshold, struct bytes *ret_bytes)
{
    ProtobufCBinaryData fields[PERIMETER_KEY_COUNT_MAX];
    Tccp__RootSuccession message;
    struct perimeter_root next = *root;

    TRY(keys_fill(keys, key_count, fields));
    if (root_set_keys(&next, fields, key_count, threshold, NULL) != STATUS_OK) {
        return STATUS_MALFORMED;
    }
    tccp__root_succession__init(&message);
    message.format = SUCCESSION_FORMAT;
    message.perimeter_id = protobuf_data(digest_view(&root->id));
    message.number = root->succession + 1;
    message.keys = fields;
    message.n_keys = key_count;
    message.threshold = threshold;
    return protobuf_pack(&message.base, SUCCESSION_SIZE_MAX, ret_bytes);
}
