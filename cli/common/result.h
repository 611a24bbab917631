/* What a command that has changed something says at its end: its result, and the next step. */
#ifndef TCCP_CLI_RESULT_H
#define TCCP_CLI_RESULT_H

#include "cli/common/cli.h"

/* Prints a line on standard output, but only for people: in the table formats, and without -q. */
PRINTF_LIKE(2, 3) void result_print(const struct cli *cli, const char *format, ...);
/* Does that for a command whose result follows from its arguments alone. Others print nothing. */
void result_print_usual(const struct cli *cli);

#endif
