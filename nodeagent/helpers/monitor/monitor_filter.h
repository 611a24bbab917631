/* What is left to tccp-monitor: its socket, and reading the files that come over it. */
#ifndef TCCP_NODEAGENT_MONITOR_FILTER_H
#define TCCP_NODEAGENT_MONITOR_FILTER_H

#include "lib/base/status.h"

/* For good. STATUS_IO: no filter is in force. */
WARN_UNUSED enum status monitor_filter_enter(void);

#endif
