#include "cli/common/table.h"

#include "tests/support/base/test.h"

#include <stdlib.h>

/* Two columns; cells: NULL behind the last. */
static void assert_fits(size_t width, const char *const *cells, const char *expected)
{
    struct table_view *table = table_view_new();
    char *text = NULL;
    size_t size;
    FILE *file = open_memstream(&text, &size);

    assert_non_null(file);
    table_view_column(table, "NAME");
    table_view_column(table, "STATE");
    for (; *cells; cells++) {
        table_view_cell(table, *cells);
    }
    table_view_print(table, width, file);
    table_view_free(table);
    (void)fclose(file);
    assert_string_equal(text, expected);
    free(text);
}

static void assert_prints(const char *const *cells, const char *expected)
{
    assert_fits(SIZE_MAX, cells, expected);
}

TEST(nothing_in_a_cell_steers_the_terminal)
{
    assert_int_equal(setenv("LC_ALL", "C", 1), 0);
    assert_prints((const char *[]){"a\x1b[2J", "\xc3\xa4\n\\x\\", NULL},
                  "NAME     STATE\na\\x1b[2J \\xc3\\xa4\\x0a\\x5cx\\\n");
}

TEST(a_column_is_as_wide_as_its_widest_cell_and_no_cell_is_empty)
{
    assert_prints((const char *[]){"database", "up", "", "", NULL},
                  "NAME     STATE\ndatabase up\n-        -\n");
}

TEST(a_table_without_a_row_is_nothing)
{
    assert_prints((const char *[]){NULL}, "");
}

TEST(a_utf8_locale_shows_letters_but_no_control_character_or_invalid_byte)
{
    assert_int_equal(setenv("LC_ALL", "de_DE.UTF-8", 1), 0);
    assert_prints(
        (const char *[]){"\xc3\xa4", "\xc2\x9b\x7f\xe2\x80\xa8\xd8\x9c\x9b\xc0\xaf", NULL},
        "NAME STATE\n\xc3\xa4    \\xc2\\x9b\\x7f\\xe2\\x80\\xa8\\xd8\\x9c\\x9b\\xc0\\xaf\n");
}

TEST(a_wide_character_takes_two_cells_and_a_combining_one_none)
{
    assert_int_equal(setenv("LC_ALL", "C.UTF-8", 1), 0);
    assert_prints((const char *[]){"\u6771\u4eac\u90fd", "up", "e\u0301", "up", NULL},
                  "NAME   STATE\n\u6771\u4eac\u90fd up\ne\u0301      up\n");
}

TEST(a_long_cell_wraps_between_words_but_not_within_a_command)
{
    assert_fits(30,
                (const char *[]){"web", "it has stopped: `tccpctl vm start web` starts it", NULL},
                "NAME STATE\nweb  it has stopped:\n     `tccpctl vm start web`\n     starts it\n");
    assert_fits(30, (const char *[]){"web", "it has stopped: tccpctl vm start web", NULL},
                "NAME STATE\nweb  it has stopped:\n     tccpctl vm start web\n");
}

TEST(one_cramped_cell_does_not_move_the_others)
{
    assert_fits(30, (const char *[]){"web", "up", "db", "0123456789abcdef0123456789", NULL},
                "NAME STATE\nweb  up\ndb\n  STATE:\n    0123456789abcdef0123456789\n");
}

TEST(a_column_without_room_goes_under_its_row_and_loses_nothing)
{
    assert_fits(20, (const char *[]){"database", "0123456789abcdef", "web", "", NULL},
                "NAME\ndatabase\n  STATE:\n    0123456789abcdef\nweb\n");
    assert_fits(12, (const char *[]){"a-very-long-name", "0123456789", NULL},
                "NAME\na-very-long-\nname\n  STATE:\n    01234567\n    89\n");
}
