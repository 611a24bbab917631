#include "nodeagent/pool/pool_message.h"

#include "lib/base/text.h"

#include <inttypes.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { ERRNO_MAX = 4095 };

struct view pool_request_view(const struct pool_request *request)
{
    return (struct view){(const uint8_t *)request,
                         offsetof(struct pool_request, pieces) +
                             request->piece_count * sizeof request->pieces[0]};
}

enum status pool_request_parse(struct view message, struct pool_request *ret_request)
{
    if (message.size < offsetof(struct pool_request, pieces) ||
        message.size > sizeof *ret_request) {
        return STATUS_MALFORMED;
    }
    memcpy(ret_request, message.data, message.size);
    if (ret_request->slot >= POOL_SLOT_COUNT || ret_request->file >= STORE_FILE_COUNT ||
        ret_request->piece_count > POOL_PIECES_MAX ||
        pool_request_view(ret_request).size != message.size ||
        !memchr(ret_request->name, '\0', sizeof ret_request->name)) {
        return STATUS_MALFORMED;
    }
    for (uint32_t i = 0; i < ret_request->piece_count; i++) {
        const struct pool_piece *piece = &ret_request->pieces[i];

        if (piece->size == 0 || (uint64_t)piece->at + piece->size > POOL_MEMORY_SIZE) {
            return STATUS_MALFORMED;
        }
    }
    return STATUS_OK;
}

enum status pool_reply_parse(struct view message, struct pool_reply *ret_reply)
{
    if (message.size != sizeof *ret_reply) {
        return STATUS_MALFORMED;
    }
    memcpy(ret_reply, message.data, message.size);
    return ret_reply->slot < POOL_SLOT_COUNT && ret_reply->error <= ERRNO_MAX ? STATUS_OK
                                                                              : STATUS_MALFORMED;
}

struct pool_name pool_image_name(const struct pool_image *image, const char *suffix)
{
    struct pool_name name = {""};
    char prefix[24] = "";

    if (image->area != COPY_AREA_LIVE) {
        (void)snprintf(prefix, sizeof prefix, "%s.%" PRIu32 ".",
                       image->area == COPY_AREA_DELETED ? "deleted" : "set-aside", image->number);
    }
    (void)snprintf(name.text, sizeof name.text, "%s%s%.7s", prefix, hex_digest(&image->disk).text,
                   suffix);
    return name;
}

enum status pool_image_parse(const struct pool_name *name, struct pool_image *ret_image)
{
    struct pool_image image = {.area = COPY_AREA_LIVE};
    const char *first_dot, *id = name->text;

    if (!memchr(name->text, '\0', sizeof name->text)) {
        return STATUS_MALFORMED;
    }
    first_dot = strchr(name->text, '.');
    if (first_dot) {
        image.area = name->text[0] == 'd' ? COPY_AREA_DELETED : COPY_AREA_SET_ASIDE;
        image.number = (uint16_t)strtoul(first_dot + 1, NULL, 10);
        id = strrchr(name->text, '.') + 1;
    }
    if (hex_decode(id, image.disk.bytes, sizeof image.disk.bytes) != STATUS_OK ||
        strcmp(name->text, pool_image_name(&image, "").text) != 0) {
        return STATUS_MALFORMED;
    }
    *ret_image = image;
    return STATUS_OK;
}
