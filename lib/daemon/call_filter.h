/* A filter that leaves a process only the system calls that it names. */
#ifndef TCCP_DAEMON_CALL_FILTER_H
#define TCCP_DAEMON_CALL_FILTER_H

#include "lib/base/status.h"

#include <stddef.h>
#include <stdint.h>

#define ALL_BITS UINT64_MAX

/* Allowed where one argument, masked, has a value. */
struct limited_call {
    int call;
    unsigned argument;
    uint64_t mask, value;
};

/* Calls are numbered by SCMP_SYS(). All others fail with ENOSYS from now on, at which the C library
 * falls back on older ones, as from clone3() on clone(). STATUS_IO: no filter is in force. */
WARN_UNUSED enum status call_filter_enter(const int *allowed, size_t allowed_count,
                                          const struct limited_call *limited, size_t limited_count);

#endif
