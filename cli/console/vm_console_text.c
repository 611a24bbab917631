#include "cli/console/vm_console_text.h"

#include "lib/base/character.h"

enum { BELL = 0x07, ESCAPE = 0x1b, DELETE = 0x7f };

static void end_line(struct text_filter *filter, struct writer *output)
{
    writer_view(output, view_string("\r\n"));
    filter->is_in_line = filter->is_returned = false;
}

static void put(struct text_filter *filter, struct view text, struct writer *output)
{
    if (filter->is_returned) {
        end_line(filter, output);
    }
    writer_view(output, text);
    filter->is_in_line = true;
}

static void hold(struct text_filter *filter, uint8_t byte)
{
    filter->held[filter->held_size++] = byte;
}

/* The controls of C1, and what turns the direction of writing. */
static bool steers(uint32_t character)
{
    return character < 0xa0 || (character >= 0x202a && character <= 0x202e) ||
           (character >= 0x2066 && character <= 0x2069);
}

static void take_text(struct text_filter *filter, uint8_t byte, struct writer *output)
{
    filter->state = FILTER_TEXT;
    filter->held_size = 0;
    if (byte == '\n') {
        end_line(filter, output);
    } else if (byte == '\r') {
        filter->is_returned = filter->is_in_line;
    } else if (byte == ESCAPE) {
        filter->state = FILTER_ESCAPE;
    } else if (byte >= 0xc0) {
        filter->state = FILTER_UTF8;
        hold(filter, byte);
    } else if (byte > DELETE) {
        put(filter, view_string("?"), output);
    } else if (byte == '\t' || (byte >= ' ' && byte != DELETE)) {
        put(filter, (struct view){&byte, 1}, output);
    }
}

static void take_utf8(struct text_filter *filter, uint8_t byte, struct writer *output)
{
    const uint8_t first = filter->held[0];
    const struct view whole = {filter->held, first >= 0xf0 ? 4 : first >= 0xe0 ? 3 : 2};
    struct reader reader = reader_of(whole);

    if ((byte & 0xc0) != 0x80) {
        put(filter, view_string("?"), output);
        take_text(filter, byte, output);
        return;
    }
    hold(filter, byte);
    if (filter->held_size == whole.size) {
        const bool passes =
            !steers(character_read(&reader)) && reader_done(&reader) && first < 0xf8;

        put(filter, passes ? whole : view_string("?"), output);
        filter->state = FILTER_TEXT;
    }
}

/* ECMA-48: behind ESC stand bytes from 0x20 to 0x2f, then one that ends it or begins more. */
static void take_escape(struct text_filter *filter, uint8_t byte)
{
    if (byte == '[') {
        filter->state = FILTER_SEQUENCE;
        hold(filter, ESCAPE);
        hold(filter, byte);
    } else if (byte == ']' || byte == 'P' || byte == 'X' || byte == '^' || byte == '_') {
        filter->state = FILTER_STRING;
    } else if (byte >= 0x30) {
        filter->state = FILTER_TEXT;
    }
}

static void take_sequence(struct text_filter *filter, uint8_t byte, struct writer *output)
{
    const bool fits = (byte >= '0' && byte <= ';') || byte == 'm';

    if (fits && filter->held_size > 0 && filter->held_size < sizeof filter->held) {
        hold(filter, byte);
    } else {
        filter->held_size = 0;
    }
    if (byte >= 0x40) {
        writer_view(output, (struct view){filter->held, filter->held_size});
        filter->has_coloured |= filter->held_size > 0;
        filter->state = FILTER_TEXT;
    }
}

static void take(struct text_filter *filter, uint8_t byte, struct writer *output)
{
    /* A sequence that is never finished hides no more than the rest of its line. */
    const bool breaks_off = byte < ' ' || byte >= DELETE;

    switch (filter->state) {
    case FILTER_TEXT:
        take_text(filter, byte, output);
        break;
    case FILTER_UTF8:
        take_utf8(filter, byte, output);
        break;
    case FILTER_ESCAPE:
    case FILTER_SEQUENCE:
        if (breaks_off) {
            take_text(filter, byte, output);
        } else if (filter->state == FILTER_ESCAPE) {
            take_escape(filter, byte);
        } else {
            take_sequence(filter, byte, output);
        }
        break;
    case FILTER_STRING:
        if (byte == BELL || byte == ESCAPE || byte == '\n') {
            take_text(filter, byte, output);
        }
        break;
    }
}

void text_filter_pass(struct text_filter *filter, struct view input, struct writer *output)
{
    for (size_t i = 0; i < input.size; i++) {
        take(filter, input.data[i], output);
    }
}

void text_filter_rest(struct text_filter *filter, struct writer *output)
{
    if (filter->has_coloured) {
        writer_view(output, view_string("\033[0m"));
    }
    if (filter->is_in_line) {
        end_line(filter, output);
    }
    *filter = (struct text_filter){0};
}
