#include "nodeagent/helpers/disk/disk_files.h"

#include "lib/base/descriptor.h"
#include "nodeagent/helpers/disk/disk_aio.h"
#include "nodeagent/helpers/disk/disk_clock.h"
#include "nodeagent/storage/disk_handle.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/vfs.h>
#include <unistd.h>

enum {
    /* So many bytes of room nobody uses up in so short a time. */
    PLENTY_SIZE = 1 << 30,
    PLENTY_MS = 100,
    /* Bytes to whose multiples files are lengthened. */
    DATA_GROWTH_SIZE = 16 << 20,
    GROWTH_SIZE = 256 << 10,
    /* A file that is this many steps long grows by as many at a time. */
    GROWTH_STEPS = 8,
};

static enum status failed(struct disk_files *files, enum store_file file, int error)
{
    files->error = error;
    files->failed_file = file;
    return error == ENOSPC || error == EDQUOT || error == EFBIG ? STATUS_FULL : STATUS_IO;
}

/* --- calls that wait --- */

static enum status direct_read(void *argument, enum store_file file, uint64_t offset,
                               void *ret_data, size_t size)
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

static enum status direct_write(void *argument, enum store_file file, uint64_t offset,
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

/* --- calls that need not --- */

static bool has_plenty_of_room(struct disk_files *files)
{
    const uint64_t now_ms = disk_now_ms();
    struct statfs info;

    if (now_ms >= files->room_until_ms) {
        files->room_until_ms = now_ms + PLENTY_MS;
        files->has_room = fstatfs(files->fds[STORE_FILE_DATA], &info) == 0 &&
                          (uint64_t)info.f_bavail * (uint64_t)info.f_frsize >= PLENTY_SIZE;
    }
    return files->has_room;
}

/*
 * File systems make a write wait that lengthens its file, so zeroes do that ahead of many: one
 * block after a hole; in `log` all of them, for then a flush has no block to allot.
 */
static void lengthen(struct disk_files *files, enum store_file file, uint64_t to)
{
    const uint64_t step = file == STORE_FILE_DATA ? DATA_GROWTH_SIZE : GROWTH_SIZE;
    const uint64_t growth = to < GROWTH_STEPS * step ? step : GROWTH_STEPS * step;
    const uint64_t wanted = (to / growth + 1) * growth;
    const size_t size = file == STORE_FILE_LOG ? (size_t)(wanted - to) : STORE_BLOCK_SIZE;
    uint64_t *end = &files->known_ends[file];
    uint8_t *zeroes;

    if (file == STORE_FILE_TREE || to <= *end) {
        return;
    }
    /* This drains, so nothing lies beyond that end or is on its way there. */
    if (disk_files_end(files, file, end) != STATUS_OK || to <= *end ||
        !(zeroes = aligned_alloc(STORE_BLOCK_SIZE, size))) {
        return;
    }
    memset(zeroes, 0, size);
    if (pwrite(files->fds[file], zeroes, size, (off_t)(wanted - size)) == (ssize_t)size) {
        *end = wanted;
    }
    free(zeroes);
}

static enum status files_drain(void *argument)
{
    struct disk_files *files = argument;

    return files->queue ? disk_queue_drain(files->queue) : STATUS_OK;
}

static void files_foresee(void *argument, enum store_file file, uint64_t offset, size_t size)
{
    struct disk_files *files = argument;

    if (files->queue) {
        disk_queue_foresee(files->queue, file, offset, size);
    }
}

static enum status files_read(void *argument, enum store_file file, uint64_t offset, void *ret_data,
                              size_t size)
{
    struct disk_files *files = argument;

    return files->queue ? disk_queue_read(files->queue, file, offset, ret_data, size)
                        : direct_read(files, file, offset, ret_data, size);
}

static enum status files_write(void *argument, enum store_file file, uint64_t offset,
                               const void *data, size_t size)
{
    struct disk_files *files = argument;

    files->unsynced_size += size;
    files->is_written[file] = true;
    if (files->queue && has_plenty_of_room(files)) {
        lengthen(files, file, offset + size);
        return disk_queue_write(files->queue, file, offset, (struct view){data, size});
    }
    TRY(files_drain(files));
    return direct_write(files, file, offset, data, size);
}

static enum status files_sync(void *argument, enum store_file file)
{
    struct disk_files *files = argument;

    TRY(files_drain(files));
    if (files->queue) {
        enum store_file failed_file;
        const int error = disk_queue_sync_error(files->queue, &failed_file);

        if (error != 0) {
            return failed(files, failed_file, error);
        }
    }
    /* Never again after a failure: the second call would succeed, with the data lost. */
    return fdatasync(files->fds[file]) == 0 ? STATUS_OK : failed(files, file, errno);
}

static void files_sync_begin(void *argument, unsigned which)
{
    struct disk_files *files = argument;

    if (files->queue) {
        disk_queue_sync_begin(files->queue, which);
    }
}

static enum status files_sync_end(void *argument, bool may_wait)
{
    struct disk_files *files = argument;

    return files->queue ? disk_queue_sync_end(files->queue, may_wait) : STATUS_UNSUPPORTED;
}

/* Where the file system cannot punch holes, the space stays in use and nothing else changes. */
static void files_punch(void *argument, uint64_t offset, size_t size)
{
    struct disk_files *files = argument;

    if (files_drain(files) == STATUS_OK &&
        fallocate(files->fds[STORE_FILE_DATA], FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
                  (off_t)offset, (off_t)size) != 0 &&
        errno != EOPNOTSUPP) {
        (void)failed(files, STORE_FILE_DATA, errno);
    }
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

enum status disk_files_connect(struct disk_files *files)
{
    if (disk_handle_received(files->fds).kind == DISK_HANDLE_LINK) {
        TRY(disk_pool_new(files->fds, &files->pool));
        files->queue = disk_pool_queue(files->pool);
        files->is_direct = true;
    }
    return STATUS_OK;
}

struct store_files disk_files_calls(struct disk_files *files)
{
    if (files->pool) {
        return disk_pool_calls(files->pool);
    }
    return (struct store_files){files_read,     files_write,   files_sync,  files,
                                files_drain,    files_foresee, files_punch, files_sync_begin,
                                files_sync_end, NULL,          NULL};
}

void disk_files_overlap(struct disk_files *files)
{
    const struct store_files direct = {
        .read = direct_read, .write = direct_write, .argument = files};
    struct disk_drive drive;

    if (!files->queue && files->is_direct && disk_aio_new(files->fds, &drive) == STATUS_OK) {
        files->queue = disk_queue_new(&drive, &direct);
    }
}

void disk_files_allocate_log(struct disk_files *files)
{
    if (!files->pool &&
        fallocate(files->fds[STORE_FILE_LOG], FALLOC_FL_KEEP_SIZE, 0, STORE_LOG_SIZE_USUAL) != 0 &&
        errno != EOPNOTSUPP) {
        (void)failed(files, STORE_FILE_LOG, errno);
    }
}

void disk_files_submit(struct disk_files *files)
{
    if (files->queue) {
        disk_queue_submit(files->queue);
    }
}

void disk_files_disconnect(struct disk_files *files)
{
    struct disk_queue *queue = TAKE(files->queue);

    if (files->pool) {
        disk_pool_free(TAKE(files->pool));
    } else {
        disk_queue_free(queue);
    }
}

void disk_files_close(struct disk_files *files)
{
    disk_files_disconnect(files);
    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        fd_close(&files->fds[i]);
    }
}

/* --- what only some storage has --- */

bool disk_files_are_lost(const struct disk_files *files)
{
    return files->pool && disk_pool_is_lost(files->pool);
}

int disk_files_lifeline(const struct disk_files *files)
{
    return files->pool ? files->fds[0] : -1;
}

const char *disk_files_problem(const struct disk_files *files)
{
    return files->pool ? disk_pool_problem(files->pool) : NULL;
}

bool disk_files_can_cut(const struct disk_files *files)
{
    return files->pool != NULL;
}

enum status disk_files_cut_begin(struct disk_files *files, uint64_t number)
{
    return disk_pool_snapshot_begin(files->pool, number);
}

enum status disk_files_cut_end(struct disk_files *files)
{
    return disk_pool_snapshot_end(files->pool);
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
    off_t end;

    TRY(files_drain(files));
    end = lseek(files->fds[file], 0, SEEK_END);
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
    off_t data, hole;

    TRY(files_drain(files));
    data = lseek(files->fds[file], (off_t)within.from, SEEK_DATA);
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
    const struct disk_handle handle = disk_handle_received(files->fds);

    return disk_handle_used_size(&handle);
}
