#include "tests/support/base/test.h"

#include "cli/console/last_lines.h"

#include <stdlib.h>

static void assert_lines(const char *log, size_t count, const char *expected)
{
    OWN(value) struct value *lines = last_lines(view_string(log), count, "panic");
    char *text = value_text(lines);

    assert_string_equal(text, expected);
    free(text);
}

TEST(nothing_that_a_guest_writes_commands_the_terminal)
{
    assert_lines("[\033[0;32m  OK  \033[0m] up\r\n", 9, "[  OK  ] up");
    assert_lines("\033]0;title\007a\bb\tc\x9b\x7f\033c\033", 9, "0;titleab c??");
    assert_lines("\033[1;\nnext\033\nlast", 9, "next, last");
}

TEST(the_last_lines_that_are_not_blank_are_taken)
{
    assert_lines("one\r\ntwo\r\n  \r\n\r\nthree", 2, "two, three");
    assert_lines("", 2, "");
}

TEST(a_long_trace_does_not_cut_its_cause_off)
{
    assert_lines("up\n[1] panic: why\none\ntwo\nthree", 2, "[1] panic: why, one, two, three");
    assert_lines("up\nbefore\npanic", 2, "before, panic");
}
