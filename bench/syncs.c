/*
 * bench/commit's floor: what the disk gives a log.
 *
 *     syncs FILE BYTES SECONDS
 *
 * Writes so many bytes at a time, directly and durably, one write after the other, into a file of a
 * segment's size whose blocks were written before. Prints `per_s=...`.
 */
#include "bench/meter.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { BLOCK_SIZE = 4096, FILE_SIZE = 8 * 1024 * 1024 };

int main(int argc, char **argv)
{
    static _Alignas(BLOCK_SIZE) char content[FILE_SIZE];
    size_t size = argc == 4 ? strtoul(argv[2], NULL, 10) : 0, count = 0;
    double begun_s;
    int fd;

    if (size == 0 || size > FILE_SIZE) {
        meter_fail("usage", "syncs FILE BYTES SECONDS");
    }
    size = (size + BLOCK_SIZE - 1) / BLOCK_SIZE * BLOCK_SIZE;
    memset(content, 'n', sizeof content);
    fd = open(argv[1], O_WRONLY | O_CREAT | O_DIRECT | O_DSYNC | O_CLOEXEC, 0600);
    if (fd < 0 || unlink(argv[1]) != 0 || write(fd, content, FILE_SIZE) != FILE_SIZE) {
        meter_fail(argv[1], strerror(errno));
    }
    for (begun_s = meter_now_s(); meter_now_s() - begun_s < strtod(argv[3], NULL); count++) {
        if (pwrite(fd, content, size, (off_t)(count % (FILE_SIZE / size) * size)) < 0) {
            meter_fail(argv[1], strerror(errno));
        }
    }
    (void)printf("per_s=%.0f\n", (double)count / (meter_now_s() - begun_s));
    return 0;
}
