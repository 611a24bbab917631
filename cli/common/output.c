#include "cli/common/output.h"

#include "cli/common/display.h"
#include "cli/common/names.h"
#include "cli/common/result.h"
#include "cli/common/table.h"
#include "cli/common/value_tree.h"

#include "lib/base/text.h"
#include "lib/base/time_text.h"
#include "lib/client/base/size_text.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum exit_code output_end(const struct cli *cli)
{
    if (fflush(stdout) != 0 || ferror(stdout)) {
        return report(cli, EXIT_FAILED, "", "cannot write to standard output");
    }
    return EXIT_DONE;
}

static bool print_structured(const struct cli *cli, const struct value *value)
{
    if (cli->format == FORMAT_JSON) {
        value_print_json(value, stdout);
        return true;
    }
    if (cli->format == FORMAT_YAML) {
        value_print_yaml(value, stdout);
        return true;
    }
    return false;
}

/* The caller frees. */
static char *cell(const struct value *value, const struct column *column)
{
    char *text = value_text(value), *with_unit;
    uint64_t size;

    if (column->flags & COLUMN_BYTES && number_parse(text, &size) == STATUS_OK) {
        with_unit = strdup(size_show_rounded(size).text);
        ASSERT(with_unit);
    } else if (column->flags & COLUMN_DURATION && number_parse(text, &size) == STATUS_OK) {
        with_unit = strdup(duration_show(size).text);
        ASSERT(with_unit);
    } else if (column->flags & COLUMN_SECONDS && *text) {
        ASSERT(asprintf(&with_unit, "%ss", text) >= 0);
    } else {
        return text;
    }
    free(text);
    return with_unit;
}

static void print_name(const struct value *object, const struct column *columns)
{
    char *text = cell(value_get(object, columns[0].key), &columns[0]);

    display_print(view_string(text), 0, stdout);
    (void)putchar('\n');
    free(text);
}

static size_t table_width(const struct cli *cli)
{
    return cli->format == FORMAT_WIDE ? SIZE_MAX : display_table_width();
}

static bool is_shown(const struct cli *cli, const struct column *column)
{
    return column->flags & COLUMN_WIDE ? cli->format == FORMAT_WIDE
                                       : !(column->flags & COLUMN_ALONE);
}

struct output_rows output_rows_begin(const struct cli *cli, const struct column *columns)
{
    struct output_rows rows = {.cli = cli,
                               .columns = columns,
                               .kind = name_kind_listed(cli),
                               .names = writer_new(SIZE_MAX / 2)};

    if (cli->format == FORMAT_TABLE || cli->format == FORMAT_WIDE) {
        rows.table = table_view_new();
        for (const struct column *column = columns; column->title; column++) {
            if (is_shown(cli, column)) {
                table_view_column(rows.table, column->title);
            }
        }
    }
    return rows;
}

static bool shows(const struct output_rows *rows, const struct answer_step *step)
{
    for (const struct column *column = rows->columns; column->title; column++) {
        if (is_shown(rows->cli, column) && strcmp(column->key, step->key) == 0) {
            return true;
        }
    }
    return step->rule->show == SHOW_FLAT || rows->cli->format == FORMAT_JSON ||
           rows->cli->format == FORMAT_YAML;
}

void output_rows_narrow(const struct output_rows *rows, struct answer_plan *plan)
{
    const unsigned count = TAKE(plan->step_count);

    for (unsigned i = 0; i < count; i++) {
        if (shows(rows, &plan->steps[i])) {
            plan->steps[plan->step_count++] = plan->steps[i];
        }
    }
}

static void add_cell(struct table_view *table, const struct value *value,
                     const struct column *column)
{
    char *text;

    /* Most cells of a long list need no copy. */
    if (!value ||
        (value->kind == VALUE_STRING && !(column->flags & (COLUMN_BYTES | COLUMN_SECONDS)))) {
        table_view_cell(table, value ? value->text : "");
        return;
    }
    text = cell(value, column);
    table_view_cell(table, text);
    free(text);
}

static void add_cells(const struct output_rows *rows, const struct value *object)
{
    for (const struct column *column = rows->columns; column->title; column++) {
        if (is_shown(rows->cli, column)) {
            add_cell(rows->table, value_get(object, column->key), column);
        }
    }
}

void output_rows_add(struct output_rows *rows, const struct value *object)
{
    switch (rows->cli->format) {
    case FORMAT_JSON:
        value_print_json_item(object, rows->count, stdout);
        break;
    case FORMAT_YAML:
        value_print_yaml_item(object, stdout);
        break;
    case FORMAT_NAME:
        print_name(object, rows->columns);
        break;
    case FORMAT_TABLE:
    case FORMAT_WIDE:
        add_cells(rows, object);
        break;
    }
    if (rows->kind && name_is_plain(view_string(value_string_at(object, rows->kind->key)))) {
        writer_format(&rows->names, "%s\n", value_string_at(object, rows->kind->key));
    }
    rows->count++;
}

enum exit_code output_rows_end(struct output_rows *rows)
{
    if (rows->cli->format == FORMAT_JSON) {
        value_print_json_end(rows->count, stdout);
    } else if (rows->cli->format == FORMAT_YAML) {
        value_print_yaml_end(rows->count, stdout);
    } else if (rows->table) {
        table_view_print(rows->table, table_width(rows->cli), stdout);
        table_view_free(TAKE(rows->table));
    }
    if (rows->kind) {
        names_store(rows->cli, rows->kind, (struct view){rows->names.data, rows->names.size});
    }
    writer_free(&rows->names);
    return output_end(rows->cli);
}

enum exit_code output_list(const struct cli *cli, const struct value *list,
                           const struct column *columns)
{
    struct output_rows rows = output_rows_begin(cli, columns);

    for (size_t i = 0; i < value_count(list); i++) {
        output_rows_add(&rows, value_at(list, i));
    }
    return output_rows_end(&rows);
}

/* Long words and commands are never broken, because people copy them. */
static void print_wrapped(const char *title, int title_width, const char *text, size_t width)
{
    OWN(writer) struct writer shown = writer_new(SIZE_MAX / 2);
    const size_t room = width - (size_t)title_width - 2;
    struct reader reader;

    display_escape(&shown, view_string(text), DISPLAY_LINES | display_encoding(stdout));
    reader = reader_of(shown.size ? (struct view){shown.data, shown.size} : view_string(""));
    do {
        const struct view line = display_read_line(&reader, room, SIZE_MAX);

        (void)printf("%-*s  %.*s\n", title_width, title, (int)line.size, (const char *)line.data);
        title = "";
    } while (reader.left > 0);
}

/* A list has a line for each item. */
static void print_field(const struct cli *cli, const struct value *object,
                        const struct column *column, int width)
{
    const struct value *value = value_get(object, column->key);
    size_t count = value_count(value);

    for (size_t i = 0; i < (count ? count : 1); i++) {
        char *text = count ? value_text(value_at(value, i)) : cell(value, column);

        print_wrapped(i ? "" : column->title, width, text, table_width(cli));
        free(text);
    }
}

enum exit_code output_object(const struct cli *cli, const struct value *object,
                             const struct column *columns)
{
    size_t width = 0;

    if (print_structured(cli, object)) {
        return output_end(cli);
    }
    if (cli->format == FORMAT_NAME) {
        print_name(object, columns);
        return output_end(cli);
    }
    for (const struct column *column = columns; column->title; column++) {
        size_t length = strlen(column->title);

        width = length > width ? length : width;
    }
    for (const struct column *column = columns; column->title; column++) {
        if ((is_shown(cli, column) || column->flags & COLUMN_ALONE) &&
            value_get(object, column->key)) {
            print_field(cli, object, column, (int)width);
        }
    }
    return output_end(cli);
}

enum exit_code output_text(const struct cli *cli, const char *key, struct view text)
{
    if (cli->format == FORMAT_JSON || cli->format == FORMAT_YAML) {
        OWN(value) struct value *object = value_object();
        char *string = strndup(text.size ? (const char *)text.data : "", text.size);

        ASSERT(string);
        value_set_string(object, key, string);
        free(string);
        (void)print_structured(cli, object);
    } else if (isatty(STDOUT_FILENO)) {
        display_print(text, DISPLAY_LINES, stdout);
    } else {
        (void)fwrite(text.data, 1, text.size, stdout);
    }
    return output_end(cli);
}

static const struct column done_columns[] = {
    {"REVISION", "revision", COLUMN_WIDE},
    {"AUDIT LEAF", "audit_leaf", COLUMN_WIDE},
    {"NAME", "name", COLUMN_WIDE},
    {NULL, NULL, 0},
};

static const struct answer_rule done_rules[] = {
    {"leaf_index", .key = "audit_leaf"},
    {"name", .show = SHOW_IF_SET},
    {"id", .show = SHOW_NEVER},
    {"cpu_checked", .show = SHOW_NEVER},
    {0},
};

struct value *done_value(const Tccp__Done *done)
{
    return answer_value(&done->base, done_rules);
}

enum exit_code done_show(const struct cli *cli, const Tccp__Done *done)
{
    OWN(value) struct value *object = done_value(done);

    if (option_is_set(cli, "if-needed")) {
        value_set_bool(object, "changed", true);
    }
    result_print_usual(cli);
    return output_object(cli, object, done_columns);
}

void note_lines(const struct cli *cli, struct view text)
{
    struct reader reader = reader_of(text);

    while (reader.left > 0) {
        const uint8_t *end = memchr(reader.at, '\n', reader.left);
        const struct view line =
            reader_view(&reader, end ? (size_t)(end - reader.at) : reader.left);

        note(cli, "%.*s", (int)line.size, (const char *)line.data);
        (void)reader_view(&reader, end ? 1 : 0);
    }
}
