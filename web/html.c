#include "web/html.h"

#include "lib/base/character.h"
#include "lib/base/text.h"
#include "lib/base/time_text.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

static bool is_invisible(uint32_t character)
{
    static const uint32_t ranges[][2] = {
        {0xad, 0xad},     {0x61c, 0x61c},   {0x180e, 0x180e}, {0x200b, 0x200f},   {0x2028, 0x202e},
        {0x2060, 0x206f}, {0xfeff, 0xfeff}, {0xfff9, 0xfffb}, {0xe0000, 0xe007f},
    };

    for (size_t i = 0; i < ARRAY_SIZE(ranges); i++) {
        if (character >= ranges[i][0] && character <= ranges[i][1]) {
            return true;
        }
    }
    return character_is_control(character);
}

static void text_write(struct writer *out, struct view text)
{
    const size_t end = out->size + HTML_TEXT_SIZE_MAX;
    struct reader reader = reader_of(text);

    while (reader.left && out->size < end) {
        const uint32_t character = character_read(&reader);
        uint8_t bytes[CHARACTER_SIZE_MAX];

        if (is_invisible(character)) {
            writer_format(out, "\\u%04" PRIx32, character);
        } else if (character < 0x80 && strchr("<>&\"'", (int)character)) {
            writer_format(out, "&#%" PRIu32 ";", character);
        } else {
            writer_view(out, (struct view){bytes, character_to_utf8(character, bytes)});
        }
    }
    if (reader.left) {
        writer_format(out, "&hellip;");
    }
}

void html(struct writer *out, const char *template, ...)
{
    va_list arguments;

    va_start(arguments, template);
    while (*template) {
        const size_t length = strcspn(template, "%");

        if (length > 0) {
            writer_view(out, (struct view){(const uint8_t *)template, length});
            template += length;
        } else if (template[1] == 's') {
            text_write(out, view_string(va_arg(arguments, const char *)));
            template += 2;
        } else {
            ASSERT(strncmp(template, "%zu", 3) == 0);
            writer_format(out, "%zu", va_arg(arguments, size_t));
            template += 3;
        }
    }
    va_end(arguments);
}

void html_hint(struct writer *out, const char *hint)
{
    for (bool is_command = false; *hint; is_command = !is_command) {
        const size_t length = strcspn(hint, "`");

        writer_view(out, view_string(is_command ? "<code>" : ""));
        text_write(out, (struct view){(const uint8_t *)hint, length});
        writer_view(out, view_string(is_command ? "</code>" : ""));
        hint += length + (hint[length] != '\0');
    }
}

void html_query_value(struct writer *out, const char *value)
{
    for (; *value; value++) {
        const uint8_t byte = (uint8_t)*value;

        writer_format(out, character_is_alphanumeric(byte) ? "%c" : "%%%02X", byte);
    }
}

struct count_shown count_show(uint64_t count)
{
    struct count_shown shown = {""};
    char digits[24];
    const int length = snprintf(digits, sizeof digits, "%" PRIu64, count);

    for (int i = 0, at = 0; i < length; i++) {
        if (i > 0 && (length - i) % 3 == 0) {
            shown.text[at++] = ',';
        }
        shown.text[at++] = digits[i];
    }
    return shown;
}

struct count_shown time_show_brief(uint64_t time_s)
{
    const struct time_shown whole = time_show(time_s);
    struct count_shown shown;

    (void)snprintf(shown.text, sizeof shown.text, "%.10s %.5s UTC", whole.text,
                   whole.text + sizeof "2026-01-02T" - 1);
    return shown;
}

struct count_shown size_show_brief(uint64_t size)
{
    static const char *const units[] = {"", "K", "M", "G", "T", "P", "E"};
    struct count_shown shown;
    double amount = (double)size;
    size_t unit = 0;

    while (amount >= 999.5) {
        amount /= 1024;
        unit++;
    }
    (void)snprintf(shown.text, sizeof shown.text, "%.3g%s", amount, units[unit]);
    return shown;
}
