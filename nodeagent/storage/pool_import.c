#include "nodeagent/storage/pool_import.h"

#include "lib/base/arithmetic.h"
#include "lib/base/descriptor.h"
#include "nodeagent/pool/disk_reader.h"
#include "nodeagent/storage/pool_disks.h"
#include "nodeagent/storage/pool_images.h"

#include <string.h>

static const char image_words[] = "the disk's new image";

/* One snapshot's files, or the disk's own. */
struct local_version {
    int fds[STORE_FILE_COUNT];
    struct disk_reader *reader; /* NULL: they are not open */
};

struct disk_import {
    struct pool_session *session;
    struct pool_image image;
    struct disk_copying *copying;
    struct refusal *refusal;
    struct local_version versions[DISK_SNAPSHOT_COUNT_MAX + 1]; /* the oldest first */
    unsigned version_count;
    struct bytes new_data, old_data;
};

static void disk_import_free(struct disk_import *import)
{
    for (unsigned i = 0; i < import->version_count; i++) {
        disk_reader_free(import->versions[i].reader);
        fd_close_all(import->versions[i].fds, STORE_FILE_COUNT);
    }
    bytes_free(&import->new_data);
    bytes_free(&import->old_data);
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
    struct local_version *version = &import->versions[import->version_count];
    struct stat info;

    TRY(disk_folder_open(local, number, opening, version->fds, import->refusal));
    import->version_count++;
    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        if (fstat(version->fds[i], &info) == 0) {
            atomic_fetch_add(&import->copying->size, (uint64_t)info.st_blocks * S_BLKSIZE);
        }
    }
    return disk_reader_new(version->fds, &version->reader);
}

/* --- the data --- */

/* Writes only what differs from the version before, so snapshots share their data in the pool. */
static enum status piece_update(struct disk_import *import, unsigned index, enum store_file file,
                                uint64_t offset, size_t size)
{
    const struct view data = {import->new_data.data, size};

    if (atomic_load(import->copying->is_cancelled)) {
        return STATUS_CLOSED;
    }
    TRY(disk_reader_read(import->versions[index].reader, file, offset, import->new_data.data,
                         size));
    if (index == 0) {
        memset(import->old_data.data, 0, size);
    } else {
        TRY(disk_reader_read(import->versions[index - 1].reader, file, offset,
                             import->old_data.data, size));
    }
    return memcmp(data.data, import->old_data.data, size) == 0
               ? STATUS_OK
               : step_outcome(import, pool_link_write(pool_session_link(import->session), file,
                                                      offset, data));
}

/* Updates the image to version `index` wherever version `guide` has data. */
static enum status extents_update(struct disk_import *import, unsigned index, unsigned guide,
                                  enum store_file file)
{
    struct store_extent extent = {.file = file};

    do {
        TRY(disk_reader_next(import->versions[guide].reader, &extent));
        for (uint64_t done = 0; done < extent.size; done += POOL_CALL_SIZE) {
            const size_t size = min_u64(extent.size - done, POOL_CALL_SIZE);

            TRY(piece_update(import, index, file, extent.offset + done, size));
            atomic_fetch_add(&import->copying->copied_size, guide == index ? size : 0);
        }
    } while (extent.size > 0);
    return STATUS_OK;
}

static enum status versions_write(struct disk_import *import, const struct disk_order *order)
{
    for (unsigned index = 0; index < import->version_count; index++) {
        for (unsigned file = 0; file < STORE_FILE_COUNT; file++) {
            TRY(extents_update(import, index, index, (enum store_file)file));
            TRY(index > 0 ? extents_update(import, index, index - 1, (enum store_file)file)
                          : STATUS_OK);
        }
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
    OWN(fd) int all = -1, own = -1, fd = -1;
    uint8_t keys[DISK_KEYS_SIZE_MAX];
    ssize_t size;

    TRY(disk_folder_find(local, &all, &own, import->refusal));
    fd = fd_open_regular(own, DISK_KEYS_FILE, O_RDONLY | O_NOFOLLOW);
    size = fd < 0 ? 0 : fd_read_all(fd, keys, sizeof keys);
    return size <= 0 ? STATUS_OK
                     : step_outcome(import, pool_object_put(import->session, &import->image,
                                                            POOL_KEYS_SUFFIX,
                                                            (struct view){keys, (size_t)size}));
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

enum status pool_import(const struct disk_place *local, const struct disk_order *order,
                        struct ceph_pool *pool, uint64_t move_number, struct disk_copying *copying,
                        struct refusal *ret_refusal)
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
    TRY(bytes_new(POOL_CALL_SIZE, &import.new_data));
    TRY(bytes_new(POOL_CALL_SIZE, &import.old_data));
    TRY(pool_session_begin(pool, &import.session, ret_refusal));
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
