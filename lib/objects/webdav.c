#include "lib/objects/webdav.h"

#include "lib/objects/exchange.h"
#include "lib/objects/xml.h"

#include <stdio.h>
#include <string.h>

enum { HREF_SIZE = 1024 };

/* The answer does not matter: the directory may exist, and the PUT tells what else is wrong. */
static enum status directory_make(struct objects *objects, const char *path, size_t length,
                                  struct refusal *ret_refusal)
{
    char directory[EXCHANGE_PATH_SIZE];
    OWN(http_exchange) struct http_exchange make = {.method = "MKCOL", .path = directory};

    (void)snprintf(directory, sizeof directory, "%.*s", (int)length, path);
    return exchange_run(objects, &make, ret_refusal);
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

    for (const char *slash = strchr(path, '/'); slash; slash = strchr(slash + 1, '/')) {
        TRY(directory_make(objects, path, (size_t)(slash + 1 - path), ret_refusal));
    }
    return exchange_demand(objects, &put, ret_refusal);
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
