#include "cli/common/display.h"

#include "lib/base/arithmetic.h"
#include "lib/base/character.h"
#include "lib/base/text.h"
#include "lib/settings/user_settings.h"

#include <locale.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>
#include <wchar.h>

enum { TABLE_WIDTH_MIN = 40, TABLE_WIDTH_USUAL = 100 };

bool display_read(struct reader *reader, uint32_t *ret_character)
{
    /* The joiners U+200C and U+200D are missing, because some scripts and emoji need them. */
    static const uint16_t harmful[][2] = {
        {0x0000, 0x001f}, {0x007f, 0x009f}, {0x061c, 0x061c}, {0x200b, 0x200b}, {0x200e, 0x200f},
        {0x2028, 0x202e}, {0x2060, 0x206f}, {0xfeff, 0xfeff}, {0xfff9, 0xfffb}, {0xfffe, 0xffff},
    };
    const size_t before = reader->left;
    const uint32_t character = character_read(reader);

    *ret_character = character;
    for (size_t i = 0; i < ARRAY_SIZE(harmful) && character >= harmful[i][0]; i++) {
        if (character <= harmful[i][1]) {
            return false;
        }
    }
    return character < 0x80 || before - reader->left > 1;
}

void display_escape(struct writer *writer, struct view text, unsigned flags)
{
    const bool has_backslash = text.size > 0 && memchr(text.data, '\\', text.size);

    for (struct reader reader = reader_of(text); reader.left > 0;) {
        const uint8_t *first = reader.at;
        uint32_t character;
        bool is_shown;

        /* Nearly all text is plain ASCII, which is copied in one piece. */
        if (!has_backslash && character_read_printable(&reader, SIZE_MAX).size > 0) {
            is_shown = true;
        } else if (!display_read(&reader, &character)) {
            is_shown = flags & DISPLAY_LINES && (character == '\n' || character == '\t');
        } else if (character == '\\') {
            is_shown = !(flags & DISPLAY_EXACT) || reader.left == 0 || *reader.at != 'x';
        } else {
            is_shown = character < 0x80 || flags & DISPLAY_UTF8;
        }
        if (is_shown) {
            writer_view(writer, (struct view){first, (size_t)(reader.at - first)});
        }
        for (; !is_shown && first < reader.at; first++) {
            writer_format(writer, "\\x%02x", *first);
        }
    }
}

/* The name decides, because a locale that ssh has passed on is often not installed. */
unsigned display_locale(void)
{
    static const char *const variables[] = {"LC_ALL", "LC_CTYPE", "LANG"};

    for (size_t i = 0; i < ARRAY_SIZE(variables); i++) {
        const char *name = environment_value(variables[i]);

        if (name) {
            return strcasestr(name, "UTF-8") || strcasestr(name, "utf8") ? DISPLAY_UTF8 : 0;
        }
    }
    return 0;
}

unsigned display_encoding(FILE *file)
{
    return display_locale() || !isatty(fileno(file)) ? DISPLAY_UTF8 : 0;
}

void display_print(struct view text, unsigned flags, FILE *file)
{
    OWN(writer) struct writer shown = writer_new(SIZE_MAX / 2);

    display_escape(&shown, text, flags | display_encoding(file));
    if (shown.size > 0) {
        (void)fwrite(shown.data, 1, shown.size, file);
    }
}

size_t display_table_width(void)
{
    const char *setting = environment_value("TCCP_WIDTH");
    uint64_t width = setting ? strtoul(setting, NULL, 10) : 0;
    struct winsize window = {0};

    if (width == 0) {
        (void)ioctl(STDOUT_FILENO, TIOCGWINSZ, &window);
        width = min_u64(window.ws_col ?: TABLE_WIDTH_USUAL, TABLE_WIDTH_USUAL);
    }
    return max_u64(width, TABLE_WIDTH_MIN);
}

/* The program itself stays in the C locale, so that no parser depends on the user's. */
static size_t character_width(uint32_t character)
{
    static locale_t utf8;
    locale_t before;
    int width;

    if (character < 0x80) {
        return 1;
    }
    utf8 = utf8 ?: newlocale(LC_CTYPE_MASK, "C.UTF-8", NULL);
    before = uselocale(utf8);
    width = wcwidth((wchar_t)character);
    (void)uselocale(before);
    return width < 0 ? 1 : (size_t)width;
}

size_t display_width(struct view text)
{
    struct reader reader = reader_of(text);
    size_t width = character_read_printable(&reader, SIZE_MAX).size;

    while (reader.left > 0) {
        width += character_width(character_read(&reader));
    }
    return width;
}

/* Returns the size of the command at the reader, or 0. Without backticks, it ends with its clause.
 */
static size_t command_size(const struct reader *reader)
{
    const struct view rest = {reader->at, reader->left};
    const uint8_t *end;
    size_t size = 0;

    if (view_begins_with(rest, "`") && (end = memchr(rest.data + 1, '`', rest.size - 1))) {
        return (size_t)(end + 1 - rest.data);
    }
    if (view_begins_with(rest, "tccpctl ")) {
        while (size < rest.size && !strchr(",;:(`\n", rest.data[size])) {
            size++;
        }
    }
    return size;
}

struct view display_read_line(struct reader *reader, size_t width, size_t split_width)
{
    const uint8_t *start = reader->at;
    size_t used = 0, end = 0, command_end = 0;
    struct view line;

    for (struct reader ahead = *reader;;) {
        const size_t size = (size_t)(ahead.at - start);
        uint32_t character;

        if (size >= command_end) {
            command_end = size + command_size(&ahead);
        }
        character = ahead.left > 0 ? character_read(&ahead) : '\n';
        if (character == '\n' || (character == ' ' && size >= command_end)) {
            end = size;
        }
        used += character_width(character);
        if (character == '\n' || (end > 0 && used > width)) {
            break;
        }
        if (used > split_width && size > 0) {
            end = size;
            break;
        }
    }
    line = reader_view(reader, end);
    while (reader->left > 0 && *reader->at == ' ') {
        (void)reader_u8(reader);
    }
    if (reader->left > 0 && *reader->at == '\n') {
        (void)reader_u8(reader);
    }
    return line;
}
