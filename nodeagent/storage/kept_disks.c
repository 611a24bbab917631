#include "nodeagent/storage/kept_disks.h"

#include "lib/base/log.h"
#include "lib/daemon/worker.h"
#include "lib/transport/timer.h"

#include <stdlib.h>
#include <time.h>

enum {
    SWEEP_EVERY_MS = 1000,
    LIST_EVERY_S = 600, /* while there is enough space */
};

struct kept_disks {
    const struct storage *storage;
    struct worker *worker;
    struct timer *timer;
    /* The thread owns these during a sweep. */
    time_t listed_s;
    struct kept_sweep last;
};

static void sweep_work(void *argument)
{
    struct kept_disks *kept = argument;
    const time_t now_s = time(NULL);

    kept->last = kept->storage->driver->sweep(kept->storage, now_s,
                                              llabs(now_s - kept->listed_s) >= LIST_EVERY_S);
    if (kept->last.has_listed) {
        kept->listed_s = now_s;
    }
}

static void sweep_done(void *argument)
{
    struct kept_disks *kept = argument;
    const struct kept_sweep sweep = TAKE(kept->last);

    if (sweep.expired_count > 0 || sweep.displaced_count > 0) {
        log_event(LOG_NOTICE, "kept-disks-erased", "expired=%u for_space=%u", sweep.expired_count,
                  sweep.displaced_count);
    }
    timer_start(kept->timer, SWEEP_EVERY_MS);
}

static void on_sweep_due(void *argument)
{
    struct kept_disks *kept = argument;

    if (worker_submit(kept->worker, sweep_work, sweep_done, kept) != STATUS_OK) {
        sweep_done(kept);
    }
}

DEFINE_OWN_POINTER(kept_disks, kept_disks_close)

enum status kept_disks_open(struct uv_loop_s *loop, const struct storage *storage,
                            struct kept_disks **ret_kept)
{
    OWN(kept_disks) struct kept_disks *kept = NULL;

    if (storage) {
        kept = calloc(1, sizeof *kept);
        ASSERT(kept);
        kept->storage = storage;
        TRY(timer_new(loop, on_sweep_due, kept, &kept->timer));
        TRY(worker_open(loop, 1, 1, &kept->worker));
        timer_start(kept->timer, 0);
    }
    *ret_kept = TAKE(kept);
    return STATUS_OK;
}

void kept_disks_close(struct kept_disks *kept)
{
    if (kept) {
        worker_close(kept->worker);
        timer_free(kept->timer);
        free(kept);
    }
}
