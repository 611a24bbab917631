/* The commands of this directory. Their rows in the tables say what each does. */
#ifndef TCCP_CLI_DOCTOR_COMMANDS_H
#define TCCP_CLI_DOCTOR_COMMANDS_H

#include "cli/common/cli.h"

enum exit_code doctor_run(struct cli *cli);

#endif
