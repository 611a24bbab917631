#include "nodeagent/storage/disk_reader.h"

#include "lib/base/arithmetic.h"
#include "nodeagent/pool/pool_link.h"
#include "nodeagent/storage/thin_snapshot.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* A backup reads the tree's pages one by one, and each would cost a round trip to the pool. */
enum { WINDOW_SIZE = 256 << 10 };

struct read_window {
    bool is_filled;
    uint64_t offset;
    uint8_t data[WINDOW_SIZE];
};

struct disk_reader {
    struct disk_handle handle;
    struct thin_snapshot thin; /* If it is open, it is read in the place of the handle. */
    struct pool_link *link;    /* NULL: the handle has files */
    struct pool_link *own_link;
    struct read_window windows[]; /* with a link, one for each file */
};

enum status disk_reader_of_link(struct pool_link *link, struct disk_reader **ret_reader)
{
    const size_t window_count = link ? STORE_FILE_COUNT : 0;

    *ret_reader = calloc(1, sizeof **ret_reader + window_count * sizeof(struct read_window));
    if (!*ret_reader) {
        return STATUS_NO_MEMORY;
    }
    (*ret_reader)->link = link;
    return STATUS_OK;
}

enum status disk_reader_new(const struct disk_handle *handle, struct disk_reader **ret_reader)
{
    OWN(pool_link) struct pool_link *link = NULL;

    if (handle->kind == DISK_HANDLE_LINK) {
        TRY(pool_link_new(handle->fds[0], handle->fds[1], &link));
    }
    TRY(disk_reader_of_link(link, ret_reader));
    (*ret_reader)->handle = *handle;
    (*ret_reader)->own_link = TAKE(link);
    return STATUS_OK;
}

enum status disk_reader_for_backup(const int fds[DISK_BACKUP_FD_COUNT],
                                   struct disk_reader **ret_reader)
{
    struct thin_snapshot thin = {.disk = disk_handle_received(fds),
                                 .side_fd = fds[STORE_FILE_COUNT]};

    if (!disk_file_is_regular(thin.side_fd)) {
        return disk_reader_new(&thin.disk, ret_reader);
    }
    TRY(thin_snapshot_load(&thin));
    TRY(disk_reader_new(&DISK_HANDLE_OF_FILES, ret_reader));
    (*ret_reader)->thin = thin;
    return STATUS_OK;
}

void disk_reader_free(struct disk_reader *reader)
{
    if (reader) {
        pool_link_free(reader->own_link);
        free(reader);
    }
}

enum status disk_reader_read(void *argument, enum store_file file, uint64_t offset, void *ret_data,
                             size_t size)
{
    struct disk_reader *reader = argument;
    const size_t within = offset % WINDOW_SIZE;
    struct read_window *window;

    if (reader->thin.disk.kind != DISK_HANDLE_CLOSED) {
        return thin_snapshot_read(&reader->thin, file, offset, ret_data, size);
    }
    if (!reader->link) {
        return disk_file_read(reader->handle.fds[file], offset, ret_data, size);
    }
    if (file == STORE_FILE_DATA || within + size > WINDOW_SIZE) {
        return pool_link_read(reader->link, file, offset, ret_data, size) == 0 ? STATUS_OK
                                                                               : STATUS_IO;
    }
    window = &reader->windows[file];
    if (!window->is_filled || window->offset != offset - within) {
        window->offset = offset - within;
        window->is_filled =
            pool_link_read(reader->link, file, window->offset, window->data, WINDOW_SIZE) == 0;
    }
    memcpy(ret_data, window->data + within, size);
    return window->is_filled ? STATUS_OK : STATUS_IO;
}

static enum status link_find(struct pool_link *link, uint64_t from, struct store_extent *extent)
{
    struct pool_request request = {.kind = POOL_REQUEST_FIND, .file = extent->file, .number = from};
    struct pool_reply reply;

    if (pool_link_call(link, &request, (struct view){0}, POOL_LOCK_PATIENCE_MS, &reply) != 0 ||
        reply.values[0] < from || reply.values[0] > 2 * STORE_SIZE_MAX ||
        reply.values[1] > STORE_SIZE_MAX) {
        return STATUS_IO;
    }
    extent->offset = reply.values[0];
    extent->size = reply.values[1];
    return STATUS_OK;
}

static enum status file_find_data(int fd, uint64_t from, struct store_extent *extent)
{
    const off_t start = lseek(fd, (off_t)from, SEEK_DATA);
    off_t end;

    if (start < 0) {
        extent->size = 0;
        return errno == ENXIO ? STATUS_OK : STATUS_IO;
    }
    end = lseek(fd, start, SEEK_HOLE);
    extent->offset = (uint64_t)start;
    extent->size = (uint64_t)(end - start);
    return end > start ? STATUS_OK : STATUS_IO;
}

/* Replaces the extent by the next one of its file, or by an empty one if there is none. */
static enum status extent_advance(struct disk_reader *reader, struct store_extent *extent)
{
    const uint64_t from = extent->offset + extent->size;
    uint64_t end;

    TRY(reader->link ? link_find(reader->link, from, extent)
                     : file_find_data(reader->handle.fds[extent->file], from, extent));
    if (extent->size > 0) {
        end = (extent->offset + extent->size + STORE_BLOCK_SIZE - 1) / STORE_BLOCK_SIZE;
        extent->offset -= extent->offset % STORE_BLOCK_SIZE;
        extent->size = end * STORE_BLOCK_SIZE - extent->offset;
    }
    return STATUS_OK;
}

enum status disk_reader_walk(struct disk_reader *reader,
                             enum status (*on_extent)(void *argument, struct store_extent extent),
                             void *argument)
{
    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        struct store_extent extent = {.file = (enum store_file)i};

        TRY(extent_advance(reader, &extent));
        while (extent.size > 0) {
            TRY(on_extent(argument, extent));
            TRY(extent_advance(reader, &extent));
        }
    }
    return STATUS_OK;
}

enum status copy_piece_read(struct copy_piece *piece, struct disk_reader *reader,
                            enum store_file file)
{
    struct store_extent extent = {.file = file, .offset = piece->offset};

    TRY(extent_advance(reader, &extent));
    if (extent.size == 0) {
        return STATUS_OK;
    }
    piece->offset = max_u64(extent.offset, piece->offset);
    piece->size = min_u64(extent.offset + extent.size - piece->offset, sizeof piece->data);
    return disk_reader_read(reader, file, piece->offset, piece->data, piece->size);
}

void copy_piece_take(struct copy_piece *piece, struct view file)
{
    if (piece->offset < file.size) {
        piece->size = min_u64(file.size - piece->offset, sizeof piece->data);
        memcpy(piece->data, file.data + piece->offset, piece->size);
    }
}
