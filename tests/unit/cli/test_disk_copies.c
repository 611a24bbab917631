/* Which local files a move into a pool may discard. */
#include "lib/client/vm/disk_copies.h"

#include "tests/support/base/test.h"

#include <stdio.h>

enum { POOL_WRITER = 7, POOL_SEQUENCE = 100 };

static bool is_in_pool(const char *status, uint64_t writer, uint64_t sequence)
{
    struct known_copy items[] = {
        {.stored = {.writer = writer, .sequence = sequence}},
        {.stored = {.writer = POOL_WRITER, .sequence = POOL_SEQUENCE},
         .is_shared = true,
         .status = "current"},
    };

    (void)snprintf(items[0].status, sizeof items[0].status, "%s", status);
    return known_copy_is_in_pool(&items[0],
                                 &(struct disk_copies){.items = items, .count = ARRAY_SIZE(items)});
}

TEST(a_stale_copy_goes_unless_it_is_newer)
{
    assert_true(is_in_pool("stale", POOL_WRITER, POOL_SEQUENCE));
    assert_true(is_in_pool("stale", POOL_WRITER - 1, POOL_SEQUENCE));
    assert_false(is_in_pool("stale", POOL_WRITER, POOL_SEQUENCE + 1));
}

TEST(a_forgotten_copy_goes_only_if_it_is_the_one_that_was_moved)
{
    assert_true(is_in_pool("forgotten", POOL_WRITER, POOL_SEQUENCE));
    assert_false(is_in_pool("forgotten", POOL_WRITER - 1, POOL_SEQUENCE + 1));
    assert_false(is_in_pool("forgotten", POOL_WRITER + 1, POOL_SEQUENCE));
}
