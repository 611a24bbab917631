/* Which local files a move into a pool may discard. */
#include "lib/client/vm/disk_copies.h"

#include "tests/support/base/test.h"

enum { POOL_WRITER = 7, POOL_SEQUENCE = 100 };

static bool is_in_pool(uint64_t writer, uint64_t sequence)
{
    struct known_copy items[] = {
        {.stored = {.writer = writer, .sequence = sequence}, .status = "stale"},
        {.stored = {.writer = POOL_WRITER, .sequence = POOL_SEQUENCE},
         .is_shared = true,
         .status = "current"},
    };

    return known_copy_is_in_pool(&items[0],
                                 &(struct disk_copies){.items = items, .count = ARRAY_SIZE(items)});
}

TEST(only_the_files_that_were_moved_go)
{
    assert_true(is_in_pool(POOL_WRITER, POOL_SEQUENCE));
    assert_false(is_in_pool(POOL_WRITER, POOL_SEQUENCE + 1));
    assert_false(is_in_pool(POOL_WRITER + 1, POOL_SEQUENCE));
}

TEST(the_files_of_an_earlier_writer_stay_because_they_may_have_diverged)
{
    assert_false(is_in_pool(POOL_WRITER - 1, POOL_SEQUENCE));
}
