#include "tcd/replication/segment.h"

#include "tests/support/base/test.h"

#include <stdlib.h>
#include <string.h>

enum { SIZE = 4096, BATCHES = 3, ENTRIES = 2, ENTRY_SIZE = 40 };

/* A segment as libraft writes it, and where its batches begin. */
struct written {
    uint8_t data[SIZE];
    size_t starts[BATCHES + 1];
};

static void put(uint8_t *at, uint64_t value, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        at[i] = (uint8_t)(value >> (8 * i));
    }
}

static uint32_t checksum(const uint8_t *at, size_t size)
{
    uint32_t sum = 0;

    for (size_t i = 0; i < 8 * size; i++) {
        uint32_t bit = at[i / 8] >> (7 - i % 8) & 1;

        sum = sum << 1 ^ ((sum >> 31 ^ bit) ? 0x04c11db7 : 0);
    }
    return sum;
}

static struct written written(void)
{
    struct written written = {{0}, {8}};

    put(written.data, 1, 8);
    for (unsigned batch = 0; batch < BATCHES; batch++) {
        uint8_t *start = written.data + written.starts[batch], *at = start + 16;

        put(start + 8, ENTRIES, 8);
        for (unsigned i = 0; i < ENTRIES; i++, at += 16) {
            put(at, 1, 8);
            at[8] = 1;
            put(at + 12, ENTRY_SIZE, 4);
        }
        memset(at, 'a' + (int)batch, (size_t)ENTRIES * ENTRY_SIZE);
        put(start, checksum(start + 8, (size_t)(at - start) - 8), 4);
        put(start + 4, checksum(at, (size_t)ENTRIES * ENTRY_SIZE), 4);
        written.starts[batch + 1] = (size_t)(at - written.data) + (size_t)ENTRIES * ENTRY_SIZE;
    }
    return written;
}

static struct segment parsed(const uint8_t *data, size_t size)
{
    struct segment segment;

    segment_parse((struct view){data, size}, &segment);
    return segment;
}

TEST(what_was_written_is_counted_with_and_without_room_behind_it)
{
    const struct written all = written();
    const size_t end = all.starts[BATCHES], sizes[] = {end, end + 1, end + 8, SIZE};

    for (size_t i = 0; i < ARRAY_SIZE(sizes); i++) {
        struct segment segment = parsed(all.data, sizes[i]);

        assert_int_equal(segment.end, SEGMENT_WHOLE);
        assert_int_equal(segment.size, end);
        assert_int_equal(segment.entry_count, BATCHES * ENTRIES);
    }
    assert_int_equal(parsed(all.data + SIZE - 64, 64).end, SEGMENT_WHOLE); /* never used */
    assert_int_equal(parsed(all.data, 0).end, SEGMENT_WHOLE);
}

TEST(one_flipped_bit_before_whole_batches_is_damage)
{
    struct written all = written();

    for (size_t bit = 0; bit < 8 * all.starts[BATCHES - 1]; bit++) {
        all.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
        assert_int_equal(parsed(all.data, SIZE).end, SEGMENT_DAMAGED);
        all.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
    }
}

/* The last batch may have been cut off, and the ones before it count. */
TEST(a_last_write_that_was_cut_off_is_no_damage)
{
    enum { SECTOR = 8 };
    const struct written all = written();
    const size_t start = all.starts[BATCHES - 1], end = all.starts[BATCHES];

    for (size_t at = start; at < end; at += SECTOR) {
        struct written cut = all, hole = all;
        struct segment segment;

        memset(cut.data + at, 0, end - at);
        segment = parsed(cut.data, SIZE);
        assert_int_equal(segment.end, at == start ? SEGMENT_WHOLE : SEGMENT_CUT);
        assert_int_equal(segment.size, start);
        assert_int_equal(segment.entry_count, (BATCHES - 1) * ENTRIES);
        /* Sectors reach the disk in any order. */
        memset(hole.data + at, 0, SECTOR);
        assert_int_equal(parsed(hole.data, SIZE).end, SEGMENT_CUT);
    }
}

TEST(a_number_that_no_write_leaves_is_damage)
{
    struct written all = written();

    put(all.data + all.starts[BATCHES - 1] + 8, SIZE, 8);
    assert_int_equal(parsed(all.data, SIZE).end, SEGMENT_DAMAGED);
    put(all.data, 2, 8);
    assert_int_equal(parsed(all.data, SIZE).end, SEGMENT_DAMAGED);
    assert_int_equal(parsed(all.data, 3).end, SEGMENT_DAMAGED);
}

/* What looks like a header at every place costs no more than reading the file a few times. */
TEST(a_search_through_anything_ends)
{
    enum { LARGE = 8 * 1024 * 1024 };
    uint8_t *data = calloc(1, LARGE);

    assert_non_null(data);
    put(data, 1, 8);
    for (size_t at = 8; at < LARGE; at += 8) {
        put(data + at, LARGE / 64, 8);
    }
    assert_int_equal(parsed(data, LARGE).end, SEGMENT_DAMAGED);
    free(data);
}
