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

struct entry_search {
    const char *name;
    uint64_t size;
    bool is_found;
};

static enum status entry_compare(void *argument, const struct object_entry *entry)
{
    struct entry_search *search = argument;

    if (!entry->is_directory && strcmp(entry->name, search->name) == 0) {
        search->size = entry->size;
        search->is_found = true;
    }
    return STATUS_OK;
}

/* S3 may answer 403 for a missing object as well as for a bad login. A listing tells them apart. */
static enum status listing_find(struct objects *objects, const char *path, uint64_t *ret_size,
                                struct refusal *ret_refusal)
{
    const char *slash = strrchr(path, '/');
    struct entry_search search = {.name = slash ? slash + 1 : path};
    struct object_list list = {.visit = entry_compare, .argument = &search};
    struct object_path directory;

    (void)snprintf(directory.text, sizeof directory.text, "%.*s", slash ? (int)(slash - path) : 0,
                   path);
    TRY(objects_list(objects, directory.text, &list, ret_refusal));
    *ret_size = search.size;
    return search.is_found ? STATUS_OK : STATUS_NOT_FOUND;
}

enum status objects_size(struct objects *objects, const char *path, uint64_t *ret_size,
                         struct refusal *ret_refusal)
{
    OWN(http_exchange) struct http_exchange head = {.method = "HEAD", .path = path};

    TRY(exchange_run(objects, &head, ret_refusal));
    if (head.code == EXCHANGE_NOT_FOUND) {
        return STATUS_NOT_FOUND;
    }
    *ret_size = head.length;
    return head.code == EXCHANGE_OK ? STATUS_OK
                                    : listing_find(objects, path, ret_size, ret_refusal);
}

enum status objects_put(struct objects *objects, const char *path,
                        const struct object_source *source, bool *ret_was_sent,
                        struct refusal *ret_refusal)
{
    OWN(http_exchange) struct http_exchange head = {.method = "HEAD", .path = path};

    /* If this is refused, the upload shows whether the login is at fault. */
    TRY(exchange_run(objects, &head, ret_refusal));
    *ret_was_sent =
        objects->config.replaces || head.code != EXCHANGE_OK || head.length != source->size;
    if (!*ret_was_sent) {
        return STATUS_OK;
    }
    return (is_s3(objects) ? s3_put : webdav_put)(objects, path, source, ret_refusal);
}

enum status objects_get(struct objects *objects, const char *path, const struct object_sink *sink,
                        struct refusal *ret_refusal)
{
    const bool has_login = *objects->config.store->login;
    OWN(http_exchange)
    struct http_exchange get = {.method = "GET",
                                .path = path,
                                .is_anonymous = !has_login || !objects->config.holds_backups,
                                .sink = sink};
    bool is_missing;

    TRY(exchange_run(objects, &get, ret_refusal));
    is_missing = get.code == EXCHANGE_NOT_FOUND && view_contains(exchange_body(&get), "NoSuchKey");
    /* The login comes second, because in a public store it may be limited to its own directory.
     * Without it, Ceph's RGW does not even find a tenant's bucket. */
    if (get.is_anonymous && has_login &&
        (objects->last_failure == OBJECTS_DENIED || get.code == EXCHANGE_NOT_FOUND)) {
        get.is_anonymous = false;
        TRY(exchange_run(objects, &get, ret_refusal));
    }
    if (get.code == EXCHANGE_NOT_FOUND ||
        (get.code == EXCHANGE_FORBIDDEN &&
         (is_missing || listing_find(objects, path, &(uint64_t){0}, NULL) == STATUS_NOT_FOUND))) {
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
    objects->last_directory = (struct digest){{0}};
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
    struct object_entry entry = {.size = size, .is_directory = is_directory};

    end -= end > 0 && path[end - 1] == '/';
    for (start = end; start > 0 && path[start - 1] != '/'; start--) {
    }
    if (start == end || end - start >= OBJECT_NAME_SIZE || path[start] == '.' ||
        strspn(path + start, allowed) != end - start) {
        return STATUS_OK;
    }
    memcpy(entry.name, path + start, end - start);
    if (list->visit) {
        return list->visit(list->argument, &entry);
    }
    if (list->count == OBJECT_LIST_COUNT_MAX) {
        return refuse(ret_refusal, REFUSAL_IMAGE_STORE, "it lists more than %d entries",
                      OBJECT_LIST_COUNT_MAX);
    }
    if (list->count % LIST_STEP_COUNT == 0) {
        struct object_entry *more =
            reallocarray(list->entries, list->count + LIST_STEP_COUNT, sizeof *more);

        if (!more) {
            return STATUS_NO_MEMORY;
        }
        list->entries = more;
    }
    list->entries[list->count++] = entry;
    return STATUS_OK;
}

enum status objects_list(struct objects *objects, const char *path, struct object_list *list,
                         struct refusal *ret_refusal)
{
    char directory[EXCHANGE_PATH_SIZE];

    (void)snprintf(directory, sizeof directory, "%s%s", path, *path ? "/" : "");
    return (is_s3(objects) ? s3_list : webdav_list)(objects, directory, list, ret_refusal);
}
