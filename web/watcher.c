#include "web/watcher.h"

#include "web/detail_ask.h"

#include "lib/daemon/worker.h"
#include "lib/transport/timer.h"

#include <stdlib.h>
#include <uv.h>

enum { WATCH_COUNT_MAX = 16, PAUSE_MS = 200, VISIT_MS = 30 * 1000, AGE_MAX_MS = 60 * 1000 };

/* The times are by time_boot_ms(), which also counts while a laptop sleeps. */
struct watch {
    struct digest vm;
    uint64_t ends_ms, fetched_ms;
    struct web_detail *detail;
};

struct web_watcher {
    const struct user_settings *settings;
    struct worker *worker;
    uv_timer_t timer;
    uint64_t interval_ms;
    struct watch watches[WATCH_COUNT_MAX];
    struct watch *busy; /* It is being fetched, so no other VM may take its place. */

    /* These belong to the worker while it runs. */
    struct digest next_vm;
    struct web_detail *next;
};

static void fetch_work(void *argument)
{
    struct web_watcher *watcher = argument;

    watcher->next = web_detail_ask(watcher->settings, &watcher->next_vm);
}

static void fetch_done(void *argument)
{
    struct web_watcher *watcher = argument;
    struct watch *watch = TAKE(watcher->busy);

    web_detail_free(watch->detail);
    watch->detail = TAKE(watcher->next);
    watch->fetched_ms = time_boot_ms();
    (void)uv_timer_again(&watcher->timer);
}

static void on_timer(uv_timer_t *timer)
{
    struct web_watcher *watcher = timer->data;
    const uint64_t now_ms = time_boot_ms();
    struct watch *oldest = NULL;

    for (size_t i = 0; i < WATCH_COUNT_MAX; i++) {
        struct watch *watch = &watcher->watches[i];

        if (now_ms < watch->ends_ms && (!oldest || watch->fetched_ms < oldest->fetched_ms)) {
            oldest = watch;
        }
    }
    if (!oldest) {
        (void)uv_timer_stop(timer);
    } else if (!watcher->busy &&
               (!oldest->detail || now_ms >= oldest->fetched_ms + watcher->interval_ms)) {
        watcher->busy = oldest;
        watcher->next_vm = oldest->vm;
        if (worker_submit(watcher->worker, fetch_work, fetch_done, watcher) != STATUS_OK) {
            fetch_done(watcher);
        }
    }
}

/* Returns the VM's watch, or else gives it the one that has gone without a visit for longest. */
static struct watch *watch_find(struct web_watcher *watcher, const struct digest *vm)
{
    struct watch *oldest = NULL;

    for (size_t i = 0; i < WATCH_COUNT_MAX; i++) {
        struct watch *watch = &watcher->watches[i];

        if (digest_equal(&watch->vm, vm)) {
            return watch;
        }
        if (watch != watcher->busy && (!oldest || watch->ends_ms < oldest->ends_ms)) {
            oldest = watch;
        }
    }
    ASSERT(oldest);
    web_detail_free(oldest->detail);
    *oldest = (struct watch){.vm = *vm};
    return oldest;
}

const struct web_detail *web_watcher_visit(struct web_watcher *watcher, const struct digest *vm)
{
    struct watch *watch = watch_find(watcher, vm);
    const uint64_t now_ms = time_boot_ms();

    watch->ends_ms = now_ms + VISIT_MS;
    if (!uv_is_active((uv_handle_t *)&watcher->timer)) {
        (void)uv_timer_start(&watcher->timer, on_timer, 0, PAUSE_MS);
    }
    return now_ms < watch->fetched_ms + watcher->interval_ms + AGE_MAX_MS ? watch->detail : NULL;
}

enum status web_watcher_open(struct uv_loop_s *loop, const struct user_settings *settings,
                             unsigned interval_s, struct web_watcher **ret_watcher)
{
    struct web_watcher *watcher = calloc(1, sizeof *watcher);
    const enum status status =
        watcher ? worker_open(loop, 1, 1, &watcher->worker) : STATUS_NO_MEMORY;

    if (status != STATUS_OK) {
        free(watcher);
        return status;
    }
    watcher->settings = settings;
    watcher->interval_ms = interval_s * UINT64_C(1000);
    (void)uv_timer_init(loop, &watcher->timer);
    watcher->timer.data = watcher;
    *ret_watcher = watcher;
    return STATUS_OK;
}

static void on_closed(uv_handle_t *timer)
{
    struct web_watcher *watcher = timer->data;

    for (size_t i = 0; i < WATCH_COUNT_MAX; i++) {
        web_detail_free(watcher->watches[i].detail);
    }
    free(watcher);
}

void web_watcher_close(struct web_watcher *watcher)
{
    worker_close(watcher->worker);
    uv_close((uv_handle_t *)&watcher->timer, on_closed);
}
