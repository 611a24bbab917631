#include "nodeagent/storage/pool_copies.h"

#include "lib/base/arithmetic.h"
#include "lib/protocol/disk/disk_retention.h"
#include "nodeagent/storage/kept_order.h"
#include "nodeagent/storage/pool_images.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

/* Describing an image takes several round trips, and the leader waits for a whole page. */
enum { PAGE_DISK_COUNT = 64 };
/* While the pool is full, deleted disks of at least this many bytes are erased this often. */
enum { TURN_SIZE = 1 << 30, TURN_S = 30 };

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
    return error ?: copy_identify(session, copy);
}

/* An image that cannot be opened stays in the list if its removal was interrupted. */
static bool image_is_gone(struct pool_session *session, const struct pool_image *image)
{
    OWN(pool_image_list) struct pool_image_list list = {0};
    bool is_gone = true;

    if (pool_image_list_read(session, &list) == 0) {
        for (size_t i = 0; i < list.count; i++) {
            is_gone &= !digest_equal(&list.images[i].disk, &image->disk) ||
                       list.images[i].area != image->area || list.images[i].number != image->number;
        }
    }
    return is_gone;
}

enum status pool_copies_list(const struct storage *storage, const struct digest *after,
                             struct copy_page *ret_page, struct refusal *ret_refusal)
{
    OWN(pool_session) struct pool_session *session = NULL;
    OWN(pool_image_list) struct pool_image_list list = {0};
    size_t next = 0;
    int error;

    TRY(pool_session_begin(storage->state, &session, ret_refusal));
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
            if (error == ENOENT && image_is_gone(session, image)) {
                return STATUS_BUSY;
            }
            ret_page->count += error == 0 && copy->file_size > 0;
            error = error == ENOENT ? 0 : error;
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

    copy_piece_take(piece, bytes_view(&keys.content));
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

enum status pool_copies_read(const struct storage *storage, const struct stored_copy *copy,
                             unsigned rank, unsigned file, struct copy_piece *piece,
                             struct refusal *ret_refusal)
{
    const struct pool_image image = image_of_copy(copy);
    OWN(pool_session) struct pool_session *session = NULL;
    OWN(disk_reader) struct disk_reader *reader = NULL;

    TRY(pool_session_begin(storage->state, &session, ret_refusal));
    TRY(listed_find(session, copy, ret_refusal));
    if (file == STORED_COPY_KEYS_FILE) {
        return keys_piece_read(session, &image, piece, ret_refusal);
    }
    if (rank > 0) {
        TRY(snapshot_choose(session, &image, rank, ret_refusal));
    }
    TRY(disk_reader_of_link(pool_session_link(session), &reader));
    return copy_piece_read(piece, reader, (enum store_file)file);
}

enum status pool_copies_discard(const struct storage *storage, const struct stored_copy *copy,
                                struct refusal *ret_refusal)
{
    const struct pool_image image = image_of_copy(copy);
    OWN(pool_session) struct pool_session *session = NULL;
    int error;

    TRY(pool_session_begin(storage->state, &session, ret_refusal));
    TRY(listed_find(session, copy, ret_refusal));
    error = pool_image_keep(session, &image, COPY_AREA_DELETED, 0);
    /* Even renaming needs space, and a deleted disk would have to give way anyway. */
    if (pool_error_is_full(error)) {
        error = pool_image_erase(session, &image);
    }
    return pool_outcome(error, copy_words, ret_refusal);
}

/* --- all images --- */

void pool_copies_find_labels(const struct storage *storage, storage_on_label found, void *argument)
{
    OWN(pool_session) struct pool_session *session = NULL;
    OWN(pool_image_list) struct pool_image_list list = {0};

    if (pool_session_begin(storage->state, &session, NULL) != STATUS_OK ||
        pool_image_list_read(session, &list) != 0) {
        return;
    }
    for (size_t i = 0; i < list.count; i++) {
        struct pool_object file;

        if (list.images[i].area == COPY_AREA_LIVE &&
            pool_object_get(session, &list.images[i], POOL_LABEL_SUFFIX, DISK_RECORD_SIZE_MAX,
                            &file) == 0) {
            found(argument, &list.images[i].disk, file.changed_s, bytes_view(&file.content));
            bytes_free(&file.content);
        }
    }
}

/* --- deleted disks --- */

struct deleted_image {
    struct pool_image image;
    time_t since_s;
};

/* The caller frees the result. */
static struct deleted_image *deleted_list(struct pool_session *session, size_t *ret_count)
{
    OWN(pool_image_list) struct pool_image_list list = {0};
    const size_t count = pool_image_list_read(session, &list) == 0 ? list.count : 0;
    struct deleted_image *deleted = calloc(count + 1, sizeof *deleted);
    struct pool_object kept;

    ASSERT(deleted);
    *ret_count = 0;
    for (size_t i = 0; i < count; i++) {
        if (list.images[i].area == COPY_AREA_DELETED &&
            pool_object_get(session, &list.images[i], POOL_KEPT_SUFFIX, 0, &kept) == 0) {
            deleted[(*ret_count)++] = (struct deleted_image){list.images[i], kept.changed_s};
        }
    }
    return deleted;
}

/* Ceph notices freed space only after a while. So all nodes take turns, or each of them would erase
 * disks for the same shortage. */
static bool has_turn_in_full_pool(struct pool_session *session, time_t now_s)
{
    const int error = pool_session_call(
        session, (struct pool_call){.kind = POOL_REQUEST_GET, .name = POOL_PROBE_NAME});

    if ((error == 0 && llabs(now_s - (uint32_t)pool_session_value(session, 1)) < TURN_S) ||
        !pool_error_is_full(pool_space_probe(session))) {
        return false;
    }
    (void)pool_space_stamp(session);
    return true;
}

static struct kept_candidate candidate_of(struct pool_session *session,
                                          const struct deleted_image *deleted, size_t index)
{
    struct stored_copy copy;

    if (image_describe(session, &deleted->image, &copy) != 0) {
        copy = (struct stored_copy){0};
    }
    /* With many images this takes a while, during which the turn must not pass to another node. */
    (void)pool_space_stamp(session);
    return (struct kept_candidate){.index = index,
                                   .customer = copy.launcher,
                                   .size = copy.file_size,
                                   .since_s = deleted->since_s};
}

/* Erases images of TURN_SIZE bytes in all, and returns how many. */
static unsigned images_displace(struct pool_session *session, const struct deleted_image *deleted,
                                struct kept_candidate *candidates, size_t count)
{
    uint64_t needed_size = TURN_SIZE;
    unsigned erased_count = 0;

    kept_order_sort(candidates, count);
    for (size_t i = 0; i < count && needed_size > 0; i++) {
        const int error = pool_image_erase(session, &deleted[candidates[i].index].image);

        /* It also counts if another node is erasing it, or if only its data could be removed. */
        if (error == 0 || error == EBUSY || pool_error_is_full(error)) {
            needed_size -= min_u64(candidates[i].size, needed_size);
        }
        (void)pool_space_stamp(session);
        erased_count += error == 0;
    }
    return erased_count;
}

struct kept_sweep pool_copies_sweep(const struct storage *storage, time_t now_s, bool is_due)
{
    OWN(pool_session) struct pool_session *session = NULL;
    struct kept_sweep sweep = {.has_listed = is_due};
    struct kept_candidate *candidates;
    struct deleted_image *deleted;
    size_t count, candidate_count = 0;
    bool needs_space;

    if (pool_session_begin(storage->state, &session, NULL) != STATUS_OK) {
        return sweep;
    }
    needs_space = has_turn_in_full_pool(session, now_s);
    if (!needs_space && !is_due) {
        return sweep;
    }
    deleted = deleted_list(session, &count);
    candidates = calloc(count + 1, sizeof *candidates);
    ASSERT(candidates);
    for (size_t i = 0; i < count; i++) {
        if (deleted[i].since_s <= now_s - (time_t)DISK_KEPT_DAYS * 24 * 3600) {
            sweep.expired_count += pool_image_erase(session, &deleted[i].image) == 0;
        } else if (needs_space) {
            candidates[candidate_count++] = candidate_of(session, &deleted[i], i);
        }
    }
    sweep.displaced_count = images_displace(session, deleted, candidates, candidate_count);
    free(candidates);
    free(deleted);
    return sweep;
}
