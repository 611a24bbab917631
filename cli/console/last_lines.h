/* The end of what a guest wrote to its console, as lines that are safe to show. Pure. */
#ifndef TCCP_CLI_LAST_LINES_H
#define TCCP_CLI_LAST_LINES_H

#include "cli/common/value.h"

/* A list of strings: the last `count` lines that are not blank, without control sequences, and with
 * '?' for whatever else is not printable ASCII. More of them where an earlier one has `cause`
 * (unless NULL): all from that one on. */
struct value *last_lines(struct view log, size_t count, const char *cause);

#endif
