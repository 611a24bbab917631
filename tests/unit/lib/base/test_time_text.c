#include "lib/base/time_text.h"

#include "tests/support/base/test.h"

#include <time.h>

static uint64_t parsed(const char *text)
{
    uint64_t time_s = 1;

    assert_ok(time_parse(view_string(text), &time_s));
    return time_s;
}

TEST(dates_that_do_not_exist_are_refused)
{
    static const char *const wrong[] = {
        "",
        "2026",
        "2026-13-01",
        "2026-00-01",
        "2026-01-00",
        "2026-01-32",
        "2025-02-29",
        "1900-02-28",
        "2026-01-01T24:00:00Z",
        "2026-01-01T00:60:00Z",
        "2026-01-01T00:00:60Z",
        "2026-01-01T00:00:00",
        "2026-01-01T00:00:00Zz",
        "2026-01-01 00:00:00Z",
        "2026-1-1",
        "-026-01-01",
        "2026-01-01T00:00:00+00:00",
    };

    for (size_t i = 0; i < ARRAY_SIZE(wrong); i++) {
        uint64_t time_s;

        assert_status(time_parse(view_string(wrong[i]), &time_s), STATUS_MALFORMED);
    }
}

TEST(known_dates_have_their_seconds)
{
    assert_int_equal(parsed("1970-01-01"), 0);
    assert_int_equal(parsed("2000-02-29T12:34:56Z"), 951827696);
    assert_int_equal(parsed("9999-12-31T23:59:59Z"), TIME_TEXT_MAX_S);
}

TEST(printing_agrees_with_the_c_library)
{
    for (uint64_t time_s = 0; time_s < UINT64_C(253402300799); time_s += 86400 * 29 + 3607) {
        char mine[TIME_TEXT_SIZE], theirs[64];
        time_t time = (time_t)time_s;
        struct tm parts;

        time_print(time_s, mine);
        assert_non_null(gmtime_r(&time, &parts));
        (void)strftime(theirs, sizeof theirs, "%Y-%m-%dT%H:%M:%SZ", &parts);
        assert_string_equal(mine, theirs);
        assert_int_equal(parsed(mine), time_s);
    }
}

TEST(durations_need_a_number_and_a_unit)
{
    static const char *const wrong[] = {"", "s", "30", "30x", "-1s", "1 s", "99999999999s"};
    uint64_t seconds;

    for (size_t i = 0; i < ARRAY_SIZE(wrong); i++) {
        assert_status(duration_parse(view_string(wrong[i]), &seconds), STATUS_MALFORMED);
    }
    assert_ok(duration_parse(view_string("5m"), &seconds));
    assert_int_equal(seconds, 300);
    assert_ok(duration_parse(view_string("7d"), &seconds));
    assert_int_equal(seconds, 7 * 86400);
}

TEST(short_durations_have_milliseconds)
{
    static const char *const good[] = {"50ms", "1500ms", "2s", "1m"};
    static const char *const bad[] = {"",     "ms",   "50",   "-5ms",
                                      "1.5s", "5 ms", "5mss", "999999999ms"};
    uint64_t duration_ms;

    for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
        assert_status(duration_ms_parse(view_string(bad[i]), &duration_ms), STATUS_MALFORMED);
    }
    for (size_t i = 0; i < ARRAY_SIZE(good); i++) {
        assert_ok(duration_ms_parse(view_string(good[i]), &duration_ms));
        assert_string_equal(duration_ms_show(duration_ms).text, good[i]);
    }
    assert_int_equal(duration_ms, 60000);
}
