#include "nodeagent/registration/lease.h"

#include "tests/support/base/test.h"

TEST(no_lease_is_not_live)
{
    struct lease lease = {0};

    assert_false(lease_is_live(&lease, 0));
    assert_int_equal(lease_left_ms(&lease, 0), 0);
}

TEST(it_counts_from_the_evidence)
{
    struct lease lease = {0};

    lease_extend(&lease, 1000, 30000, 30000);
    assert_true(lease_is_live(&lease, 30999));
    assert_false(lease_is_live(&lease, 31000));
    assert_int_equal(lease_left_ms(&lease, 30000), 1000);
}

TEST(no_more_than_the_manifest_says_is_taken)
{
    struct lease lease = {0};

    lease_extend(&lease, 1000, 1000000, 30000);
    assert_false(lease_is_live(&lease, 31000));
}

TEST(an_answer_that_was_overtaken_shortens_nothing)
{
    struct lease lease = {0};

    lease_extend(&lease, 2000, 30000, 30000);
    lease_extend(&lease, 1000, 30000, 30000);
    assert_true(lease_is_live(&lease, 31500));
}

/* A member that froze at any moment is noticed, and so are others that are asked after it: each of
 * so many in a row leaves time for one more, which answers at once. */
TEST(a_lease_outlives_members_that_sleep)
{
    static const uint64_t lengths_ms[] = {1000, 2000, 5000, 30000, 600000};
    enum { SLEEPERS_MAX = 3 };

    for (size_t i = 0; i < ARRAY_SIZE(lengths_ms); i++) {
        const uint64_t length_ms = lengths_ms[i];
        const struct lease lease = {.deadline_ms = length_ms, .length_ms = length_ms};

        /* The next question comes after a third of the lease, a tenth of that later at most. */
        for (uint64_t waits_since_ms = 0; waits_since_ms <= length_ms * 11 / 30; waits_since_ms++) {
            uint64_t now_ms = waits_since_ms;

            now_ms += lease_patience_ms(&lease, now_ms);
            /* Nobody is given up who may still be about to ask. */
            assert_in_range(now_ms, length_ms * 6 / 10, length_ms * 2 / 3 + 1);
            for (unsigned sleepers = 1; sleepers < SLEEPERS_MAX; sleepers++) {
                now_ms += lease_patience_ms(&lease, now_ms);
            }
            assert_true(lease_left_ms(&lease, now_ms) >= length_ms / 10);
        }
    }
}

TEST(whom_it_waits_for_has_at_least_a_tenth_of_the_lease)
{
    const struct lease lease = {.deadline_ms = 30000, .length_ms = 30000};

    for (uint64_t now_ms = 0; now_ms < 31000; now_ms++) {
        assert_in_range(lease_patience_ms(&lease, now_ms), 3000, 20000);
    }
}
