#include "cli/vm/user_data.h"

#include "lib/base/plain_text.h"
#include "lib/client/base/files.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define ZLIB_CONST
#include <zlib.h>

enum {
    UNPACKED_SIZE_MAX = 1 << 20,
    MIME_SEARCH_SIZE = 4096,
    GZIP_WINDOW = 15 + 16, /* The 16 selects the gzip framing. */
};

static bool begins_with(struct view text, const char *start)
{
    return text.size >= strlen(start) &&
           strncasecmp((const char *)text.data, start, strlen(start)) == 0;
}

static bool is_mime(struct view text)
{
    for (size_t at = 0; at < text.size && at < MIME_SEARCH_SIZE; at++) {
        if (begins_with((struct view){text.data + at, text.size - at}, "mime-version:")) {
            return true;
        }
    }
    return false;
}

static bool has_known_header(struct view text)
{
    static const char *const headers[] = {"#!",
                                          "#cloud-config",
                                          "#cloud-boothook",
                                          "#include",
                                          "#part-handler",
                                          "## template: jinja",
                                          "## template:jinja"};

    for (size_t i = 0; i < ARRAY_SIZE(headers); i++) {
        if (begins_with(text, headers[i])) {
            return true;
        }
    }
    return false;
}

static void first_line_quote(struct view text, struct user_data_verdict *verdict)
{
    for (size_t i = 0; i < text.size && i < USER_DATA_QUOTE_LENGTH_MAX && text.data[i] != '\n';
         i++) {
        verdict->first_line[i] =
            (char)(text.data[i] >= ' ' && text.data[i] <= '~' ? text.data[i] : '?');
    }
}

/* *ret_text stays empty where the saved bytes are to be passed on. */
static enum status text_normalize(struct view saved, struct bytes *ret_text,
                                  struct user_data_verdict *verdict)
{
    OWN(wiped_bytes) struct bytes decoded = {0};
    struct text_error error;
    struct view text;
    enum status status = STATUS_OK;

    /* A MIME message that is read as it is may have binary parts, which must not be touched. */
    if (saved.size > 0 && isalpha(saved.data[0]) && is_mime(saved)) {
        return STATUS_OK;
    }
    if (plain_text_decode(saved, &decoded, &error) != STATUS_OK) {
        verdict->kind = USER_DATA_BINARY;
        return STATUS_OK;
    }
    text = bytes_view(&decoded);
    while (text.size > 0 && isspace(text.data[0])) {
        text = (struct view){text.data + 1, text.size - 1};
    }
    if (!has_known_header(text) && !is_mime(text)) {
        verdict->kind = USER_DATA_IGNORED;
        first_line_quote(text, verdict);
    } else if (!view_equal(text, saved)) {
        status = bytes_copy(text, ret_text);
    }
    return status;
}

/* A gzip file may consist of several members. STATUS_TOO_LARGE: it is not looked into. */
static enum status gzip_unpack(struct view packed, struct bytes *ret_plain)
{
    z_stream stream = {.next_in = packed.data, .avail_in = (uInt)packed.size};
    uint8_t *plain = malloc(UNPACKED_SIZE_MAX);
    int result;

    if (!plain || inflateInit2(&stream, GZIP_WINDOW) != Z_OK) {
        free(plain);
        return STATUS_NO_MEMORY;
    }
    stream.next_out = plain;
    stream.avail_out = UNPACKED_SIZE_MAX;
    do {
        result = inflate(&stream, Z_FINISH);
    } while (result == Z_STREAM_END && stream.avail_in > 0 && *stream.next_in != 0 &&
             inflateReset(&stream) == Z_OK);
    (void)inflateEnd(&stream);
    *ret_plain = (struct bytes){plain, UNPACKED_SIZE_MAX - stream.avail_out};
    return result == Z_STREAM_END  ? STATUS_OK
           : stream.avail_out == 0 ? STATUS_TOO_LARGE
                                   : STATUS_MALFORMED;
}

static enum status gzip_pack(struct view plain, struct bytes *ret_packed)
{
    z_stream stream = {.next_in = plain.data, .avail_in = (uInt)plain.size};
    uint8_t *packed;
    int result;

    if (deflateInit2(&stream, Z_BEST_COMPRESSION, Z_DEFLATED, GZIP_WINDOW, MAX_MEM_LEVEL,
                     Z_DEFAULT_STRATEGY) != Z_OK) {
        return STATUS_NO_MEMORY;
    }
    stream.avail_out = (uInt)deflateBound(&stream, plain.size);
    stream.next_out = packed = malloc(stream.avail_out);
    result = packed ? deflate(&stream, Z_FINISH) : Z_MEM_ERROR;
    *ret_packed = (struct bytes){packed, stream.total_out};
    (void)deflateEnd(&stream);
    return result == Z_STREAM_END ? STATUS_OK : STATUS_NO_MEMORY;
}

static enum status gzip_normalize(struct view packed, struct bytes *ret_packed,
                                  struct user_data_verdict *verdict)
{
    OWN(wiped_bytes) struct bytes plain = {0}, text = {0};
    enum status status = gzip_unpack(packed, &plain);

    if (status == STATUS_MALFORMED || status == STATUS_TOO_LARGE) {
        verdict->kind = status == STATUS_MALFORMED ? USER_DATA_BAD_GZIP : USER_DATA_BINARY;
        status = STATUS_OK;
    } else if (status == STATUS_OK) {
        status = text_normalize(bytes_view(&plain), &text, verdict);
    }
    if (status == STATUS_OK && text.size > 0) {
        status = gzip_pack(bytes_view(&text), ret_packed);
    }
    return status;
}

enum status user_data_normalize(struct bytes *data, struct user_data_verdict *ret_verdict)
{
    const struct view saved = bytes_view(data);
    /* User data often holds passwords. */
    OWN(wiped_bytes) struct bytes replacement = {0};
    enum status status;

    *ret_verdict = (struct user_data_verdict){.kind = USER_DATA_KNOWN};
    status = view_begins_with(saved, "\x1f\x8b") ? gzip_normalize(saved, &replacement, ret_verdict)
                                                 : text_normalize(saved, &replacement, ret_verdict);
    if (status == STATUS_OK && replacement.size > 0) {
        wiped_bytes_cleanup(data);
        *data = TAKE(replacement);
    }
    return status;
}
