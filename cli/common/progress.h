/* While the client waits for what goes on without it: how far that is, and what an interrupt
 * leaves. */
#ifndef TCCP_CLI_PROGRESS_H
#define TCCP_CLI_PROGRESS_H

#include "cli/common/session.h"

/* Of disks or memory that nodes copy. Begins with zeroes. */
struct progress {
    uint64_t copied_size; /* bytes, at the last look */
    int shown_length;     /* of its line on the terminal; 0: there is none */
};

/* Shows it where standard error is a terminal; size 0: nothing is being copied. Whenever more was
 * copied the session's time begins anew, unless --timeout has named it. */
void progress_update(struct progress *progress, const struct cli *cli, struct cli_session *session,
                     uint64_t copied_size, uint64_t size);
/* The same with a line of the caller's; NULL: there is none. */
void progress_update_line(struct progress *progress, const struct cli *cli,
                          struct cli_session *session, uint64_t copied_size, const char *line);
/* Before anything else is written to the terminal. */
void progress_hide(struct progress *progress);

/* When a copy will end, at the rate so far. Begins with zeroes. Times count from the wait's start.
 */
struct copy_forecast {
    uint64_t copied_size, end_ms;
};
/* Pure. Returns how far `passed_ms` is from the start or from the expected end, whichever is
 * nearer. */
uint64_t copy_forecast_distance_ms(struct copy_forecast *forecast, uint64_t passed_ms,
                                   uint64_t copied_size, uint64_t size);

/* From now on SIGINT says this, unless -q, before it ends the program as ever. The text stays the
 * caller's; NULL: nothing any more. */
void progress_tell_interrupt(const struct cli *cli, const char *hint);

#endif
