#include "tcd/replication/ballast.h"

#include "lib/base/descriptor.h"
#include "lib/base/log.h"

#include <inttypes.h>
#include <linux/magic.h>
#include <sys/statfs.h>

enum {
    BALLAST_SIZE = 128 * 1024 * 1024,
    MARGIN_SIZE = 32 * 1024 * 1024, /* Keeps each new segment of the log from releasing it again. */
    TMPFS_AMPLE_GIB = 2, /* A tmpfs pays for it with memory, so a large one gets it late. */
};

void ballast_release(struct ballast *ballast)
{
    if (TAKE(ballast->size) > 0) {
        /* A child that writes a snapshot may also have the file open. */
        (void)!ftruncate(ballast->fd, 0);
        fd_close(&ballast->fd);
    }
}

static void ballast_allocate(struct ballast *ballast, const char *directory)
{
    OWN(fd) int fd = open(directory, O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);

    if (fd >= 0 && fallocate(fd, FALLOC_FL_KEEP_SIZE, 0, BALLAST_SIZE) == 0) {
        *ballast = (struct ballast){BALLAST_SIZE, fd_take(&fd)};
    }
}

void ballast_adjust(struct ballast *ballast, const char *directory, uint64_t needed)
{
    struct statfs about;
    uint64_t free_size;

    if (statfs(directory, &about) != 0) {
        return;
    }
    free_size = about.f_bavail * (uint64_t)about.f_frsize;
    if (ballast->size > 0 && free_size < needed) {
        log_event(LOG_WARNING, "disk-reserve-released", "free=%" PRIu64, free_size);
        ballast_release(ballast);
    } else if (ballast->size == 0 && free_size >= needed + BALLAST_SIZE + MARGIN_SIZE &&
               (about.f_type != TMPFS_MAGIC || free_size >> 30 < TMPFS_AMPLE_GIB)) {
        ballast_allocate(ballast, directory);
    }
}
