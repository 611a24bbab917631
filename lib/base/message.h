/* Freeing of protobuf messages at the end of their scope: `OWN(message) Tccp__RunGrant *grant =
 * NULL`. */
#ifndef TCCP_BASE_MESSAGE_H
#define TCCP_BASE_MESSAGE_H

#include "lib/base/protobuf.h"
#include "lib/base/sha256.h"

/* pointer: to a pointer to any generated message; each begins with its base. */
static inline void message_cleanup(void *pointer)
{
    ProtobufCMessage *message;

    __builtin_memcpy(&message, pointer, sizeof(void *));
    if (message) {
        protobuf_c_message_free_unpacked(message, NULL);
    }
}

/* The two ways in which fields of a fixed size are read. */
static inline bool message_copy(ProtobufCBinaryData field, void *ret_data, size_t size)
{
    if (field.len != size) {
        return false;
    }
    __builtin_memcpy(ret_data, field.data, size);
    return true;
}

static inline bool message_digest(ProtobufCBinaryData field, struct digest *ret_digest)
{
    return message_copy(field, ret_digest->bytes, sizeof ret_digest->bytes);
}

/* A digest that is all zero is left out of a message. */
static inline ProtobufCBinaryData message_optional_digest(const struct digest *digest)
{
    return protobuf_data(digest_is_zero(digest) ? (struct view){0} : digest_view(digest));
}

/* Refuses an explicit zero, so that each value has only one encoding. */
static inline bool message_read_optional_digest(ProtobufCBinaryData field,
                                                struct digest *ret_digest)
{
    *ret_digest = (struct digest){{0}};
    return field.len == 0 || (message_digest(field, ret_digest) && !digest_is_zero(ret_digest));
}

#endif
