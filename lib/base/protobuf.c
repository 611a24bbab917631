#include "lib/base/protobuf.h"

#include <stdlib.h>

enum status protobuf_pack(const ProtobufCMessage *message, size_t size_max, struct bytes *ret_bytes)
{
    size_t size = protobuf_c_message_get_packed_size(message);
    uint8_t *data;

    if (size > size_max) {
        return STATUS_TOO_LARGE;
    }
    data = malloc(size ? size : 1);
    if (!data) {
        return STATUS_NO_MEMORY;
    }
    *ret_bytes = (struct bytes){data, protobuf_c_message_pack(message, data)};
    return STATUS_OK;
}

static const void *member_at(const ProtobufCMessage *message, unsigned offset)
{
    return (const char *)message + offset;
}

/* protobuf-c accepts the field number 0 in an overlong tag, but cannot read it once repacked. */
static bool is_valid(const ProtobufCMessage *message, bool must_be_known)
{
    const ProtobufCMessageDescriptor *descriptor = message->descriptor;

    for (unsigned i = 0; i < message->n_unknown_fields; i++) {
        if (must_be_known || message->unknown_fields[i].tag == 0) {
            return false;
        }
    }
    for (unsigned i = 0; i < descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &descriptor->fields[i];
        const void *value = member_at(message, field->offset);

        if (field->type != PROTOBUF_C_TYPE_MESSAGE) {
            continue;
        }
        if (field->label == PROTOBUF_C_LABEL_REPEATED) {
            size_t count = *(const size_t *)member_at(message, field->quantifier_offset);
            const ProtobufCMessage *const *parts = *(const ProtobufCMessage *const *const *)value;

            for (size_t part = 0; part < count; part++) {
                if (!is_valid(parts[part], must_be_known)) {
                    return false;
                }
            }
        } else if (!(field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) ||
                   *(const uint32_t *)member_at(message, field->quantifier_offset) == field->id) {
            const ProtobufCMessage *part = *(const ProtobufCMessage *const *)value;

            if (part && !is_valid(part, must_be_known)) {
                return false;
            }
        }
    }
    return true;
}

ProtobufCMessage *protobuf_unpack(const ProtobufCMessageDescriptor *descriptor, struct view bytes,
                                  size_t size_max)
{
    ProtobufCMessage *message =
        bytes.size <= size_max ? protobuf_c_message_unpack(descriptor, NULL, bytes.size, bytes.data)
                               : NULL;

    if (message && !is_valid(message, false)) {
        protobuf_c_message_free_unpacked(TAKE(message), NULL);
    }
    return message;
}

ProtobufCMessage *protobuf_unpack_strict(const ProtobufCMessageDescriptor *descriptor,
                                         struct view bytes, size_t size_max)
{
    ProtobufCMessage *message = protobuf_unpack(descriptor, bytes, size_max);
    OWN(bytes) struct bytes again = {0};

    if (!message) {
        return NULL;
    }
    if (!is_valid(message, true) || protobuf_pack(message, size_max, &again) != STATUS_OK ||
        !view_equal(bytes_view(&again), bytes)) {
        protobuf_c_message_free_unpacked(message, NULL);
        return NULL;
    }
    return message;
}
