#include "lib/crypto/key_shares.h"

#include "tests/support/base/test.h"

enum { HOLDER_COUNT = 5, SIZE = 8 };

static uint8_t share_of(uint8_t secret, uint8_t holder, struct view coefficients)
{
    OWN(secret) struct secret value = {0};

    assert_ok(key_share_make((struct view){&secret, 1}, holder, coefficients, &value));
    return value.data[0];
}

TEST(repeated_holders_holder_zero_and_unequal_sizes_are_refused)
{
    const struct view one = view_string("a"), two = view_string("ab");
    const struct key_share pairs[][2] = {
        {{1, one}, {1, one}}, {{0, one}, {1, one}}, {{1, one}, {2, two}}};
    struct secret secret;

    assert_status(key_shares_join(NULL, 0, &secret), STATUS_MALFORMED);
    for (size_t i = 0; i < ARRAY_SIZE(pairs); i++) {
        assert_status(key_shares_join(pairs[i], 2, &secret), STATUS_MALFORMED);
    }
}

TEST(the_field_is_that_of_aes)
{
    assert_int_equal(share_of(0, 0x83, view_string("\x57")), 0xc1);
    assert_int_equal(share_of(0, 0x13, view_string("\x57")), 0xfe);
}

/* Each pair of shares results from exactly one choice of coefficients, whatever the secret is. */
TEST(two_shares_of_three_needed_are_independent_of_the_secret)
{
    for (unsigned secret = 0; secret < 256; secret += 85) {
        bool is_seen[256][256] = {{false}};

        for (unsigned choice = 0; choice < 256 * 256; choice++) {
            const uint8_t coefficients[] = {(uint8_t)choice, (uint8_t)(choice >> 8)};
            bool *seen = &is_seen[share_of((uint8_t)secret, 1, VIEW_OF_ARRAY(coefficients))]
                                 [share_of((uint8_t)secret, 3, VIEW_OF_ARRAY(coefficients))];

            assert_false(*seen);
            *seen = true;
        }
    }
}

/* `holders` has a bit for each. */
static bool can_join(unsigned holders, struct view coefficients)
{
    const struct view secret = view_string("a secret");
    OWN(secret) struct secret joined = {0};
    struct key_share shares[HOLDER_COUNT];
    struct secret values[HOLDER_COUNT];
    size_t count = 0;

    for (unsigned holder = 1; holder <= HOLDER_COUNT; holder++) {
        if (holders >> (holder - 1) & 1) {
            assert_ok(key_share_make(secret, (uint8_t)holder, coefficients, &values[count]));
            shares[count] = (struct key_share){(uint8_t)holder, secret_view(&values[count])};
            count++;
        }
    }
    assert_ok(key_shares_join(shares, count, &joined));
    while (count > 0) {
        secret_free(&values[--count]);
    }
    return view_equal(secret_view(&joined), secret);
}

TEST(exactly_the_groups_that_reach_the_threshold_get_the_secret)
{
    const uint8_t *random = view_string("thirty-two bytes of coefficients").data;

    for (size_t threshold = 1; threshold <= HOLDER_COUNT; threshold++) {
        for (unsigned holders = 1; holders < 1U << HOLDER_COUNT; holders++) {
            assert_int_equal(can_join(holders, (struct view){random, (threshold - 1) * SIZE}),
                             (size_t)__builtin_popcount(holders) >= threshold);
        }
    }
}
