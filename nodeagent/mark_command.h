/* `nodeagent --mark-storage`. */
#ifndef TCCP_NODEAGENT_MARK_COMMAND_H
#define TCCP_NODEAGENT_MARK_COMMAND_H

#include "nodeagent/storage/storage_mark.h"

/* Marks `path` for every role that it has among `directories`, and prints the outcome or the error.
 * False: it has no role, or cannot be marked. */
bool mark_command_run(const struct storage_directory directories[STORAGE_ROLE_COUNT],
                      const char *path);

#endif
