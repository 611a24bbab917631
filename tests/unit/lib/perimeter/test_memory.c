#include "lib/perimeter/memory_text.h"

#include "tests/support/base/test.h"

#include <string.h>

#define NUMBERS(keys, seed, version)                                                               \
    .succession = (keys), .epoch = (seed), .manifest_version = (version)

static const struct perimeter_memory seen = {NUMBERS(2, 5, 9)};

TEST(what_lies_behind_is_refused)
{
    struct refusal refusal;

    assert_refused(
        perimeter_memory_check(&seen, &(struct perimeter_memory){NUMBERS(1, 5, 9)}, &refusal),
        refusal, REFUSAL_OLD_SUCCESSION);
    assert_refused(
        perimeter_memory_check(&seen, &(struct perimeter_memory){NUMBERS(2, 4, 9)}, &refusal),
        refusal, REFUSAL_OLD_EPOCH);
    assert_refused(
        perimeter_memory_check(&seen, &(struct perimeter_memory){NUMBERS(2, 5, 8)}, &refusal),
        refusal, REFUSAL_OLD_VERSION);
}

TEST(what_was_seen_and_what_is_newer_is_accepted)
{
    assert_ok(perimeter_memory_check(&seen, &seen, NULL));
    assert_ok(perimeter_memory_check(&seen, &(struct perimeter_memory){NUMBERS(3, 6, 10)}, NULL));
    /* No manifest is shown. */
    assert_ok(perimeter_memory_check(&seen, &(struct perimeter_memory){NUMBERS(2, 5, 0)}, NULL));
}

TEST(memory_only_grows)
{
    struct perimeter_memory memory = seen;

    assert_false(perimeter_memory_raise(&memory, &(struct perimeter_memory){NUMBERS(1, 4, 8)}));
    assert_memory_equal(&memory, &seen, sizeof memory);
    assert_true(perimeter_memory_raise(&memory, &(struct perimeter_memory){NUMBERS(0, 6, 0)}));
    assert_int_equal(memory.epoch, 6);
    assert_int_equal(memory.succession, 2);
    assert_int_equal(memory.manifest_version, 9);
}

TEST(text_that_is_not_exactly_a_memory_is_refused)
{
    static const char *const wrong[] = {
        "",
        "1 2\n",
        "1 2 3",
        "1 2 3 \n",
        "1 2 3\n\n",
        "-1 2 3\n",
        "01 2 3\n",
        "1  2 3\n",
        " 1 2 3\n",
        "a 2 3\n",
        "1 2 18446744073709551616\n",
    };

    for (size_t i = 0; i < ARRAY_SIZE(wrong); i++) {
        struct perimeter_memory memory;

        assert_status(perimeter_memory_parse(view_string(wrong[i]), &memory), STATUS_MALFORMED);
    }
}

TEST(text_round_trips)
{
    static const struct perimeter_memory memories[] = {
        {NUMBERS(0, 0, 0)}, {NUMBERS(2, 5, 9)}, {NUMBERS(UINT64_MAX, UINT64_MAX, UINT64_MAX)}};

    for (size_t i = 0; i < ARRAY_SIZE(memories); i++) {
        char text[PERIMETER_MEMORY_TEXT_SIZE];
        struct perimeter_memory again;

        perimeter_memory_print(&memories[i], text);
        assert_ok(perimeter_memory_parse(view_string(text), &again));
        assert_memory_equal(&again, &memories[i], sizeof again);
    }
}

#define HEX_63 "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcde"

TEST(a_pin_has_a_possible_number_and_a_whole_digest)
{
    static const char *const wrong[] = {"",           "1-",         "1-" HEX_63,   "1-00" HEX_63,
                                        "1-g" HEX_63, "0-0" HEX_63, "65-0" HEX_63, "01-0" HEX_63};
    struct succession_pin pin;

    for (size_t i = 0; i < ARRAY_SIZE(wrong); i++) {
        assert_status(succession_pin_parse(view_string(wrong[i]), &pin), STATUS_MALFORMED);
    }
    assert_ok(succession_pin_parse(view_string("64-F" HEX_63), &pin));
    assert_string_equal(succession_pin_show(pin).text, "64-f" HEX_63);
}
