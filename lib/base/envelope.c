#include "lib/base/envelope.h"

#include <stddef.h>
#include <stdlib.h>
#include <string.h>

enum {
    VARINT_SIZE_MAX = 10,
    FIELD_NUMBER_MAX = (1 << 29) - 1,
    BLOCK_SIZE = 1000, /* glibc keeps pieces up to a KiB at hand */
};

/* What protobuf-c is shown: the head, and one kind or none. */
struct narrow {
    ProtobufCMessageDescriptor descriptor;
    ProtobufCFieldDescriptor fields[ENVELOPE_HEAD_MAX + 1];
    ProtobufCIntRange ranges[ENVELOPE_HEAD_MAX + 2];
};

/* An unpacked envelope, and after it as many of its parts as fit. The others are on the heap. */
struct block {
    size_t used;
    bool has_overflowed;
    _Alignas(uint64_t) uint8_t bytes[BLOCK_SIZE];
};
_Static_assert(BLOCK_SIZE % sizeof(uint64_t) == 0, "what is left of a block needs no rounding");

static uint64_t varint_read(struct reader *reader)
{
    uint64_t value = 0;

    for (size_t i = 0; i < VARINT_SIZE_MAX && i < reader->left; i++) {
        value |= (uint64_t)(reader->at[i] & 0x7f) << (7 * i);
        if (!(reader->at[i] & 0x80)) {
            (void)reader_view(reader, i + 1);
            return value;
        }
    }
    reader_require(reader, false);
    return 0;
}

uint32_t envelope_next_field(struct reader *reader, struct view *ret_content)
{
    uint64_t head = varint_read(reader), size = varint_read(reader);

    if ((head & 7) == PROTOBUF_C_WIRE_TYPE_VARINT) {
        size = 0;
    } else {
        reader_require(reader, (head & 7) == PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED);
    }
    reader_require(reader, head >> 3 <= FIELD_NUMBER_MAX && size <= reader->left);
    *ret_content = reader_view(reader, reader->bad ? 0 : (size_t)size);
    return reader->bad ? 0 : (uint32_t)(head >> 3);
}

unsigned envelope_head_count(const ProtobufCMessageDescriptor *descriptor)
{
    unsigned count = 0;

    while (!(descriptor->fields[count].flags & PROTOBUF_C_FIELD_FLAG_ONEOF)) {
        count++;
        ASSERT(count <= ENVELOPE_HEAD_MAX && count < descriptor->n_fields);
    }
    return count;
}

const ProtobufCFieldDescriptor *envelope_kind(const ProtobufCMessage *message)
{
    const ProtobufCMessageDescriptor *descriptor = message->descriptor;
    const ProtobufCFieldDescriptor *last = &descriptor->fields[descriptor->n_fields - 1];
    uint32_t number;

    ASSERT(last->flags & PROTOBUF_C_FIELD_FLAG_ONEOF);
    memcpy(&number, (const uint8_t *)message + last->quantifier_offset, sizeof number);
    return protobuf_c_message_descriptor_get_field(descriptor, number);
}

static const ProtobufCFieldDescriptor *first_kind(const ProtobufCMessageDescriptor *descriptor,
                                                  struct view bytes)
{
    const uint32_t lowest = descriptor->fields[envelope_head_count(descriptor)].id;
    struct reader reader = reader_of(bytes);
    struct view content;
    uint32_t number;

    do {
        number = envelope_next_field(&reader, &content);
    } while (number != 0 && number < lowest);
    return protobuf_c_message_descriptor_get_field(descriptor, number);
}

static void narrow_make(const ProtobufCMessageDescriptor *whole,
                        const ProtobufCFieldDescriptor *kind, struct narrow *ret_narrow)
{
    unsigned count = envelope_head_count(whole);

    memcpy(ret_narrow->fields, whole->fields, count * sizeof whole->fields[0]);
    if (kind) {
        ret_narrow->fields[count++] = *kind;
    }
    for (unsigned i = 0; i < count; i++) {
        ret_narrow->ranges[i] = (ProtobufCIntRange){(int)ret_narrow->fields[i].id, i};
    }
    ret_narrow->ranges[count] = (ProtobufCIntRange){0, count};
    ret_narrow->descriptor = *whole;
    ret_narrow->descriptor.n_fields = ret_narrow->descriptor.n_field_ranges = count;
    ret_narrow->descriptor.fields = ret_narrow->fields;
    ret_narrow->descriptor.field_ranges = ret_narrow->ranges;
    ret_narrow->descriptor.fields_sorted_by_name = NULL;
}

static void *block_take(void *data, size_t size)
{
    struct block *block = data;
    const size_t rounded = (size + sizeof(uint64_t)) / sizeof(uint64_t) * sizeof(uint64_t);

    if (size >= BLOCK_SIZE - block->used) {
        block->has_overflowed = true;
        return malloc(size);
    }
    block->used += rounded;
    return block->bytes + block->used - rounded;
}

static void block_give_back(void *data, void *piece)
{
    const struct block *block = data;

    if ((uintptr_t)piece - (uintptr_t)block->bytes >= BLOCK_SIZE) {
        free(piece);
    }
}

static ProtobufCMessage *unpack_in_block(const ProtobufCMessageDescriptor *descriptor,
                                         struct view bytes)
{
    struct block *block = malloc(sizeof *block);
    ProtobufCAllocator allocator = {block_take, block_give_back, block};
    ProtobufCMessage *message;

    if (!block) {
        return NULL;
    }
    block->used = 0;
    block->has_overflowed = false;
    message = protobuf_c_message_unpack(descriptor, &allocator, bytes.size, bytes.data);
    if (!message) {
        free(block);
        return NULL;
    }
    ASSERT((void *)message == block->bytes);
    return message;
}

ProtobufCMessage *envelope_unpack(const ProtobufCMessageDescriptor *descriptor, struct view bytes,
                                  size_t size_max)
{
    ProtobufCMessage *message;
    struct narrow narrow;

    if (bytes.size > size_max) {
        return NULL;
    }
    narrow_make(descriptor, first_kind(descriptor, bytes), &narrow);
    message = unpack_in_block(&narrow.descriptor, bytes);
    if (!message) {
        return NULL;
    }
    message->descriptor = descriptor;
    if (message->n_unknown_fields == 0) {
        return message;
    }
    /* Among them may be a second kind, and the last one counts. */
    envelope_free(message);
    return unpack_in_block(descriptor, bytes);
}

enum status envelope_pack(ProtobufCMessage *message, size_t size_max, struct bytes *ret_bytes)
{
    const ProtobufCMessageDescriptor *whole = message->descriptor;
    struct narrow narrow;
    enum status status;

    narrow_make(whole, envelope_kind(message), &narrow);
    message->descriptor = &narrow.descriptor;
    status = protobuf_pack(message, size_max, ret_bytes);
    message->descriptor = whole;
    return status;
}

void envelope_free(ProtobufCMessage *message)
{
    struct block *block =
        message ? (void *)((uint8_t *)message - offsetof(struct block, bytes)) : NULL;

    if (block && block->has_overflowed) {
        protobuf_c_message_free_unpacked(message,
                                         &(ProtobufCAllocator){block_take, block_give_back, block});
    }
    free(block);
}
