/* What of a guest's output reaches a terminal. */
#include "cli/console/vm_console_text.h"

#include "tests/support/base/test.h"

/* Whole, and byte by byte. */
static void assert_shown(const char *written, const char *shown)
{
    const struct view input = view_string(written);

    for (size_t step = input.size, round = 0; round < 2; step = 1, round++) {
        OWN(writer) struct writer output = writer_new(1024);
        struct text_filter filter = {0};

        for (size_t at = 0; at < input.size; at += step) {
            text_filter_pass(&filter, (struct view){input.data + at, step}, &output);
        }
        writer_u8(&output, 0);
        assert_string_equal((const char *)output.data, shown);
    }
}

TEST(nothing_moves_the_cursor_clears_or_asks_the_terminal)
{
    assert_shown("a\033[2J\033[1;1H\033[6n\033[?1049h\033c\033(0\033#8\0337b", "ab");
    assert_shown("a\005\007\010\013\014\016\177b", "ab");
    assert_shown("\033[>4;2m\033[?1m\033[1 m\033\033[5A", "");
}

TEST(no_title_clipboard_or_link_is_set)
{
    assert_shown("a\033]0;title\007b\033]52;c;aGk=\033\\c\033P$q\033\\d", "abcd");
    assert_shown("\033]never ended\nnext", "\r\nnext");
}

TEST(controls_of_eight_bits_pass_in_no_encoding)
{
    assert_shown("\233"
                 "2J\302\233"
                 "2J\300\233\340\202\233",
                 "?2J?2J??");
    assert_shown("\303\033[2J\342\200\256", "??");
    assert_shown("\371\200\200\200", "?");
}

TEST(no_line_is_written_over)
{
    assert_shown("failed\rfine\r\r\n\r\033[Knext\n", "failed\r\nfine\r\nnext\r\n");
}

TEST(a_colour_without_end_is_dropped)
{
    assert_shown("\033[1;1;1;1;1;1;1;1;1;1;1;1;1;1;1;1;1;1;1;1;1;1;1;1;1;1;1mx", "x");
}

TEST(text_and_colours_pass)
{
    assert_shown("[\033[0;32m  OK  \033[m]\tGrüße → 🙂",
                 "[\033[0;32m  OK  \033[m]\tGrüße → 🙂");
}

TEST(colours_and_line_end_before_anything_else_is_said)
{
    OWN(writer) struct writer output = writer_new(1024);
    struct text_filter filter = {0};

    text_filter_pass(&filter, view_string("\033[31m$ "), &output);
    text_filter_rest(&filter, &output);
    text_filter_rest(&filter, &output);
    writer_u8(&output, 0);
    assert_string_equal((const char *)output.data, "\033[31m$ \033[0m\r\n");
}
