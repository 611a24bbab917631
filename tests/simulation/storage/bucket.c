/* The image store, and tccp-fetch, which uploads exports and backups to it. An object is the stamp
 * of the files that were uploaded. */
#include "nodeagent/image/fetch_call.h"
#include "nodeagent/image/image_source.h"
#include "tcd/reconcile/image/store_logins.h"
#include "tests/simulation/storage/world.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

struct object {
    struct object *next;
    char name[2 * sizeof(struct object_path)];
    struct stamp stamp;
};

static struct bucket {
    struct object *objects;
    uint64_t down_until_ms;
} bucket;

void bucket_begin(void)
{
    bucket = (struct bucket){0};
}

void bucket_set_outage(uint64_t outage_ms)
{
    bucket.down_until_ms = now_ms() + outage_ms;
}

const struct stamp *bucket_find(const char *name)
{
    for (const struct object *object = bucket.objects; object; object = object->next) {
        if (strcmp(object->name, name) == 0) {
            return &object->stamp;
        }
    }
    return NULL;
}

static void object_put(const char *name, struct stamp stamp)
{
    struct object *object = scheduler_allocate(sizeof *object);

    *object = (struct object){.next = bucket.objects, .stamp = stamp};
    (void)snprintf(object->name, sizeof object->name, "%s", name);
    bucket.objects = object;
}

/* Removes an object, or a directory with all that it holds. */
static void objects_remove(const char *name)
{
    const size_t length = strlen(name);

    for (struct object **link = &bucket.objects; *link;) {
        const char *other = (*link)->name;

        if (strncmp(other, name, length) == 0 && (other[length] == '\0' || other[length] == '/')) {
            *link = (*link)->next;
        } else {
            link = &(*link)->next;
        }
    }
}

static bool has_mode(const struct fetcher_call *call, const char *mode)
{
    return view_begins_with(view_string(call->mode), mode);
}

/* The snapshot's files follow the store, and for a backup also its CA. */
static enum status snapshot_upload(const struct fetcher_call *call, struct refusal *ret_refusal)
{
    const struct disk_handle files =
        disk_handle_received(call->input_fds + 1 + has_mode(call, "--changes"));
    struct fetch_backup result = {.progress = {1, 1}, .part_count = 1};
    struct stamp stamp;

    if (!stamp_read(&files, &stamp)) {
        return refuse(ret_refusal, REFUSAL_DISK_CHANGED, "its files do not belong together");
    }
    object_put(call->name, stamp);
    result.next_since = result.sequence = stamp_state(stamp, true).sequence;
    return pwrite(call->output_fd, &result, sizeof result, 0) > 0 ? STATUS_OK : STATUS_IO;
}

static enum status fetch_fail(const struct fetcher_call *call, enum fetch_exit exit_status,
                              struct refusal *ret_refusal)
{
    if (call->ret_exit_status) {
        *call->ret_exit_status = (int)exit_status;
    }
    return refuse(ret_refusal, REFUSAL_IMAGE_SOURCE, "tccp-fetch has failed");
}

/* The files of the VM's image count as uploaded. */
static enum status objects_check(const struct fetcher_call *call, struct refusal *ret_refusal)
{
    struct fetch_backup result = {.found_count = 0};
    struct fetch_expected expected;

    for (; pread(call->input_fds[call->input_count - 1], &expected, sizeof expected,
                 (off_t)(result.found_count * sizeof expected)) > 0;
         result.found_count++) {
        char path[2 * sizeof(struct object_path)];

        (void)snprintf(path, sizeof path, "%s/%s", call->name, expected.name);
        if (strstr(path, "/manifest") && !bucket_find(path)) {
            return pwrite(call->output_fd, &result, sizeof result, 0) > 0
                       ? fetch_fail(call, FETCH_OTHER_SIZE, ret_refusal)
                       : STATUS_IO;
        }
    }
    return STATUS_OK;
}

REPLACE(image_source_call);
enum status replaced_image_source_call(UNUSED const struct download_settings *settings,
                                       const struct fetcher_call *call, struct refusal *ret_refusal)
{
    thread_pause(draw_delay());
    if (!call->interest->lasts(call->interest->argument)) {
        return STATUS_CLOSED;
    }
    if (now_ms() < bucket.down_until_ms) {
        return fetch_fail(call, FETCH_UNAVAILABLE, ret_refusal);
    }
    if (has_mode(call, "--export") || has_mode(call, "--changes")) {
        return snapshot_upload(call, ret_refusal);
    }
    if (has_mode(call, "--put")) {
        object_put(call->name, (struct stamp){0});
    } else if (has_mode(call, "--unexport") || has_mode(call, "--remove-backup")) {
        objects_remove(call->name);
    } else if (has_mode(call, "--check")) {
        return objects_check(call, ret_refusal);
    } else {
        violation("tccp-fetch is run with %s", call->mode);
    }
    return STATUS_OK;
}

REPLACE(store_logins_of_nodes);
enum status replaced_store_logins_of_nodes(UNUSED const struct store_logins *logins,
                                           struct image_store *ret_store,
                                           UNUSED struct refusal *ret_refusal)
{
    *ret_store = (struct image_store){.url = "https://store.invalid", .login = "user:secret"};
    return STATUS_OK;
}

REPLACE(store_logins_of_customer);
enum status replaced_store_logins_of_customer(const struct store_logins *logins,
                                              UNUSED const struct digest *key_id,
                                              struct image_store *ret_store,
                                              struct refusal *ret_refusal)
{
    return replaced_store_logins_of_nodes(logins, ret_store, ret_refusal);
}
