/* tccp-share log */
#include "cli/share/commands.h"

#include "lib/client/share/share_log.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ROW_FORMAT "%-20s  %-8s  %-12.12s  %-16s  %-12s  %8s  %6s"

static void json_print(const char *const fields[SHARE_LOG_FIELD_COUNT])
{
    static const char *const keys[SHARE_LOG_FIELD_COUNT] = {
        "time",     "event",         "vm",     "name",  "node", "ek", "manifest_version",
        "manifest", "policy_number", "reason", "detail"};

    for (unsigned i = 0; i < SHARE_LOG_FIELD_COUNT; i++) {
        const bool is_number = i == SHARE_LOG_MANIFEST_VERSION || i == SHARE_LOG_POLICY_NUMBER;
        const char *quote = is_number ? "" : "\"";

        (void)printf("%s\"%s\": %s", i == 0 ? "{" : ", ", keys[i], quote);
        for (const char *at = fields[i]; *at; at++) {
            (void)printf("%s%c", strchr("\"\\", *at) ? "\\" : "", *at);
        }
        (void)fputs(quote, stdout);
    }
    (void)puts("}");
}

static void row_print(const char *const fields[SHARE_LOG_FIELD_COUNT])
{
    (void)printf(ROW_FORMAT, fields[SHARE_LOG_TIME], fields[SHARE_LOG_EVENT], fields[SHARE_LOG_VM],
                 *fields[SHARE_LOG_NAME] ? fields[SHARE_LOG_NAME] : "-",
                 *fields[SHARE_LOG_NODE] ? fields[SHARE_LOG_NODE] : "-",
                 fields[SHARE_LOG_MANIFEST_VERSION], fields[SHARE_LOG_POLICY_NUMBER]);
    if (*fields[SHARE_LOG_REASON]) {
        (void)printf("  %s: %s", fields[SHARE_LOG_REASON], fields[SHARE_LOG_DETAIL]);
    }
    (void)putchar('\n');
}

static void entries_print(const struct share_call *call, FILE *file, const char *path)
{
    const char *fields[SHARE_LOG_FIELD_COUNT];
    char *line = NULL;
    size_t capacity = 0;

    if (!call->is_json) {
        (void)printf(ROW_FORMAT "  REASON\n", "TIME", "EVENT", "VM", "NAME", "NODE", "MANIFEST",
                     "POLICY");
    }
    for (size_t number = 1; getline(&line, &capacity, file) > 0; number++) {
        line[strcspn(line, "\n")] = '\0';
        if (!*line) {
            continue;
        }
        if (!share_log_parse(line, fields)) {
            client_warn(&call->client, "share-log-damaged", "%s:%zu: this line is damaged", path,
                        number);
        } else if (call->is_json) {
            json_print(fields);
        } else {
            row_print(fields);
        }
    }
    free(line);
}

enum exit_code share_show_log(struct share_call *call)
{
    const struct share_path path = share_state_path(&call->state, "log", NULL);
    FILE *file = fopen(path.text, "re");
    enum exit_code result;

    if (!file && errno == ENOENT) {
        client_note(&call->client, "nothing has been released or denied on this machine");
        return EXIT_DONE;
    }
    if (!file) {
        return client_fail_errno(&call->client, "open", path.text);
    }
    /* A reader such as `head` may stop early, which is no error. */
    (void)signal(SIGPIPE, SIG_DFL);
    entries_print(call, file, path.text);
    result = ferror(file) ? client_fail_errno(&call->client, "read", path.text) : EXIT_DONE;
    if (ftello(file) >= SHARE_LOG_DENIALS_SIZE_MAX) {
        share_log_alert_incomplete(&call->state);
    }
    (void)fclose(file);
    return result;
}
