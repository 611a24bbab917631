#include "nodeagent/storage/pool_copies.h"

#include "lib/base/arithmetic.h"
#include "lib/protocol/disk/disk_retention.h"
#include "nodeagent/pool/disk_reader.h"
#include "nodeagent/storage/pool_disks.h"
#include "nodeagent/storage/pool_images.h"

#include <errno.h>
#include <string.h>

/* Describing an image takes several round trips, and the leader waits for a whole page. */
enum { PAGE_DISK_COUNT = 64 };

static const char copy_words[] = "the copy's image";

static struct pool_image image_of_copy(const struct stored_copy *copy)
{
    return (struct pool_image){copy->disk, copy->area, copy->number};
}

/* The keys are rewritten whenever a VM takes the disk or gives it up. */
static int copy_identify(struct pool_session *session, struct stored_copy *copy)
{
    const struct pool_image image = image_of_copy(copy);
    const struct pool_name name = pool_image_name(&image, "");
    struct pool_object keys;
    const int error = pool_object_get(session, &image, POOL_KEYS_SUFFIX, DISK_KEYS_SIZE_MAX, &keys);

    copy->id = sha256_two(view_string(name.text), bytes_view(&keys.content));
    copy->changed_at_s = max_u64(copy->changed_at_s, (uint64_t)keys.changed_s);
    if (keys.content.size > 0) {
        stored_copy_parse_keys(copy, bytes_view(&keys.content));
    }
    bytes_free(&keys.content);
    return error == ENOENT ? 0 : error;
}

static int image_describe(struct pool_session *session, const struct pool_image *image,
                          struct stored_copy *copy)
{
    int error = pool_image_open(session, POOL_REQUEST_INSPECT, image, 0);

    error = error ?: pool_session_call(session, (struct pool_call){.kind = POOL_REQUEST_MEASURE});
    *copy = (struct stored_copy){.disk = image->disk,
                                 .area = image->area,
                                 .number = image->number,
                                 .file_size = error ? 0 : pool_session_value(session, 0),
                                 .changed_at_s = (uint32_t)pool_session_value(session, 1)};
    return error == ENOENT ? 0 : error ?: copy_identify(session, copy);
}

enum status pool_copies_list(struct ceph_pool *pool, const struct digest *after,
                             struct copy_page *ret_page, struct refusal *ret_refusal)
{
    OWN(pool_session) struct pool_session *session = NULL;
    OWN(pool_image_list) struct pool_image_list list = {0};
    size_t next = 0;
    int error;

    TRY(pool_session_begin(pool, &session, ret_refusal));
    error = pool_image_list_read(session, &list);
    ret_page->count = 0;
    for (; error == 0 && next < list.count && ret_page->count < STORED_COPY_PAGE_COUNT; next++) {
        const struct pool_image *image = &list.images[next];
        struct stored_copy *copy = &ret_page->copies[ret_page->count];

        /* All copies of one disk are on one page. */
        if (ret_page->count >= PAGE_DISK_COUNT && !digest_equal(&image->disk, &image[-1].disk)) {
            break;
        }
        if (memcmp(&image->disk, after, sizeof *after) > 0) {
            error = image_describe(session, image, copy);
            ret_page->count += error == 0 && copy->file_size > 0;
        }
    }
    ret_page->has_more = next < list.count;
    return pool_outcome(error, "the list of images", ret_refusal);
}

/* --- one copy --- */

static enum status listed_find(struct pool_session *session, const struct stored_copy *copy,
                               struct refusal *ret_refusal)
{
    struct stored_copy now = {.disk = copy->disk, .area = copy->area, .number = copy->number};
    const struct pool_image image = image_of_copy(copy);
    const int error = pool_image_open(session, POOL_REQUEST_INSPECT, &image, 0);

    TRY(pool_outcome(error ?: copy_identify(session, &now), copy_words, ret_refusal));
    return digest_equal(&now.id, &copy->id) ? STATUS_OK
                                            : refuse(ret_refusal, REFUSAL_DISK_MISSING,
                                                     "the copy has changed since it was listed");
}

static enum status keys_piece_read(struct pool_session *session, const struct pool_image *image,
                                   struct copy_piece *piece, struct refusal *ret_refusal)
{
    struct pool_object keys;
    const int error = pool_object_get(session, image, POOL_KEYS_SUFFIX, DISK_KEYS_SIZE_MAX, &keys);

    if (piece->offset < keys.content.size) {
        piece->size = min_u64(keys.content.size - piece->offset, sizeof piece->data);
        memcpy(piece->data, keys.content.data + piece->offset, piece->size);
    }
    bytes_free(&keys.content);
    return pool_outcome(error == ENOENT ? 0 : error, copy_words, ret_refusal);
}

static enum status snapshot_choose(struct pool_session *session, const struct pool_image *image,
                                   unsigned rank, struct refusal *ret_refusal)
{
    struct pool_snapshots snapshots;

    TRY(pool_outcome(pool_image_snapshots(session, &snapshots), copy_words, ret_refusal));
    if (rank > snapshots.count) {
        return refuse(ret_refusal, REFUSAL_DISK_MISSING, "the copy has %u snapshot%s",
                      snapshots.count, snapshots.count == 1 ? "" : "s");
    }
    return pool_outcome(
        pool_image_open(session, POOL_REQUEST_INSPECT, image, snapshots.numbers[rank - 1]),
        copy_words, ret_refusal);
}

static enum status data_piece_read(const struct pool_session *session, enum store_file file,
                                   struct copy_piece *piece)
{
    OWN(disk_reader) struct disk_reader *reader = NULL;
    struct store_extent extent = {.file = file, .offset = piece->offset};

    TRY(disk_reader_of_link(pool_session_link(session), &reader));
    TRY(disk_reader_next(reader, &extent));
    if (extent.size > 0) {
        piece->offset = max_u64(extent.offset, piece->offset);
        piece->size = min_u64(extent.offset + extent.size - piece->offset, sizeof piece->data);
        TRY(disk_reader_read(reader, file, piece->offset, piece->data, piece->size));
    }
    return STATUS_OK;
}

enum status pool_copies_read(struct ceph_pool *pool, const struct stored_copy *copy, unsigned file,
                             uint64_t offset, struct copy_piece *ret_piece,
                             struct refusal *ret_refusal)
{
    const unsigned rank = file / STORED_COPY_FILE_COUNT, kind = file % STORED_COPY_FILE_COUNT;
    const struct pool_image image = image_of_copy(copy);
    OWN(pool_session) struct pool_session *session = NULL;

    if (rank > STORED_COPY_SNAPSHOT_MAX || offset > INT64_MAX) {
        return STATUS_MALFORMED;
    }
    ret_piece->offset = offset;
    ret_piece->size = 0;
    TRY(pool_session_begin(pool, &session, ret_refusal));
    TRY(listed_find(session, copy, ret_refusal));
    if (kind == STORED_COPY_KEYS_FILE) {
        return keys_piece_read(session, &image, ret_piece, ret_refusal);
    }
    if (rank > 0) {
        TRY(snapshot_choose(session, &image, rank, ret_refusal));
    }
    return data_piece_read(session, (enum store_file)kind, ret_piece);
}

enum status pool_copies_discard(struct ceph_pool *pool, const struct stored_copy *copy,
                                struct refusal *ret_refusal)
{
    const struct pool_image image = image_of_copy(copy);
    OWN(pool_session) struct pool_session *session = NULL;

    TRY(pool_session_begin(pool, &session, ret_refusal));
    TRY(listed_find(session, copy, ret_refusal));
    return pool_outcome(pool_image_keep(session, &image, COPY_AREA_DELETED, 0), copy_words,
                        ret_refusal);
}

/* --- all images --- */

void pool_labels_read(struct ceph_pool *pool,
                      void (*found)(void *argument, struct stored_label *stored), void *argument)
{
    OWN(pool_session) struct pool_session *session = NULL;
    OWN(pool_image_list) struct pool_image_list list = {0};

    if (pool_session_begin(pool, &session, NULL) != STATUS_OK ||
        pool_image_list_read(session, &list) != 0) {
        return;
    }
    for (size_t i = 0; i < list.count; i++) {
        struct stored_label stored = {.disk = list.images[i].disk};
        struct pool_object file;

        if (list.images[i].area == COPY_AREA_LIVE &&
            pool_object_get(session, &list.images[i], POOL_LABEL_SUFFIX, LABEL_FILE_SIZE_MAX,
                            &file) == 0) {
            stored.written_s = file.changed_s;
            if (label_file_parse(bytes_view(&file.content), &stored) == STATUS_OK) {
                found(argument, &stored);
            }
            bytes_free(&stored.label);
            bytes_free(&file.content);
        }
    }
}

struct kept_sweep pool_copies_sweep(struct ceph_pool *pool, time_t now_s)
{
    OWN(pool_session) struct pool_session *session = NULL;
    OWN(pool_image_list) struct pool_image_list list = {0};
    struct kept_sweep sweep = {0};

    if (pool_session_begin(pool, &session, NULL) != STATUS_OK ||
        pool_image_list_read(session, &list) != 0) {
        return sweep;
    }
    for (size_t i = 0; i < list.count; i++) {
        struct pool_object kept;

        if (list.images[i].area == COPY_AREA_DELETED &&
            pool_object_get(session, &list.images[i], POOL_KEPT_SUFFIX, 0, &kept) == 0 &&
            kept.changed_s <= now_s - (time_t)DISK_KEPT_DAYS * 24 * 3600) {
            sweep.expired_count += pool_image_erase(session, &list.images[i]) == 0;
        }
    }
    return sweep;
}
