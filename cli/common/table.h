/* Tables on a terminal or in a pipe. What is no printable ASCII is shown as \xNN. Memory that runs
 * out ends the program. */
#ifndef TCCP_CLI_TABLE_H
#define TCCP_CLI_TABLE_H

#include "lib/base/status.h"
#include <stddef.h>

#include <stdio.h>

struct table_view;
struct table_view *table_view_new(void);
void table_view_free(struct table_view *table);
DEFINE_OWN_POINTER(table_view, table_view_free)
/* All columns first, then the cells, row by row. */
void table_view_column(struct table_view *table, const char *title);
void table_view_cell(struct table_view *table, const char *text);
void table_view_print(const struct table_view *table, FILE *file);

#endif
