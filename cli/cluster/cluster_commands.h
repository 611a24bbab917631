/* The commands of this directory. Their rows in the tables say what each does. */
#ifndef TCCP_CLI_CLUSTER_COMMANDS_H
#define TCCP_CLI_CLUSTER_COMMANDS_H

#include "cli/common/cli.h"

enum exit_code cluster_recover(struct cli *cli);
enum exit_code cluster_acknowledge(struct cli *cli);
enum exit_code cluster_status(struct cli *cli);
enum exit_code events_run(struct cli *cli);
enum exit_code status_run(struct cli *cli);

#endif
