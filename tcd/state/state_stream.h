/*
 * A snapshot of the registry that costs the event loop only a fork(). A child process serializes
 * its copy-on-write view of the state into a pipe (ADR 165).
 *
 * Invariants:
 * - The child also has a copy of the seed. Like its parent it cannot be traced or dumped, and it
 *   locks its memory. It keeps no descriptor but the pipe and standard error, and dies with tcd.
 * - The child runs only the pure core, because the locks of other threads stay locked in it.
 */
#ifndef TCCP_TCD_STATE_STREAM_H
#define TCCP_TCD_STATE_STREAM_H

#include "tcd/core/registry.h"

#include <sys/types.h>

struct state_stream {
    pid_t child; /* 0 unless the stream is open. */
    int pipe;
    int silence_max_ms; /* A child that writes nothing for this long is killed. */
};

/* Call it on the loop, between two commands. */
WARN_UNUSED enum status state_stream_open(const struct registry *registry, bool locks_memory,
                                          struct state_stream *ret_stream);
/* Blocks, on any thread. It reads fewer than `size` bytes only at the end of a complete snapshot.
 * Returns STATUS_CLOSED if the child has failed or was killed, and STATUS_TIMEOUT if it hangs. */
WARN_UNUSED enum status state_stream_read(const struct state_stream *stream, uint8_t *buffer,
                                          size_t size, struct view *ret_read);
/* Makes the reader fail soon. */
void state_stream_cancel(const struct state_stream *stream);
/* Nobody may be reading any more. */
void state_stream_close(struct state_stream *stream);

#endif
