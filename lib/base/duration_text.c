/* The durations of lib/base/time_text.h and lib/base/typed.h, which the launcher does not link. */
#include "lib/base/time_text.h"
#include "lib/base/typed.h"

#include <inttypes.h>
#include <stdio.h>

enum { DURATION_LENGTH_MAX = 10 };

static const struct {
    const char *name;
    unsigned seconds;
} units[] = {{"d", 86400}, {"h", 3600}, {"m", 60}, {"s", 1}};

/* Whether the text is a number, followed by this unit. */
static bool count_parse(struct view text, const char *unit, uint64_t *ret_count)
{
    const struct view suffix = view_string(unit);
    struct reader reader = reader_of(text);
    uint64_t count = 0;

    if (text.size <= suffix.size || text.size > DURATION_LENGTH_MAX) {
        return false;
    }
    while (reader.left > suffix.size) {
        const uint8_t digit = reader_u8(&reader);

        if (digit < '0' || digit > '9') {
            return false;
        }
        count = count * 10 + (uint64_t)(digit - '0');
    }
    if (!view_equal(reader_rest(&reader), suffix)) {
        return false;
    }
    *ret_count = count;
    return true;
}

enum status duration_parse(struct view text, uint64_t *ret_duration_s)
{
    uint64_t count;

    for (size_t i = 0; i < ARRAY_SIZE(units); i++) {
        if (count_parse(text, units[i].name, &count)) {
            *ret_duration_s = count * units[i].seconds;
            return STATUS_OK;
        }
    }
    return STATUS_MALFORMED;
}

struct time_shown duration_show(uint64_t duration_s)
{
    struct time_shown shown;
    size_t i = 0;

    while (duration_s % units[i].seconds != 0) {
        i++;
    }
    (void)snprintf(shown.text, sizeof shown.text, "%" PRIu64 "%s", duration_s / units[i].seconds,
                   units[i].name);
    return shown;
}

enum status duration_ms_parse(struct view text, uint64_t *ret_duration_ms)
{
    uint64_t duration_s;

    if (!count_parse(text, "ms", ret_duration_ms)) {
        TRY(duration_parse(text, &duration_s));
        *ret_duration_ms = duration_s * 1000;
    }
    return STATUS_OK;
}

struct time_shown duration_ms_show(uint64_t duration_ms)
{
    struct time_shown shown;

    if (duration_ms % 1000 == 0) {
        return duration_show(duration_ms / 1000);
    }
    (void)snprintf(shown.text, sizeof shown.text, "%llums", (unsigned long long)duration_ms);
    return shown;
}

bool typed_duration(const char *text, uint64_t min_s, uint64_t max_s, uint64_t *ret_duration_s,
                    struct typed_fault *ret_fault)
{
    struct typed_fault unwanted, *fault = ret_fault ?: &unwanted;

    if (duration_parse(view_string(text), ret_duration_s) != STATUS_OK) {
        (void)snprintf(
            fault->text, sizeof fault->text,
            "takes a duration such as 30s, not %.40s: one whole number, then s, m, h or d", text);
        return false;
    }
    if (*ret_duration_s < min_s || *ret_duration_s > max_s) {
        (void)snprintf(fault->text, sizeof fault->text, "takes a duration of at %s %s, not %s",
                       *ret_duration_s < min_s ? "least" : "most",
                       duration_show(*ret_duration_s < min_s ? min_s : max_s).text, text);
        return false;
    }
    return true;
}
