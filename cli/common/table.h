/*
 * Tables on a terminal or in a pipe. Cells are escaped as cli/common/display.h says. Memory that
 * runs out ends the program.
 *
 * A table that is too wide wraps its longest cells between words. A column for which that leaves
 * too little room is printed under each row instead, with its title. No text is lost.
 */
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
/* Prints nothing, not even the titles, if there is no row. `width` is in cells, or SIZE_MAX. */
void table_view_print(const struct table_view *table, size_t width, FILE *file);

#endif
