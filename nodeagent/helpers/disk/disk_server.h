/* tccp-disk's loop: the agent's requests and the work of each disk, in turns, on one thread. */
#ifndef TCCP_NODEAGENT_DISK_SERVER_H
#define TCCP_NODEAGENT_DISK_SERVER_H

#include "lib/base/bytes.h"

/*
 * Serves until the control socket has no other end: STATUS_OK. STATUS_IO: a store is broken.
 * STATUS_MALFORMED: a message, or its descriptors, did not fit. vm: what the log calls it.
 * Of a VM with UEFI: QEMU's socket for the variables, and their template; else -1 and empty.
 * tpm_fd is the socket to tccp-tpm, or -1.
 */
WARN_UNUSED enum status disk_server_run(int control_fd, int tpm_fd, int variables_fd,
                                        struct view initial_variables, const char *vm);

#endif
