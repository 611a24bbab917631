#include "tcd/replication/segment.h"

#include "tcd/replication/raft_format.h"

#include <endian.h>

enum {
    FORMAT = 1,
    FORMAT_SIZE = 8,
    CHECKSUMS_SIZE = 8,
    COUNT_SIZE = 8,
    ENTRY_HEADER_SIZE = 16,
    ENTRY_SIZE_OFFSET = 12,
    EFFORT = 8, /* times the file's size may be read when it is searched for whole batches */
};

/* What is needed to look at one file. */
struct search {
    uint64_t effort; /* bytes that may still be read */
};

static bool checksum_is(struct search *search, struct view bytes, uint64_t expected)
{
    search->effort -= search->effort < bytes.size ? search->effort : bytes.size;
    return raft_checksum(0, bytes) == expected;
}

/* False where the header does not even fit. */
static bool header_size(struct view bytes, size_t *ret_size)
{
    uint64_t count;

    if (bytes.size < CHECKSUMS_SIZE + COUNT_SIZE) {
        return false;
    }
    count = raft_number(bytes.data + CHECKSUMS_SIZE, COUNT_SIZE);
    if (count > (bytes.size - CHECKSUMS_SIZE - COUNT_SIZE) / ENTRY_HEADER_SIZE) {
        return false;
    }
    *ret_size = COUNT_SIZE + (size_t)count * ENTRY_HEADER_SIZE;
    return true;
}

/* The size of the whole batch with which the bytes begin, and its entries; 0: there is none. */
static size_t batch_size(struct search *search, struct view bytes, uint64_t *ret_count)
{
    const uint8_t *header = bytes.data + CHECKSUMS_SIZE, *data;
    uint64_t data_size = 0;
    size_t size;

    if (!header_size(bytes, &size) || size == COUNT_SIZE ||
        !checksum_is(search, (struct view){header, size}, raft_number(bytes.data, 4))) {
        return 0;
    }
    data = header + size;
    for (const uint8_t *entry = header + COUNT_SIZE; entry < data; entry += ENTRY_HEADER_SIZE) {
        data_size += raft_number(entry + ENTRY_SIZE_OFFSET, 4);
    }
    if (data_size > bytes.size - CHECKSUMS_SIZE - size ||
        !checksum_is(search, (struct view){data, (size_t)data_size},
                     raft_number(bytes.data + 4, 4))) {
        return 0;
    }
    *ret_count = (size - COUNT_SIZE) / ENTRY_HEADER_SIZE;
    return CHECKSUMS_SIZE + size + (size_t)data_size;
}

/* Of what follows the last batch that is whole. */
static enum segment_end end_of(struct search *search, struct view rest)
{
    uint64_t count;
    size_t size;

    if (view_is_zero(rest)) {
        return SEGMENT_WHOLE;
    }
    /* A write that was cut off left whole sectors or zeros: its first number is right, or zero. */
    if (!header_size(rest, &size)) {
        return SEGMENT_DAMAGED;
    }
    for (size_t at = 8; at < rest.size; at += 8) { /* Batches begin at multiples of 8. */
        if (search->effort == 0 ||
            batch_size(search, (struct view){rest.data + at, rest.size - at}, &count) > 0) {
            return SEGMENT_DAMAGED;
        }
    }
    return SEGMENT_CUT;
}

void segment_parse(struct view bytes, struct segment *ret_segment)
{
    struct search search;
    uint64_t count;
    size_t size;

    *ret_segment = (struct segment){0};
    if (view_is_zero(bytes)) {
        return;
    }
    if (bytes.size < FORMAT_SIZE || raft_number(bytes.data, FORMAT_SIZE) != FORMAT) {
        ret_segment->end = SEGMENT_DAMAGED;
        return;
    }
    search.effort = (uint64_t)bytes.size * EFFORT;
    ret_segment->size = FORMAT_SIZE;
    bytes = (struct view){bytes.data + FORMAT_SIZE, bytes.size - FORMAT_SIZE};
    while ((size = batch_size(&search, bytes, &count)) > 0) {
        ret_segment->entry_count += count;
        ret_segment->size += size;
        bytes = (struct view){bytes.data + size, bytes.size - size};
    }
    ret_segment->end = end_of(&search, bytes);
}

enum status segment_of_entry(uint64_t term, uint8_t type, struct view content,
                             struct bytes *ret_segment)
{
    const uint64_t format[] = {htole64(1)};
    const uint64_t header[] = {htole64(1), htole64(term),
                               htole64((uint64_t)content.size << 32 | type)};
    const uint32_t sums[] = {htole32(raft_checksum(0, VIEW_OF_ARRAY(header))),
                             htole32(raft_checksum(0, content))};
    OWN(writer)
    struct writer writer = writer_new(sizeof format + sizeof sums + sizeof header + content.size);

    writer_view(&writer, VIEW_OF_ARRAY(format));
    writer_view(&writer, VIEW_OF_ARRAY(sums));
    writer_view(&writer, VIEW_OF_ARRAY(header));
    writer_view(&writer, content);
    return writer_take(&writer, ret_segment);
}
