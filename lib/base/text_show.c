/* Text for messages. Apart from text.c, because the launcher links that and needs none of this. */
#include "lib/base/text.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

void path_show(struct view path, char *ret_text, size_t size)
{
    static const char cut[] = "...";
    size_t used = 0;

    for (size_t i = 0; i < path.size; i++) {
        uint8_t byte = path.data[i];
        bool is_plain = byte > 0x20 && byte < 0x7f && byte != '%' && byte != '#';
        size_t length = is_plain ? 1 : 3, kept = i + 1 < path.size ? sizeof cut : 1;

        if (used + length + kept > size) {
            memcpy(ret_text + used, cut, sizeof cut);
            return;
        }
        if (is_plain) {
            ret_text[used] = (char)byte;
        } else {
            ret_text[used] = '%';
            hex_encode((struct view){&byte, 1}, ret_text + used + 1);
        }
        used += length;
    }
    ret_text[used] = '\0';
}

void writer_format(struct writer *writer, const char *format, ...)
{
    char text[512];
    va_list arguments;
    int length;

    va_start(arguments, format);
    length = vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    /* Long things are bytes, and go through writer_view(). */
    ASSERT(length >= 0 && (size_t)length < sizeof text);
    writer_view(writer, (struct view){(const uint8_t *)text, (size_t)length});
}
