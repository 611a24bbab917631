/*
 * Assume that the operator controls tccp-rbd, because librados parses what the operator's servers
 * send. It runs as the agent's user, so this filter is what separates the two. It allows threads,
 * memory that is not executable, and IP connections. It allows no call that names a path, another
 * process or a Unix socket.
 */
#ifndef TCCP_NODEAGENT_RBD_FILTER_H
#define TCCP_NODEAGENT_RBD_FILTER_H

#include "lib/base/status.h"

/* The process must have one thread. STATUS_IO: no filter is in force. */
WARN_UNUSED enum status rbd_filter_enter(void);

#endif
