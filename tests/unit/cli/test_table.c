#include "cli/common/table.h"

#include "tests/support/base/test.h"

#include <stdlib.h>

/* Two columns; cells: NULL behind the last. */
static void assert_prints(const char *const *cells, const char *expected)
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
    table_view_print(table, file);
    table_view_free(table);
    (void)fclose(file);
    assert_string_equal(text, expected);
    free(text);
}

TEST(nothing_in_a_cell_steers_the_terminal)
{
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
