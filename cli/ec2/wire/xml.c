#include "cli/ec2/wire/xml.h"

#include "lib/base/arithmetic.h"
#include "lib/base/character.h"
#include "lib/base/text.h"
#include "lib/base/time_text.h"

#include <inttypes.h>
#include <string.h>

enum { REPLACEMENT_CHARACTER = 0xfffd };

/* Returns 0 for what XML cannot carry. character_read() would also accept Windows-1252. */
static uint32_t character_read_strictly(struct reader *reader)
{
    const size_t left = reader->left;
    const uint32_t character = character_read(reader);
    uint8_t bytes[CHARACTER_SIZE_MAX];

    if (character_to_utf8(character, bytes) != left - reader->left || character == 0xfffe ||
        character == 0xffff) {
        return 0;
    }
    return character >= ' ' || character == '\t' || character == '\n' || character == '\r'
               ? character
               : 0;
}

bool ec2_xml_can_hold(struct view text)
{
    struct reader reader = reader_of(text);

    while (reader.left > 0) {
        if (character_read_strictly(&reader) == 0) {
            return false;
        }
    }
    return true;
}

/* One write for each tag matters, because a long list has a hundred thousand of them. */
static void tag_write(struct writer *xml, const char *name, bool closes)
{
    char tag[80] = "</";
    const size_t start = closes ? 2 : 1, length = strlen(name);

    ASSERT(start + length < sizeof tag);
    *(char *)mempcpy(tag + start, name, length) = '>';
    writer_view(xml, (struct view){(const uint8_t *)tag, start + length + 1});
}

void ec2_xml_open(struct writer *xml, const char *name)
{
    tag_write(xml, name, false);
}

void ec2_xml_close(struct writer *xml, const char *name)
{
    tag_write(xml, name, true);
}

static bool is_plain(uint8_t byte)
{
    return byte >= ' ' && byte <= '~' && byte != '<' && byte != '>' && byte != '&';
}

void ec2_xml_text(struct writer *xml, const char *name, const char *value)
{
    struct reader reader = reader_of(view_string(value ?: ""));

    if (!value) {
        return;
    }
    ec2_xml_open(xml, name);
    while (reader.left > 0) {
        size_t count = 0;

        while (count < reader.left && is_plain(reader.at[count])) {
            count++;
        }
        if (count > 0) {
            writer_view(xml, reader_view(&reader, count));
        } else {
            /* A reference also keeps parsers from changing a carriage return. */
            writer_format(xml, "&#%" PRIu32 ";",
                          character_read_strictly(&reader) ?: REPLACEMENT_CHARACTER);
        }
    }
    ec2_xml_close(xml, name);
}

void ec2_xml_number(struct writer *xml, const char *name, int64_t value)
{
    writer_format(xml, "<%s>%" PRId64 "</%s>", name, value, name);
}

void ec2_xml_flag(struct writer *xml, const char *name, bool value)
{
    ec2_xml_text(xml, name, value ? "true" : "false");
}

void ec2_xml_time(struct writer *xml, const char *name, uint64_t time_s)
{
    char text[TIME_TEXT_SIZE + sizeof ".000"];

    /* Some clients insist on the milliseconds. */
    time_print(min_u64(time_s, TIME_TEXT_MAX_S), text);
    memcpy(strchr(text, 'Z'), ".000Z", sizeof ".000Z");
    ec2_xml_text(xml, name, text);
}

void ec2_xml_base64(struct writer *xml, const char *name, struct view value)
{
    enum { PIECE_SIZE = 3 * 256 };
    struct reader reader = reader_of(value);
    char text[BASE64_SIZE(PIECE_SIZE)];

    ec2_xml_open(xml, name);
    while (reader.left > 0) {
        base64_encode(reader_view(&reader, min_u64(reader.left, PIECE_SIZE)), text);
        writer_view(xml, view_string(text));
    }
    ec2_xml_close(xml, name);
}

void ec2_xml_error(struct writer *xml, const struct ec2_error *error, const char *request_id)
{
    const size_t size_max = xml->size_max;

    writer_free(xml);
    *xml = writer_new(size_max);
    writer_format(xml, "<Response><Errors><Error>");
    ec2_xml_text(xml, "Code", error->code);
    ec2_xml_text(xml, "Message", error->message);
    writer_format(xml, "</Error></Errors>");
    ec2_xml_text(xml, "RequestID", request_id);
    writer_format(xml, "</Response>\n");
}
