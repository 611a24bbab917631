#include "nodeagent/disk/disk_files.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

static enum status failed(struct disk_files *files, enum store_file file, int error)
{
    files->error = error;
    files->failed_file = file;
    return error == ENOSPC || error == EDQUOT || error == EFBIG ? STATUS_FULL : STATUS_IO;
}

static enum status files_read(void *argument, enum store_file file, uint64_t offset, void *ret_data,
                              size_t size)
{
    struct disk_files *files = argument;
    uint8_t *data = ret_data;
    size_t done = 0;

    /* Only a file's end lies inside a block, and O_DIRECT could not go on from there. */
    while (done < size && done % STORE_BLOCK_SIZE == 0) {
        const ssize_t count =
            pread(files->fds[file], data + done, size - done, (off_t)(offset + done));

        if (count > 0) {
            done += (size_t)count;
        } else if (count == 0) {
            break;
        } else if (errno != EINTR) {
            (void)failed(files, file, errno);
            return STATUS_IO;
        }
    }
    memset(data + done, 0, size - done);
    return STATUS_OK;
}

static enum status files_write(void *argument, enum store_file file, uint64_t offset,
                               const void *data, size_t size)
{
    struct disk_files *files = argument;

    files->unsynced_size += size;
    files->is_written[file] = true;
    for (size_t done = 0; done < size;) {
        const ssize_t count = pwrite(files->fds[file], (const uint8_t *)data + done, size - done,
                                     (off_t)(offset + done));

        if (count >= STORE_BLOCK_SIZE) {
            done += (size_t)count - (size_t)count % STORE_BLOCK_SIZE;
        } else if (count >= 0) {
            return failed(files, file, ENOSPC);
        } else if (errno != EINTR) {
            return failed(files, file, errno);
        }
    }
    return STATUS_OK;
}

static enum status files_sync(void *argument, enum store_file file)
{
    struct disk_files *files = argument;

    /* Never again after a failure: the second call would succeed, with the data lost. */
    return fdatasync(files->fds[file]) == 0 ? STATUS_OK : failed(files, file, errno);
}

struct store_files disk_files_take(struct disk_files *files, const int fds[STORE_FILE_COUNT])
{
    *files = (struct disk_files){.is_direct = true};
    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        files->fds[i] = fds[i];
        if (fcntl(fds[i], F_SETFL, O_DIRECT) != 0) {
            files->is_direct = false;
        }
    }
    return disk_files_calls(files);
}

struct store_files disk_files_calls(struct disk_files *files)
{
    return (struct store_files){files_read, files_write, files_sync, files};
}

void disk_files_close(struct disk_files *files)
{
    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        (void)close(files->fds[i]);
        files->fds[i] = -1;
    }
}

/* --- for copies --- */

enum status disk_files_settle(struct disk_files *files)
{
    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        if (TAKE(files->is_written[i])) {
            TRY(files_sync(files, (enum store_file)i));
        }
    }
    files->unsynced_size = 0;
    return STATUS_OK;
}

static uint64_t whole_blocks(off_t size)
{
    return ((uint64_t)size + STORE_BLOCK_SIZE - 1) / STORE_BLOCK_SIZE * STORE_BLOCK_SIZE;
}

enum status disk_files_end(struct disk_files *files, enum store_file file, uint64_t *ret_end)
{
    const off_t end = lseek(files->fds[file], 0, SEEK_END);

    if (end < 0) {
        return failed(files, file, errno);
    }
    *ret_end = whole_blocks(end);
    return STATUS_OK;
}

enum status disk_files_check_empty(struct disk_files *files)
{
    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        uint64_t end = 0;

        TRY(disk_files_end(files, (enum store_file)i, &end));
        if (end > 0) {
            return STATUS_EXISTS;
        }
    }
    return STATUS_OK;
}

enum status disk_files_next_data(struct disk_files *files, enum store_file file,
                                 struct disk_range within, struct disk_range *ret_data)
{
    const off_t data = lseek(files->fds[file], (off_t)within.from, SEEK_DATA);
    off_t hole;

    if (data < 0 && errno != ENXIO) {
        return failed(files, file, errno);
    }
    if (data < 0 || (uint64_t)data >= within.to) {
        *ret_data = (struct disk_range){within.to, within.to};
        return STATUS_OK;
    }
    hole = lseek(files->fds[file], data, SEEK_HOLE);
    if (hole <= data) {
        return failed(files, file, hole < 0 ? errno : EIO);
    }
    ret_data->from = (uint64_t)(data - data % STORE_BLOCK_SIZE);
    ret_data->to = whole_blocks(hole) < within.to ? whole_blocks(hole) : within.to;
    return STATUS_OK;
}

uint64_t disk_files_used_size(const struct disk_files *files)
{
    uint64_t size = 0;

    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        struct stat info;

        /* The library's fstat() makes a call that takes paths too, which the filter forbids. */
        if (syscall(SYS_fstat, files->fds[i], &info) == 0) {
            size += (uint64_t)info.st_blocks * S_BLKSIZE;
        }
    }
    return size;
}
