/* What other commands need of `network add`. */
#ifndef TCCP_CLI_NETWORK_H
#define TCCP_CLI_NETWORK_H

#include "cli/common/cli.h"

/* Makes the checks of its options that need no coordinator. */
enum exit_code network_options_check(const struct cli *cli);

#endif
