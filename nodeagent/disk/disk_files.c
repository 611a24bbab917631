#include "nodeagent/disk/disk_files.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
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
    return (struct store_files){files_read, files_write, files_sync, files};
}

void disk_files_close(struct disk_files *files)
{
    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        (void)close(files->fds[i]);
        files->fds[i] = -1;
    }
}
