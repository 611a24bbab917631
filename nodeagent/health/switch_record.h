/* What the host's kernel writes into the ring of an event of LAUNCHER_SWITCHES. PURE. */
#ifndef TCCP_NODEAGENT_SWITCH_RECORD_H
#define TCCP_NODEAGENT_SWITCH_RECORD_H

#include "lib/base/bytes.h"
#include "lib/health/run_intervals.h"

struct switch_record {
    uint16_t size;           /* bytes, at least 8 */
    enum thread_switch kind; /* SWITCH_NONE: it is about something else, and the rest is zero */
    uint32_t thread;
    uint64_t at_ns; /* CLOCK_MONOTONIC */
};

/* The record at `tail`. That and `head` count all bytes that were ever written to the ring, whose
 * end a record may straddle. STATUS_MALFORMED: no whole record lies between them. */
WARN_UNUSED enum status switch_record_parse(struct view ring, uint64_t tail, uint64_t head,
                                            struct switch_record *ret_record);

#endif
