#include "lib/objects/objects.h"

#include "lib/objects/exchange.h"
#include "lib/objects/s3.h"
#include "lib/objects/webdav.h"

#include <curl/curl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { LIST_STEP_COUNT = 256 };

static bool is_s3(const struct objects *objects)
{
    return objects->config.store->region[0] != '\0';
}

enum status objects_open(const struct objects_config *config, struct objects **ret_objects)
{
    struct objects *objects = malloc(sizeof *objects);
    CURL *curl = objects ? curl_easy_init() : NULL;

    if (!curl) {
        free(objects);
        return STATUS_NO_MEMORY;
    }
    *objects = (struct objects){.config = *config, .curl = curl};
    *ret_objects = objects;
    return STATUS_OK;
}

void objects_close(struct objects *objects)
{
    if (objects) {
        curl_easy_cleanup(objects->curl);
        free(objects);
    }
}

static enum status memory_read(void *argument, uint64_t offset, uint8_t *ret_data, size_t size)
{
    const struct view *view = argument;

    if (size > 0) {
        memcpy(ret_data, view->data + offset, size);
    }
    return STATUS_OK;
}

struct object_source object_source_of_view(struct view *view)
{
    return (struct object_source){view->size, memory_read, view};
}

enum status objects_size(struct objects *objects, const char *path, uint64_t *ret_size,
                         struct refusal *ret_refusal)
{
    OWN(http_exchange) struct http_exchange head = {.method = "HEAD", .path = path};

    TRY(exchange_run(objects, &head, ret_refusal));
    *ret_size = head.length;
    return head.code == EXCHANGE_OK ? STATUS_OK : STATUS_NOT_FOUND;
}

enum status objects_put(struct objects *objects, const char *path,
                        const struct object_source *source, bool *ret_was_sent,
                        struct refusal *ret_refusal)
{
    uint64_t size = 0;
    const enum status status = objects_size(objects, path, &size, ret_refusal);

    if (status != STATUS_OK && status != STATUS_NOT_FOUND) {
        return status;
    }
    *ret_was_sent = objects->config.replaces || status != STATUS_OK || size != source->size;
    if (!*ret_was_sent) {
        return STATUS_OK;
    }
    return (is_s3(objects) ? s3_put : webdav_put)(objects, path, source, ret_refusal);
}

/* S3 answers 403 for a missing object to those who may not list it, so ask with the login. */
static bool listing_lacks(struct objects *objects, const char *path)
{
    const char *slash = strrchr(path, '/');
    OWN(object_list) struct object_list list = {0};
    struct object_path directory;
    struct refusal refusal;

    if (!slash) {
        return false;
    }
    (void)snprintf(directory.text, sizeof directory.text, "%.*s", (int)(slash - path), path);
    if (objects_list(objects, directory.text, &list, &refusal) != STATUS_OK) {
        return false;
    }
    for (size_t i = 0; i < list.count; i++) {
        if (strcmp(list.entries[i].name, slash + 1) == 0) {
            return false;
        }
    }
    return true;
}

enum status objects_get(struct objects *objects, const char *path, const struct object_sink *sink,
                        struct refusal *ret_refusal)
{
    OWN(http_exchange)
    struct http_exchange get = {.method = "GET", .path = path, .is_anonymous = true, .sink = sink};

    TRY(exchange_run(objects, &get, ret_refusal));
    /* The login comes second, because in a public store it may be limited to its own directory. */
    if (objects->last_failure == OBJECTS_DENIED && *objects->config.store->login) {
        get.is_anonymous = false;
        TRY(exchange_run(objects, &get, ret_refusal));
    }
    if (get.code == EXCHANGE_NOT_FOUND ||
        (get.code == EXCHANGE_FORBIDDEN && listing_lacks(objects, path))) {
        return STATUS_NOT_FOUND;
    }
    return exchange_check(&get, ret_refusal);
}

enum status objects_get_rest(struct objects *objects, const char *path, uint64_t offset,
                             const struct object_sink *sink, struct refusal *ret_refusal)
{
    OWN(http_exchange)
    struct http_exchange get = {.method = "GET", .path = path, .sink = sink, .present = offset};

    return exchange_demand(objects, &get, ret_refusal);
}

enum objects_failure objects_last_failure(const struct objects *objects)
{
    return objects->last_failure;
}

enum status objects_check_public(struct objects *objects, const char *path,
                                 struct refusal *ret_refusal)
{
    OWN(http_exchange)
    struct http_exchange head = {.method = "HEAD", .path = path, .is_anonymous = true};

    return exchange_demand(objects, &head, ret_refusal);
}

enum status objects_remove(struct objects *objects, const char *path, struct refusal *ret_refusal)
{
    if (is_s3(objects)) {
        TRY(s3_abort_uploads(objects, path, ret_refusal));
    }
    return exchange_delete(objects, path, NULL, ret_refusal);
}

enum status objects_remove_directory(struct objects *objects, const char *path,
                                     struct refusal *ret_refusal)
{
    char directory[EXCHANGE_PATH_SIZE];

    (void)snprintf(directory, sizeof directory, "%s/", path);
    return is_s3(objects) ? s3_remove_directory(objects, directory, ret_refusal)
                          : exchange_delete(objects, directory, NULL, ret_refusal);
}

/* --- listings --- */

void object_list_free(struct object_list *list)
{
    free(list->entries);
    *list = (struct object_list){0};
}

enum status object_list_add(struct object_list *list, const char *path, uint64_t size,
                            bool is_directory, struct refusal *ret_refusal)
{
    static const char allowed[] =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._";
    size_t end = strlen(path), start;
    struct object_entry *entry;

    end -= end > 0 && path[end - 1] == '/';
    for (start = end; start > 0 && path[start - 1] != '/'; start--) {
    }
    if (start == end || end - start >= OBJECT_NAME_SIZE || path[start] == '.' ||
        strspn(path + start, allowed) != end - start) {
        return STATUS_OK;
    }
    if (list->count == OBJECT_LIST_COUNT_MAX) {
        return refuse(ret_refusal, REFUSAL_IMAGE_STORE, "it lists more than %d entries",
                      OBJECT_LIST_COUNT_MAX);
    }
    if (list->count % LIST_STEP_COUNT == 0) {
        entry = reallocarray(list->entries, list->count + LIST_STEP_COUNT, sizeof *entry);
        if (!entry) {
            return STATUS_NO_MEMORY;
        }
        list->entries = entry;
    }
    entry = &list->entries[list->count++];
    *entry = (struct object_entry){.size = size, .is_directory = is_directory};
    memcpy(entry->name, path + start, end - start);
    return STATUS_OK;
}

enum status objects_list(struct objects *objects, const char *path, struct object_list *list,
                         struct refusal *ret_refusal)
{
    char directory[EXCHANGE_PATH_SIZE];

    (void)snprintf(directory, sizeof directory, "%s%s", path, *path ? "/" : "");
    return (is_s3(objects) ? s3_list : webdav_list)(objects, directory, list, ret_refusal);
}
