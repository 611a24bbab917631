#include "nodeagent/storage/pool_images.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

enum { COPY_COUNT_MAX = 1000, IMAGE_COUNT_MAX = 1 << 20, OBJECT_SIZE_MAX = 256 << 10 };

static int unless_missing(int error)
{
    return error == ENOENT ? 0 : error;
}

static int named_call(struct pool_session *session, enum pool_request_kind kind,
                      const struct pool_image *image, const char *suffix)
{
    const struct pool_name name = pool_image_name(image, suffix);

    return pool_session_call(session, (struct pool_call){.kind = kind, .name = name.text});
}

int pool_image_open(struct pool_session *session, enum pool_request_kind kind,
                    const struct pool_image *image, uint64_t snapshot)
{
    const struct pool_name name = pool_image_name(image, "");

    return pool_session_call(
        session, (struct pool_call){.kind = kind, .name = name.text, .number = snapshot});
}

int pool_image_lock(struct pool_session *session)
{
    return pool_session_call(session, (struct pool_call){.kind = POOL_REQUEST_LOCK,
                                                         .number = POOL_LOCK_FENCE_IF_SILENT});
}

static int image_close(struct pool_session *session)
{
    return pool_session_call(session, (struct pool_call){.kind = POOL_REQUEST_CLOSE});
}

static int compare_newest_first(const void *left, const void *right)
{
    const uint64_t one = *(const uint64_t *)left, other = *(const uint64_t *)right;

    return (one < other) - (one > other);
}

int pool_image_snapshots(struct pool_session *session, struct pool_snapshots *ret_snapshots)
{
    const int error =
        pool_session_call(session, (struct pool_call){.kind = POOL_REQUEST_SNAPSHOTS});
    const uint64_t count = pool_session_value(session, 0);

    ret_snapshots->count = 0;
    if (error != 0 || count > POOL_SNAPSHOT_COUNT_MAX) {
        return error ?: EPROTO;
    }
    ret_snapshots->count = (unsigned)count;
    pool_session_copy(session, 0, ret_snapshots->numbers, count * sizeof(uint64_t));
    qsort(ret_snapshots->numbers, count, sizeof(uint64_t), compare_newest_first);
    return 0;
}

/* --- objects --- */

int pool_object_get(struct pool_session *session, const struct pool_image *image,
                    const char *suffix, size_t size_max, struct pool_object *ret_object)
{
    const int error = named_call(session, POOL_REQUEST_GET, image, suffix);
    const uint64_t size = pool_session_value(session, 0);

    *ret_object = (struct pool_object){.changed_s = 0};
    if (error != 0) {
        return error;
    }
    ret_object->changed_s = (time_t)(uint32_t)pool_session_value(session, 1);
    if (size > 0 && size <= size_max) {
        if (bytes_new(size, &ret_object->content) != STATUS_OK) {
            return ENOMEM;
        }
        pool_session_copy(session, 0, ret_object->content.data, size);
    }
    return 0;
}

int pool_object_put(struct pool_session *session, const struct pool_image *image,
                    const char *suffix, struct view content)
{
    const struct pool_name name = pool_image_name(image, suffix);

    return pool_session_call(
        session, (struct pool_call){.kind = POOL_REQUEST_PUT, .name = name.text, .data = content});
}

static int objects_delete(struct pool_session *session, const struct pool_image *image)
{
    static const char *const suffixes[] = {POOL_LABEL_SUFFIX, POOL_KEYS_SUFFIX, POOL_KEPT_SUFFIX,
                                           POOL_IMPORT_SUFFIX, ".holder"};
    int error = 0;

    for (size_t i = 0; i < ARRAY_SIZE(suffixes) && error == 0; i++) {
        error = unless_missing(named_call(session, POOL_REQUEST_DELETE, image, suffixes[i]));
    }
    return error;
}

/* --- space --- */

bool pool_error_is_full(int error)
{
    return error == ENOSPC || error == EDQUOT;
}

int pool_space_stamp(struct pool_session *session)
{
    return pool_session_call(session,
                             (struct pool_call){.kind = POOL_REQUEST_PUT, .name = POOL_PROBE_NAME});
}

int pool_space_probe(struct pool_session *session)
{
    const int error = pool_session_call(session, (struct pool_call){.kind = POOL_REQUEST_PUT,
                                                                    .name = POOL_PROBE_NAME,
                                                                    .data = view_string("?")});

    return error ?: pool_space_stamp(session);
}

/* --- erasing and keeping --- */

static int snapshots_remove(struct pool_session *session, const struct pool_image *image)
{
    struct pool_snapshots snapshots = {.count = 0};
    int error = pool_image_open(session, POOL_REQUEST_OPEN, image, 0);

    error = error ?: pool_image_lock(session);
    error = error ?: pool_image_snapshots(session, &snapshots);
    for (unsigned i = 0; i < snapshots.count && error == 0; i++) {
        error = pool_session_call(session, (struct pool_call){.kind = POOL_REQUEST_FORGET,
                                                              .number = snapshots.numbers[i]});
    }
    return error ?: image_close(session);
}

/* An image whose removal was interrupted cannot be opened, and still has to be removed. */
int pool_image_erase(struct pool_session *session, const struct pool_image *image)
{
    int error = unless_missing(snapshots_remove(session, image));

    error = error ?: unless_missing(named_call(session, POOL_REQUEST_REMOVE, image, ""));
    return error ?: objects_delete(session, image);
}

static int free_number_find(struct pool_session *session, struct pool_image *target)
{
    for (; target->number < COPY_COUNT_MAX; target->number++) {
        const int error = pool_image_open(session, POOL_REQUEST_INSPECT, target, 0);

        if (error != 0) {
            return unless_missing(error);
        }
    }
    return EEXIST;
}

static int keys_copy(struct pool_session *session, const struct pool_image *from,
                     const struct pool_image *to)
{
    struct pool_object keys;
    int error = pool_object_get(session, from, POOL_KEYS_SUFFIX, OBJECT_SIZE_MAX, &keys);

    error = error ?: pool_object_put(session, to, POOL_KEYS_SUFFIX, bytes_view(&keys.content));
    bytes_free(&keys.content);
    return unless_missing(error);
}

static int image_rename(struct pool_session *session, const char *from, const struct pool_image *to)
{
    const struct pool_name name = pool_image_name(to, "");

    return pool_session_call(
        session, (struct pool_call){.kind = POOL_REQUEST_RENAME,
                                    .name = from,
                                    .data = {(const uint8_t *)name.text, sizeof name.text}});
}

/* The copy gets its name only when it is complete. */
static int snapshot_keep(struct pool_session *session, const struct pool_image *image,
                         uint64_t snapshot, const struct pool_image *target)
{
    int error = unless_missing(named_call(session, POOL_REQUEST_REMOVE, target, ".new"));

    error = error ?: pool_image_open(session, POOL_REQUEST_INSPECT, image, snapshot);
    error = error ?: named_call(session, POOL_REQUEST_COPY, target, ".new");
    return error ?: image_rename(session, pool_image_name(target, ".new").text, target);
}

int pool_image_keep(struct pool_session *session, const struct pool_image *image,
                    enum copy_area area, uint64_t snapshot)
{
    struct pool_image target = {.disk = image->disk, .area = area};
    int error = free_number_find(session, &target);

    error = error ?: pool_image_open(session, POOL_REQUEST_OPEN, image, 0);
    if (error == ENOENT && snapshot == 0) {
        return objects_delete(session, image);
    }
    if (snapshot == 0) {
        error = error ?: pool_image_lock(session);
    }
    error = error ?: image_close(session);
    error = error ?: keys_copy(session, image, &target);
    error = error ?: pool_object_put(session, &target, POOL_KEPT_SUFFIX, (struct view){0});
    if (snapshot != 0) {
        return error ?: snapshot_keep(session, image, snapshot, &target);
    }
    error = error ?: image_rename(session, pool_image_name(image, "").text, &target);
    return error ?: objects_delete(session, image);
}

/* --- listing --- */

static int compare_disks(const void *left, const void *right)
{
    return memcmp(&((const struct pool_image *)left)->disk,
                  &((const struct pool_image *)right)->disk, sizeof(struct digest));
}

/* Images with other names are not ours. */
static void page_add(const struct pool_session *session, size_t count, struct pool_image_list *list,
                     struct pool_name *ret_last)
{
    list->images = reallocarray(list->images, list->count + count + 1, sizeof *list->images);
    ASSERT(list->images);
    for (size_t i = 0; i < count; i++) {
        pool_session_copy(session, i * sizeof *ret_last, ret_last, sizeof *ret_last);
        list->count += pool_image_parse(ret_last, &list->images[list->count]) == STATUS_OK;
    }
    ret_last->text[sizeof ret_last->text - 1] = '\0';
}

int pool_image_list_read(struct pool_session *session, struct pool_image_list *list)
{
    struct pool_name last = {""};

    for (size_t seen = 0; seen < IMAGE_COUNT_MAX; seen += POOL_NAME_PAGE_COUNT) {
        const int error = pool_session_call(
            session, (struct pool_call){.kind = POOL_REQUEST_LIST, .name = last.text});
        const uint64_t count = pool_session_value(session, 0);

        if (error != 0 || count > POOL_NAME_PAGE_COUNT) {
            return error ?: EPROTO;
        }
        page_add(session, count, list, &last);
        if (count < POOL_NAME_PAGE_COUNT) {
            qsort(list->images, list->count, sizeof *list->images, compare_disks);
            return 0;
        }
    }
    return E2BIG;
}

void pool_image_list_free(struct pool_image_list *list)
{
    free(list->images);
    *list = (struct pool_image_list){0};
}
