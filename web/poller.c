#include "web/poller.h"

#include "web/poll.h"

#include "lib/base/log.h"
#include "lib/daemon/daemon.h"
#include "lib/daemon/worker.h"

#include <stdlib.h>
#include <uv.h>

enum {
    SHORT_LIST_COUNT_MAX = 500,
    VISIT_MS = 30 * 1000,
    IDLE_LISTS_MS = 60 * 1000,
    LOG_REPEAT_MS = 60 * 1000,
    STUCK_MS = 120 * 1000,
};

struct web_poller {
    const struct user_settings *settings;
    struct worker *worker;
    uv_timer_t timer;
    uint64_t interval_ms;
    bool wants_lists;
    uint64_t polled_at_ms, lists_due_ms, visit_ends_ms, log_due_ms;
    struct web_poll *current;
    struct web_snapshot snapshot;

    /* These belong to the worker while a poll runs. */
    bool with_lists;
    struct web_poll *next;
};

static void on_timer(uv_timer_t *timer);

static void poll_work(void *argument)
{
    struct web_poller *poller = argument;

    poller->next = web_poll_run(poller->settings, poller->current, poller->with_lists);
}

static void outcome_log(struct web_poller *poller, bool was_connected)
{
    const struct web_snapshot *snapshot = &poller->snapshot;

    if (snapshot->failure && (was_connected || poller->polled_at_ms >= poller->log_due_ms)) {
        poller->log_due_ms = poller->polled_at_ms + LOG_REPEAT_MS;
        log_event(LOG_WARNING, "poll-failed", "reason=\"%s\" hint=\"%s\"", snapshot->failure,
                  snapshot->hint);
    } else if (!snapshot->failure && !was_connected) {
        log_event(LOG_INFO, "connected", "leader=%s", snapshot->status->leader);
    }
    notify_status("%s", snapshot->failure ? snapshot->failure : "connected");
}

static void poll_done(void *argument)
{
    struct web_poller *poller = argument;
    const bool was_connected = poller->current && !poller->snapshot.failure;

    if (poller->next) {
        web_poll_inherit(poller->next, poller->current);
        web_poll_free(poller->current);
        poller->current = TAKE(poller->next);
        poller->snapshot = web_poll_snapshot(poller->current);
        poller->polled_at_ms = uv_now(poller->timer.loop);
        outcome_log(poller, was_connected);
    }
    (void)uv_timer_start(&poller->timer, on_timer, poller->interval_ms, 0);
}

static void on_timer(uv_timer_t *timer)
{
    struct web_poller *poller = timer->data;
    const Tccp__VmsReply *vms = poller->snapshot.vms;
    const uint64_t now_ms = uv_now(timer->loop);

    poller->with_lists =
        poller->wants_lists && (!vms || vms->n_vms <= SHORT_LIST_COUNT_MAX ||
                                now_ms < poller->visit_ends_ms || now_ms >= poller->lists_due_ms);
    if (poller->with_lists) {
        poller->lists_due_ms = now_ms + IDLE_LISTS_MS;
    }
    if (worker_submit(poller->worker, poll_work, poll_done, poller) != STATUS_OK) {
        poll_done(poller);
    }
}

enum status web_poller_open(struct uv_loop_s *loop, const struct user_settings *settings,
                            unsigned interval_s, bool wants_lists, struct web_poller **ret_poller)
{
    struct web_poller *poller = calloc(1, sizeof *poller);
    const enum status status = poller ? worker_open(loop, 1, 1, &poller->worker) : STATUS_NO_MEMORY;

    if (status != STATUS_OK) {
        free(poller);
        return status;
    }
    poller->settings = settings;
    poller->interval_ms = interval_s * UINT64_C(1000);
    poller->wants_lists = wants_lists;
    poller->polled_at_ms = uv_now(loop);
    (void)uv_timer_init(loop, &poller->timer);
    poller->timer.data = poller;
    (void)uv_timer_start(&poller->timer, on_timer, 0, 0);
    *ret_poller = poller;
    return STATUS_OK;
}

static void on_closed(uv_handle_t *timer)
{
    struct web_poller *poller = timer->data;

    web_poll_free(poller->current);
    free(poller);
}

void web_poller_close(struct web_poller *poller)
{
    worker_close(poller->worker);
    uv_close((uv_handle_t *)&poller->timer, on_closed);
}

const struct web_snapshot *web_poller_snapshot(const struct web_poller *poller)
{
    return &poller->snapshot;
}

void web_poller_note_visit(struct web_poller *poller)
{
    poller->visit_ends_ms = uv_now(poller->timer.loop) + VISIT_MS;
}

bool web_poller_is_stuck(const struct web_poller *poller)
{
    return uv_now(poller->timer.loop) > poller->polled_at_ms + poller->interval_ms + STUCK_MS;
}
