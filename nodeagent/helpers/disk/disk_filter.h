/* The system calls that are left to tccp-disk before it gets a key. */
#ifndef TCCP_NODEAGENT_DISK_FILTER_H
#define TCCP_NODEAGENT_DISK_FILTER_H

#include "lib/base/status.h"

/* From here on it uses the descriptors that it has or is sent, and names no file, makes no socket
 * or process, and maps no code. Every other call fails with ENOSYS. */
WARN_UNUSED enum status disk_filter_enter(void);

#endif
