/* `user replace-key`: moves everything that a customer has to a new key. */
#ifndef TCCP_CLI_USER_REPLACE_KEY_H
#define TCCP_CLI_USER_REPLACE_KEY_H

#include "cli/common/cli.h"

enum exit_code user_replace_key(struct cli *cli);
/* `user former-key`: tells another machine of that replacement. */
enum exit_code user_former_key(struct cli *cli);

#endif
