#include "lib/protocol/image/image_store.h"

#include "lib/base/character.h"
#include "lib/base/protobuf.h"
#include "lib/base/secret.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

void image_store_wipe(struct image_store *store)
{
    secret_wipe(store->login, sizeof store->login);
}

/* punctuation: what may occur beside letters and digits; NULL for all that is visible. */
static bool text_take(struct view text, const char *punctuation, size_t length_max, char *ret_text)
{
    if (text.size > length_max) {
        return false;
    }
    for (size_t i = 0; i < text.size; i++) {
        const uint8_t byte = text.data[i];

        if (byte <= ' ' || byte > '~' ||
            (punctuation && !character_is_alphanumeric(byte) && !strchr(punctuation, byte))) {
            return false;
        }
    }
    (void)snprintf(ret_text, length_max + 1, "%.*s", (int)text.size,
                   text.size > 0 ? (const char *)text.data : "");
    return true;
}

bool image_store_set_url(struct image_store *store, struct view url)
{
    while (url.size > 0 && url.data[url.size - 1] == '/') {
        url.size--;
    }
    return (view_begins_with(url, "https://") || view_begins_with(url, "http://")) &&
           text_take(url, "-._~:/[]", IMAGE_STORE_URL_LENGTH_MAX, store->url);
}

bool image_store_set_region(struct image_store *store, struct view region)
{
    return text_take(region, "-_", IMAGE_STORE_REGION_LENGTH_MAX, store->region);
}

bool image_store_set_login(struct image_store *store, struct view login)
{
    return (login.size == 0 || view_contains(login, ":")) &&
           text_take(login, NULL, IMAGE_STORE_LOGIN_LENGTH_MAX, store->login);
}

bool image_store_of_message(const Tccp__ImageStore *message, struct image_store *ret_store)
{
    *ret_store = (struct image_store){.url = ""};
    return !message || !*message->url ||
           (image_store_set_url(ret_store, view_string(message->url)) &&
            image_store_set_region(ret_store, view_string(message->region)) &&
            image_store_set_login(ret_store, view_string(message->login)));
}

Tccp__ImageStore *image_store_to_message(const struct image_store *store, Tccp__ImageStore *room)
{
    *room = (Tccp__ImageStore)TCCP__IMAGE_STORE__INIT;
    room->url = protobuf_string(store->url);
    room->region = protobuf_string(store->region);
    room->login = protobuf_string(store->login);
    return room;
}

struct object_path image_store_image_path(const struct digest *customer, const struct digest *image)
{
    struct object_path path;

    (void)snprintf(path.text, sizeof path.text, "%s/%s", hex_digest(customer).text,
                   hex_digest(image).text);
    return path;
}

struct object_path image_store_export_path(const struct digest *disk, uint64_t number)
{
    struct object_path path;

    (void)snprintf(path.text, sizeof path.text, "exports/%s.%" PRIu64, hex_digest(disk).text,
                   number);
    return path;
}
