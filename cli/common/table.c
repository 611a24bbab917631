#include "cli/common/table.h"

#include "lib/base/arithmetic.h"
#include "lib/base/bytes.h"
#include "lib/base/text.h"

#include <stdlib.h>
#include <string.h>

enum { COLUMN_COUNT_MAX = 64 };

struct table_view {
    size_t column_count, cell_count; /* the titles are the first cells */
    size_t widths[COLUMN_COUNT_MAX];
    struct writer cells; /* as they are shown, each with its NUL */
};

struct table_view *table_view_new(void)
{
    struct table_view *table = calloc(1, sizeof *table);

    ASSERT(table);
    table->cells = writer_new(SIZE_MAX / 2);
    return table;
}

void table_view_free(struct table_view *table)
{
    writer_free(&table->cells);
    free(table);
}

void table_view_column(struct table_view *table, const char *title)
{
    ASSERT(table->column_count < COLUMN_COUNT_MAX && table->cell_count == table->column_count);
    table->column_count++;
    table_view_cell(table, title);
}

/* Nothing in a cell steers the terminal, or looks as if it had. */
static bool is_plain(const char *at)
{
    return *at >= ' ' && *at <= '~' && (at[0] != '\\' || at[1] != 'x');
}

void table_view_cell(struct table_view *table, const char *text)
{
    size_t *width = &table->widths[table->cell_count++ % table->column_count];
    const size_t start = table->cells.size;
    size_t length = 0;

    for (text = *text ? text : "-"; text[length];) {
        if (is_plain(text + length)) {
            length++;
        } else {
            writer_view(&table->cells, (struct view){(const uint8_t *)text, length});
            writer_format(&table->cells, "\\x%02x", (uint8_t)text[length]);
            text += TAKE(length) + 1;
        }
    }
    *width = max_u64(*width, table->cells.size - start + length);
    writer_view(&table->cells, (struct view){(const uint8_t *)text, length + 1});
    ASSERT(table->cells.status == STATUS_OK);
}

/* Nothing, not even the titles, where there is no row. */
void table_view_print(const struct table_view *table, FILE *file)
{
    const char *cell = (const char *)table->cells.data;

    for (size_t i = 0; i < table->cell_count && table->cell_count > table->column_count; i++) {
        const size_t column = i % table->column_count, length = strlen(cell);

        (void)fwrite_unlocked(cell, 1, length, file);
        cell += length + 1;
        if (column + 1 == table->column_count) {
            (void)putc_unlocked('\n', file);
            continue;
        }
        for (size_t at = length; at <= table->widths[column]; at++) {
            (void)putc_unlocked(' ', file);
        }
    }
}
