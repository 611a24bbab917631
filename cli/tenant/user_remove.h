/* `user remove`: shows what a user owns, and then removes the user. */
#ifndef TCCP_CLI_USER_REMOVE_H
#define TCCP_CLI_USER_REMOVE_H

#include "cli/common/cli.h"

/* Asks at a terminal if the user owns anything. With --dry-run it only lists. */
enum exit_code user_remove_run(struct cli *cli);

#endif
