/* Reports the progress of disks or memory that nodes copy. */
#ifndef TCCP_CLIENT_PROGRESS_H
#define TCCP_CLIENT_PROGRESS_H

#include "lib/client/session/session.h"

/* Start from all zeroes. */
struct progress {
    uint64_t copied_size;
    const struct client_context *shown_in;
    uint64_t stalled_since_ms; /* 0 until progress_note_stall() looks after an advance */
    bool has_noted_stall;
};

/* The size 0 means that nothing is being copied. Progress restarts a timeout that is not fixed. */
void progress_update(struct progress *progress, struct client_session *session,
                     uint64_t copied_size, uint64_t size);
/* The same with the caller's own line, which may be NULL. */
void progress_update_line(struct progress *progress, struct client_session *session,
                          uint64_t copied_size, const char *line);
void progress_hide(struct progress *progress);
/* For a loop that polls a node. It says once that nothing has advanced for a while. */
void progress_note_stall(struct progress *progress, struct client_session *session);

/* When a copy will end, at the rate so far. Begins with zeroes. Times count from the wait's start.
 */
struct copy_forecast {
    uint64_t copied_size, end_ms;
};
/* Pure. Returns how far `passed_ms` is from the start or from the expected end, whichever is
 * nearer. */
uint64_t copy_forecast_distance_ms(struct copy_forecast *forecast, uint64_t passed_ms,
                                   uint64_t copied_size, uint64_t size);

#endif
