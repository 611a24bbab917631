/*
 * What tccp-fetch gives up before it hears a server. It runs as the agent's user; taken over, it
 * could still change no file but its output, list no folder, signal no process, start no program,
 * and reach neither the TPM nor a local socket.
 */
#ifndef TCCP_NODEAGENT_FETCH_FETCH_FILTER_H
#define TCCP_NODEAGENT_FETCH_FETCH_FILTER_H

#include "lib/base/status.h"

#include <stdint.h>

/* Its output can then grow to `size_max` bytes and no further. */
WARN_UNUSED enum status fetch_filter_enter(uint64_t size_max);

#endif
