#include "tcd/replication/witness.h"

#include "tests/support/base/test.h"

#include <stdlib.h>
#include <string.h>

static const struct witness sample = {
    .metadata = {.version = 9, .term = 4, .vote = 2},
    .last_index = 300,
    .snapshots = {{4, 250, 1000, 77}, {3, 120, 900, 66}},
};

TEST(what_was_written_is_read_and_nothing_else)
{
    uint8_t bytes[WITNESS_SIZE + 1] = {0};
    struct witness witness;

    witness_encode(&sample, bytes);
    assert_ok(witness_parse((struct view){bytes, WITNESS_SIZE}, &witness));
    assert_memory_equal(&witness, &sample, sizeof sample);
    assert_status(witness_parse((struct view){bytes, WITNESS_SIZE - 1}, &witness),
                  STATUS_MALFORMED);
    assert_status(witness_parse((struct view){bytes, WITNESS_SIZE + 1}, &witness),
                  STATUS_MALFORMED);
    for (size_t bit = 0; bit < (size_t)8 * WITNESS_SIZE; bit++) {
        bytes[bit / 8] ^= (uint8_t)(1 << bit % 8);
        assert_status(witness_parse((struct view){bytes, WITNESS_SIZE}, &witness),
                      STATUS_MALFORMED);
        bytes[bit / 8] ^= (uint8_t)(1 << bit % 8);
    }
    assert_int_equal(witness_snapshot(&sample, 3, 120)->sum, 66);
    assert_null(witness_snapshot(&sample, 3, 250));
}

TEST(a_vote_that_was_given_is_not_taken_back)
{
    static const struct {
        struct raft_metadata metadata;
        bool is_right;
    } cases[] = {
        {{9, 4, 2}, true},   /* as it was seen */
        {{10, 5, 0}, true},  /* a later term */
        {{12, 6, 3}, true},  /* written by who keeps no witness */
        {{9, 4, 3}, false},  /* another vote */
        {{9, 5, 2}, false},  /* another term */
        {{8, 4, 0}, false},  /* from before the vote */
        {{0, 0, 0}, false},  /* gone */
        {{10, 4, 0}, false}, /* an older content that looks newer */
        {{24, 3, 1}, false}, {{10, 4, 3}, false},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        assert_int_equal(witness_agrees(&sample, &cases[i].metadata), cases[i].is_right);
    }
}

static uint64_t sum_in_parts(const uint8_t *data, size_t size, size_t part)
{
    struct content_sum sum = {0};

    for (size_t at = 0; at < size; at += part) {
        content_sum_add(&sum, (struct view){data + at, size - at < part ? size - at : part});
    }
    return content_sum_end(&sum);
}

TEST(a_sum_is_that_of_the_bytes_however_they_come)
{
    enum { SIZE = 301 };
    uint8_t data[SIZE + 1];
    uint64_t whole;

    for (size_t i = 0; i < sizeof data; i++) {
        data[i] = (uint8_t)(i * 7 % 5 * 50);
    }
    data[SIZE] = 0;
    whole = sum_in_parts(data, SIZE, SIZE);
    for (size_t part = 1; part < SIZE; part++) {
        assert_int_equal(sum_in_parts(data, SIZE, part), whole);
    }
    assert_int_not_equal(sum_in_parts(data, SIZE + 1, SIZE + 1), whole); /* a zero more */
    for (size_t bit = 0; bit < (size_t)8 * SIZE; bit++) {
        size_t other = (bit + (size_t)8 * 32) % ((size_t)8 * SIZE); /* the same place, a step on */

        data[bit / 8] ^= (uint8_t)(1 << bit % 8);
        assert_int_not_equal(sum_in_parts(data, SIZE, SIZE), whole);
        data[other / 8] ^= (uint8_t)(1 << other % 8);
        assert_int_not_equal(sum_in_parts(data, SIZE, SIZE), whole);
        data[other / 8] ^= (uint8_t)(1 << other % 8);
        data[bit / 8] ^= (uint8_t)(1 << bit % 8);
    }
}
