/* The agent's own helpers lie beside its program, wherever that is installed. */
#ifndef TCCP_NODEAGENT_HELPER_PATH_H
#define TCCP_NODEAGENT_HELPER_PATH_H

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* The path is empty if the agent cannot tell where it lies. */
static inline void helper_path_find(const char *name, char ret_path[PATH_MAX])
{
    const ssize_t length = readlink("/proc/self/exe", ret_path, PATH_MAX - NAME_MAX);
    char *slash = length > 0 ? memrchr(ret_path, '/', (size_t)length) : NULL;

    (void)snprintf(slash ? slash + 1 : ret_path, NAME_MAX, "%s", slash ? name : "");
}

#endif
