#include "lib/objects/webdav.h"

#include "lib/objects/exchange.h"
#include "lib/objects/xml.h"

#include <stdio.h>
#include <string.h>

enum { HREF_SIZE = 1024, CODE_NO_PARENT = 409 };

/* STATUS_NOT_FOUND: it has no parent. No other answer matters: the directory may exist, and the PUT
 * tells what else is wrong. */
static enum status directory_make(struct objects *objects, const char *path, size_t length,
                                  struct refusal *ret_refusal)
{
    char directory[EXCHANGE_PATH_SIZE];
    OWN(http_exchange) struct http_exchange make = {.method = "MKCOL", .path = directory};

    (void)snprintf(directory, sizeof directory, "%.*s", (int)length, path);
    TRY(exchange_run(objects, &make, ret_refusal));
    return make.code == CODE_NO_PARENT ? STATUS_NOT_FOUND : STATUS_OK;
}

/* The directory that the store's URL names is made too, but none above it. */
static enum status parents_make(struct objects *objects, const char *path,
                                struct refusal *ret_refusal)
{
    enum status status = STATUS_OK;

    for (const char *slash = strchr(path, '/'); slash && status == STATUS_OK;
         slash = strchr(slash + 1, '/')) {
        status = directory_make(objects, path, (size_t)(slash + 1 - path), ret_refusal);
        if (status == STATUS_NOT_FOUND) {
            status = directory_make(objects, "", 0, ret_refusal)
                         ?: directory_make(objects, path, (size_t)(slash + 1 - path), ret_refusal);
        }
    }
    return status == STATUS_NOT_FOUND
               ? refuse(ret_refusal, REFUSAL_IMAGE_STORE,
                        "the URL's directory does not exist, and cannot be created")
               : status;
}

enum status webdav_put(struct objects *objects, const char *path,
                       const struct object_source *source, struct refusal *ret_refusal)
{
    OWN(http_exchange)
    struct http_exchange put = {.method = "PUT",
                                .path = path,
                                .source = source,
                                .size = source->size,
                                .final_size = exchange_final_size(objects, source)};
    const char *slash = strrchr(path, '/');
    const struct digest directory =
        sha256((struct view){(const uint8_t *)path, slash ? (size_t)(slash - path) : 0});
    const struct digest last = TAKE(objects->last_directory);

    /* Each request costs the server a password hash, and a backup has many parts. */
    if (!digest_equal(&directory, &last)) {
        TRY(parents_make(objects, path, ret_refusal));
    }
    TRY(exchange_demand(objects, &put, ret_refusal));
    objects->last_directory = directory;
    return STATUS_OK;
}

/* A listing includes the directory itself, with or without its final slash. */
static bool is_itself(const char *href, const char *directory)
{
    const size_t length = strlen(directory) - (*directory != '\0');
    size_t end = strlen(href);

    end -= end > 0 && href[end - 1] == '/';
    return length > 0 && end >= length && memcmp(href + end - length, directory, length) == 0;
}

enum status webdav_list(struct objects *objects, const char *directory, struct object_list *list,
                        struct refusal *ret_refusal)
{
    OWN(http_exchange)
    struct http_exchange find = {.method = "PROPFIND", .path = directory, .header = "Depth: 1"};
    struct view rest, response;

    TRY(exchange_run(objects, &find, ret_refusal));
    if (find.code == EXCHANGE_NOT_FOUND) {
        return STATUS_OK;
    }
    TRY(exchange_check(&find, ret_refusal));
    if (!xml_has(exchange_body(&find), "multistatus")) {
        return refuse(ret_refusal, REFUSAL_IMAGE_STORE, "its answer to PROPFIND is not a listing");
    }
    for (rest = exchange_body(&find); xml_next(&rest, "response", &response);) {
        char href[HREF_SIZE];
        uint64_t size = 0;

        (void)xml_number(response, "getcontentlength", &size);
        if (xml_text(response, "href", sizeof href, href) && !is_itself(href, directory)) {
            TRY(object_list_add(list, href, size, xml_has(response, "collection"), ret_refusal));
        }
    }
    return STATUS_OK;
}
