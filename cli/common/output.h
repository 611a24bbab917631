/* Answers on standard output, in the form that was asked for with -o. */
#ifndef TCCP_CLI_OUTPUT_H
#define TCCP_CLI_OUTPUT_H

#include "cli/common/answer.h"
#include "cli/common/cli.h"
#include "cli/common/value.h"

#include "proto/admin.pb-c.h"

enum {
    COLUMN_WIDE = 1 << 0, /* with -o wide only */
    /* What a number counts. People see the unit (512M, 20s); JSON and YAML have the number. */
    COLUMN_BYTES = 1 << 1,
    COLUMN_SECONDS = 1 << 2,
    COLUMN_ALONE = 1 << 3,    /* output_object() always shows it, a list only with COLUMN_WIDE */
    COLUMN_DURATION = 1 << 4, /* seconds, which are shown in the largest unit that fits */
};

/* What a table shows of each object; ends a list with a NULL title. */
struct column {
    const char *title;
    const char *key;
    unsigned flags; /* COLUMN_... */
};

/* Many things: a list of objects, one row each. `-o name` prints the first column. EXIT_FAILED when
 * standard output cannot be written. */
enum exit_code output_list(const struct cli *cli, const struct value *list,
                           const struct column *columns);
/* The same for very many: each row is given in turn, and may be freed at once. */
struct output_rows {
    const struct cli *cli;
    const struct column *columns;
    struct table_view *table;
    size_t count;
    const struct name_kind *kind; /* NULL unless the names in the rows are remembered */
    struct writer names;
};
struct output_rows output_rows_begin(const struct cli *cli, const struct column *columns);
/* Takes out of the plan what would not be shown. */
void output_rows_narrow(const struct output_rows *rows, struct answer_plan *plan);
void output_rows_add(struct output_rows *rows, const struct value *object);
enum exit_code output_rows_end(struct output_rows *rows);

/* One thing: an object, one line for each column that it has. `-o name` prints the first column. */
enum exit_code output_object(const struct cli *cli, const struct value *object,
                             const struct column *columns);
/* Text as it is (a manifest, a difference); with -o json or yaml under this key of an object. */
enum exit_code output_text(const struct cli *cli, const char *key, struct view text);

/* Shows a text of any length on standard error. A single note would be cut off. */
void note_lines(const struct cli *cli, struct view text);

/* What the coordinator says of a change that it carried out. Its revision and its audit leaf are
 * for scripts. People see the usual result of the command (cli/common/result.h), if it has one. */
struct value *done_value(const Tccp__Done *done);
enum exit_code done_show(const struct cli *cli, const Tccp__Done *done);

/* Everything was written; full disks and closed pipes show here. */
enum exit_code output_end(const struct cli *cli);

#endif
