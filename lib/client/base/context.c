#include "lib/client/base/context.h"

#include "lib/base/format.h"
#include "lib/base/secret_shape.h"
#include "lib/client/base/wire.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

/* A note may list many items, or name several paths. */
enum { NOTE_SIZE = 64 * 1024 };

struct phrase phrase_of(const char *format, ...)
{
    struct phrase phrase;

    FORMAT_ARGUMENTS(phrase.text, sizeof phrase.text, format);
    return phrase;
}

enum exit_code exit_code_of(enum refusal_code code)
{
    static const enum exit_code exit_codes[REFUSAL_CODE_COUNT] = {
#define X(refusal, name, exit_code, ...) [REFUSAL_##refusal] = EXIT_##exit_code,
        REFUSAL_LIST(X)
#undef X
    };

    return (unsigned)code < REFUSAL_CODE_COUNT ? exit_codes[code] : EXIT_FAILED;
}

/* A secret can still come from a file, or from a value that may have one, such as a location. */
static char *secrets_hide(char *text)
{
    struct secret_shape found;

    for (char *rest = text; (found = secret_shape_find(rest)).what;) {
        const size_t stars = found.end - found.start < 3 ? 1 : 3;

        memset(rest + found.start, '*', stars);
        memmove(rest + found.start + stars, rest + found.end, strlen(rest + found.end) + 1);
        rest += found.start + stars;
    }
    return text;
}

/* An image's key is 32 random bytes. A name in any encoding has no control characters. */
static bool is_binary(const char *value)
{
    enum { LENGTH_MIN = 16, HIGH_COUNT_MIN = 6 };
    size_t control_count = 0, high_count = 0;

    for (const char *at = value; *at; at++) {
        control_count += (uint8_t)*at < ' ' && !strchr("\t\r\n", *at);
        high_count += (uint8_t)*at > '~';
    }
    return strlen(value) >= LENGTH_MIN && control_count > 0 && high_count >= HIGH_COUNT_MIN;
}

enum exit_code client_refuse_secret(const struct client_context *client, const char *place,
                                    const char *value)
{
    const char *what = is_binary(value) ? "binary data" : secret_shape_find(value).what;

    return !what ? EXIT_DONE
                 : client_fail(client, EXIT_USAGE,
                               "the value is not shown, since it may be secret; where a file is "
                               "expected, give its path",
                               "%s cannot be %s", place, what);
}

static void event_send(const struct client_context *client, struct client_event event)
{
    if (client->listener.on_event) {
        client->listener.on_event(client->listener.argument, &event);
    }
}

static void failure_send(const struct client_context *client, const char *code, const char *message,
                         const char *hint)
{
    struct client_failure failure = {.code = code};
    char whole_hint[NOTE_SIZE];

    (void)snprintf(failure.text, sizeof failure.text, "%s%s%s", client->subject ?: "",
                   client->subject ? ": " : "", message);
    (void)secrets_hide(failure.text);
    (void)snprintf(whole_hint, sizeof whole_hint, "%s", hint ?: "");
    hint = hint ? secrets_hide(whole_hint) : NULL;
    (void)snprintf(failure.hint, sizeof failure.hint, "%.*s", (int)sizeof failure.hint - 1,
                   whole_hint);
    if (client->failure) {
        *client->failure = failure;
    } else {
        event_send(client, (struct client_event){CLIENT_FAILURE, code, failure.text, hint});
    }
}

enum exit_code client_fail_again(const struct client_context *client, enum exit_code exit_code,
                                 const struct client_failure *failure, const char *hint)
{
    struct client_context plain = *client;

    /* The text has its subject already. */
    plain.subject = NULL;
    failure_send(&plain, failure->code, failure->text, hint);
    return exit_code;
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

enum exit_code client_fail(const struct client_context *client, enum exit_code exit_code,
                           const char *hint, const char *format, ...)
{
    char message[CLIENT_TEXT_SIZE];

    FORMAT_ARGUMENTS(message, sizeof message, format);
    failure_send(client, exit_code_name(exit_code), message, hint);
    return exit_code;
}

enum exit_code client_refuse(const struct client_context *client, const char *what,
                             const struct refusal *refusal)
{
    /* One refusal serves nodes and members, and its own hint is the one for nodes. */
    bool is_member = wire_cause_of(refusal) == WIRE_CAUSE_MEMBER_REPLACED;

    return client_refuse_with(client, what, refusal,
                              is_member ? "add `replaces =` with the previous `ak` to the member's "
                                          "section, so that the signers see the replacement"
                                        : refusal_hint(refusal->code));
}

/* The general hints of these refusals say nothing about dedicated VMs. */
static const char *hint_for_dedicated(const struct refusal *refusal, const char *hint)
{
    if (refusal->code == REFUSAL_QUOTA && strstr(refusal->detail, "dedicated: the limit")) {
        return "ask the operator to raise it with `tccpctl quota set USER --dedicated N`";
    }
    if (refusal->code == REFUSAL_NO_PLACEMENT && hint && strstr(hint, "try again when") &&
        (strstr(refusal->detail, "not free for a dedicated VM") ||
         strstr(refusal->detail, "reserved for dedicated VMs"))) {
        return "try again when a node is free; your other VMs can share one with a dedicated VM "
               "only if the same key has launched them, they have the latest format and need "
               "closed hosts, and all or none have a key share";
    }
    return hint;
}

enum exit_code client_refuse_with(const struct client_context *client, const char *what,
                                  const struct refusal *refusal, const char *hint)
{
    char message[CLIENT_TEXT_SIZE];

    (void)snprintf(message, sizeof message, "cannot %s: %s%s%s%s", what,
                   refusal_sentence(refusal->code), *refusal->detail ? " (" : "", refusal->detail,
                   *refusal->detail ? ")" : "");
    failure_send(client, refusal_name(refusal->code), message, hint_for_dedicated(refusal, hint));
    return exit_code_of(refusal->code);
}

enum exit_code client_fail_status(const struct client_context *client, const char *what,
                                  enum status status)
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
    return client_fail(client, exit_code, "", "cannot %s: %s", what, status_text(status));
}

enum exit_code client_fail_either(const struct client_context *client, const char *what,
                                  enum status status, const struct refusal *refusal)
{
    return status == STATUS_REFUSED ? client_refuse(client, what, refusal)
                                    : client_fail_status(client, what, status);
}

enum exit_code client_fail_about(const struct client_context *client, const char *verb,
                                 const char *path, enum status status,
                                 const struct refusal *refusal)
{
    return client_fail_either(client, phrase_of("%s %s", verb, path).text, status, refusal);
}

enum exit_code client_fail_errno(const struct client_context *client, const char *verb,
                                 const char *path)
{
    const int error = errno;
    enum exit_code exit_code = error == ENOENT   ? EXIT_NOT_FOUND
                               : error == EACCES ? EXIT_DENIED
                                                 : EXIT_FAILED;
    const char *hint = "";

    if (error == ENOSPC || error == EDQUOT || error == EFBIG) {
        const struct refusal refusal = refusal_make(REFUSAL_NO_ROOM, "%s", strerror(error));

        return client_fail_about(client, verb, path, STATUS_REFUSED, &refusal);
    }
    if (error == EEXIST) {
        hint = "tccpctl does not overwrite it: name another file, or remove this one";
    } else if (error == ENOENT && path[0] == '~') {
        hint = "'~' is not expanded here: write the full path";
    } else if (error == ENOENT && strchr(path, '\r')) {
        hint = "the path contains a carriage return: does a script have Windows line endings?";
    }
    return client_fail(client, exit_code, hint, "cannot %s %s: %s", verb, path, strerror(error));
}

enum exit_code client_fail_text(const struct client_context *client, const char *path,
                                const struct text_error *error)
{
    return error->line ? client_fail(client, EXIT_FAILED, "", "%s:%u:%u: %s", path, error->line,
                                     error->column, error->message)
                       : client_fail(client, EXIT_FAILED, "", "%s: %s", path, error->message);
}

enum exit_code client_fail_usage(const struct client_context *client, const char *format, ...)
{
    char message[CLIENT_TEXT_SIZE];

    FORMAT_ARGUMENTS(message, sizeof message, format);
    failure_send(client, exit_code_name(EXIT_USAGE), message, NULL);
    return EXIT_USAGE;
}

void client_note(const struct client_context *client, const char *format, ...)
{
    char text[NOTE_SIZE];

    FORMAT_ARGUMENTS(text, sizeof text, format);
    if (!client->quiet) {
        event_send(client, (struct client_event){CLIENT_NOTE, NULL, secrets_hide(text), ""});
    }
}

void client_warn(const struct client_context *client, const char *code, const char *format, ...)
{
    char text[NOTE_SIZE];

    FORMAT_ARGUMENTS(text, sizeof text, format);
    if (!client->quiet) {
        event_send(client, (struct client_event){CLIENT_WARNING, code, secrets_hide(text), ""});
    }
}

void client_alert(const struct client_context *client, const char *code, const char *format, ...)
{
    char text[NOTE_SIZE];

    FORMAT_ARGUMENTS(text, sizeof text, format);
    event_send(client, (struct client_event){CLIENT_WARNING, code, secrets_hide(text), ""});
}

void client_progress(const struct client_context *client, const char *line)
{
    if (client->listener.on_progress && !client->quiet) {
        client->listener.on_progress(client->listener.argument, line);
    }
}

void client_waiting(const struct client_context *client, const char *hint)
{
    if (client->listener.on_waiting) {
        client->listener.on_waiting(client->listener.argument, client->quiet ? NULL : hint);
    }
}

bool client_can_ask(const struct client_context *client)
{
    return client->listener.can_ask && client->listener.can_ask(client->listener.argument);
}

enum exit_code client_confirm_step(const struct client_context *client, const char *question)
{
    return client->listener.on_question
               ? client->listener.on_question(client->listener.argument, question)
               : client_fail_usage(client, "%s? This needs a confirmation", question);
}

bool client_is_cancelled(const struct client_context *client)
{
    return client->listener.is_cancelled &&
           client->listener.is_cancelled(client->listener.argument);
}

bool client_state_path(const struct client_context *client, const char *name,
                       char ret_path[PATH_MAX])
{
    return *client->state_directory &&
           snprintf(ret_path, PATH_MAX, "%s%s", client->state_directory, name) < PATH_MAX;
}

uint64_t now_s(void)
{
    return (uint64_t)time(NULL);
}
