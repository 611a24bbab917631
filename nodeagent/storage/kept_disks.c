#include "nodeagent/storage/kept_disks.h"

#include "lib/base/descriptor.h"
#include "lib/base/log.h"
#include "lib/daemon/worker.h"
#include "lib/protocol/disk/disk_retention.h"
#include "lib/transport/timer.h"
#include "nodeagent/storage/kept_directory.h"
#include "nodeagent/storage/pool_copies.h"

#include <stdlib.h>
#include <sys/statvfs.h>
#include <time.h>

enum {
    SWEEP_EVERY_MS = 1000,
    LIST_EVERY_S = 600, /* while there is enough space */
    KEPT_S = DISK_KEPT_DAYS * 24 * 3600,
    /* This is more than the tenth below which `status` warns, so kept disks raise no alert. */
    FREE_SHARE = 8,
};

struct kept_disks {
    const char *directory;
    struct ceph_pool *pool;
    struct worker *worker;
    struct timer *timer;
    /* The thread owns these during a sweep. */
    time_t listed_s;
    struct kept_sweep last;
};

static bool disk_erase(int all, const struct kept_disk *disk, uint64_t *freed_size)
{
    OWN(fd) int parent = kept_directory_open_parent(all, KEPT_DELETED, disk->copy);

    return kept_directory_erase(parent, &disk->id, freed_size);
}

/* XFS, Btrfs and ZFS report freed space only later, so this counts what it has erased. Asking the
 * file system after each disk would erase them all. */
struct kept_sweep kept_disks_sweep(int all, time_t now_s, uint64_t needed_size)
{
    const struct kept_list list = kept_directory_list(all, KEPT_DELETED);
    struct kept_disk *disks = list.disks;
    struct kept_sweep sweep = {0};
    uint64_t freed_size = 0;

    for (size_t i = 0; i < list.count; i++) {
        if (disks[i].since_s <= now_s - KEPT_S) {
            sweep.expired_count += disk_erase(all, &disks[i], &freed_size);
        } else if (freed_size < needed_size) {
            sweep.displaced_count += disk_erase(all, &disks[i], &freed_size);
        }
    }
    free(disks);
    return sweep;
}

static uint64_t space_needed(int directory)
{
    struct statvfs system;

    if (fstatvfs(directory, &system) != 0 || system.f_bavail >= system.f_blocks / FREE_SHARE) {
        return 0;
    }
    return (system.f_blocks / FREE_SHARE - system.f_bavail) * system.f_frsize;
}

static void sweep_work(void *argument)
{
    struct kept_disks *kept = argument;
    OWN(fd) int all = open(kept->directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    OWN(fd) int deleted = kept_directory_open_parent(all, KEPT_DELETED, 0);
    const time_t now_s = time(NULL);
    uint64_t needed_size;

    if (deleted < 0) {
        return;
    }
    needed_size = space_needed(deleted);
    if (needed_size > 0 || llabs(now_s - kept->listed_s) >= LIST_EVERY_S) {
        kept->listed_s = now_s;
        kept->last = kept_disks_sweep(all, now_s, needed_size);
    }
}

static void pool_sweep_work(void *argument)
{
    struct kept_disks *kept = argument;
    const time_t now_s = time(NULL);

    if (llabs(now_s - kept->listed_s) >= LIST_EVERY_S) {
        kept->listed_s = now_s;
        kept->last = pool_copies_sweep(kept->pool, now_s);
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

    if (worker_submit(kept->worker, kept->pool ? pool_sweep_work : sweep_work, sweep_done, kept) !=
        STATUS_OK) {
        sweep_done(kept);
    }
}

DEFINE_OWN_POINTER(kept_disks, kept_disks_close)

enum status kept_disks_open(struct uv_loop_s *loop, const char *directory, struct ceph_pool *pool,
                            struct kept_disks **ret_kept)
{
    OWN(kept_disks) struct kept_disks *kept = NULL;

    if (directory || pool) {
        kept = calloc(1, sizeof *kept);
        ASSERT(kept);
        kept->directory = directory;
        kept->pool = pool;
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
