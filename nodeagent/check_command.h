/* `nodeagent --check`: looks for misconfigurations of this node (lib/checkup/checkup.h). */
#ifndef TCCP_NODEAGENT_CHECK_COMMAND_H
#define TCCP_NODEAGENT_CHECK_COMMAND_H

#include <stdbool.h>

/*
 * Prints the faults, and returns false if one is an error. The process gives up root. Without
 * `given_path`, the agent's configuration is the one that the launcher names, or `default_path`.
 */
bool node_checkup_run(const char *given_path, const char *default_path);

#endif
