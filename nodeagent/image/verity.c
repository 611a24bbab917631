#include "nodeagent/image/verity.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fsverity.h>
#include <sys/ioctl.h>
#include <unistd.h>

enum { BUSY_TRIES = 200, BUSY_PAUSE_US = 50 * 1000 };

static bool measure(int fd, struct digest *ret_digest)
{
    struct {
        uint16_t algorithm, size;
        struct digest digest;
    } reply = {.size = SHA256_SIZE};

    _Static_assert(sizeof reply == sizeof(struct fsverity_digest) + SHA256_SIZE, "no padding");
    if (ioctl(fd, FS_IOC_MEASURE_VERITY, &reply) != 0 ||
        reply.algorithm != FS_VERITY_HASH_ALG_SHA256) {
        return false;
    }
    *ret_digest = reply.digest;
    return true;
}

bool verity_is_available(int fd)
{
    struct digest digest;

    return measure(fd, &digest) || errno == ENODATA;
}

bool verity_enable(int fd)
{
    const struct fsverity_enable_arg request = {.version = 1,
                                                .hash_algorithm = FS_VERITY_HASH_ALG_SHA256,
                                                .block_size = (uint32_t)sysconf(_SC_PAGESIZE)};

    /* A child that another thread is starting has the download's descriptor until its exec. */
    for (unsigned tries = 1; ioctl(fd, FS_IOC_ENABLE_VERITY, &request) != 0; tries++) {
        if (errno != ETXTBSY || tries == BUSY_TRIES) {
            return errno == EEXIST;
        }
        (void)usleep(BUSY_PAUSE_US);
    }
    /* The kernel has not checked the cached pages against the finished tree. */
    (void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
    return true;
}

struct digest verity_digest(int fd)
{
    struct digest digest = {{0}};

    (void)measure(fd, &digest);
    return digest;
}
