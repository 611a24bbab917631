#include "nodeagent/helpers/fetch/upload.h"

#include "lib/base/arithmetic.h"
#include "lib/disk/store_archive.h"
#include "nodeagent/helpers/fetch/store_link.h"
#include "nodeagent/storage/disk_reader.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { FIRST_FILE_FD = FETCH_INPUT_FD + 1, EXTENT_STEP_COUNT = 4096 };

struct placed_extent {
    struct store_extent extent;
    uint64_t position; /* of its head in the archive */
};

struct archive_upload {
    struct disk_reader *reader;
    struct placed_extent *extents;
    size_t count;
    uint64_t size; /* of the archive */
};

static void upload_free(struct archive_upload *upload)
{
    disk_reader_free(upload->reader);
    free(upload->extents);
}
DEFINE_OWN_VALUE(archive_upload, upload_free)

/* --- the archive --- */

static enum status extent_add(void *argument, struct store_extent extent)
{
    struct archive_upload *upload = argument;

    if (upload->count % EXTENT_STEP_COUNT == 0) {
        struct placed_extent *more =
            reallocarray(upload->extents, upload->count + EXTENT_STEP_COUNT, sizeof *more);

        if (!more) {
            return STATUS_NO_MEMORY;
        }
        upload->extents = more;
    }
    upload->extents[upload->count++] = (struct placed_extent){extent, upload->size};
    upload->size += STORE_ARCHIVE_HEAD_SIZE + extent.size;
    return STATUS_OK;
}

/* position: beyond the magic. */
static const struct placed_extent *extent_at(const struct archive_upload *upload, uint64_t position)
{
    size_t low = 0, high = upload->count;

    while (high - low > 1) {
        const size_t middle = low + (high - low) / 2;

        *(upload->extents[middle].position <= position ? &low : &high) = middle;
    }
    return &upload->extents[low];
}

/* Reads up to the end of the magic, head or extent at that position. Returns -1 on failure. */
static ssize_t piece_read(const struct archive_upload *upload, uint64_t position, uint8_t *data,
                          size_t size)
{
    uint8_t head[STORE_ARCHIVE_HEAD_SIZE];
    const struct placed_extent *placed;

    if (position < STORE_ARCHIVE_MAGIC_SIZE) {
        size = min_u64(size, STORE_ARCHIVE_MAGIC_SIZE - position);
        memcpy(data, &STORE_ARCHIVE_MAGIC[position], size);
        return (ssize_t)size;
    }
    placed = extent_at(upload, position);
    position -= placed->position;
    if (position < sizeof head) {
        store_archive_head(&placed->extent, head);
        size = min_u64(size, sizeof head - position);
        memcpy(data, head + position, size);
        return (ssize_t)size;
    }
    position -= sizeof head;
    size = min_u64(size, placed->extent.size - position);
    return disk_reader_read(upload->reader, placed->extent.file, placed->extent.offset + position,
                            data, size) == STATUS_OK
               ? (ssize_t)size
               : -1;
}

static enum status archive_read(void *argument, uint64_t offset, uint8_t *ret_data, size_t size)
{
    for (size_t done = 0; done < size;) {
        const ssize_t count = piece_read(argument, offset + done, ret_data + done, size - done);

        if (count < 0) {
            return STATUS_IO;
        }
        done += (size_t)count;
    }
    return STATUS_OK;
}

/* --- the store --- */

static enum status archive_send(struct archive_upload *upload, struct store_link *link,
                                struct refusal *ret_refusal)
{
    const int fds[] = {FIRST_FILE_FD, FIRST_FILE_FD + 1, FIRST_FILE_FD + 2, FIRST_FILE_FD + 3};
    const struct disk_handle snapshot = disk_handle_received(fds);
    bool was_sent;

    TRY(disk_reader_new(&snapshot, &upload->reader));
    TRY(disk_reader_walk(upload->reader, extent_add, upload));
    TRY(objects_put(link->objects, link->order->name,
                    &(struct object_source){upload->size, archive_read, upload}, &was_sent,
                    ret_refusal));
    return store_link_progress(link, upload->size, upload->size) ? STATUS_OK : STATUS_IO;
}

enum fetch_exit upload_run(const struct download_order *order, bool removes,
                           char ret_why[DOWNLOAD_WHY_SIZE])
{
    OWN(archive_upload)
    struct archive_upload upload = {.size = STORE_ARCHIVE_MAGIC_SIZE};
    struct store_link link = {.order = order, .writes_progress = true};
    struct refusal refusal = {0};
    enum status status = store_link_open(&link);

    if (status == STATUS_OK) {
        status = removes ? objects_remove(link.objects, order->name, &refusal)
                         : archive_send(&upload, &link, &refusal);
    }
    return store_link_finish(&link, status, &refusal, ret_why);
}
