#include "lib/base/log_limit.h"

#include "tests/support/base/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { MINUTE_MS = LOG_LIMIT_PERIOD_MS, BEGIN_MS = 1000 * 1000 };

static struct {
    unsigned written, repeated;
    enum log_level level;
    char last[LOG_LINE_SIZE_MAX];
} seen;

static void see(enum log_level level, const char *line, unsigned late)
{
    seen.written++;
    seen.repeated += late > 0 ? late - 1 : 0;
    seen.level = level;
    (void)snprintf(seen.last, sizeof seen.last, "%s", line);
}

static struct log_limit *limit_new(void)
{
    struct log_limit *limit = calloc(1, sizeof *limit);

    assert_non_null(limit);
    memset(&seen, 0, sizeof seen);
    return limit;
}

TEST(what_comes_ten_times_a_second_is_written_a_few_times_a_minute_and_counted)
{
    enum { MINUTES = 5, A_MINUTE = 600 };
    struct log_limit *limit = limit_new();

    for (unsigned i = 0; i < MINUTES * A_MINUTE; i++) {
        log_limit_pass(limit, BEGIN_MS + i * 100, LOG_WARNING, "peer-refused raft_id=3", see);
        if (i < LOG_LIMIT_TIMES) {
            assert_int_equal(seen.written, i + 1); /* at once */
        }
    }
    assert_true(seen.written <= MINUTES * (LOG_LIMIT_TIMES + 1));
    log_limit_pass(limit, BEGIN_MS + (MINUTES + 1) * MINUTE_MS, LOG_INFO, "another", see);
    assert_int_equal(seen.written + seen.repeated, MINUTES * A_MINUTE + 1);
    free(limit);
}

TEST(the_last_one_that_was_left_out_follows_with_its_level)
{
    struct log_limit *limit = limit_new();

    for (unsigned i = 0; i < LOG_LIMIT_TIMES + 3; i++) {
        log_limit_pass(limit, BEGIN_MS, LOG_ERROR, "disk-low free=1", see);
    }
    assert_int_equal(seen.written, LOG_LIMIT_TIMES);
    log_limit_pass(limit, BEGIN_MS + MINUTE_MS, LOG_ERROR, "disk-low free=1", see);
    assert_int_equal(seen.written, LOG_LIMIT_TIMES + 2);
    assert_int_equal(seen.repeated, 2);
    assert_int_equal(seen.level, LOG_ERROR);
    assert_string_equal(seen.last, "disk-low free=1");
    free(limit);
}

TEST(a_warning_that_quotes_the_time_is_the_same_line_every_second)
{
    struct log_limit *limit = limit_new();
    char line[128];

    for (unsigned i = 0; i < 442; i++) {
        (void)snprintf(line, sizeof line,
                       "raft-peer-refused peer=10.0.0.1:%u detail=\"now 2030-01-01T10:00:%02uZ\"",
                       40000 + i, i / 8);
        log_limit_pass(limit, BEGIN_MS + i * 125, LOG_WARNING, line, see);
    }
    assert_int_equal(seen.written, LOG_LIMIT_TIMES);
    free(limit);
}

/* More different lines take turns than the first stage remembers. */
TEST(no_event_floods_the_log_however_its_fields_vary_and_other_events_still_pass)
{
    enum { LINES = 5000 };
    static const struct {
        enum log_level level;
        unsigned budget;
    } cases[] = {{LOG_ERROR, LOG_LIMIT_WARNINGS},
                 {LOG_WARNING, LOG_LIMIT_WARNINGS},
                 {LOG_NOTICE, LOG_LIMIT_NOTICES},
                 {LOG_DEBUG, LOG_LIMIT_NOTICES}};
    char line[64];

    for (size_t k = 0; k < ARRAY_SIZE(cases); k++) {
        struct log_limit *limit = limit_new();

        for (unsigned i = 0; i < LINES; i++) {
            (void)snprintf(line, sizeof line, "refused number=%u", i % (LOG_LIMIT_LINES * 10));
            log_limit_pass(limit, BEGIN_MS + i, cases[k].level, line, see);
        }
        assert_int_equal(seen.written, cases[k].budget);
        log_limit_pass(limit, BEGIN_MS + LINES, cases[k].level, "refused-too number=1", see);
        assert_string_equal(seen.last, "refused-too number=1");
        log_limit_pass(limit, BEGIN_MS + 2 * MINUTE_MS, cases[k].level, "refused number=1", see);
        assert_string_equal(seen.last, "refused number=1");
        assert_int_equal(seen.written + seen.repeated, LINES + 2);
        free(limit);
    }
}

TEST(different_lines_within_the_budget_of_their_event_are_all_written)
{
    enum { LINES = LOG_LIMIT_NOTICES };
    struct log_limit *limit = limit_new();
    char line[64];

    for (unsigned i = 0; i < LINES; i++) {
        (void)snprintf(line, sizeof line, "registered role=node name=n%u", i);
        log_limit_pass(limit, BEGIN_MS, LOG_NOTICE, line, see);
        assert_string_equal(seen.last, line);
    }
    assert_int_equal(seen.written, LINES);
    free(limit);
}

/* More lines at once than are remembered: none is lost, be it that one is written more often. */
TEST(what_is_forgotten_was_counted)
{
    enum { LINES = LOG_LIMIT_LINES + 50, EACH = 50 };
    struct log_limit *limit = limit_new();
    char line[64];

    for (unsigned i = 0; i < LINES * EACH; i++) {
        (void)snprintf(line, sizeof line, "lost node=%u", i / EACH);
        log_limit_pass(limit, BEGIN_MS + i, LOG_NOTICE, line, see);
    }
    log_limit_pass(limit, BEGIN_MS + 2 * MINUTE_MS, LOG_INFO, "end", see);
    assert_int_equal(seen.written, LINES * (LOG_LIMIT_TIMES + 1) + 1);
    assert_int_equal(seen.written + seen.repeated, LINES * EACH + 1);
    free(limit);
}

TEST(the_port_of_a_peer_makes_no_other_warning_and_the_rest_does)
{
    static const char *const others[] = {
        "refused peer=10.0.0.2:40000 node=n1",
        "refused peer=10.0.0.1:40000 node=n2",
        "refused peer=[fe80::1]:40000 node=n1",
        "refused address=10.0.0.1:40000 node=n1",
        "refused address=10.0.0.1:40001 node=n1",
        "refused peer=socket40000",
        "refused peer=",
    };
    struct log_limit *limit = limit_new();
    char line[64];

    for (unsigned i = 0; i < 20; i++) {
        (void)snprintf(line, sizeof line, "refused peer=10.0.0.1:%u node=n1", 40000 + i);
        log_limit_pass(limit, BEGIN_MS, LOG_WARNING, line, see);
    }
    assert_int_equal(seen.written, LOG_LIMIT_TIMES);
    for (unsigned i = 0; i < 20; i++) {
        (void)snprintf(line, sizeof line, "asked peer=10.0.0.1:%u node=n1", 40000 + i);
        log_limit_pass(limit, BEGIN_MS, LOG_NOTICE, line, see);
        assert_string_equal(seen.last, line);
    }
    for (size_t i = 0; i < ARRAY_SIZE(others); i++) {
        log_limit_pass(limit, BEGIN_MS, LOG_WARNING, others[i], see);
        assert_string_equal(seen.last, others[i]);
    }
    free(limit);
}
