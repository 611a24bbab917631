/* The code relies on an initializer to clear all of a union, which needs a compiler option. */
#include "tests/support/base/test.h"

#include <string.h>

union payload {
    uint8_t flag;
    uint8_t key[200];
};

struct message {
    uint8_t kind;
    union payload payload;
};

static const uint8_t zeros[sizeof(union payload)];

TEST(an_initializer_of_zero_clears_the_whole_union)
{
    union payload payload;

    memset(&payload, 0xff, sizeof payload);
    payload = (union payload){0};
    assert_memory_equal(payload.key, zeros, sizeof payload.key);
}

TEST(an_initializer_of_a_short_member_leaves_nothing_of_a_long_one)
{
    struct message message;

    memset(&message, 0xff, sizeof message);
    message = (struct message){.kind = 1, .payload.flag = 1};
    assert_memory_equal(message.payload.key + 1, zeros, sizeof message.payload.key - 1);
}
