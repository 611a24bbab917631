#include "nodeagent/disk/kept_disks.h"

#include "lib/base/descriptor.h"
#include "lib/base/log.h"
#include "lib/base/text.h"
#include "lib/daemon/worker.h"
#include "lib/protocol/disk/disk_retention.h"
#include "lib/transport/timer.h"
#include "nodeagent/host/storage_mark.h"

#include <stdlib.h>
#include <string.h>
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
    struct kept_sweep last;
};

static int subdirectory_open(int parent, const char *name)
{
    return parent < 0 ? -1 : openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
}

static bool disk_erase(int deleted, const struct digest *disk, uint64_t *freed_size)
{
    OWN(fd) int own = subdirectory_open(deleted, hex_digest(disk).text);
    DIR *files = own < 0 ? NULL : fd_open_listing(own);
    const struct dirent *file;

    if (!files) {
        return false;
    }
    while ((file = readdir(files))) {
        struct stat info;

        if (fstatat(own, file->d_name, &info, AT_SYMLINK_NOFOLLOW) == 0 &&
            unlinkat(own, file->d_name, 0) == 0) {
            *freed_size += (uint64_t)info.st_blocks * S_BLKSIZE;
        }
    }
    (void)closedir(files);
    return unlinkat(deleted, hex_digest(disk).text, AT_REMOVEDIR) == 0;
}

/* Sets errno if it fails. */
static bool directory_move(int all, int own, const char *name)
{
    OWN(fd) int deleted = -1;

    if (mkdirat(all, KEPT_DIRECTORY, 0700) != 0 && errno != EEXIST) {
        return false;
    }
    deleted = subdirectory_open(all, KEPT_DIRECTORY);
    return deleted >= 0 && futimens(own, NULL) == 0 && renameat(all, name, deleted, name) == 0 &&
           fsync(deleted) == 0 && fsync(all) == 0;
}

enum status kept_disks_add(const struct disk_place *place, struct refusal *ret_refusal)
{
    OWN(fd) int all = -1, own = -1;
    char name[HEX_SIZE(SHA256_SIZE)];

    TRY(storage_open(place->folder, "the node's directory for disks",
                     &(struct known_file){.id = place->disk}, &all, ret_refusal));
    hex_encode(digest_view(&place->disk), name);
    own = subdirectory_open(all, name);
    if (own < 0 ? errno == ENOENT || errno == ENOTDIR : directory_move(all, own, name)) {
        return STATUS_OK;
    }
    if (errno == ENOSPC || errno == EDQUOT) {
        return STATUS_FULL;
    }
    return refuse(ret_refusal, REFUSAL_DISK_MISSING,
                  "cannot move the disk's directory into " KEPT_DIRECTORY "/: %s", strerror(errno));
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

/* XFS, Btrfs and ZFS report freed space only later, so this counts what it has erased. Asking the
 * file system after each disk would erase them all. */
struct kept_sweep kept_disks_sweep(int deleted, time_t now_s, uint64_t needed_size)
{
    struct kept_disk *disks = NULL;
    const size_t count = disks_list(deleted, &disks);
    struct kept_sweep sweep = {0};
    uint64_t freed_size = 0;

    for (size_t i = 0; i < count; i++) {
        if (disks[i].deleted_s <= now_s - KEPT_S) {
            sweep.expired_count += disk_erase(deleted, &disks[i].id, &freed_size);
        } else if (freed_size < needed_size) {
            sweep.displaced_count += disk_erase(deleted, &disks[i].id, &freed_size);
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
    OWN(fd) int deleted = subdirectory_open(all, KEPT_DIRECTORY);
    const time_t now_s = time(NULL);
    uint64_t needed_size;

    if (deleted < 0) {
        return;
    }
    needed_size = space_needed(deleted);
    if (needed_size > 0 || llabs(now_s - kept->listed_s) >= LIST_EVERY_S) {
        kept->listed_s = now_s;
        kept->last = kept_disks_sweep(deleted, now_s, needed_size);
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
