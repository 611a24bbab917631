/* The most recent log lines of a closed host, in memory. Pure. */
#ifndef TCCP_APPLIANCE_LOG_RING_H
#define TCCP_APPLIANCE_LOG_RING_H

#include "lib/base/bytes.h"

enum { LOG_RING_SIZE = 1 << 20 };

/* A position counts the bytes that were added since the boot. A ring of zeroes is empty. */
struct log_ring {
    uint64_t start, end; /* Both are at the beginning of a line. */
    uint8_t data[LOG_RING_SIZE];
};

/* Adds "PROGRAM: LINE\n", and drops the oldest lines to make room. A terminal shows the result, so
 * every byte that is not printable ASCII becomes '?'. The line is much shorter than the ring. */
void log_ring_add(struct log_ring *ring, const char *program, struct view line);

/* Returns the next contiguous bytes at *position, which are none at the end. A position that is not
 * in the ring is first moved to the oldest line. The caller advances it by what it has used. */
struct view log_ring_peek(const struct log_ring *ring, uint64_t *position);

#endif
