/*
 * The agent's memory of the perimeter on disk. The numbers are in `path`, and the chain of
 * successions is in PATH.succession. With an empty path, nothing is read or written.
 */
#ifndef TCCP_NODEAGENT_MEMORY_FILES_H
#define TCCP_NODEAGENT_MEMORY_FILES_H

#include "lib/perimeter/memory.h"

/* Either file may be missing. Returns STATUS_MALFORMED if one is damaged. */
WARN_UNUSED enum status memory_files_load(const char *path, struct perimeter_memory *ret_memory);
WARN_UNUSED enum status memory_files_store(const char *path, const struct perimeter_memory *memory);

#endif
