#include "lib/base/log_limit.h"

#include <stdio.h>
#include <string.h>

#define DIGITS "0123456789"

struct stage {
    struct log_limit_line *entries;
    const struct stage *next; /* NULL: the stage of events, whose lines are written */
    log_limit_write write;
    uint64_t now_ms;
};

/* A retry comes from another port and at another time. A notice that differs in these records
 * another action. */
static struct digest line_key(enum log_level level, const char *line)
{
    char text[LOG_LINE_SIZE_MAX], *at;

    (void)snprintf(text, sizeof text, "%s", line);
    if (level <= LOG_WARNING && (at = strstr(text, " peer="))) {
        char *end = at + 1 + strcspn(at + 1, " "), *port = end - 1;

        while (strchr(DIGITS, *port)) {
            port--;
        }
        if (*port == ':') {
            memmove(port, end, strlen(end) + 1);
        }
    }
    for (at = text; level <= LOG_WARNING && (at = strchr(at, 'T')); at++) {
        if (strspn(at + 1, DIGITS ":") == strlen("00:00:00")) {
            memset(at + 1, '0', strlen("00:00:00"));
        }
    }
    return sha256(view_string(text));
}

static void stage_pass(const struct stage *stage, enum log_level level, const char *line,
                       unsigned late);

static void stage_emit(const struct stage *stage, enum log_level level, const char *line,
                       unsigned late)
{
    if (stage->next) {
        stage_pass(stage->next, level, line, late);
    } else {
        stage->write(level, line, late);
    }
}

static void period_end(const struct stage *stage, struct log_limit_line *entry)
{
    if (entry->omitted > 0) {
        stage_emit(stage, entry->level, entry->text, entry->omitted);
    }
    entry->times = entry->omitted = 0;
}

static struct log_limit_line *entry_of(const struct stage *stage, struct digest key)
{
    struct log_limit_line *oldest = &stage->entries[0];

    for (size_t i = 0; i < LOG_LIMIT_LINES; i++) {
        struct log_limit_line *entry = &stage->entries[i];

        if (entry->times > 0 && digest_equal(&entry->key, &key)) {
            return entry;
        }
        if (oldest->times > 0 && (entry->times == 0 || entry->since_ms < oldest->since_ms)) {
            oldest = entry;
        }
    }
    period_end(stage, oldest);
    oldest->key = key;
    oldest->since_ms = stage->now_ms;
    return oldest;
}

static void stage_pass(const struct stage *stage, enum log_level level, const char *line,
                       unsigned late)
{
    const struct view event = {(const uint8_t *)line, strcspn(line, " ")};
    const unsigned budget = level <= LOG_WARNING ? LOG_LIMIT_WARNINGS : LOG_LIMIT_NOTICES;
    struct log_limit_line *entry =
        entry_of(stage, stage->next ? line_key(level, line) : sha256(event));

    if (entry->times < (stage->next ? LOG_LIMIT_TIMES : budget)) {
        entry->times++;
        stage_emit(stage, level, line, late);
        return;
    }
    entry->omitted += late > 0 ? late : 1;
    entry->level = level;
    (void)snprintf(entry->text, sizeof entry->text, "%s", line);
}

static void stage_expire(const struct stage *stage)
{
    for (size_t i = 0; i < LOG_LIMIT_LINES; i++) {
        if (stage->now_ms - stage->entries[i].since_ms >= LOG_LIMIT_PERIOD_MS) {
            period_end(stage, &stage->entries[i]);
        }
    }
}

void log_limit_pass(struct log_limit *limit, uint64_t now_ms, enum log_level level,
                    const char *line, log_limit_write write)
{
    const struct stage events = {limit->events, NULL, write, now_ms};
    const struct stage lines = {limit->lines, &events, write, now_ms};

    stage_expire(&events);
    stage_expire(&lines);
    stage_pass(&lines, level, line, 0);
}
