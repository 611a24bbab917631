/*
 * The system calls that tcd and the agent may make once they have read their configuration.
 *
 * Invariants:
 * - Neither can enter or create a namespace, change its user, mount, or read another process with
 *   ptrace() or its relatives. Neither has BPF, io_uring or perf_event_open().
 * - They get only the listed socket families, ioctl() requests and prctl() options.
 * - tcd cannot run a program. The agent's filter is inherited by tccp-fetch, which adds its own.
 *
 * Any other call fails with ENOSYS. tests/rules/test_service_calls.sh compares the lists with the
 * functions that the two programs import.
 */
#ifndef TCCP_DAEMON_SERVICE_FILTER_H
#define TCCP_DAEMON_SERVICE_FILTER_H

#include "lib/base/status.h"

#define SERVICE_FILTER_ERROR "cannot restrict its system calls; the kernel needs seccomp filters"

enum filtered_service { FILTER_FOR_MEMBER, FILTER_FOR_AGENT };

/* Must be called before the process starts a thread. */
WARN_UNUSED enum status service_filter_enter(enum filtered_service service);

#endif
