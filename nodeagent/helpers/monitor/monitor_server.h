/* The loop of tccp-monitor: takes the agent's requests (monitor_message.h), and scans. Blocks. */
#ifndef TCCP_NODEAGENT_MONITOR_SERVER_H
#define TCCP_NODEAGENT_MONITOR_SERVER_H

#include "lib/base/bytes.h"

/* Of processor time, for one scan: beyond it the process gets SIGPROF. */
enum { MONITOR_SCAN_CPU_MS_MAX = 5000 };

/* A whole file, to be read only; it stays mapped to the end. Empty on failure. */
struct view monitor_map(int fd);

/* Until the agent closes the socket (STATUS_OK), or says what it must not. key: see scanner_new().
 */
WARN_UNUSED enum status monitor_server_run(int socket, struct view memory, struct view key);

#endif
