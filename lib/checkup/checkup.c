#include "lib/checkup/checkup.h"

#include <stdarg.h>
#include <string.h>

struct checkup_text checkup_format(const char *format, ...)
{
    struct checkup_text result;
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(result.text, sizeof result.text, format, arguments);
    va_end(arguments);
    return result;
}

static struct checkup_text field_of(struct view text)
{
    struct checkup_text field = {""};

    for (size_t i = 0; i < text.size && i < sizeof field.text - 1; i++) {
        field.text[i] = (char)(text.data[i] < ' ' || text.data[i] == 0x7f ? '?' : text.data[i]);
    }
    return field;
}

static void fault_write(struct checkup *checkup, const char *severity, const char *code,
                        const char *text, const char *fix)
{
    (void)fprintf(checkup->output, "%s\t%s\t%s\t%s\n", severity, code,
                  field_of(view_string(text)).text, field_of(view_string(fix)).text);
    (void)fflush(checkup->output);
}

void checkup_error(struct checkup *checkup, const char *code, const char *text, const char *fix)
{
    checkup->has_error = true;
    fault_write(checkup, "error", code, text, fix);
}

void checkup_warning(struct checkup *checkup, const char *code, const char *text, const char *fix)
{
    fault_write(checkup, "warning", code, text, fix);
}

struct view checkup_split(struct view *rest, char separator)
{
    const uint8_t *end = rest->size > 0 ? memchr(rest->data, separator, rest->size) : NULL;
    const struct view part = {rest->data, end ? (size_t)(end - rest->data) : rest->size};

    *rest = end ? (struct view){end + 1, rest->size - part.size - 1} : view_string("");
    return part;
}

bool checkup_fault_parse(struct view line, struct checkup_fault *ret_fault)
{
    const struct view severity = checkup_split(&line, '\t');

    ret_fault->is_error = view_equal(severity, view_string("error"));
    ret_fault->code = field_of(checkup_split(&line, '\t'));
    ret_fault->text = field_of(checkup_split(&line, '\t'));
    ret_fault->fix = field_of(line);
    return line.size > 0 && (ret_fault->is_error || view_equal(severity, view_string("warning")));
}
