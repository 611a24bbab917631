/*
 * What agent and tccp-monitor say to each other: one message per datagram, integers big-endian, at
 * most one descriptor beside a request. PURE.
 *
 *     SETUP, once;  then for each scan  SCAN, (WANTS_REGISTERS, REGISTERS)*, RESULT
 *
 * A guest may have taken the monitor over, so an answer can say nothing but what a scan finds.
 * Findings go by name: after an upgrade the program may be newer than the agent.
 */
#ifndef TCCP_NODEAGENT_MONITOR_MESSAGE_H
#define TCCP_NODEAGENT_MONITOR_MESSAGE_H

#include "lib/scan/scan.h"

enum monitor_request_kind {
    MONITOR_SETUP = 1, /* with the kernel profile */
    MONITOR_SCAN,      /* with the state of the devices (cpu_state.h) */
    MONITOR_REGISTERS, /* the same anew; without it where it cannot be had */
};

struct monitor_request {
    enum monitor_request_kind kind;
    uint64_t low_size;  /* SETUP: see struct scan_guest */
    unsigned cpu_count; /* SETUP: 1 to GUEST_VCPUS_MAX */
    bool is_overdue;    /* SCAN: see struct scan_guest */
    bool is_starved;    /* REGISTERS: likewise. The byte is left out if false, as 0.3 expects. */
};

enum monitor_answer_kind { MONITOR_WANTS_REGISTERS = 1, MONITOR_RESULT };

struct monitor_answer {
    enum monitor_answer_kind kind;
    struct scan_result result; /* RESULT */
};

/* STATUS_MALFORMED. Subjects come out printable. */
WARN_UNUSED enum status monitor_request_parse(struct view message,
                                              struct monitor_request *ret_request);
WARN_UNUSED enum status monitor_answer_parse(struct view message,
                                             struct monitor_answer *ret_answer);
WARN_UNUSED enum status monitor_request_encode(const struct monitor_request *request,
                                               struct bytes *ret_message);
WARN_UNUSED enum status monitor_answer_encode(const struct monitor_answer *answer,
                                              struct bytes *ret_message);

#endif
