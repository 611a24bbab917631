/* What other commands need of `network add`. */
#ifndef TCCP_CLI_NETWORK_H
#define TCCP_CLI_NETWORK_H

#include "cli/common/cli.h"

#include "proto/admin.pb-c.h"

/* Makes the checks of its options that need no coordinator. */
enum exit_code network_options_check(const struct cli *cli);
/* Whether the options, which have passed that check, describe this network. Ignores --for and
 * --open. */
bool network_options_match(const struct cli *cli, const Tccp__NetworkAdd *present);

#endif
