/*
 * File descriptors: owning them, and reading and writing whole buffers.
 *
 * A variable that holds no descriptor is -1. Functions that return one return -1 and set errno when
 * they fail, and what they open is closed on exec.
 *
 * This is the only I/O in lib/base. It is all inline, so the library itself stays pure.
 */
#ifndef TCCP_BASE_DESCRIPTOR_H
#define TCCP_BASE_DESCRIPTOR_H

#include "lib/base/bytes.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

/* Passes the ownership on. Do not use TAKE, which would leave descriptor 0 behind. */
static inline int fd_take(int *fd)
{
    const int taken = *fd;

    *fd = -1;
    return taken;
}

/* Closes the descriptor if there is one, and preserves errno. */
static inline void fd_close(int *fd)
{
    const int error = errno;

    if (*fd >= 0) {
        (void)close(fd_take(fd));
    }
    errno = error;
}
/* For `OWN(fd) int file = open(...)`. */
#define fd_cleanup fd_close

/* Like fd_close() for each of them, but it does not change the array. */
static inline void fd_close_all(const int *fds, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        fd_close(&(int){fds[i]});
    }
}

/* Like openat(), but fails with EINVAL unless the file is regular, and never waits for a pipe or a
 * device of that name. A new file gets mode 0600. */
static inline int fd_open_regular(int directory, const char *path, int flags)
{
    OWN(fd) int fd = openat(directory, path, flags | O_CLOEXEC | O_NONBLOCK | O_NOCTTY, 0600);
    struct stat info;

    if (fd >= 0 &&
        (fstat(fd, &info) != 0 || !S_ISREG(info.st_mode) || fcntl(fd, F_SETFL, flags) != 0)) {
        errno = EINVAL;
        return -1;
    }
    return fd_take(&fd);
}

/* Opens the same file again, with its own offset and access mode. */
static inline int fd_reopen(int fd, int flags)
{
    char path[32];

    (void)snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    return open(path, flags | O_CLOEXEC);
}

/* Like opendir(), for a directory that is open and stays the caller's. */
static inline DIR *fd_open_listing(int directory)
{
    int fd = openat(directory, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *listing = fd >= 0 ? fdopendir(fd) : NULL;

    if (!listing) {
        fd_close(&fd);
    }
    return listing;
}

/* Like read(), but returns fewer than `size` bytes only at the end of the file. */
static inline ssize_t fd_read_all(int fd, uint8_t *ret_data, size_t size)
{
    size_t done = 0;
    ssize_t count = 0;

    while (done < size &&
           (count = TEMP_FAILURE_RETRY(read(fd, ret_data + done, size - done))) > 0) {
        done += (size_t)count;
    }
    return count < 0 ? -1 : (ssize_t)done;
}

/* Appends the rest of the file, until the writer is full. STATUS_IO with errno. */
WARN_UNUSED static inline enum status fd_read_rest(int fd, struct writer *writer)
{
    uint8_t buffer[16 << 10];
    ssize_t count = 0;

    while (writer->status == STATUS_OK && (count = fd_read_all(fd, buffer, sizeof buffer)) > 0) {
        writer_view(writer, (struct view){buffer, (size_t)count});
    }
    return count < 0 ? STATUS_IO : STATUS_OK;
}

/* Returns false and sets errno unless all of it was written. */
WARN_UNUSED static inline bool fd_write_all(int fd, struct view data)
{
    ssize_t count;

    while (data.size > 0 && (count = TEMP_FAILURE_RETRY(write(fd, data.data, data.size))) > 0) {
        data = (struct view){data.data + count, data.size - (size_t)count};
    }
    return data.size == 0;
}

/* A file in memory with this content. The name appears only in /proc. */
static inline int fd_of_view(const char *name, struct view content)
{
    OWN(fd) int fd = memfd_create(name, MFD_CLOEXEC);

    return fd >= 0 && fd_write_all(fd, content) ? fd_take(&fd) : -1;
}

#endif
