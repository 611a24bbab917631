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
    secret_wipe(store->token, sizeof store->token);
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

static bool login_set(struct image_store *store, struct view login, struct view token)
{
    OWN(image_store) struct image_store changed = *store;

    if ((login.size + token.size > 0 && !view_contains(login, ":")) ||
        !text_take(login, NULL, IMAGE_STORE_LOGIN_LENGTH_MAX, changed.login) ||
        !text_take(token, NULL, IMAGE_STORE_TOKEN_LENGTH_MAX, changed.token) ||
        (token.size > 0 && !*store->region)) {
        return false;
    }
    *store = changed;
    return true;
}

bool image_store_set_login(struct image_store *store, struct view login)
{
    struct view token = login;

    for (; token.size > 0 && token.data[0] > ' '; token.size--) {
        token.data++;
    }
    login.size -= token.size;
    for (; token.size > 0 && token.data[0] <= ' '; token.size--) {
        token.data++;
    }
    return login_set(store, login, token);
}

bool image_store_has_same_login(const struct image_store *store, const struct image_store *other)
{
    return strcmp(store->login, other->login) == 0 && strcmp(store->token, other->token) == 0;
}

const char *image_store_directory(const struct image_store *store, const char *location)
{
    const size_t length = strlen(store->url);
    const char *directory;

    if (length == 0 || strncmp(location, store->url, length) != 0 || location[length] != '/') {
        return NULL;
    }
    directory = location + length + 1;
    return strlen(directory) < sizeof(struct object_path) &&
                   directory[strspn(directory, "0123456789abcdef/")] == '\0'
               ? directory
               : NULL;
}

bool image_store_of_message(const Tccp__ImageStore *message, struct image_store *ret_store)
{
    *ret_store = (struct image_store){.url = ""};
    return !message || !*message->url ||
           (image_store_set_url(ret_store, view_string(message->url)) &&
            image_store_set_region(ret_store, view_string(message->region)) &&
            login_set(ret_store, view_string(message->login), view_string(message->session_token)));
}

Tccp__ImageStore *image_store_to_message(const struct image_store *store, Tccp__ImageStore *room)
{
    *room = (Tccp__ImageStore)TCCP__IMAGE_STORE__INIT;
    room->url = protobuf_string(store->url);
    room->region = protobuf_string(store->region);
    room->login = protobuf_string(store->login);
    room->session_token = protobuf_string(store->token);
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
