/*
 * Rate limiting for the log, in two stages. The same line is written a few times a minute. Lines
 * that pass count against a budget for their event, so no event can flood the log, however its
 * fields vary. When a minute is over, the last line that was left out follows with the next event,
 * together with the number of the others.
 */
#ifndef TCCP_BASE_LOG_LIMIT_H
#define TCCP_BASE_LOG_LIMIT_H

#include "lib/base/log.h"
#include "lib/base/sha256.h"

enum {
    LOG_LIMIT_PERIOD_MS = 60 * 1000,
    /* Lines in one period. Notices record ordinary work, which a large cluster has much of. */
    LOG_LIMIT_TIMES = 4,      /* of the same line */
    LOG_LIMIT_WARNINGS = 60,  /* of one event that is an error or a warning */
    LOG_LIMIT_NOTICES = 1000, /* of any other event */
    LOG_LIMIT_LINES = 128,    /* keys that a stage remembers; the oldest one makes room */
};

/* All zeros is an empty one. */
struct log_limit {
    struct log_limit_line {
        struct digest key;
        uint64_t since_ms;
        unsigned times;   /* written in this period; 0: the entry is free */
        unsigned omitted; /* left out in this period; `text` is the last of them */
        enum log_level level;
        char text[LOG_LINE_SIZE_MAX];
    } lines[LOG_LIMIT_LINES], events[LOG_LIMIT_LINES];
};

/* late: 0 for a line that is on time. Otherwise the number of left-out lines that it stands for. */
typedef void (*log_limit_write)(enum log_level level, const char *line, unsigned late);

/*
 * Passes to `write` what is due: lines that were left out in a period that is over, then this one,
 * unless it is left out. Two warnings or errors are the same line if they differ only in the times
 * that they quote and in the port of a `peer=`. now_ms comes from a monotonic clock.
 */
void log_limit_pass(struct log_limit *limit, uint64_t now_ms, enum log_level level,
                    const char *line, log_limit_write write);

#endif
