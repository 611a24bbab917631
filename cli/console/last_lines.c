#include "cli/console/last_lines.h"

#include <stdlib.h>
#include <string.h>

enum { ESCAPE = 0x1b };

/* Behind an ESC: the parameters of a control sequence, and its last byte (ECMA-48, section 5.4). */
static void skip_sequence(struct reader *reader)
{
    if (reader->left == 0 || *reader->at == '\n' || reader_u8(reader) != '[') {
        return;
    }
    while (reader->left > 0 && *reader->at != '\n' && reader_u8(reader) < '@') {
    }
}

/* Into `text`, each line with a NUL for its line feed. Returns how many there are. */
static size_t lines_clean(struct view log, char *text)
{
    struct reader reader = reader_of(log);
    size_t count = 0, length = 0;

    while (!reader.bad) {
        const uint8_t byte = reader_u8(&reader);

        if (byte == '\n' || reader.bad) {
            text[length] = '\0';
            if (strspn(text, " ") < length) {
                text += length + 1;
                count++;
            }
            length = 0;
        } else if (byte == ESCAPE) {
            skip_sequence(&reader);
        } else if (byte >= ' ' || byte == '\t') {
            text[length++] = (char)(byte == '\t' ? ' ' : byte > '~' ? '?' : byte);
        }
    }
    return count;
}

struct value *last_lines(struct view log, size_t count, const char *cause)
{
    struct value *list = value_list();
    char *text = malloc(log.size + 1);
    const char *line = text;

    ASSERT(text);
    for (size_t left = lines_clean(log, text); left > 0; left--, line += strlen(line) + 1) {
        if (left <= count || value_count(list) > 0 || (cause && strstr(line, cause))) {
            value_add(list, value_string(line));
        }
    }
    free(text);
    return list;
}
