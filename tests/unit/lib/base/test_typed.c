/* Lines are looked at in blocks, and what is left of them character by character. */
#include "lib/base/typed.h"

#include "tests/support/base/test.h"

#include <stdio.h>
#include <string.h>

enum { LENGTH = 50 };

TEST(a_byte_is_judged_alike_wherever_it_stands)
{
    for (size_t at = 0; at < LENGTH; at++) {
        for (unsigned byte = 1; byte <= UINT8_MAX; byte++) {
            const bool is_printable = byte >= ' ' && byte <= '~';
            char text[LENGTH + 1] = "", place[32];
            struct typed_fault fault;

            memset(text, 'a', LENGTH);
            text[at] = (char)byte;
            assert_int_equal(typed_is_valid(TYPED_LINE, text, NULL),
                             typed_is_valid(TYPED_LINE, (char[]){text[at], 0}, NULL));
            assert_int_equal(typed_is_valid(TYPED_ASCII, text, &fault), is_printable);
            (void)snprintf(place, sizeof place, "character %zu is", at + 1);
            assert_true(is_printable || strstr(fault.text, place));
        }
    }
}

TEST(a_character_may_lie_across_two_blocks)
{
    assert_true(typed_is_valid(TYPED_LINE, "fifteen letters\xc3\xa4 and sixteen more", NULL));
    assert_false(typed_is_valid(TYPED_LINE, "fifteen letters\xc3\xa4 and sixteen\tmore", NULL));
}
