#include "nodeagent/helpers/rbd/ceph_image.h"

#include "lib/base/arithmetic.h"
#include "lib/disk/store_image.h"
#include "nodeagent/helpers/rbd/ceph_lock.h"

#include <errno.h>
#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { OPTION_COUNT_MAX = 512 };

struct ceph_image {
    const struct ceph_client *client;
    rbd_image_t handle;
    char name[POOL_NAME_SIZE];
    bool is_locked; /* by a request, and not by librbd on its own */
};

static struct pool_name snapshot_name(uint64_t number)
{
    struct pool_name name;

    (void)snprintf(name.text, sizeof name.text, "%" PRIu64, number);
    return name;
}

static void *call_data(const struct ceph_image *image)
{
    return image->client->memory + POOL_RING_SIZE;
}

static int on_progress(uint64_t done, uint64_t total, void *argument)
{
    *(struct pool_progress *)argument = (struct pool_progress){done, total};
    return 0;
}

/* --- opening --- */

/* The settings of a pool or an image override those of the client. */
static int safety_check(rbd_image_t handle)
{
    rbd_config_option_t options[OPTION_COUNT_MAX];
    int count = OPTION_COUNT_MAX;
    uint64_t features = 0;
    int result = rbd_get_features(handle, &features);
    bool is_safe = features & RBD_FEATURE_EXCLUSIVE_LOCK;

    result = result ?: rbd_config_image_list(handle, options, &count);
    if (result != 0) {
        return result;
    }
    for (int i = 0; i < count; i++) {
        is_safe &= strcmp(options[i].name, "rbd_cache") != 0 || !strcmp(options[i].value, "false");
        is_safe &= strcmp(options[i].name, "rbd_plugins") != 0 || !*options[i].value;
    }
    rbd_config_image_list_cleanup(options, count);
    return is_safe ? 0 : -EMEDIUMTYPE;
}

/* Release 0.4 could take a snapshot that lacks its object map (see snapshot_create()). librbd
 * cannot open that directly, but it can switch to it, and its data is whole. */
static int snapshot_select(rbd_image_t handle, uint64_t number)
{
    return number == 0 ? 0 : rbd_snap_set(handle, snapshot_name(number).text);
}

int ceph_image_open(const struct ceph_client *client, const struct pool_request *request,
                    struct ceph_image **ret_image)
{
    const bool writes = request->kind == POOL_REQUEST_OPEN;
    struct ceph_image *image = calloc(1, sizeof *image);
    int result;

    if (!image) {
        return -ENOMEM;
    }
    image->client = client;
    memcpy(image->name, request->name, sizeof image->name);
    result =
        (writes ? rbd_open : rbd_open_read_only)(client->pool, image->name, &image->handle, NULL);
    if (result == 0) {
        result =
            writes ? safety_check(image->handle) : snapshot_select(image->handle, request->number);
        if (result != 0) {
            (void)rbd_close(image->handle);
        }
    }
    if (result == 0) {
        *ret_image = image;
    } else {
        free(image);
    }
    return result;
}

static int image_unlock(struct ceph_image *image)
{
    return TAKE(image->is_locked) ? ceph_lock_release(image->client, image->handle, image->name)
                                  : 0;
}

int ceph_image_close(struct ceph_image *image)
{
    int result = 0;

    if (image) {
        (void)image_unlock(image);
        result = rbd_close(image->handle);
        free(image);
    }
    return result;
}

/* --- reads and writes --- */

/* A request has one part for each run of the image that it touches. */
struct transfer {
    uint32_t slot;
    atomic_uint reference_count;
    atomic_int error;
    size_t used_count;
    struct iovec vectors[2 * POOL_PIECES_MAX]; /* librbd may look at them until the end */
};

static void transfer_release(struct transfer *transfer, ssize_t result)
{
    if (result < 0) {
        /* A writer that has lost its lock must not go on, any more than one that was fenced. */
        transfer->error = result == -EROFS ? ESHUTDOWN : (int)-result;
    }
    if (--transfer->reference_count == 0) {
        ceph_client_reply(
            &(struct pool_reply){.slot = transfer->slot, .error = (uint32_t)transfer->error});
        free(transfer);
    }
}

static void on_part_done(rbd_completion_t completion, void *argument)
{
    const ssize_t result = rbd_aio_get_return_value(completion);

    rbd_aio_release(completion);
    transfer_release(argument, result);
}

static int part_submit(struct ceph_image *image, struct transfer *transfer, bool is_write,
                       uint64_t offset, size_t first)
{
    const struct iovec *vectors = &transfer->vectors[first];
    const int count = (int)(transfer->used_count - first);
    rbd_completion_t completion;
    uint64_t size = 0;
    int result = rbd_get_size(image->handle, &size);

    /* An image always has whole groups, so a run lies either inside it or beyond its end. */
    if (result == 0 && offset >= size && !is_write) {
        for (int i = 0; i < count; i++) {
            memset(vectors[i].iov_base, 0, vectors[i].iov_len);
        }
        return 0;
    }
    if (result == 0 && offset >= size) {
        result = rbd_resize2(image->handle, store_image_size_for(offset), false, on_progress,
                             &(struct pool_progress){0});
    }
    result = result ?: rbd_aio_create_completion(transfer, on_part_done, &completion);
    if (result != 0) {
        return result;
    }
    transfer->reference_count++;
    result = (is_write ? rbd_aio_writev : rbd_aio_readv)(image->handle, vectors, count, offset,
                                                         completion);
    if (result != 0) {
        transfer->reference_count--;
        rbd_aio_release(completion);
    }
    return result;
}

static int parts_submit(struct ceph_image *image, struct transfer *transfer,
                        const struct pool_request *request)
{
    uint64_t offset = request->number;
    uint32_t piece = 0, done = 0; /* bytes of that piece */
    int result = 0;

    while (result == 0 && piece < request->piece_count) {
        const struct store_image_run run = store_image_run_at(request->file, offset);
        const size_t first = transfer->used_count;

        for (uint64_t left = run.size; left > 0 && piece < request->piece_count &&
                                       transfer->used_count < ARRAY_SIZE(transfer->vectors);) {
            const uint32_t size = (uint32_t)min_u64(request->pieces[piece].size - done, left);

            transfer->vectors[transfer->used_count++] =
                (struct iovec){image->client->memory + request->pieces[piece].at + done, size};
            left -= size;
            offset += size;
            done += size;
            if (done == request->pieces[piece].size) {
                piece++;
                done = 0;
            }
        }
        result = transfer->used_count == first
                     ? -EINVAL
                     : part_submit(image, transfer, request->kind == POOL_REQUEST_WRITE, run.offset,
                                   first);
    }
    return result;
}

void ceph_image_transfer(struct ceph_image *image, const struct pool_request *request)
{
    struct transfer *transfer = malloc(sizeof *transfer);

    ASSERT(transfer);
    transfer->slot = request->slot;
    transfer->used_count = 0;
    atomic_init(&transfer->reference_count, 1);
    atomic_init(&transfer->error, 0);
    /* Without this check, librbd would take the lock on its own. */
    transfer_release(transfer, request->kind == POOL_REQUEST_WRITE && !image->is_locked
                                   ? -ENOLCK
                                   : parts_submit(image, transfer, request));
}

static int range_discard(const struct ceph_image *image, const struct pool_request *request)
{
    uint64_t size = 0;
    int result = image->is_locked ? rbd_get_size(image->handle, &size) : -ENOLCK;

    for (uint64_t done = 0; result >= 0 && done < request->size;) {
        const struct store_image_run run =
            store_image_run_at(request->file, request->number + done);
        const uint64_t part = min_u64(run.size, request->size - done);

        if (part == 0 || run.offset >= size) {
            break;
        }
        result = rbd_discard(image->handle, run.offset, part);
        done += part;
    }
    return result < 0 ? result : 0;
}

/* --- what is allocated --- */

struct extent_search {
    uint64_t offset, size; /* of the first run that was found */
    uint64_t total_size;
};

static int on_extent(uint64_t offset, size_t size, int exists, void *argument)
{
    struct extent_search *search = argument;

    if (!exists) {
        return 0;
    }
    if (search->size == 0) {
        search->offset = offset;
    }
    if (offset == search->offset + search->size) {
        search->size += size;
    }
    search->total_size += size;
    return 0;
}

/* Whole objects are looked up in the object map, at the price of some zeroes. */
static int extents_search(const struct ceph_image *image, struct store_image_run run,
                          struct extent_search *search)
{
    return rbd_diff_iterate2(image->handle, NULL, run.offset, run.size, 1, 1, on_extent, search);
}

static int data_find(const struct ceph_image *image, const struct pool_request *request,
                     struct pool_reply *reply)
{
    uint64_t offset = request->number, size = 0;
    int result = rbd_get_size(image->handle, &size);

    reply->values[0] = offset;
    while (result == 0) {
        const struct store_image_run run = store_image_run_at(request->file, offset);
        struct extent_search search = {0};

        if (run.size == 0 || run.offset >= size) {
            break;
        }
        result = extents_search(image, run, &search);
        if (search.size > 0) {
            const uint64_t start = max_u64(search.offset, run.offset);

            reply->values[0] = offset + (start - run.offset);
            reply->values[1] = min_u64(search.offset + search.size, run.offset + run.size) - start;
            break;
        }
        offset += run.size;
    }
    return result;
}

static int image_measure(const struct ceph_image *image, struct pool_reply *reply)
{
    struct store_image_run whole = {0};
    struct extent_search search = {0};
    struct timespec created = {0};
    int result = rbd_get_size(image->handle, &whole.size);

    result = result ?: extents_search(image, whole, &search);
    result = result ?: rbd_get_create_timestamp(image->handle, &created);
    reply->values[0] = search.total_size;
    reply->values[1] = (uint64_t)created.tv_sec;
    return result;
}

/* --- snapshots --- */

/* An operator's own snapshots have other names, and are left out. */
static int snapshots_list(const struct ceph_image *image, struct pool_reply *reply)
{
    rbd_snap_info_t snapshots[POOL_SNAPSHOT_COUNT_MAX + 1];
    uint64_t *numbers = call_data(image);
    const int count = rbd_snap_list(image->handle, snapshots, &(int){ARRAY_SIZE(snapshots)});

    for (int i = 0; i < count; i++) {
        const uint64_t number = strtoull(snapshots[i].name, NULL, 10);

        if (number != 0 && strcmp(snapshots[i].name, snapshot_name(number).text) == 0) {
            numbers[reply->values[0]++] = number;
        }
    }
    if (count < 0) {
        return count;
    }
    rbd_snap_list_end(snapshots);
    return 0;
}

/* In a full pool, librbd cannot write the snapshot's object map, and still reports success. */
static int snapshot_create(const struct ceph_image *image, const char *name)
{
    rbd_image_t snapshot;
    /* The engine has stopped writing, so no other client has to be asked to do so. */
    int result = rbd_snap_create2(image->handle, name, RBD_SNAP_CREATE_SKIP_QUIESCE, on_progress,
                                  &(struct pool_progress){0});

    if (result != 0) {
        return result;
    }
    result = rbd_open_read_only(image->client->pool, image->name, &snapshot, name);
    if (result == 0) {
        return rbd_close(snapshot);
    }
    (void)rbd_snap_remove(image->handle, name);
    return result == -ENOENT ? -ENOSPC : result;
}

static int image_copy_to(const struct ceph_image *image, const char *name)
{
    rbd_image_options_t options = ceph_client_image_options();
    const int result = rbd_copy3(image->handle, image->client->pool, name, options);

    rbd_image_options_destroy(options);
    return result;
}

int ceph_image_do(struct ceph_image *image, const struct pool_request *request,
                  struct pool_reply *reply)
{
    const struct pool_name snapshot = snapshot_name(request->number);
    int result;

    switch (request->kind) {
    case POOL_REQUEST_DISCARD:
        return range_discard(image, request);
    case POOL_REQUEST_FIND:
        return data_find(image, request, reply);
    case POOL_REQUEST_LOCK:
        result = ceph_lock_take(image->client, image->handle, image->name,
                                (enum pool_lock)min_u64(request->number, POOL_LOCK_FENCE));
        image->is_locked = result == 0;
        return result;
    case POOL_REQUEST_UNLOCK:
        return image_unlock(image);
    case POOL_REQUEST_SNAPSHOT:
        return image->is_locked ? snapshot_create(image, snapshot.text) : -ENOLCK;
    case POOL_REQUEST_MEASURE:
        return image_measure(image, reply);
    case POOL_REQUEST_SNAPSHOTS:
        return snapshots_list(image, reply);
    case POOL_REQUEST_FORGET:
        return rbd_snap_remove(image->handle, snapshot.text);
    case POOL_REQUEST_ROLL_BACK:
        return rbd_snap_rollback_with_progress(image->handle, snapshot.text, on_progress,
                                               call_data(image));
    case POOL_REQUEST_COPY:
        return image_copy_to(image, request->name);
    default: /* a request about the pool, or of a later release */
        return -EOPNOTSUPP;
    }
}
