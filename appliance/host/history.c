#include "appliance/host/history.h"

#include "lib/base/log.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* For this long, one member's refusal counts for more than that another member is unreachable. */
enum { REFUSAL_LIFETIME_S = 90, LINE_SIZE = 2 * LOG_LINE_SIZE_MAX };

struct log_line {
    char program[32], event[64];
    const char *fields;
    uint64_t now_s;
};

static bool starts(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

static struct logged_text text_of(const char *text, size_t length)
{
    struct logged_text copy = {""};

    memcpy(copy.text, text, length < sizeof copy.text ? length : sizeof copy.text - 1);
    return copy;
}

/* The log does not escape quotes, so a value ends at the quote before the next key. */
static bool ends_value(const char *at)
{
    return at[0] == '"' &&
           (!at[1] ||
            (at[1] == ' ' && at[2 + strspn(at + 2, "abcdefghijklmnopqrstuvwxyz_")] == '='));
}

static struct logged_text field(const struct log_line *line, const char *key)
{
    char mark[32];
    const char *value;
    size_t length = 0;

    (void)snprintf(mark, sizeof mark, " %s=", key);
    value = strstr(line->fields, mark);
    value = value ? value + strlen(mark) : "";
    if (*value != '"') {
        return text_of(value, strcspn(value, " "));
    }
    for (value++; value[length] && !ends_value(value + length); length++) {
    }
    return text_of(value, length);
}

void service_history_clear(struct service_history *history)
{
    *history = (struct service_history){.registration = history->registration,
                                        .sealed_manifest = history->sealed_manifest,
                                        .tpm_times = history->tpm_times,
                                        .qemu = history->qemu,
                                        .drive_error = history->drive_error};
}

static void refusal_note(struct service_history *history, enum refusal_code code,
                         const char *detail, uint64_t now_s)
{
    /* The end of the connection repeats a refusal without its detail. A refusal for too many
     * attempts says nothing about why those failed. */
    if ((code == history->refusal && !*detail) ||
        (history->refusal != REFUSAL_NONE && refusal_cause(code) != REFUSAL_CAUSE_ASKER)) {
        return;
    }
    history->refusal = code;
    history->refusal_s = now_s;
    history->refusal_detail = text_of(detail, strlen(detail));
}

/* A refusal in the TLS handshake is logged as "ADDRESS: SENTENCE: DETAIL". The program that logged
 * it is from this image, so it has the same sentences. */
static enum refusal_code refusal_in(const char *text, const char **ret_detail)
{
    const char *sentence = strstr(text, ": ");

    for (enum refusal_code code = REFUSAL_NONE + 1; sentence && code < REFUSAL_CODE_COUNT; code++) {
        if (starts(sentence + 2, refusal_sentence(code))) {
            *ret_detail = sentence + 2 + strlen(refusal_sentence(code));
            *ret_detail += strspn(*ret_detail, ": ");
            return code;
        }
    }
    return REFUSAL_CODE_COUNT;
}

static void on_attempt_failed(struct service_history *history, const struct log_line *line)
{
    const struct logged_text whole = field(line, "detail");
    const char *detail = whole.text;
    enum refusal_code code = strcmp(line->event, "coordinator-connection-lost") == 0
                                 ? REFUSAL_CODE_COUNT
                                 : refusal_of_name(field(line, "reason").text);

    history->failure.text[0] = '\0';
    if (code == REFUSAL_CODE_COUNT) {
        code = refusal_in(whole.text, &detail);
    }
    if (code != REFUSAL_CODE_COUNT) {
        refusal_note(history, code, detail, line->now_s);
        return;
    }
    history->unreachable = whole;
    if (line->now_s - history->refusal_s > REFUSAL_LIFETIME_S) {
        history->refusal = REFUSAL_NONE;
    }
}

static void on_registered(struct service_history *history, const struct log_line *line)
{
    const struct logged_text volume_error = history->volume_error;

    service_history_clear(history);
    history->volume_error = volume_error;
    /* The other registration is that of `nodeagent --try`, which only unlocks the volume. */
    if (strcmp(line->program, "tccp-launcher") == 0) {
        history->registration = strtoull(field(line, "registration").text, NULL, 10);
    }
}

static void on_unregistered(struct service_history *history, UNUSED const struct log_line *line)
{
    history->registration = 0;
}

static void on_service_ended(struct service_history *history, const struct log_line *line)
{
    const struct logged_text program = field(line, "program");

    if (strcmp(program.text, "chronyd") == 0 || strcmp(program.text, "tccp-host") == 0) {
        return;
    }
    history->registration = 0;
    if (!*history->failure.text) {
        (void)snprintf(history->failure.text, sizeof history->failure.text,
                       "%.32s has ended unexpectedly", program.text);
    }
}

static void on_success(struct service_history *history, UNUSED const struct log_line *line)
{
    service_history_clear(history);
}

static void on_halted(struct service_history *history, const struct log_line *line)
{
    history->failure = field(line, "detail");
}

static void on_volume_locked(struct service_history *history, const struct log_line *line)
{
    history->volume_error = field(line, "text");
}

/* The event tpm-available has no reason. */
static void on_tpm(struct service_history *history, const struct log_line *line)
{
    history->tpm_error = field(line, "reason");
}

/* A service that has just started has not measured everything again. */
static void time_note(const struct log_line *line, const char *key, unsigned *time_ms)
{
    *time_ms = (unsigned)strtoul(field(line, key).text, NULL, 10) ?: *time_ms;
}

static void on_tpm_times(struct service_history *history, const struct log_line *line)
{
    time_note(line, "command_ms", &history->tpm_times.command_ms);
    time_note(line, "quote_ms", &history->tpm_times.quote_ms);
    time_note(line, "counter_ms", &history->tpm_times.counter_ms);
    time_note(line, "ek_ms", &history->tpm_times.ek_ms);
}

/* The event drive-works has no error. */
static void on_drive(struct service_history *history, const struct log_line *line)
{
    history->drive_error = field(line, "error");
}

static void on_sealed(struct service_history *history, const struct log_line *line)
{
    history->sealed_manifest = strtoull(field(line, "manifest").text, NULL, 10);
}

static void on_probed(struct service_history *history, const struct log_line *line)
{
    history->qemu =
        (struct qemu_probe_result){strcmp(line->event, "cpu-probed") == 0, field(line, "detail")};
}

static const struct {
    const char *name;
    void (*handle)(struct service_history *history, const struct log_line *line);
} events[] = {
    {"registered", on_registered},
    {"registration-lost", on_unregistered},
    {"agent-ended", on_unregistered},
    {"service-ended", on_service_ended},
    {"refused-by-coordinator", on_attempt_failed},
    {"coordinator-refused", on_attempt_failed},
    {"coordinator-connection-lost", on_attempt_failed},
    {"not-joined", on_attempt_failed},
    {"running", on_success},
    {"volume-mounted", on_success},
    {"volume-locked", on_volume_locked},
    {"halted", on_halted},
    {"tpm-unavailable", on_tpm},
    {"tpm-available", on_tpm},
    {"tpm-times", on_tpm_times},
    {"drive-failed", on_drive},
    {"drive-works", on_drive},
    {"seed-current", on_sealed},
    {"cpu-probed", on_probed},
    {"cpu-not-probed", on_probed},
};

/* A service that cannot start prints "NAME: SENTENCE". `nodeagent --try` also repeats its last
 * event in that form. */
static void complaint_read(struct service_history *history, const char *text)
{
    if ((starts(text, "tcd: ") || starts(text, "nodeagent: ") || starts(text, "tccp-launcher: ")) &&
        !starts(text, "nodeagent: refused (") && !starts(text, "nodeagent: no coordinator")) {
        history->failure = text_of(text, strlen(text));
    }
}

/* The line is "PROGRAM: TIME LEVEL EVENT FIELDS". */
static void line_read(struct service_history *history, const char *text, uint64_t now_s)
{
    struct log_line line = {.now_s = now_s};
    int start = 0, end = 0;

    if (sscanf(text, "%31[^:]: %n%*[0-9T:.-]Z %*s %63s%n", line.program, &start, line.event,
               &end) != 2) {
        complaint_read(history, text + start);
        return;
    }
    line.fields = text + end;
    /* The rate limit has held this line back, so lines before it may be more recent. */
    if (*field(&line, "repeated").text) {
        return;
    }
    for (size_t i = 0; i < ARRAY_SIZE(events); i++) {
        if (strcmp(line.event, events[i].name) == 0) {
            events[i].handle(history, &line);
        }
    }
}

void service_history_parse(struct service_history *history, struct view lines, uint64_t now_s)
{
    char text[LINE_SIZE];
    size_t length = 0;

    for (struct reader reader = reader_of(lines); reader.left > 0;) {
        const uint8_t byte = reader_u8(&reader);

        if (byte == '\n') {
            text[TAKE(length)] = '\0';
            line_read(history, text, now_s);
        } else if (length < sizeof text - 1) {
            text[length++] = (char)(byte >= ' ' && byte <= '~' ? byte : '?');
        }
    }
}
