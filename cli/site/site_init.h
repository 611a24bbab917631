/* `tccpctl site init` */
#ifndef TCCP_CLI_SITE_INIT_H
#define TCCP_CLI_SITE_INIT_H

#include "cli/common/cli.h"

enum exit_code site_init_run(struct cli *cli);

#endif
