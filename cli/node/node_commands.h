/* The commands of this directory. Their rows in the tables say what each does. */
#ifndef TCCP_CLI_NODE_COMMANDS_H
#define TCCP_CLI_NODE_COMMANDS_H

#include "cli/common/cli.h"

enum exit_code node_explain(struct cli *cli);
enum exit_code node_drain(struct cli *cli);
enum exit_code node_replace(struct cli *cli);

#endif
