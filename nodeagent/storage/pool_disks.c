#include "nodeagent/storage/pool_disks.h"

#include "lib/base/log.h"
#include "nodeagent/storage/pool_copies.h"
#include "nodeagent/storage/pool_images.h"
#include "nodeagent/storage/pool_import.h"

#include <errno.h>
#include <poll.h>

/* Ceph notices after 30 s that a client has died. */
enum { LOCK_ATTEMPT_COUNT = 45, LOCK_RETRY_MS = 1000 };
enum { EMPTYING_PATIENCE_MS = 3600 * 1000 };

static const char disk_words[] = "the disk's image";
static const char snapshot_words[] = "the snapshot";
static const char *const record_suffixes[DISK_RECORD_COUNT] = {
    [DISK_RECORD_LABEL] = POOL_LABEL_SUFFIX, [DISK_RECORD_KEYS] = POOL_KEYS_SUFFIX};

static struct pool_image image_of(const struct disk_place *place)
{
    ASSERT(!place->is_incoming);
    return (struct pool_image){.disk = place->disk, .area = COPY_AREA_LIVE};
}

/* STATUS_FULL would not tell the owner which storage is full. */
static enum status outcome_naming_full(int error, const char *what, struct refusal *ret_refusal)
{
    if (pool_error_is_full(error)) {
        return refuse(ret_refusal, REFUSAL_STORAGE_UNAVAILABLE, "the Ceph pool is full");
    }
    return pool_outcome(error, what, ret_refusal);
}

static int disk_open(struct pool_session *session, const struct disk_place *place,
                     enum pool_request_kind kind, uint64_t snapshot)
{
    const struct pool_image image = image_of(place);

    return pool_image_open(session, kind, &image, snapshot);
}

static int numbered_call(struct pool_session *session, enum pool_request_kind kind, uint64_t number)
{
    return pool_session_call(session, (struct pool_call){.kind = kind, .number = number});
}

/* From now on the image may hold data that no local copy has. */
static int import_forget(struct pool_session *session, const struct pool_image *image)
{
    const struct pool_name name = pool_image_name(image, POOL_IMPORT_SUFFIX);
    const int error = pool_session_call(
        session, (struct pool_call){.kind = POOL_REQUEST_DELETE, .name = name.text});

    return error == ENOENT ? 0 : error;
}

static int session_pass(struct pool_session *session, struct disk_handle *ret_handle)
{
    const int error = pool_session_pass(session, ret_handle->fds);

    ret_handle->kind = error == 0 ? DISK_HANDLE_LINK : DISK_HANDLE_CLOSED;
    return error;
}

static enum status pool_disk_open(const struct disk_place *place, uint64_t number,
                                  enum disk_opening opening, struct disk_handle *ret_handle,
                                  struct refusal *ret_refusal)
{
    OWN(pool_session) struct pool_session *session = NULL;
    const struct pool_image image = image_of(place);
    const struct pool_name name = pool_image_name(&image, "");
    int error = 0;

    if (number != 0) {
        return STATUS_UNSUPPORTED; /* An RBD snapshot cannot be written. */
    }
    TRY(pool_session_begin(place->storage->state, &session, ret_refusal));
    if (opening != DISK_FILES_EXISTING) {
        error = pool_session_call(
            session, (struct pool_call){.kind = POOL_REQUEST_CREATE, .name = name.text});
        error = error == EEXIST && opening == DISK_FILES_ANY ? 0 : error;
    }
    error = error ?: import_forget(session, &image);
    error = error ?: disk_open(session, place, POOL_REQUEST_OPEN, 0);
    error = error ?: session_pass(session, ret_handle);
    return outcome_naming_full(error, disk_words, ret_refusal);
}

static enum status pool_disk_open_read_only(const struct disk_place *place, uint64_t number,
                                            struct disk_handle *ret_handle,
                                            struct refusal *ret_refusal)
{
    OWN(pool_session) struct pool_session *session = NULL;
    int error;

    TRY(pool_session_begin(place->storage->state, &session, ret_refusal));
    error = disk_open(session, place, POOL_REQUEST_INSPECT, number);
    return pool_outcome(error ?: session_pass(session, ret_handle), snapshot_words, ret_refusal);
}

/* --- snapshots --- */

static enum status pool_disk_snapshot(const struct disk_place *place, uint64_t number,
                                      UNUSED struct disk_copying *copying,
                                      struct refusal *ret_refusal)
{
    OWN(pool_session) struct pool_session *session = NULL;
    int error;

    TRY(pool_session_begin(place->storage->state, &session, ret_refusal));
    error = disk_open(session, place, POOL_REQUEST_INSPECT, number);
    if (error == ENOENT) {
        error = disk_open(session, place, POOL_REQUEST_OPEN, 0);
        error = error ?: pool_image_lock(session);
        error = error ?: numbered_call(session, POOL_REQUEST_SNAPSHOT, number);
    }
    return error == EBUSY ? STATUS_BUSY : outcome_naming_full(error, disk_words, ret_refusal);
}

/* Ceph does not say how much a pool still takes, only whether it takes anything. */
static enum status pool_disk_check_space(const struct disk_place *place,
                                         UNUSED const struct disk_handle *snapshot,
                                         struct refusal *ret_refusal)
{
    OWN(pool_session) struct pool_session *session = NULL;

    TRY(pool_session_begin(place->storage->state, &session, ret_refusal));
    return outcome_naming_full(pool_space_probe(session), snapshot_words, ret_refusal);
}

struct restore_watch {
    const struct pool_session *session;
    struct disk_copying *copying;
    uint64_t size; /* of the snapshot's data; 0 until the rollback begins */
};

/* The progress counts objects, most of which are holes. It is shown as a share of the data. */
static bool restore_lasts(void *argument)
{
    const struct restore_watch *watch = argument;
    struct pool_progress progress;

    pool_session_copy(watch->session, 0, &progress, sizeof progress);
    if (watch->size > 0 && progress.done < progress.total) {
        atomic_store(&watch->copying->size, watch->size);
        atomic_store(&watch->copying->copied_size, watch->size / progress.total * progress.done);
    }
    return !atomic_load(watch->copying->is_cancelled);
}

static int lock_await(struct pool_session *session, const struct disk_copying *copying)
{
    int error = pool_image_lock(session);

    for (unsigned i = 0;
         error == EBUSY && i < LOCK_ATTEMPT_COUNT && !atomic_load(copying->is_cancelled); i++) {
        (void)poll(NULL, 0, LOCK_RETRY_MS);
        error = pool_image_lock(session);
    }
    return error;
}

/* The coordinator names the snapshot until the disk has opened, so an interrupted rollback is
 * repeated. */
static enum status pool_disk_restore(const struct disk_place *place, uint64_t number,
                                     struct disk_copying *copying, struct refusal *ret_refusal)
{
    static const struct pool_progress none = {0};
    struct restore_watch watch = {.copying = copying};
    OWN(pool_session) struct pool_session *session = NULL;
    uint64_t size;
    int error;

    TRY(pool_session_begin(place->storage->state, &session, ret_refusal));
    watch.session = session;
    pool_session_set_interest(session, restore_lasts, &watch);
    error = disk_open(session, place, POOL_REQUEST_INSPECT, number);
    error = error ?: numbered_call(session, POOL_REQUEST_MEASURE, 0);
    size = pool_session_value(session, 0);
    error = error ?: disk_open(session, place, POOL_REQUEST_OPEN, 0);
    error = error ?: lock_await(session, copying);
    /* The last attempt to lock may succeed after the owner has cancelled the restore. */
    error = atomic_load(copying->is_cancelled) ? ECANCELED : error;
    watch.size = size;
    error = error
                ?: pool_session_call(
                       session, (struct pool_call){.kind = POOL_REQUEST_ROLL_BACK,
                                                   .number = number,
                                                   .data = {(const uint8_t *)&none, sizeof none}});
    return atomic_load(copying->is_cancelled)
               ? STATUS_CLOSED
               : outcome_naming_full(error, snapshot_words, ret_refusal);
}

struct image_sink {
    struct pool_link *link;
    struct refusal *refusal;
};

static enum status image_write(void *argument, enum store_file file, uint64_t offset,
                               struct view data)
{
    const struct image_sink *sink = argument;

    return outcome_naming_full(pool_link_write(sink->link, file, offset, data), disk_words,
                               sink->refusal);
}

static enum status pool_disk_rewrite(const struct disk_place *place, storage_fill fill,
                                     void *argument, struct disk_copying *copying,
                                     struct refusal *ret_refusal)
{
    struct restore_watch watch = {.copying = copying};
    OWN(pool_session) struct pool_session *session = NULL;
    const struct pool_image image = image_of(place);
    struct image_sink sink = {.refusal = ret_refusal};

    TRY(pool_session_begin(place->storage->state, &session, ret_refusal));
    watch.session = session;
    sink.link = pool_session_link(session);
    pool_session_set_interest(session, restore_lasts, &watch);
    TRY(outcome_naming_full(import_forget(session, &image), disk_words, ret_refusal));
    TRY(pool_outcome(disk_open(session, place, POOL_REQUEST_OPEN, 0), disk_words, ret_refusal));
    TRY(pool_outcome(lock_await(session, copying), disk_words, ret_refusal));
    if (atomic_load(copying->is_cancelled)) {
        return STATUS_CLOSED;
    }
    for (uint32_t file = 0; file < STORE_FILE_COUNT; file++) {
        struct pool_request request = {
            .kind = POOL_REQUEST_DISCARD, .file = file, .size = 2 * STORE_SIZE_MAX};

        TRY(outcome_naming_full(
            pool_link_call(sink.link, &request, (struct view){0}, EMPTYING_PATIENCE_MS, NULL),
            disk_words, ret_refusal));
    }
    return fill(argument, &(struct copy_sink){.argument = &sink, .write = image_write});
}

/* If a VM has the disk, librbd passes the removal on to that VM's tccp-rbd. */
static enum status pool_disk_remove_snapshots(const struct disk_place *place, uint64_t bound,
                                              const struct disk_order *kept,
                                              struct refusal *ret_refusal)
{
    OWN(pool_session) struct pool_session *session = NULL;
    struct pool_snapshots snapshots = {.count = 0};
    bool is_open = false;
    int error;

    TRY(pool_session_begin(place->storage->state, &session, ret_refusal));
    error = disk_open(session, place, POOL_REQUEST_INSPECT, 0);
    error = error ?: pool_image_snapshots(session, &snapshots);
    for (unsigned i = 0; i < snapshots.count && error == 0; i++) {
        const uint64_t number = snapshots.numbers[i];

        if (number < bound && !disk_order_has_snapshot(kept, number)) {
            error = is_open ? 0 : disk_open(session, place, POOL_REQUEST_OPEN, 0);
            is_open = true;
            error = error ?: numbered_call(session, POOL_REQUEST_FORGET, number);
            error = error == ENOENT ? 0 : error;
        }
    }
    return pool_outcome(error == ENOENT ? 0 : error, snapshot_words, ret_refusal);
}

/* --- the end of a disk --- */

static enum status pool_disk_survey(const struct disk_place *place,
                                    struct stored_survey *ret_survey, struct refusal *ret_refusal)
{
    OWN(pool_session) struct pool_session *session = NULL;
    const struct pool_image image = image_of(place);
    struct pool_snapshots snapshots = {.count = 0};
    struct pool_object keys = {.changed_s = 0};
    int error;

    *ret_survey = (struct stored_survey){.has_data = false};
    TRY(pool_session_begin(place->storage->state, &session, ret_refusal));
    error = disk_open(session, place, POOL_REQUEST_INSPECT, 0);
    ret_survey->exists = error == 0;
    error = error ?: pool_image_snapshots(session, &snapshots);
    error = error ?: numbered_call(session, POOL_REQUEST_MEASURE, 0);
    ret_survey->has_data = error == 0 && (snapshots.count > 0 || pool_session_value(session, 0));
    for (unsigned i = 0; i < snapshots.count; i++) {
        stored_survey_add(ret_survey, snapshots.numbers[i]);
    }
    error = error ?: pool_object_get(session, &image, POOL_KEYS_SUFFIX, DISK_KEYS_SIZE_MAX, &keys);
    stored_survey_add_keys(ret_survey, bytes_view(&keys.content));
    bytes_free(&keys.content);
    return pool_outcome(error == ENOENT ? 0 : error, disk_words, ret_refusal);
}

static enum status pool_disk_erase(const struct disk_place *place, struct refusal *ret_refusal)
{
    OWN(pool_session) struct pool_session *session = NULL;
    const struct pool_image image = image_of(place);

    TRY(pool_session_begin(place->storage->state, &session, ret_refusal));
    return pool_outcome(pool_image_erase(session, &image), disk_words, ret_refusal);
}

static enum status keep_in(const struct disk_place *place, enum copy_area area, uint64_t snapshot,
                           struct refusal *ret_refusal)
{
    OWN(pool_session) struct pool_session *session = NULL;
    const struct pool_image image = image_of(place);

    TRY(pool_session_begin(place->storage->state, &session, ret_refusal));
    return pool_outcome(pool_image_keep(session, &image, area, snapshot), disk_words, ret_refusal);
}

static enum status pool_disk_keep(const struct disk_place *place, enum kept_reason reason,
                                  struct refusal *ret_refusal)
{
    return keep_in(place, reason == KEPT_DELETED ? COPY_AREA_DELETED : COPY_AREA_SET_ASIDE, 0,
                   ret_refusal);
}

static enum status pool_disk_keep_snapshot(const struct disk_place *place, uint64_t number,
                                           struct refusal *ret_refusal)
{
    return keep_in(place, COPY_AREA_SET_ASIDE, number, ret_refusal);
}

/* --- records --- */

static enum status pool_disk_write_record(const struct disk_place *place, enum disk_record record,
                                          struct view content)
{
    const char *suffix = record_suffixes[record];
    OWN(pool_session) struct pool_session *session = NULL;
    const struct pool_image image = image_of(place);
    const struct pool_name name = pool_image_name(&image, suffix);
    int error;

    if (pool_session_begin(place->storage->state, &session, NULL) != STATUS_OK) {
        return STATUS_IO;
    }
    error = disk_open(session, place, POOL_REQUEST_INSPECT, 0);
    error = error ?: pool_object_put(session, &image, suffix, content);
    /* Another thread or node may have erased the disk meanwhile. */
    if (error == 0 && (error = disk_open(session, place, POOL_REQUEST_INSPECT, 0)) == ENOENT) {
        (void)pool_session_call(session,
                                (struct pool_call){.kind = POOL_REQUEST_DELETE, .name = name.text});
    }
    return error == 0 ? STATUS_OK : error == ENOENT ? STATUS_NOT_FOUND : STATUS_IO;
}

static enum status pool_disk_read_record(const struct disk_place *place, enum disk_record record,
                                         struct bytes *ret_content, struct refusal *ret_refusal)
{
    OWN(pool_session) struct pool_session *session = NULL;
    const struct pool_image image = image_of(place);
    struct pool_object object;
    int error;

    TRY(pool_session_begin(place->storage->state, &session, ret_refusal));
    error =
        pool_object_get(session, &image, record_suffixes[record], DISK_RECORD_SIZE_MAX, &object);
    *ret_content = object.content;
    return pool_outcome(error == ENOENT ? 0 : error, disk_words, ret_refusal);
}

/* --- the pool itself --- */

static enum status pool_check(const struct storage *storage, UNUSED const struct known_file *known,
                              UNUSED size_t known_count, struct directory_space *ret_space,
                              struct refusal *ret_refusal)
{
    return ceph_pool_check(storage->state, ret_space, ret_refusal);
}

static void pool_log_check(const struct storage *storage, UNUSED enum storage_role role,
                           const char *event, const char *problem)
{
    if (problem) {
        log_event(LOG_WARNING, event, "key=ceph-pool pool=%s detail=\"%s\"", storage->name,
                  problem);
    } else {
        log_event(LOG_NOTICE, event, "key=ceph-pool pool=%s", storage->name);
    }
}

static const struct storage_driver pool_driver = {
    .cuts_snapshots = true,
    .open = pool_disk_open,
    .open_read_only = pool_disk_open_read_only,
    .snapshot = pool_disk_snapshot,
    .check_space = pool_disk_check_space,
    .restore = pool_disk_restore,
    .rewrite = pool_disk_rewrite,
    .write_record = pool_disk_write_record,
    .read_record = pool_disk_read_record,
    .import = pool_import,
    .survey = pool_disk_survey,
    .remove_snapshots = pool_disk_remove_snapshots,
    .erase = pool_disk_erase,
    .keep = pool_disk_keep,
    .keep_snapshot = pool_disk_keep_snapshot,
    .list = pool_copies_list,
    .read_copy = pool_copies_read,
    .discard_copy = pool_copies_discard,
    .find_labels = pool_copies_find_labels,
    .sweep = pool_copies_sweep,
    .check = pool_check,
    .log_check = pool_log_check,
};

struct storage storage_of_pool(struct ceph_pool *pool)
{
    return (struct storage){.driver = &pool_driver, .name = ceph_pool_name(pool), .state = pool};
}
