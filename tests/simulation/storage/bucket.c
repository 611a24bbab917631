/* The image store, tccp-fetch, which uploads exports and backups to it, and the packer of backups.
 * An object is the stamp of the files that were uploaded. */
#include "lib/base/descriptor.h"
#include "nodeagent/image/disk_packer.h"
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
    uint64_t size, lost_ms; /* The latter is 0 while the object is there. */
    bool is_part;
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

void bucket_lose_parts(void)
{
    for (struct object *object = bucket.objects; object; object = object->next) {
        if (object->is_part && object->lost_ms == 0 && chance(50)) {
            trace("the bucket loses %s", object->name);
            object->lost_ms = now_ms();
        }
    }
}

static bool is_within(const struct object *object, const char *name)
{
    const size_t length = strlen(name);

    return strncmp(object->name, name, length) == 0 &&
           (object->name[length] == '\0' || object->name[length] == '/');
}

bool bucket_had_lost(const char *directory, uint64_t before_ms)
{
    for (const struct object *object = bucket.objects; object; object = object->next) {
        if (is_within(object, directory) && object->lost_ms != 0 && object->lost_ms < before_ms) {
            return true;
        }
    }
    return false;
}

static uint64_t size_of(const char *name)
{
    uint64_t size = 0;

    for (const struct object *object = bucket.objects; object; object = object->next) {
        size += is_within(object, name) && object->lost_ms == 0 ? object->size : 0;
    }
    return size;
}

/* Removes an object, or a directory with all that it holds. */
static void objects_remove(const char *name)
{
    for (struct object **link = &bucket.objects; *link;) {
        if (is_within(*link, name)) {
            *link = (*link)->next;
        } else {
            link = &(*link)->next;
        }
    }
}

static struct object *object_put(const char *name, struct stamp stamp, uint64_t size)
{
    struct object *object = scheduler_allocate(sizeof *object);

    objects_remove(name);
    *object = (struct object){.next = bucket.objects, .stamp = stamp, .size = size};
    (void)snprintf(object->name, sizeof object->name, "%s", name);
    return bucket.objects = object;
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
    (void)object_put(call->name, stamp, 1);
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
        if (expected.is_directory ? size_of(path) != expected.size
                                  : strstr(path, "/manifest") && !bucket_find(path)) {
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
    const int file = call->input_count > 0 ? call->input_fds[call->input_count - 1] : -1;
    struct stamp stamp;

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
        (void)object_put(call->name, (struct stamp){0}, (uint64_t)lseek(file, 0, SEEK_END));
    } else if (has_mode(call, "--parts") && pread(file, &stamp, sizeof stamp, 0) > 0) {
        object_put(call->name, stamp, 1)->is_part = true;
    } else if (has_mode(call, "--unexport") || has_mode(call, "--remove-backup")) {
        objects_remove(call->name);
    } else if (has_mode(call, "--check")) {
        return objects_check(call, ret_refusal);
    } else {
        violation("tccp-fetch is run with %s", call->mode);
    }
    return STATUS_OK;
}

/* The uploader gets the stamp in the place of the parts. */
REPLACE(disk_packer_run);
enum status replaced_disk_packer_run(struct packer_job *packing, struct pack_result *ret_result,
                                     struct refusal *ret_refusal)
{
    OWN(disk_handle) struct disk_handle files = {0};
    struct stamp stamp;

    TRY(disk_driver(&packing->place)
            ->open_read_only(&packing->place, packing->number, &files, ret_refusal));
    if (chance(5) || !stamp_read(&files, &stamp) ||
        stamp_judge(stamp, &packing->order.state) != REFUSAL_NONE) {
        tally(TALLY_DAMAGED_DISK);
        return refuse(ret_refusal, REFUSAL_DISK_CHANGED, "a block is damaged");
    }
    *ret_result = (struct pack_result){
        .next_since = stamp_state(stamp, true).sequence, .stored_size = 1, .part_count = 1};
    return packing->upload(
        packing->interest.argument, -1,
        fd_of_view("stamp", (struct view){(const uint8_t *)&stamp, sizeof stamp}), ret_refusal);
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
