/* What the two processes of tccp-port give up. After a failure errno says why. */
#ifndef TCCP_NODEAGENT_PORT_PRIVILEGES_H
#define TCCP_NODEAGENT_PORT_PRIVILEGES_H

#include "lib/base/status.h"

#include <sys/types.h>

enum privileges {
    PRIVILEGES_OF_SERVER,    /* CAP_NET_ADMIN and CAP_NET_RAW; netlink, packet sockets, taps */
    PRIVILEGES_OF_RESPONDER, /* no capability; the descriptors that it has or is sent */
};

/* From root to this user and group, for good. The process is to end with `parent`. */
WARN_UNUSED enum status privileges_drop(uid_t uid, enum privileges kept, pid_t parent);
/* Other system calls fail in the server, whose libraries try some, and kill the responder. */
WARN_UNUSED enum status privileges_filter_calls(enum privileges kept);

#endif
