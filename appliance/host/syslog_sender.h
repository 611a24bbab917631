/*
 * Sends the host's log to its syslog-server, with one UDP datagram for each line (RFC 5426).
 *
 * Invariants:
 * - Its only source is the request that also answers `tccpctl host log`.
 * - It never blocks, and never reads from its socket. init overwrites the lines that it is too slow
 *   for, so neither the server nor the network can delay a service.
 */
#ifndef TCCP_APPLIANCE_SYSLOG_SENDER_H
#define TCCP_APPLIANCE_SYSLOG_SENDER_H

#include "appliance/host/machine.h"

#include <uv.h>

struct syslog_sender {
    const struct host_machine *machine;
    uv_loop_t *loop;
    struct timer *timer;
    struct setting_word server; /* Empty if there is none. */
    uv_getaddrinfo_t resolution;
    bool is_resolving;
    int fd;
    uint64_t resolve_at_ms, complain_at_ms;
    uint64_t position; /* In init's log, at the end of `unsent`. */
    struct bytes buffer;
    struct view unsent; /* Whole lines in `buffer`. */
};

WARN_UNUSED enum status syslog_sender_open(struct syslog_sender *sender, uv_loop_t *loop,
                                           const struct host_machine *machine);
void syslog_sender_close(struct syslog_sender *sender);

#endif
