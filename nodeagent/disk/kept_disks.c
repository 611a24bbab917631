#include "nodeagent/disk/kept_disks.h"

#include "lib/base/descriptor.h"
#include "lib/base/log.h"
#include "lib/base/text.h"
#include "lib/daemon/worker.h"
#include "lib/protocol/disk/disk_retention.h"
#include "lib/transport/timer.h"
#include "nodeagent/host/storage_mark.h"

#include <stdlib.h>
#include <sys/statvfs.h>
#include <time.h>

#define KEPT_DIRECTORY "deleted"

enum {
    SWEEP_EVERY_MS = 1000,
    LIST_EVERY_S = 600, /* while there is enough space */
    KEPT_S = DISK_KEPT_DAYS * 24 * 3600,
    /* This is more than the tenth below which `status` warns, so kept disks raise no alert. */
    FREE_SHARE = 8,
};

struct kept_disks {
    const char *directory;
    struct worker *worker;
    struct timer *timer;
    /* The thread owns these during a sweep. */
    time_t listed_s;
    unsigned expired_count, displaced_count;
};

static int subdirectory_open(int parent, const char *name)
{
    return parent < 0 ? -1 : openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
}

static bool disk_erase(int deleted, const struct digest *disk)
{
    OWN(fd) int own = subdirectory_open(deleted, hex_digest(disk).text);
    DIR *files = own < 0 ? NULL : fd_open_listing(own);
    const struct dirent *file;

    if (!files) {
        return false;
    }
    while ((file = readdir(files))) {
        (void)unlinkat(own, file->d_name, 0);
    }
    (void)closedir(files);
    return unlinkat(deleted, hex_digest(disk).text, AT_REMOVEDIR) == 0;
}

bool kept_disks_add(const struct disk_place *place)
{
    OWN(fd) int all = -1, own = -1, deleted = -1;
    char name[HEX_SIZE(SHA256_SIZE)];
    struct refusal refusal;

    if (storage_open(place->folder, "it", &(struct known_file){.id = place->disk}, &all,
                     &refusal) != STATUS_OK) {
        return false;
    }
    hex_encode(digest_view(&place->disk), name);
    own = subdirectory_open(all, name);
    if (own < 0) {
        return false;
    }
    (void)mkdirat(all, KEPT_DIRECTORY, 0700);
    deleted = subdirectory_open(all, KEPT_DIRECTORY);
    return deleted >= 0 && futimens(own, NULL) == 0 && renameat(all, name, deleted, name) == 0 &&
           fsync(deleted) == 0 && fsync(all) == 0;
}

/* --- sweeping --- */

struct kept_disk {
    struct digest id;
    time_t deleted_s;
};

static int compare_ages(const void *left, const void *right)
{
    const struct kept_disk *one = left, *other = right;

    return (one->deleted_s > other->deleted_s) - (one->deleted_s < other->deleted_s);
}

/* Returns how many there are. The caller frees *disks, in which the oldest comes first. */
static size_t disks_list(int deleted, struct kept_disk **disks)
{
    DIR *listing = fd_open_listing(deleted);
    const struct dirent *entry;
    size_t count = 0;

    if (!listing) {
        return 0;
    }
    while ((entry = readdir(listing))) {
        struct kept_disk *longer;
        struct digest id;
        struct stat info;

        if (hex_decode(entry->d_name, id.bytes, sizeof id.bytes) != STATUS_OK ||
            fstatat(deleted, entry->d_name, &info, AT_SYMLINK_NOFOLLOW) != 0) {
            continue;
        }
        longer = reallocarray(*disks, count + 1, sizeof *longer);
        ASSERT(longer);
        longer[count++] = (struct kept_disk){id, info.st_mtime};
        *disks = longer;
    }
    (void)closedir(listing);
    if (count > 0) {
        qsort(*disks, count, sizeof **disks, compare_ages);
    }
    return count;
}

static bool space_is_short(int directory)
{
    struct statvfs system;

    return fstatvfs(directory, &system) == 0 && system.f_bavail < system.f_blocks / FREE_SHARE;
}

static void sweep_work(void *argument)
{
    struct kept_disks *kept = argument;
    OWN(fd) int all = open(kept->directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    OWN(fd) int deleted = subdirectory_open(all, KEPT_DIRECTORY);
    const time_t now_s = time(NULL);
    struct kept_disk *disks = NULL;
    size_t count;

    if (deleted < 0 || (llabs(now_s - kept->listed_s) < LIST_EVERY_S && !space_is_short(deleted))) {
        return;
    }
    kept->listed_s = now_s;
    count = disks_list(deleted, &disks);
    for (size_t i = 0; i < count; i++) {
        if (disks[i].deleted_s <= now_s - KEPT_S) {
            kept->expired_count += disk_erase(deleted, &disks[i].id);
        } else if (space_is_short(deleted)) {
            kept->displaced_count += disk_erase(deleted, &disks[i].id);
        }
    }
    free(disks);
}

static void sweep_done(void *argument)
{
    struct kept_disks *kept = argument;

    if (kept->expired_count > 0 || kept->displaced_count > 0) {
        log_event(LOG_NOTICE, "kept-disks-erased", "expired=%u for_space=%u", kept->expired_count,
                  kept->displaced_count);
    }
    kept->expired_count = kept->displaced_count = 0;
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

enum status kept_disks_open(struct uv_loop_s *loop, const char *directory,
                            struct kept_disks **ret_kept)
{
    OWN(kept_disks) struct kept_disks *kept = NULL;

    if (directory) {
        kept = calloc(1, sizeof *kept);
        ASSERT(kept);
        kept->directory = directory;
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
