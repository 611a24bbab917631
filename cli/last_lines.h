/* The end of what a guest wrote to its console, as lines that are safe to show. Pure. */
#ifndef TCCP_CLI_LAST_LINES_H
#define TCCP_CLI_LAST_LINES_H

#include "cli/value.h"

/* A list of at most `count` strings: the last lines that are not blank, without control sequences,
 * and with '?' for whatever else is not printable ASCII. */
struct value *last_lines(struct view log, size_t count);

#endif
