/* Failures and questions: what failed, why, what to do next. */
#include "cli/common/cli.h"
#include "cli/common/value.h"
#include "cli/common/wire.h"
#include "lib/base/format.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <time.h>
#include <unistd.h>

enum { MESSAGE_SIZE = 1024 };

enum exit_code exit_code_of(enum refusal_code code)
{
    static const enum exit_code exit_codes[REFUSAL_CODE_COUNT] = {
#define X(refusal, name, exit_code, ...) [REFUSAL_##refusal] = EXIT_##exit_code,
        REFUSAL_LIST(X)
#undef X
    };

    return (unsigned)code < REFUSAL_CODE_COUNT ? exit_codes[code] : EXIT_FAILED;
}

/* One failure, in the form that was asked for. */
static void failure_print(const struct cli *cli, const char *code, const char *message,
                          const char *hint)
{
    char with_file[MESSAGE_SIZE];

    if (cli->applied_file) {
        (void)snprintf(with_file, sizeof with_file, "%s: %s", cli->applied_file, message);
        message = with_file;
    }
    if (cli->failure) {
        (void)snprintf(cli->failure->message, sizeof cli->failure->message, "%s", message);
        (void)snprintf(cli->failure->hint, sizeof cli->failure->hint, "%s", hint ? hint : "");
    } else if (cli->format == FORMAT_JSON) {
        OWN(value) struct value *document = value_object();
        struct value *error = value_object();

        value_set_string(error, "code", code);
        value_set_string(error, "message", message);
        value_set_string(error, "hint", hint);
        value_set(document, "error", error);
        value_print_json(document, stderr);
    } else {
        (void)fprintf(stderr, "tccpctl: %s\n", message);
        if (hint && *hint) {
            (void)fprintf(stderr, "hint: %s\n", hint);
        }
    }
}

static const char *exit_code_name(enum exit_code exit_code)
{
    switch (exit_code) {
    case EXIT_DONE:
        return "done";
    case EXIT_FAILED:
        return "failed";
    case EXIT_NOT_READY:
        return "not-ready";
    case EXIT_UNTRUSTED:
        return "untrusted";
    case EXIT_NOT_FOUND:
        return "not-found";
    case EXIT_DENIED:
        return "denied";
    case EXIT_TIMED_OUT:
        return "timed-out";
    case EXIT_USAGE:
        return "usage";
    }
    return "failed";
}

enum exit_code report(const struct cli *cli, enum exit_code exit_code, const char *hint,
                      const char *format, ...)
{
    char message[MESSAGE_SIZE];

    FORMAT_ARGUMENTS(message, sizeof message, format);
    failure_print(cli, exit_code_name(exit_code), message, hint);
    return exit_code;
}

enum exit_code report_refusal(const struct cli *cli, const char *what,
                              const struct refusal *refusal)
{
    /* One refusal serves nodes and members, and `node replace` only nodes. */
    bool is_member = wire_cause_of(refusal) == WIRE_CAUSE_MEMBER_REPLACED;

    return report_refusal_with(cli, what, refusal,
                               is_member
                                   ? "add `replaces =` with the previous `ak` to the member's "
                                     "section, so that the signers see the replacement"
                                   : refusal_hint(refusal->code));
}

enum exit_code report_refusal_with(const struct cli *cli, const char *what,
                                   const struct refusal *refusal, const char *hint)
{
    char message[MESSAGE_SIZE];

    (void)snprintf(message, sizeof message, "cannot %s: %s%s%s%s", what,
                   refusal_sentence(refusal->code), *refusal->detail ? " (" : "", refusal->detail,
                   *refusal->detail ? ")" : "");
    failure_print(cli, refusal_name(refusal->code), message, hint);
    return exit_code_of(refusal->code);
}

enum exit_code report_status(const struct cli *cli, const char *what, enum status status)
{
    enum exit_code exit_code = EXIT_FAILED;

    if (status == STATUS_NOT_FOUND) {
        exit_code = EXIT_NOT_FOUND;
    } else if (status == STATUS_DENIED) {
        exit_code = EXIT_DENIED;
    } else if (status == STATUS_TIMEOUT) {
        exit_code = EXIT_TIMED_OUT;
    } else if (status == STATUS_UNTRUSTED) {
        exit_code = EXIT_UNTRUSTED;
    }
    return report(cli, exit_code, "", "cannot %s: %s", what, status_text(status));
}

enum exit_code report_either(const struct cli *cli, const char *what, enum status status,
                             const struct refusal *refusal)
{
    return status == STATUS_REFUSED ? report_refusal(cli, what, refusal)
                                    : report_status(cli, what, status);
}

enum exit_code report_about(const struct cli *cli, const char *verb, const char *path,
                            enum status status, const struct refusal *refusal)
{
    char what[MESSAGE_SIZE];

    (void)snprintf(what, sizeof what, "%s %s", verb, path);
    return report_either(cli, what, status, refusal);
}

enum exit_code report_errno(const struct cli *cli, const char *verb, const char *path)
{
    const int error = errno;
    enum exit_code exit_code = error == ENOENT   ? EXIT_NOT_FOUND
                               : error == EACCES ? EXIT_DENIED
                                                 : EXIT_FAILED;
    const char *hint = "";

    if (error == ENOSPC || error == EDQUOT || error == EFBIG) {
        const struct refusal refusal = refusal_make(REFUSAL_NO_ROOM, "%s", strerror(error));

        return report_about(cli, verb, path, STATUS_REFUSED, &refusal);
    }
    if (error == EEXIST) {
        hint = "tccpctl does not overwrite it: name another file, or remove this one";
    } else if (error == ENOENT && path[0] == '~') {
        hint = "the shell has not expanded '~' here: write the full path";
    } else if (error == ENOENT && strchr(path, '\r')) {
        hint = "the path contains a carriage return: does a script have Windows line endings?";
    }
    return report(cli, exit_code, hint, "cannot %s %s: %s", verb, path, strerror(error));
}

enum exit_code report_text(const struct cli *cli, const char *path, const struct text_error *error)
{
    return error->line ? report(cli, EXIT_FAILED, "", "%s:%u:%u: %s", path, error->line,
                                error->column, error->message)
                       : report(cli, EXIT_FAILED, "", "%s: %s", path, error->message);
}

enum exit_code report_usage(const struct cli *cli, const char *format, ...)
{
    char message[MESSAGE_SIZE], hint[128] = "see `tccpctl help`";

    FORMAT_ARGUMENTS(message, sizeof message, format);
    if (cli->command) {
        (void)snprintf(hint, sizeof hint, "see `tccpctl help %s%s%s`", cli->command->noun,
                       cli->command->verb ? " " : "", cli->command->verb ? cli->command->verb : "");
    }
    failure_print(cli, exit_code_name(EXIT_USAGE), message, hint);
    return EXIT_USAGE;
}

void note(const struct cli *cli, const char *format, ...)
{
    va_list arguments;

    if (cli->quiet) {
        return;
    }
    va_start(arguments, format);
    (void)vfprintf(stderr, format, arguments);
    va_end(arguments);
    (void)fputc('\n', stderr);
}

enum exit_code confirm(const struct cli *cli, const char *question)
{
    char answer[16] = "";

    if (cli->assume_yes) {
        return EXIT_DONE;
    }
    if (!isatty(STDIN_FILENO)) {
        return report_usage(cli, "%s? There is no terminal to confirm this on: pass --yes",
                            question);
    }
    (void)fprintf(stderr, "%s? [y/N] ", question);
    if (!fgets(answer, sizeof answer, stdin) ||
        (strcasecmp(answer, "y\n") != 0 && strcasecmp(answer, "yes\n") != 0)) {
        return report(cli, EXIT_FAILED, "", "nothing was done");
    }
    return EXIT_DONE;
}

bool can_ask(const struct cli *cli)
{
    return !cli->assume_yes && isatty(STDIN_FILENO) && isatty(STDERR_FILENO);
}

uint64_t now_s(void)
{
    return (uint64_t)time(NULL);
}
