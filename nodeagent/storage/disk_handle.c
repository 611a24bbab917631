#include "nodeagent/storage/disk_handle.h"

#include "lib/base/descriptor.h"

#include <string.h>
#include <sys/syscall.h>

/* The library's fstat() makes a call that also takes paths, which tccp-disk may not use. */
static bool file_inspect(int fd, struct stat *ret_info)
{
    return syscall(SYS_fstat, fd, ret_info) == 0;
}

void disk_handle_close(struct disk_handle *handle)
{
    for (unsigned i = 0; handle->kind != DISK_HANDLE_CLOSED && i < STORE_FILE_COUNT; i++) {
        fd_close(&handle->fds[i]);
    }
    handle->kind = DISK_HANDLE_CLOSED;
}

void disk_handle_release(struct disk_handle *handle, int ret_fds[STORE_FILE_COUNT])
{
    ASSERT(handle->kind != DISK_HANDLE_CLOSED);
    memcpy(ret_fds, handle->fds, sizeof handle->fds);
    handle->kind = DISK_HANDLE_CLOSED;
}

/* The released protocols do not carry the kind, but only a link begins with a socket. */
struct disk_handle disk_handle_received(const int fds[STORE_FILE_COUNT])
{
    struct disk_handle handle = {.kind = DISK_HANDLE_FILES};
    struct stat info = {0};

    if (file_inspect(fds[0], &info) && S_ISSOCK(info.st_mode)) {
        handle.kind = DISK_HANDLE_LINK;
    }
    memcpy(handle.fds, fds, sizeof handle.fds);
    return handle;
}

uint64_t disk_handle_used_size(const struct disk_handle *handle)
{
    uint64_t size = 0;

    for (unsigned i = 0; handle->kind == DISK_HANDLE_FILES && i < STORE_FILE_COUNT; i++) {
        struct stat info = {0};

        if (file_inspect(handle->fds[i], &info)) {
            size += (uint64_t)info.st_blocks * S_BLKSIZE;
        }
    }
    return size;
}

enum status disk_file_read(int fd, uint64_t offset, void *ret_data, size_t size)
{
    uint8_t *data = ret_data;
    ssize_t count = 0;

    while (size > 0 && (count = pread(fd, data, size, (off_t)offset)) > 0) {
        data += count;
        offset += (uint64_t)count;
        size -= (size_t)count;
    }
    memset(data, 0, size);
    return count < 0 ? STATUS_IO : STATUS_OK;
}

bool disk_file_is_regular(int fd)
{
    struct stat info = {0};

    return file_inspect(fd, &info) && S_ISREG(info.st_mode);
}
