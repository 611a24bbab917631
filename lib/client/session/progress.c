#include "lib/client/session/progress.h"

#include "lib/client/base/size_text.h"
#include "lib/transport/timer.h"

#include <stdio.h>

enum { STALL_S = 15 };

void progress_hide(struct progress *progress)
{
    if (progress->shown_in) {
        client_progress(TAKE(progress->shown_in), NULL);
    }
}

void progress_update_line(struct progress *progress, struct client_session *session,
                          uint64_t copied_size, const char *line)
{
    if (copied_size > progress->copied_size && !session_timeout_is_fixed(session)) {
        session_restart_timeout(session);
    }
    if (copied_size > progress->copied_size) {
        progress->stalled_since_ms = 0;
    }
    progress->copied_size = copied_size;
    progress->shown_in = session_context(session);
    client_progress(progress->shown_in, line);
}

void progress_update(struct progress *progress, struct client_session *session,
                     uint64_t copied_size, uint64_t size)
{
    char line[sizeof "copied  of " + 2 * sizeof(struct size_shown)];

    (void)snprintf(line, sizeof line, "copied %s of %s", size_show_rounded(copied_size).text,
                   size_show_rounded(size > copied_size ? size : copied_size).text);
    progress_update_line(progress, session, copied_size, size > 0 ? line : NULL);
}

void progress_note_stall(struct progress *progress, struct client_session *session)
{
    const uint64_t now_ms = time_boot_ms();

    progress->stalled_since_ms = progress->stalled_since_ms ?: now_ms;
    if (!progress->has_noted_stall && (now_ms - progress->stalled_since_ms) / 1000 >= STALL_S) {
        progress->has_noted_stall = true;
        progress_hide(progress);
        client_note(
            session_context(session),
            "no progress for %d s; `tccpctl status` shows whether a node or its storage is down",
            STALL_S);
    }
}

uint64_t copy_forecast_distance_ms(struct copy_forecast *forecast, uint64_t passed_ms,
                                   uint64_t copied_size, uint64_t size)
{
    /* Before half is copied, the start is nearer anyway. */
    if (copied_size != forecast->copied_size && copied_size > size / 2 && copied_size <= size) {
        forecast->copied_size = copied_size;
        forecast->end_ms = (uint64_t)((double)passed_ms * (double)size / (double)copied_size);
    }
    return passed_ms > forecast->end_ms ? passed_ms - forecast->end_ms
                                        : forecast->end_ms - passed_ms;
}
