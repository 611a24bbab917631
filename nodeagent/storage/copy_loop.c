#include "nodeagent/storage/copy_loop.h"

#include "lib/base/arithmetic.h"
#include "lib/base/descriptor.h"

#include <sys/sendfile.h>

enum { KERNEL_PIECE_SIZE = 16 << 20, SYNC_EVERY_SIZE = 64 << 20 }; /* bytes */

static enum status write_failure(void)
{
    return errno == ENOSPC || errno == EDQUOT ? STATUS_FULL : STATUS_IO;
}

/* --- files as a sink --- */

enum status file_sink_sync(struct file_sink *sink)
{
    sink->unsynced_size = 0;
    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        if (fdatasync(sink->files->fds[i]) != 0) {
            return write_failure();
        }
    }
    return STATUS_OK;
}

enum status file_sink_write(void *argument, enum store_file file, uint64_t offset, struct view data)
{
    struct file_sink *sink = argument;
    const int fd = sink->files->fds[file];

    if (lseek(fd, (off_t)offset, SEEK_SET) < 0 || !fd_write_all(fd, data)) {
        return write_failure();
    }
    sink->unsynced_size += data.size;
    return sink->unsynced_size < SYNC_EVERY_SIZE ? STATUS_OK : file_sink_sync(sink);
}

/* --- the loop --- */

struct copy_loop {
    const struct disk_handle *source;
    const struct copy_sink *sink;
    const struct disk_handle *kernel_target; /* if the kernel can copy, instead of the sink */
    struct disk_copying *copying;
    struct disk_reader *reader;
    struct bytes buffer;
};

static void copy_loop_free(struct copy_loop *loop)
{
    disk_reader_free(loop->reader);
    bytes_free(&loop->buffer);
}
DEFINE_OWN_VALUE(copy_loop, copy_loop_free)

/* Works as copy_file_range(), but also from one file system to another. */
static ssize_t kernel_copy(int from, int to, off_t offset, size_t size)
{
    const ssize_t count = copy_file_range(from, &(off_t){offset}, to, &(off_t){offset}, size, 0);

    if (count >= 0 || (errno != EXDEV && errno != EOPNOTSUPP && errno != EINVAL)) {
        return count;
    }
    return lseek(to, offset, SEEK_SET) < 0 ? -1 : sendfile(to, from, &offset, size);
}

/* A large piece is synced at once, so that no guest's sync waits behind the whole copy. */
static enum status piece_clone(const struct copy_loop *loop, struct store_extent rest,
                               size_t *ret_size)
{
    const int to = loop->kernel_target->fds[rest.file];
    const ssize_t count =
        TEMP_FAILURE_RETRY(kernel_copy(loop->source->fds[rest.file], to, (off_t)rest.offset,
                                       min_u64(rest.size, KERNEL_PIECE_SIZE)));

    if (count < 0 || (count == KERNEL_PIECE_SIZE && fdatasync(to) != 0)) {
        return write_failure();
    }
    /* A file may end within its last block, but no earlier. */
    if (count == 0 && rest.size >= STORE_BLOCK_SIZE) {
        return STATUS_IO;
    }
    *ret_size = count > 0 ? (size_t)count : rest.size;
    return STATUS_OK;
}

static enum status piece_write(struct copy_loop *loop, struct store_extent rest, size_t *ret_size)
{
    const size_t size = min_u64(rest.size, COPY_WRITE_SIZE_MAX);

    if (!loop->buffer.data) {
        TRY(bytes_new(COPY_WRITE_SIZE_MAX, &loop->buffer));
    }
    TRY(disk_reader_read(loop->reader, rest.file, rest.offset, loop->buffer.data, size));
    *ret_size = size;
    return loop->sink->write(loop->sink->argument, rest.file, rest.offset,
                             (struct view){loop->buffer.data, size});
}

static enum status extent_copy(void *argument, struct store_extent rest)
{
    struct copy_loop *loop = argument;
    struct disk_copying *copying = loop->copying;
    const uint64_t end_size = atomic_load(&copying->copied_size) + rest.size;

    atomic_store(&copying->size, max_u64(atomic_load(&copying->size), end_size));
    if (loop->sink->begin_extent) {
        TRY(loop->sink->begin_extent(loop->sink->argument, rest));
    }
    while (rest.size > 0) {
        size_t size = 0;

        if (atomic_load(copying->is_cancelled)) {
            return STATUS_CLOSED;
        }
        TRY(loop->kernel_target ? piece_clone(loop, rest, &size) : piece_write(loop, rest, &size));
        rest.offset += size;
        rest.size -= size;
        atomic_fetch_add(&copying->copied_size, size);
    }
    return STATUS_OK;
}

static enum status loop_run(const struct disk_handle *source, const struct copy_sink *sink,
                            const struct disk_handle *kernel_target, struct disk_copying *copying)
{
    OWN(copy_loop)
    struct copy_loop loop = {
        .source = source, .sink = sink, .kernel_target = kernel_target, .copying = copying};

    TRY(disk_reader_new(source, &loop.reader));
    return disk_reader_walk(loop.reader, extent_copy, &loop);
}

enum status copy_loop_run(const struct disk_handle *source, const struct copy_sink *sink,
                          struct disk_copying *copying)
{
    return loop_run(source, sink, NULL, copying);
}

enum status copy_loop_to_files(const struct disk_handle *source, const struct disk_handle *target,
                               struct disk_copying *copying)
{
    struct file_sink files = {.files = target};
    const struct copy_sink sink = {.argument = &files, .write = file_sink_write};

    atomic_fetch_add(&copying->size, disk_handle_used_size(source));
    TRY(loop_run(source, &sink, source->kind == DISK_HANDLE_FILES ? target : NULL, copying));
    return file_sink_sync(&files);
}
