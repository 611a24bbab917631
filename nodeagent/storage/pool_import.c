#include "nodeagent/storage/pool_import.h"

#include "nodeagent/storage/pool_images.h"

#include <errno.h>
#include <string.h>

static const char image_words[] = "the disk's new image";

_Static_assert((int)COPY_WRITE_SIZE_MAX <= (int)POOL_CALL_SIZE, "a write is one request");

struct disk_import {
    struct pool_session *session;
    struct pool_image image;
    struct disk_copying *copying;
    struct refusal *refusal;
    struct disk_handle versions[DISK_SNAPSHOT_COUNT_MAX + 1]; /* the snapshots, then the disk */
    unsigned version_count;
    /* While a version is written, the copy loop reads it or the one before. This reads the other,
     * and is NULL for the first version, which is compared with zeroes. */
    struct disk_reader *other;
    bool is_other_newer;
    struct bytes other_data;
};

static void disk_import_free(struct disk_import *import)
{
    for (unsigned i = 0; i < import->version_count; i++) {
        disk_handle_close(&import->versions[i]);
    }
    bytes_free(&import->other_data);
    pool_session_cleanup(&import->session);
}
DEFINE_OWN_VALUE(disk_import, disk_import_free)

static enum status step_outcome(const struct disk_import *import, int error)
{
    return pool_outcome(error, image_words, import->refusal);
}

static enum status version_open(struct disk_import *import, const struct disk_place *local,
                                uint64_t number, enum disk_opening opening)
{
    struct disk_handle *version = &import->versions[import->version_count];

    TRY(disk_driver(local)->open(local, number, opening, version, import->refusal));
    import->version_count++;
    atomic_fetch_add(&import->copying->size, disk_handle_used_size(version));
    return STATUS_OK;
}

/* --- the data --- */

/* Writes only what differs from the version before, so snapshots share their data in the pool. */
static enum status difference_write(void *argument, enum store_file file, uint64_t offset,
                                    struct view data)
{
    struct disk_import *import = argument;
    const struct view other = {import->other_data.data, data.size};

    if (import->other) {
        TRY(disk_reader_read(import->other, file, offset, import->other_data.data, data.size));
    } else {
        memset(import->other_data.data, 0, data.size);
    }
    if (memcmp(data.data, other.data, data.size) == 0) {
        return STATUS_OK;
    }
    return step_outcome(import, pool_link_write(pool_session_link(import->session), file, offset,
                                                import->is_other_newer ? other : data));
}

static enum status version_write(struct disk_import *import, unsigned index)
{
    const struct copy_sink sink = {.argument = import, .write = difference_write};
    OWN(disk_reader) struct disk_reader *older = NULL, *newer = NULL;

    if (index > 0) {
        TRY(disk_reader_new(&import->versions[index - 1], &older));
    }
    import->other = older;
    import->is_other_newer = false;
    TRY(copy_loop_run(&import->versions[index], &sink, import->copying));
    if (index == 0) {
        return STATUS_OK;
    }
    /* This pass clears what has become a hole, and does not count as progress. */
    TRY(disk_reader_new(&import->versions[index], &newer));
    import->other = newer;
    import->is_other_newer = true;
    return copy_loop_run(&import->versions[index - 1], &sink,
                         &(struct disk_copying){.is_cancelled = import->copying->is_cancelled});
}

static enum status versions_write(struct disk_import *import, const struct disk_order *order)
{
    for (unsigned index = 0; index < import->version_count; index++) {
        TRY(version_write(import, index));
        if (index < order->snapshot_count) {
            TRY(step_outcome(
                import, pool_session_call(import->session,
                                          (struct pool_call){.kind = POOL_REQUEST_SNAPSHOT,
                                                             .number = order->snapshots[index]})));
        }
    }
    return STATUS_OK;
}

/* A disk that was never opened has no keys. */
static enum status keys_import(const struct disk_import *import, const struct disk_place *local)
{
    OWN(bytes) struct bytes keys = {0};

    TRY(disk_driver(local)->read_record(local, DISK_RECORD_KEYS, &keys, import->refusal));
    if (keys.size == 0) {
        return STATUS_OK;
    }
    return step_outcome(import, pool_object_put(import->session, &import->image, POOL_KEYS_SUFFIX,
                                                bytes_view(&keys)));
}

/* --- the image --- */

static int image_renew(const struct disk_import *import, bool is_unused)
{
    const struct pool_name name = pool_image_name(&import->image, "");
    struct pool_session *session = import->session;
    int error = is_unused ? pool_image_erase(session, &import->image)
                          : pool_image_keep(session, &import->image, COPY_AREA_SET_ASIDE, 0);

    error = error ?: pool_object_put(session, &import->image, POOL_IMPORT_SUFFIX, (struct view){0});
    error = error
                ?: pool_session_call(
                       session, (struct pool_call){.kind = POOL_REQUEST_CREATE, .name = name.text});
    error = error ?: pool_image_open(session, POOL_REQUEST_OPEN, &import->image, 0);
    return error ?: pool_image_lock(session);
}

static enum status image_fill(struct disk_import *import, const struct disk_place *local,
                              const struct disk_order *order, struct view done_mark)
{
    int error;

    TRY(versions_write(import, order));
    TRY(keys_import(import, local));
    error = pool_session_call(import->session, (struct pool_call){.kind = POOL_REQUEST_CLOSE});
    return step_outcome(
        import,
        error ?: pool_object_put(import->session, &import->image, POOL_IMPORT_SUFFIX, done_mark));
}

enum status pool_import(const struct storage *storage, const struct disk_place *local,
                        const struct disk_order *order, uint64_t move_number,
                        struct disk_copying *copying, struct refusal *ret_refusal)
{
    OWN(disk_import)
    struct disk_import import = {
        .image.disk = local->disk, .copying = copying, .refusal = ret_refusal};
    const struct view done_mark = {(const uint8_t *)&move_number, sizeof move_number};
    struct pool_object mark;
    enum status status;
    bool is_done;
    int error;

    for (unsigned i = 0; i < order->snapshot_count; i++) {
        TRY(version_open(&import, local, order->snapshots[i], DISK_FILES_EXISTING));
    }
    TRY(version_open(&import, local, 0,
                     order->state.sequence == 0 ? DISK_FILES_ANY : DISK_FILES_EXISTING));
    TRY(bytes_new(COPY_WRITE_SIZE_MAX, &import.other_data));
    TRY(pool_session_begin(storage->state, &import.session, ret_refusal));
    error =
        pool_object_get(import.session, &import.image, POOL_IMPORT_SUFFIX, done_mark.size, &mark);
    is_done = view_equal(bytes_view(&mark.content), done_mark);
    bytes_free(&mark.content);
    if (is_done || (error != 0 && error != ENOENT)) {
        return step_outcome(&import, error);
    }
    error = image_renew(&import, error == 0);
    /* The process of an interrupted copy may still be closing the image. */
    if (error == EBUSY) {
        return STATUS_BUSY;
    }
    TRY(step_outcome(&import, error));
    status = image_fill(&import, local, order, done_mark);
    if (status != STATUS_OK) {
        (void)pool_image_erase(import.session, &import.image);
    }
    return status;
}
