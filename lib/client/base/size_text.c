#include "lib/client/base/size_text.h"

#include <ctype.h>
#include <inttypes.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

static const char units[] = "KMGT";

/* The digits at the beginning; *ret_rest: what follows them. */
static enum status digits_parse(const char *text, uint64_t *ret_number, const char **ret_rest)
{
    uint64_t number = 0;

    if (!isdigit((unsigned char)*text)) {
        return STATUS_MALFORMED;
    }
    for (; isdigit((unsigned char)*text); text++) {
        unsigned digit = (unsigned)(*text - '0');

        if (number > (UINT64_MAX - digit) / 10) {
            return STATUS_MALFORMED;
        }
        number = number * 10 + digit;
    }
    *ret_number = number;
    *ret_rest = text;
    return STATUS_OK;
}

enum status number_parse(const char *text, uint64_t *ret_number)
{
    const char *rest;

    TRY(digits_parse(text, ret_number, &rest));
    return *rest == '\0' ? STATUS_OK : STATUS_MALFORMED;
}

enum status size_parse(const char *text, uint64_t *ret_size)
{
    const char *rest, *unit;
    unsigned shift = 0;
    uint64_t number;

    TRY(digits_parse(text, &number, &rest));
    if (*rest) {
        unit = strchr(units, toupper((unsigned char)*rest));
        if (!unit) {
            return STATUS_MALFORMED;
        }
        shift = 10 * (unsigned)(unit - units + 1);
        rest++;
        if (*rest && strcasecmp(rest, "iB") != 0 && strcasecmp(rest, "B") != 0) {
            return STATUS_MALFORMED;
        }
    }
    if (number > UINT64_MAX >> shift) {
        return STATUS_MALFORMED;
    }
    *ret_size = number << shift;
    return STATUS_OK;
}

bool size_has_unit(const char *text)
{
    return text[strspn(text, "0123456789")] != '\0';
}

struct size_shown size_show(uint64_t size)
{
    struct size_shown shown;
    char unit[2] = "";

    for (const char *at = units; *at && size && size % 1024 == 0; at++) {
        size /= 1024;
        unit[0] = *at;
    }
    (void)snprintf(shown.text, sizeof shown.text, "%" PRIu64 "%s", size, unit);
    return shown;
}

struct size_shown size_show_rounded(uint64_t size)
{
    struct size_shown shown;
    const char *unit = units;
    double number = (double)size / 1024;

    if (size < 1024 || size % (1 << 20) == 0) {
        return size_show(size);
    }
    for (; unit[1] && number >= 1024; unit++) {
        number /= 1024;
    }
    (void)snprintf(shown.text, sizeof shown.text, "%.1f%c", number, *unit);
    return shown;
}
