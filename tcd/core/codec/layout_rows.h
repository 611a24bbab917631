/*
 * The notation of schema.c. A row names the field of the message, then the member of the struct,
 * then its bounds. It does not compile where either is missing, or is not of the type that the row
 * is for.
 */
#ifndef TCCP_CORE_LAYOUT_ROWS_H
#define TCCP_CORE_LAYOUT_ROWS_H

#include "tcd/core/codec/layout.h"

/* clang-format off */

/* Defines NAME_layout(): a function, so that its rows have the two types in their scope. */
#define LAYOUT_OF(name, message, object, ...)                                                      \
    const struct layout *name##_layout(void)                                                       \
    {                                                                                              \
        typedef __typeof__(*message##__unpack(NULL, 0, NULL)) message_type UNUSED;                 \
        typedef object object_type UNUSED;                                                         \
        static const struct field rows[] = {__VA_ARGS__};                                          \
        static const struct layout layout = {&message##__descriptor, rows, ARRAY_SIZE(rows)};      \
        return &layout;                                                                            \
    }                                                                                              \
    typedef object name##_object
#define LAYOUT(name, object, ...) LAYOUT_OF(name, tccp__log__##name, object, __VA_ARGS__)

#define THEIRS(f) (((message_type *)NULL)->f)
#define OURS(m) (((object_type *)NULL)->m)
/* The value; an error of the compiler where the lvalue is of another type. */
#define IF_TYPE(lvalue, type, value) _Generic(&(lvalue), __typeof__(type) *: (value))

#define ROW(f, f_type, m, m_type, ...)                                                             \
    {.in_message = IF_TYPE(THEIRS(f), f_type, offsetof(message_type, f)),                          \
     .in_object = IF_TYPE(OURS(m), m_type, offsetof(object_type, m)),                              \
     .size = sizeof OURS(m), .kind = __VA_ARGS__}
#define LIST_ROW(f, f_type, m, m_type, count, least, most, ...)                                    \
    {.in_message = IF_TYPE(THEIRS(f)[0], f_type, offsetof(message_type, f)),                       \
     .in_object = IF_TYPE(OURS(m)[0], m_type, offsetof(object_type, m)),                           \
     .list.count_in_message = offsetof(message_type, n_##f),                                       \
     .list.count_in_object = IF_TYPE(OURS(count), unsigned, offsetof(object_type, count)),         \
     .list.is_allocated = __builtin_types_compatible_p(__typeof__(OURS(m)), __typeof__(m_type) *), \
     .list.item_size_in_message = sizeof(f_type), .list.min = (least), .list.max = (most),         \
     .size = sizeof OURS(m)[0], .kind = __VA_ARGS__}

/* A bool, a uint32_t or a uint64_t. */
#define VALUE(f, m) VALUE_IN(f, m, 0, UINT64_MAX)
#define VALUE_IN(f, m, least, most)                                                                \
    ROW(f, _Generic(OURS(m), bool: (protobuf_c_boolean)0, uint32_t: 0U, uint64_t: UINT64_C(0)),    \
        m, OURS(m), _Generic(OURS(m), bool: FIELD_FLAG, uint32_t: FIELD_U32, uint64_t: FIELD_U64), \
        .min = (least), .max = (most))
/* A set of bits, of which several fields each hold some. */
#define BIT(f, m, bit) ROW(f, protobuf_c_boolean, m, uint64_t, FIELD_BIT, .max = (bit))
#define BITS(f, m, bits) ROW(f, uint64_t, m, uint64_t, FIELD_BITS, .max = (bits))
#define ENUM(f, m, table)                                                                          \
    ROW(f, uint32_t, m, uint32_t, FIELD_ENUM, .values = (table), .max = ARRAY_SIZE(table) - 1)

/* As long as the member has room for. */
#define TEXT(f, m) ROW(f, char *, m, char[], FIELD_TEXT, .max = sizeof OURS(m) - 1)
#define NONEMPTY_TEXT(f, m)                                                                        \
    ROW(f, char *, m, char[], FIELD_TEXT, .min = 1, .max = sizeof OURS(m) - 1)
#define STRING(f, m, most) ROW(f, char *, m, char *, FIELD_STRING, .min = 1, .max = (most))
#define NAME(f, m) ROW(f, char *, m, struct core_name, FIELD_NAME)

#define TPM_NAME(f, m) ROW(f, ProtobufCBinaryData, m, struct tpm_name, FIELD_TPM_NAME)
#define IP_ADDRESS(f, m) ROW(f, ProtobufCBinaryData, m, struct ip_address, FIELD_IP_ADDRESS)
#define FIXED(f, m) ROW(f, ProtobufCBinaryData, m, uint8_t[], FIELD_FIXED)
#define DIGEST(f, m) ROW(f, ProtobufCBinaryData, m, struct digest, FIELD_FIXED)
#define OPTIONAL_DIGEST(f, m) ROW(f, ProtobufCBinaryData, m, struct digest, FIELD_OPTIONAL_DIGEST)
#define VIEW(f, m, least, most)                                                                    \
    ROW(f, ProtobufCBinaryData, m, struct view, FIELD_VIEW, .min = (least), .max = (most))
#define BYTES(f, m, least, most)                                                                   \
    ROW(f, ProtobufCBinaryData, m, struct bytes, FIELD_BYTES, .min = (least), .max = (most))

/* A message within the message, by the name of its layout. An absent one is all zeros;
 * left_out_if is a function that says when it is not written, or NULL for never. */
#define PART(f, m, name)                                                                           \
    ROW(f, &*THEIRS(f), m, name##_object, FIELD_PART, .layout = name##_layout, .min = 1)
#define OPTIONAL_PART(f, m, name, left_out_if)                                                     \
    ROW(f, &*THEIRS(f), m, name##_object, FIELD_PART, .layout = name##_layout,                     \
        .is_empty = (left_out_if))
/* A message within the message that holds other members of the same struct. */
#define FLAT_PART(f, name)                                                                         \
    {.in_message = IF_TYPE(*(object_type *)NULL, name##_object, offsetof(message_type, f)),        \
     .kind = FIELD_PART, .layout = name##_layout, .min = 1}

/* Repeated fields; `count` is the member that says how many there are. */
#define PART_LIST(f, m, count, name, least, most)                                                  \
    LIST_ROW(f, &**THEIRS(f), m, name##_object, count, least, most, FIELD_PART,                    \
             .layout = name##_layout)
#define TEXT_LIST(f, m, count, least)                                                              \
    LIST_ROW(f, char *, m, char[], count, least, ARRAY_SIZE(OURS(m)), FIELD_TEXT,                  \
             .max = sizeof OURS(m)[0] - 1)
#define NAME_LIST(f, m, count, most)                                                               \
    LIST_ROW(f, char *, m, struct core_name, count, 0, most, FIELD_NAME)
#define DIGEST_LIST(f, m, count)                                                                   \
    LIST_ROW(f, ProtobufCBinaryData, m, struct digest, count, 0, ARRAY_SIZE(OURS(m)), FIELD_FIXED)
#define IP_ADDRESS_LIST(f, m, count)                                                               \
    LIST_ROW(f, ProtobufCBinaryData, m, struct ip_address, count, 0, ARRAY_SIZE(OURS(m)),          \
             FIELD_IP_ADDRESS)
#define VIEW_LIST(f, m, count, size_max)                                                           \
    LIST_ROW(f, ProtobufCBinaryData, m, struct view, count, 0, ARRAY_SIZE(OURS(m)), FIELD_VIEW,    \
             .max = (size_max))
#define BYTES_LIST(f, m, count, size_max)                                                          \
    LIST_ROW(f, ProtobufCBinaryData, m, struct bytes, count, 0, ARRAY_SIZE(OURS(m)), FIELD_BYTES,  \
             .max = (size_max))

/* A field without a member of its shape: see records_pack.c and records_restore.c. */
#define BY_HAND(f) {.kind = FIELD_BY_HAND, .in_message = offsetof(message_type, f)}

/* clang-format on */

#endif
