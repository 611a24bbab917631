#include "cli/cluster/watch.h"

#include "lib/transport/timer.h"

#include <unistd.h>

enum {
    TICK_MS = 250,    /* less than the shortest --timeout */
    OUTAGE_MS = 4000, /* longer than an election */
    NOT_READY_PAUSE_S = 1,
};

struct watcher {
    struct client_session *session;
    const struct watch *watch;
    struct timer *timer;
    bool is_connected, is_asking, is_outage;
    uint64_t due_ms;
};

static void begin_if_due(struct watcher *watcher)
{
    if (watcher->is_connected && !watcher->is_asking && time_boot_ms() >= watcher->due_ms) {
        watcher->is_asking = true;
        watcher->watch->begin(watcher->watch->argument);
    }
}

static void on_open(void *argument)
{
    struct watcher *watcher = argument;

    watcher->is_connected = true;
    watcher->is_asking = false;
    begin_if_due(watcher);
}

static void on_lost(void *argument)
{
    struct watcher *watcher = argument;

    watcher->is_connected = false;
}

static void on_answer(void *argument, const Tccp__AdminResponse *answer)
{
    struct watcher *watcher = argument;
    bool is_done = false;
    const enum exit_code result =
        watcher->watch->on_answer(watcher->watch->argument, answer, &is_done);

    /* A slow reader of the output may have used up the timeout. */
    session_restart_timeout(watcher->session);
    if (result != EXIT_DONE) {
        session_stream_end(watcher->session, result);
    } else if (is_done) {
        watcher->is_asking = watcher->is_outage = false;
        watcher->due_ms = time_boot_ms() + watcher->watch->interval_ms;
    }
}

static void on_tick(void *argument)
{
    struct watcher *watcher = argument;

    session_restart_timeout(watcher->session);
    timer_start(watcher->timer, TICK_MS);
    if (!watcher->is_outage && time_boot_ms() > watcher->due_ms + OUTAGE_MS) {
        watcher->is_outage = true;
        watcher->watch->on_outage(watcher->watch->argument);
    }
    begin_if_due(watcher);
}

enum exit_code watch_run(struct client_session *session, const char *what,
                         const struct watch *watch)
{
    struct watcher watcher = {.session = session, .watch = watch, .due_ms = time_boot_ms()};
    const struct session_stream stream = {on_open, on_answer, on_lost, &watcher};
    enum exit_code result;

    ASSERT(timer_new(session_loop(session), on_tick, &watcher, &watcher.timer) == STATUS_OK);
    timer_start(watcher.timer, TICK_MS);
    session_set_waiting(session, "the coordinator does not answer", "");
    while ((result = session_stream(session, what, &stream)) == EXIT_NOT_READY &&
           session_refusal(session) != REFUSAL_VERSION) {
        (void)sleep(NOT_READY_PAUSE_S);
    }
    timer_free(watcher.timer);
    return result;
}
