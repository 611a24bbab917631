#include "tcd/core/codec/layout.h"

#include "tcd/core/codec/fields.h"

#include <stdlib.h>
#include <string.h>

/* --- reading --- */

static bool within(const struct field *field, uint64_t value)
{
    return value >= field->min && value <= field->max;
}

static enum status read_enum(const struct field *field, uint32_t value, uint32_t *ret_ours)
{
    for (uint32_t ours = 0; ours <= field->max; ours++) {
        if (field->values[ours] == value) {
            *ret_ours = ours;
            return STATUS_OK;
        }
    }
    return STATUS_MALFORMED;
}

static enum status read_string(const struct field *field, const char *text, char **ret_copy)
{
    TRY(malformed_unless(within(field, strlen(text)) && typed_is_valid(TYPED_LINE, text, NULL)));
    *ret_copy = strdup(text);
    return *ret_copy ? STATUS_OK : STATUS_NO_MEMORY;
}

static enum status read_value(const struct field *field, const void *source, void *member)
{
    const ProtobufCBinaryData *data = source;
    const ProtobufCMessage *const *part = source;
    const char *const *text = source;

    switch (field->kind) {
    case FIELD_FLAG:
        *(bool *)member = *(const protobuf_c_boolean *)source;
        break;
    case FIELD_BIT:
        *(uint64_t *)member |= *(const protobuf_c_boolean *)source ? field->max : 0;
        break;
    case FIELD_BITS:
        *(uint64_t *)member |= *(const uint64_t *)source;
        return malformed_unless((*(const uint64_t *)source & ~field->max) == 0);
    case FIELD_U32:
        *(uint32_t *)member = *(const uint32_t *)source;
        return malformed_unless(within(field, *(uint32_t *)member));
    case FIELD_U64:
        *(uint64_t *)member = *(const uint64_t *)source;
        return malformed_unless(within(field, *(uint64_t *)member));
    case FIELD_ENUM:
        return read_enum(field, *(const uint32_t *)source, member);
    case FIELD_TEXT:
        return malformed_unless(strlen(*text) >= field->min &&
                                field_text(*text, member, field->max));
    case FIELD_STRING:
        return read_string(field, *text, member);
    case FIELD_NAME:
        return malformed_unless(field_name(*text, member));
    case FIELD_TPM_NAME:
        return malformed_unless(field_tpm_name(*data, member));
    case FIELD_IP_ADDRESS:
        return malformed_unless(ip_address_of_view(protobuf_view(*data), member));
    case FIELD_FIXED:
        TRY(malformed_unless(data->len == field->size));
        memcpy(member, data->data, field->size);
        break;
    case FIELD_OPTIONAL_DIGEST:
        return malformed_unless(data->len == 0 || field_digest(*data, member));
    case FIELD_VIEW:
        *(struct view *)member = protobuf_view(*data);
        return malformed_unless(within(field, data->len));
    case FIELD_BYTES:
        TRY(malformed_unless(within(field, data->len)));
        return data->len > 0 ? bytes_copy(protobuf_view(*data), member) : STATUS_OK;
    case FIELD_PART:
        return *part ? layout_read(field->layout(), *part, member)
                     : malformed_unless(field->min == 0);
    case FIELD_BY_HAND:
        break;
    }
    return STATUS_OK;
}

static enum status read_list(const struct field *field, const char *message, char *object)
{
    size_t count = *(const size_t *)(message + field->list.count_in_message);
    char *items = object + field->in_object;
    const char *sources;

    TRY(malformed_unless(count >= field->list.min && count <= field->list.max));
    if (field->list.is_allocated && count > 0) {
        items = calloc(count, field->size);
        if (!items) {
            return STATUS_NO_MEMORY;
        }
        memcpy(object + field->in_object, &items, sizeof items);
    }
    *(unsigned *)(object + field->list.count_in_object) = (unsigned)count;
    memcpy(&sources, message + field->in_message, sizeof sources);
    for (size_t i = 0; i < count; i++) {
        TRY(read_value(field, sources + i * field->list.item_size_in_message,
                       items + i * field->size));
    }
    return STATUS_OK;
}

enum status layout_read(const struct layout *layout, const ProtobufCMessage *message, void *object)
{
    const struct field *end = layout->fields + layout->field_count;
    const char *from = (const char *)message;
    char *to = object;

    ASSERT(message->descriptor == layout->descriptor);
    for (const struct field *field = layout->fields; field < end; field++) {
        TRY(field->list.max > 0
                ? read_list(field, from, to)
                : read_value(field, from + field->in_message, to + field->in_object));
    }
    return STATUS_OK;
}

/* --- writing --- */

struct draft_block {
    struct draft_block *before;
    max_align_t data[];
};

static void *draft_alloc(struct draft *draft, size_t size)
{
    struct draft_block *block = malloc(sizeof *block + size);

    if (!block) {
        return NULL;
    }
    block->before = draft->last;
    draft->last = block;
    return block->data;
}

void draft_cleanup(struct draft *draft)
{
    while (draft->last) {
        struct draft_block *block = draft->last;

        draft->last = block->before;
        free(block);
    }
}

/* Inline: this runs for every field of every record that a command touches. */
__attribute__((always_inline)) static inline enum status write_value(const struct field *field,
                                                                     const void *member,
                                                                     struct draft *draft,
                                                                     void *target)
{
    static const struct digest zero;
    ProtobufCBinaryData *data = target;

    switch (field->kind) {
    case FIELD_FLAG:
        *(protobuf_c_boolean *)target = *(const bool *)member;
        break;
    case FIELD_BIT:
        *(protobuf_c_boolean *)target = (*(const uint64_t *)member & field->max) != 0;
        break;
    case FIELD_BITS:
        *(uint64_t *)target = *(const uint64_t *)member & field->max;
        break;
    case FIELD_U32:
        *(uint32_t *)target = *(const uint32_t *)member;
        break;
    case FIELD_U64:
        *(uint64_t *)target = *(const uint64_t *)member;
        break;
    case FIELD_ENUM:
        ASSERT(*(const uint32_t *)member <= field->max);
        *(uint32_t *)target = field->values[*(const uint32_t *)member];
        break;
    case FIELD_TEXT:
    case FIELD_NAME:
        *(char **)target = protobuf_string(member);
        break;
    case FIELD_STRING:
        *(char **)target = *(char *const *)member;
        break;
    case FIELD_IP_ADDRESS:
        *data = protobuf_data(ip_address_view(member));
        break;
    case FIELD_TPM_NAME:
        *data = protobuf_data(tpm_name_view(member));
        break;
    case FIELD_FIXED:
        *data = protobuf_data((struct view){member, field->size});
        break;
    case FIELD_OPTIONAL_DIGEST:
        if (memcmp(member, &zero, sizeof zero) != 0) {
            *data = protobuf_data(digest_view(member));
        }
        break;
    case FIELD_VIEW:
        *data = protobuf_data(*(const struct view *)member);
        break;
    case FIELD_BYTES:
        *data = protobuf_data(bytes_view(member));
        break;
    case FIELD_PART:
        if (field->is_empty && field->is_empty(member)) {
            break;
        }
        return layout_write_new(field->layout(), member, draft, target);
    case FIELD_BY_HAND:
        break;
    }
    return STATUS_OK;
}

static enum status write_list(const struct field *field, const char *object, struct draft *draft,
                              char *message)
{
    size_t count = *(const unsigned *)(object + field->list.count_in_object);
    const char *items = object + field->in_object;
    char *targets = draft_alloc(draft, count * field->list.item_size_in_message);

    if (!targets) {
        return STATUS_NO_MEMORY;
    }
    if (field->list.is_allocated) {
        memcpy(&items, object + field->in_object, sizeof items);
    }
    *(size_t *)(message + field->list.count_in_message) = count;
    memcpy(message + field->in_message, &targets, sizeof targets);
    for (size_t i = 0; i < count; i++) {
        TRY(write_value(field, items + i * field->size, draft,
                        targets + i * field->list.item_size_in_message));
    }
    return STATUS_OK;
}

enum status layout_write(const struct layout *layout, const void *object, struct draft *draft,
                         ProtobufCMessage *message)
{
    const struct field *end = layout->fields + layout->field_count;
    const char *from = object;
    char *to = (char *)message;

    ASSERT(message->descriptor == layout->descriptor);
    for (const struct field *field = layout->fields; field < end; field++) {
        TRY(field->list.max > 0
                ? write_list(field, from, draft, to)
                : write_value(field, from + field->in_object, draft, to + field->in_message));
    }
    return STATUS_OK;
}

enum status layout_write_new(const struct layout *layout, const void *object, struct draft *draft,
                             ProtobufCMessage **ret_message)
{
    *ret_message = draft_alloc(draft, layout->descriptor->sizeof_message);
    if (!*ret_message) {
        return STATUS_NO_MEMORY;
    }
    protobuf_c_message_init(layout->descriptor, *ret_message);
    return layout_write(layout, object, draft, *ret_message);
}
