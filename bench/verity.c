/*
 * What fs-verity costs the image cache, beside the same file without it.
 *
 *     verity NEW-FILE MIB
 *
 * The file's file system needs fs-verity. "fetch" is what the agent does after a download. The
 * other columns read the file: from the drive in order, from the drive in 1000 scattered blocks,
 * and from the page cache. All are in seconds.
 */
#include "nodeagent/image/verity.h"

#include "bench/meter.h"
#include "lib/base/descriptor.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { MIB = 1 << 20, BLOCK_SIZE = 4096, SCATTERED_COUNT = 1000, STRIDE = 7919, ROUNDS = 3 };

static void require(bool is_good, const char *what)
{
    if (!is_good) {
        meter_fail(what, strerror(errno));
    }
}

static double read_whole(int fd, size_t mib, struct sha256 *hash)
{
    static uint8_t piece[MIB];
    const double start_s = meter_now_s();

    for (size_t i = 0; i < mib; i++) {
        require(pread(fd, piece, MIB, (off_t)(i * MIB)) == MIB, "read");
        if (hash) {
            sha256_update(hash, VIEW_OF_ARRAY(piece));
        }
    }
    return meter_now_s() - start_s;
}

static double read_scattered(int fd, size_t mib)
{
    const double start_s = meter_now_s();
    uint8_t block[BLOCK_SIZE];

    for (size_t i = 1; i <= SCATTERED_COUNT; i++) {
        const size_t offset = i * STRIDE * BLOCK_SIZE % (mib * MIB);

        require(pread(fd, block, BLOCK_SIZE, (off_t)offset) == BLOCK_SIZE, "read");
    }
    return meter_now_s() - start_s;
}

static void file_create(const char *path, size_t mib)
{
    static uint8_t piece[MIB];
    OWN(fd) int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

    require(fd >= 0, path);
    memset(piece, 'v', sizeof piece);
    for (size_t i = 0; i < mib; i++) {
        require(fd_write_all(fd, VIEW_OF_ARRAY(piece)), path);
    }
}

static void cache_drop(int fd)
{
    require(fsync(fd) == 0 && posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED) == 0, "drop the cache");
}

static void measure(const char *path, size_t mib, bool protects)
{
    OWN(fd) int fd = open(path, O_RDONLY | O_CLOEXEC);
    const double start_s = meter_now_s();
    const bool is_ready = fd >= 0 && (!protects || verity_enable(fd));
    struct sha256 hash;

    require(unlink(path) == 0 && is_ready, "enable fs-verity");
    sha256_init(&hash);
    (void)read_whole(fd, mib, &hash);
    (void)sha256_final(&hash);
    (void)printf("%-6s fetch=%.3f", protects ? "verity" : "plain", meter_now_s() - start_s);
    cache_drop(fd);
    (void)printf(" scattered=%.3f", read_scattered(fd, mib));
    cache_drop(fd);
    (void)printf(" in_order=%.3f", read_whole(fd, mib, NULL));
    (void)printf(" cached=%.3f\n", read_whole(fd, mib, NULL));
}

int main(int argc, char **argv)
{
    const size_t mib = argc == 3 ? strtoul(argv[2], NULL, 10) : 0;

    if (mib == 0) {
        meter_fail("usage", "verity NEW-FILE MIB");
    }
    for (unsigned i = 0; i < 2 * ROUNDS; i++) {
        file_create(argv[1], mib);
        measure(argv[1], mib, i % 2 == 1);
    }
    return 0;
}
