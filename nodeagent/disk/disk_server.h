/* tccp-disk's loop: the agent's requests and QEMU's, in turns, on one thread. */
#ifndef TCCP_NODEAGENT_DISK_SERVER_H
#define TCCP_NODEAGENT_DISK_SERVER_H

#include "lib/base/status.h"

/*
 * Serves until the control socket has no other end: STATUS_OK. STATUS_IO: the store is broken.
 * STATUS_MALFORMED: a message, or its descriptors, did not fit. vm: what the log calls it.
 */
WARN_UNUSED enum status disk_server_run(int control_fd, const char *vm);

#endif
