#include "lib/objects/xml.h"

#include <stdlib.h>
#include <string.h>

enum { NUMBER_LENGTH_MAX = 19 }; /* which cannot overflow */

struct xml_tag {
    const uint8_t *start;
    struct view name; /* without its prefix */
    bool is_end, is_empty;
};

static bool tag_next(struct view *rest, struct xml_tag *ret_tag)
{
    const uint8_t *start = rest->size > 0 ? memchr(rest->data, '<', rest->size) : NULL;
    const uint8_t *end = start ? memchr(start, '>', rest->size - (size_t)(start - rest->data)) : 0;
    const uint8_t *name, *at;

    if (!end) {
        return false;
    }
    name = start + (start[1] == '/' ? 2 : 1);
    for (at = name; at<end && * at> ' ' && *at != '/'; at++) {
        if (*at == ':') {
            name = at + 1;
        }
    }
    *ret_tag = (struct xml_tag){.start = start,
                                .name = {name, (size_t)(at - name)},
                                .is_end = start[1] == '/',
                                .is_empty = end[-1] == '/'};
    *rest = (struct view){end + 1, rest->size - (size_t)(end + 1 - rest->data)};
    return true;
}

static bool tag_find(struct view *rest, const char *name, bool is_end, struct xml_tag *ret_tag)
{
    while (tag_next(rest, ret_tag)) {
        if (ret_tag->is_end == is_end && view_equal(ret_tag->name, view_string(name))) {
            return true;
        }
    }
    return false;
}

bool xml_next(struct view *rest, const char *name, struct view *ret_content)
{
    struct xml_tag tag;

    if (!tag_find(rest, name, false, &tag)) {
        return false;
    }
    *ret_content = (struct view){rest->data, 0};
    if (tag.is_empty) {
        return true;
    }
    if (!tag_find(rest, name, true, &tag)) {
        return false;
    }
    ret_content->size = (size_t)(tag.start - ret_content->data);
    return true;
}

bool xml_has(struct view xml, const char *name)
{
    struct view content;

    return xml_next(&xml, name, &content);
}

/* Takes one character from a text that is not empty; 0 for what is none that we accept. */
static uint8_t character_take(struct reader *text)
{
    static const struct {
        const char *reference;
        uint8_t character;
    } references[] = {{"&quot;", '"'},  {"&#34;", '"'},  {"&#x22;", '"'}, {"&amp;", '&'},
                      {"&apos;", '\''}, {"&#39;", '\''}, {"&lt;", '<'},   {"&gt;", '>'}};
    uint8_t byte;

    for (size_t i = 0; i < ARRAY_SIZE(references); i++) {
        if (view_begins_with((struct view){text->at, text->left}, references[i].reference)) {
            (void)reader_view(text, strlen(references[i].reference));
            return references[i].character;
        }
    }
    byte = reader_u8(text);
    return byte < ' ' || byte > '~' || byte == '&' || byte == '<' ? 0 : byte;
}

bool xml_text(struct view xml, const char *name, size_t size, char *ret_text)
{
    struct view content;
    struct reader text;
    size_t length = 0;

    if (!xml_next(&xml, name, &content)) {
        return false;
    }
    for (text = reader_of(content); text.left > 0; length++) {
        const uint8_t character = character_take(&text);

        if (character == 0 || length + 1 == size) {
            return false;
        }
        ret_text[length] = (char)character;
    }
    ret_text[length] = '\0';
    return true;
}

bool xml_number(struct view xml, const char *name, uint64_t *ret_number)
{
    char text[NUMBER_LENGTH_MAX + 1];

    if (!xml_text(xml, name, sizeof text, text) || !*text || text[strspn(text, "0123456789")]) {
        return false;
    }
    *ret_number = strtoull(text, NULL, 10);
    return true;
}
