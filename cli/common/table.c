#include "cli/common/table.h"

#include "cli/common/display.h"

#include "lib/base/arithmetic.h"

#include <stdlib.h>
#include <string.h>

enum {
    COLUMN_COUNT_MAX = 64,
    WRAPPED_WIDTH_MIN = 20,
    WRAPPED_LINE_COUNT_MAX = 3,
    UNDER_INDENT = 4,
};

struct table_view {
    size_t column_count, cell_count; /* the titles are the first cells */
    size_t widths[COLUMN_COUNT_MAX];
    unsigned flags;
    struct writer cells; /* as they are shown, each with its NUL */
};

struct table_view *table_view_new(void)
{
    struct table_view *table = calloc(1, sizeof *table);

    ASSERT(table);
    table->flags = DISPLAY_EXACT | display_locale();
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

void table_view_cell(struct table_view *table, const char *text)
{
    size_t *width = &table->widths[table->cell_count++ % table->column_count];
    struct writer *cells = &table->cells;
    const size_t start = cells->size;

    display_escape(cells, view_string(*text ? text : "-"), table->flags);
    writer_u8(cells, 0);
    ASSERT(cells->status == STATUS_OK);
    *width =
        max_u64(*width, display_width((struct view){cells->data + start, cells->size - start - 1}));
}

/* --- the layout --- */

struct layout {
    size_t count, limit;
    size_t widths[COLUMN_COUNT_MAX]; /* 0 for a column that is printed under each row */
};

static struct view cell_read(const char **cell)
{
    const struct view text = view_string(*cell);

    *cell += text.size + 1;
    return text;
}

static bool fits(const struct layout *layout, const size_t *widths)
{
    size_t sum = 0;

    for (size_t i = 0; i < layout->count; i++) {
        sum += layout->widths[i] > 0 ? widths[i] + 1 : 0;
    }
    return sum - 1 <= layout->limit;
}

/* Returns the widest column from `first` on that is wider than its floor, or else the count. */
static size_t widest_above(const struct layout *layout, size_t first, const size_t *floors)
{
    size_t widest = layout->count, width = 0;

    for (size_t i = first; i < layout->count; i++) {
        if (layout->widths[i] > floors[i] && layout->widths[i] >= width) {
            widest = i;
            width = layout->widths[i];
        }
    }
    return widest;
}

static size_t longest_word(struct reader cell)
{
    size_t longest = 0;

    while (cell.left > 0) {
        longest = max_u64(longest, display_width(display_read_line(&cell, 0, SIZE_MAX)));
    }
    return longest;
}

/* No column gets narrower than its longest word, so that ids stay whole and can be copied. The last
 * one usually has free text, of which only the cells that do not fit go under their rows. */
static void floors_measure(const struct table_view *table, size_t *ret_floors)
{
    const char *cell = (const char *)table->cells.data;

    for (size_t i = 0; i < table->cell_count; i++) {
        const size_t column = i % table->column_count;
        const struct view text = cell_read(&cell);

        if (i == column) {
            ret_floors[i] = max_u64(text.size, min_u64(table->widths[column], WRAPPED_WIDTH_MIN));
        } else if (column + 1 < table->column_count && text.size > ret_floors[column]) {
            ret_floors[column] = max_u64(ret_floors[column], longest_word(reader_of(text)));
        }
    }
}

static struct layout layout_of(const struct table_view *table, size_t limit)
{
    static const size_t zeros[COLUMN_COUNT_MAX];
    struct layout layout = {.count = table->column_count, .limit = limit};
    size_t floors[COLUMN_COUNT_MAX] = {0}, column;

    for (size_t i = 0; i < layout.count; i++) {
        layout.widths[i] = max_u64(table->widths[i], 1);
    }
    if (fits(&layout, layout.widths)) {
        return layout;
    }
    floors_measure(table, floors);
    floors[0] = min_u64(floors[0], limit);
    while (!fits(&layout, floors) && (column = widest_above(&layout, 1, zeros)) < layout.count) {
        layout.widths[column] = 0;
    }
    while (!fits(&layout, layout.widths) &&
           (column = widest_above(&layout, 0, floors)) < layout.count) {
        layout.widths[column]--;
    }
    return layout;
}

/* --- printing --- */

static void text_print(size_t indent, struct view text, FILE *file)
{
    for (; indent > 0; indent--) {
        (void)putc_unlocked(' ', file);
    }
    (void)fwrite_unlocked(text.data, 1, text.size, file);
}

/* Prints the next line of each cell of a row, and returns whether any of them has more. */
static bool line_print(const struct table_view *table, const struct layout *layout,
                       struct reader *cells, FILE *file)
{
    bool has_more = false;
    size_t gap = 0;

    for (size_t i = 0; i < layout->count; i++) {
        const size_t width = layout->widths[i];

        if (width > 0 && cells[i].left > 0) {
            const struct view line = width < table->widths[i]
                                         ? display_read_line(&cells[i], width, width)
                                         : reader_view(&cells[i], cells[i].left);

            text_print(gap, line, file);
            gap = width + 1 - min_u64(width, display_width(line));
            has_more |= cells[i].left > 0;
        } else if (width > 0) {
            gap += width + 1;
        }
    }
    (void)putc_unlocked('\n', file);
    return has_more;
}

static bool is_cramped(struct reader cell, size_t width)
{
    return display_width((struct view){cell.at, cell.left}) > WRAPPED_LINE_COUNT_MAX * width ||
           longest_word(cell) > width;
}

static void under_print(struct view title, struct reader cell, size_t limit, FILE *file)
{
    OWN(writer) struct writer text = writer_new(SIZE_MAX / 2);
    size_t indent = UNDER_INDENT / 2;

    writer_view(&text, title);
    writer_view(&text, view_string(": "));
    writer_view(&text, reader_view(&cell, cell.left));
    for (cell = reader_of((struct view){text.data, text.size}); cell.left > 0;) {
        text_print(indent, display_read_line(&cell, limit - indent, limit - indent), file);
        (void)putc_unlocked('\n', file);
        indent = UNDER_INDENT;
    }
}

void table_view_print(const struct table_view *table, size_t width, FILE *file)
{
    const char *cell = (const char *)table->cells.data;
    struct reader cells[COLUMN_COUNT_MAX];
    struct layout layout;

    if (table->column_count == 0 || table->cell_count <= table->column_count) {
        return;
    }
    layout = layout_of(table, width);
    for (size_t row = 0; row < table->cell_count / layout.count; row++) {
        const char *titles = (const char *)table->cells.data;
        const size_t last = layout.count - 1, last_width = layout.widths[last];

        for (size_t i = 0; i < layout.count; i++) {
            cells[i] = reader_of(cell_read(&cell));
        }
        if (last > 0 && last_width < table->widths[last] && is_cramped(cells[last], last_width)) {
            layout.widths[last] = 0;
        }
        while (line_print(table, &layout, cells, file)) {
        }
        layout.widths[last] = last_width;
        for (size_t i = 0; row > 0 && i < layout.count; i++) {
            const struct view title = cell_read(&titles);

            if (cells[i].left > 1 || (cells[i].left == 1 && *cells[i].at != '-')) {
                under_print(title, cells[i], width, file);
            }
        }
    }
}
