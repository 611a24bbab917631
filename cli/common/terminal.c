/*
 * Shows the client library's events on standard error, and asks its questions.
 *
 * Invariant: a held event is always printed, before a question or when the command ends, even if
 * SIGINT, SIGTERM or SIGHUP ends it.
 */
#include "cli/common/cli.h"
#include "cli/common/display.h"
#include "cli/common/names.h"
#include "cli/common/settings.h"
#include "cli/common/value.h"

#include "lib/base/format.h"
#include "lib/settings/user_key.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

struct held_events {
    struct writer text;             /* for a command that succeeds */
    struct value *warnings, *notes; /* for a command that fails */
    struct value *document;         /* the latest failure, or NULL */
};

static const int signals[] = {SIGINT, SIGTERM, SIGHUP};

/* What on_interrupt() prints. The text grows only while the signals are blocked. */
static const struct writer *volatile held_text;
static const char *volatile interrupt_hint, *volatile command_hint;

static void say(const char *text)
{
    (void)!write(STDERR_FILENO, text, strlen(text));
}

/* A message can quote a user, a guest or the coordinator. */
static void message_print(const char *before, const char *text, const char *after)
{
    OWN(writer) struct writer line = writer_new(SIZE_MAX / 2);

    writer_view(&line, view_string(before));
    display_escape(&line, view_string(text), DISPLAY_LINES | display_encoding(stderr));
    writer_view(&line, view_string(after));
    (void)fwrite(line.data, 1, line.size, stderr);
}

static void on_interrupt(int number)
{
    const char *hint = command_hint ? command_hint : interrupt_hint;

    if (held_text) {
        (void)!write(STDERR_FILENO, held_text->data, held_text->size);
    }
    if (number == SIGINT && hint) {
        say("\ntccpctl: interrupted\nhint: ");
        say(hint);
        say("\n");
    }
    (void)signal(number, SIG_DFL);
    (void)raise(number);
}

/* What is ignored, as in a shell's background, stays so. */
static void signals_catch(void)
{
    struct sigaction before;

    for (size_t i = 0; i < ARRAY_SIZE(signals); i++) {
        if (sigaction(signals[i], NULL, &before) == 0 && before.sa_handler == SIG_DFL) {
            (void)signal(signals[i], on_interrupt);
        }
    }
}

void cli_set_interrupt_hint(const char *hint)
{
    command_hint = hint;
    signals_catch();
}

static struct cli *terminal_of(const struct cli *cli)
{
    return cli->client.listener.argument;
}

void cli_hold_events(struct cli *cli)
{
    /* A person needs messages at once, and so does the reader of a command that never ends. */
    if (cli->format != FORMAT_JSON || isatty(STDERR_FILENO) || cli->client.verbose ||
        option_is_set(cli, "follow") || option_is_set(cli, "watch")) {
        return;
    }
    cli->held = malloc(sizeof *cli->held);
    if (cli->held) {
        *cli->held = (struct held_events){writer_new(SIZE_MAX), value_list(), value_list(), NULL};
        held_text = &cli->held->text;
        signals_catch();
    }
}

static void held_print(struct held_events held)
{
    OWN(value) struct value *document = held.document ?: value_object();
    OWN(writer) struct writer text = held.text;

    value_set(document, "warnings", held.warnings);
    value_set(document, "notes", held.notes);
    if (held.document) {
        value_print_json(document, stderr);
    } else if (text.size > 0) {
        (void)fwrite(text.data, 1, text.size, stderr);
    }
}

void cli_release_events(const struct cli *cli)
{
    struct held_events *held = TAKE(terminal_of(cli)->held);

    if (held) {
        held_text = NULL;
        held_print(*held);
        free(held);
    }
}

static struct value *event_value(const struct client_event *event)
{
    struct value *object = value_object();

    value_set_string(object, "code", event->code);
    value_set_string(object, "message", event->text);
    return object;
}

static void failure_print_json(const struct cli *cli, const struct client_event *event,
                               const char *hint)
{
    OWN(value) struct value *document = value_object();
    struct value *error = event_value(event);

    value_set_string(error, "hint", hint);
    value_set(document, "error", error);
    if (cli->held) {
        struct value *previous = cli->held->document;

        cli->held->document = document;
        document = previous;
    }
    if (document) {
        value_print_json(document, stderr);
    }
}

static void failure_print(const struct cli *cli, const struct client_event *event)
{
    const struct typo typo = names_find_typo(cli, event);
    const char *hint = event->hint;
    char help[128] = "see `tccpctl help`";

    if (cli->command) {
        (void)snprintf(help, sizeof help, "see `tccpctl help %s%s%s`", cli->command->noun,
                       cli->command->verb ? " " : "", cli->command->verb ?: "");
    }
    if (!hint && strcmp(event->code, "usage") == 0) {
        hint = help;
    }
    if (strcmp(event->code, refusal_name(REFUSAL_NETWORK_UNKNOWN)) == 0 &&
        command_is(cli->command, "vm", "launch") && !option_is_set(cli, "private")) {
        hint = "`tccpctl network list` shows the available networks; for a private network of your "
               "own, use --private instead";
    }
    if (cli->format == FORMAT_JSON) {
        failure_print_json(cli, event, hint);
        return;
    }
    message_print("tccpctl: ", event->text, "\n");
    if (*typo.meant) {
        message_print("hint: did you mean ", typo.meant, "?\n");
    }
    if (hint && *hint) {
        message_print("hint: ", hint, "\n");
    }
}

static void on_progress(void *argument, const char *line)
{
    struct cli *cli = argument;

    if (cli->progress_length > 0) {
        (void)fprintf(stderr, "%*s\r", TAKE(cli->progress_length), "");
    }
    if (line && isatty(STDERR_FILENO)) {
        /* The cursor returns to the start of the line. The spaces are for the echo of Ctrl-C. */
        message_print("  ", line, "\r");
        cli->progress_length = 2 + (int)strlen(line);
    }
}

static void on_event(void *argument, const struct client_event *event)
{
    const char *prefix = event->kind == CLIENT_WARNING ? "warning: " : "";
    struct cli *cli = argument;

    on_progress(cli, NULL);
    if (event->kind == CLIENT_FAILURE) {
        failure_print(cli, event);
    } else if (!cli->held) {
        message_print(prefix, event->text, "\n");
    } else {
        const sigset_t before = interruptions_hold(cli).before;

        writer_view(&cli->held->text, view_string(prefix));
        display_escape(&cli->held->text, view_string(event->text), DISPLAY_LINES | DISPLAY_UTF8);
        writer_view(&cli->held->text, view_string("\n"));
        (void)sigprocmask(SIG_SETMASK, &before, NULL);
        value_add(event->code ? cli->held->warnings : cli->held->notes,
                  event->code ? event_value(event) : value_string(event->text));
    }
}

static void on_waiting(UNUSED void *argument, const char *hint)
{
    interrupt_hint = hint && *hint ? hint : NULL;
    signals_catch();
}

enum exit_code confirm(const struct cli *cli, const char *format, ...)
{
    char question[2 * PATH_MAX], answer[16] = "";

    if (cli->assume_yes) {
        return EXIT_DONE;
    }
    FORMAT_ARGUMENTS(question, sizeof question, format);
    if (!isatty(STDIN_FILENO)) {
        return report_usage(cli, "%s? There is no terminal to confirm this on: pass --yes",
                            question);
    }
    cli_release_events(cli);
    message_print("", question, "? [y/N] ");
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

static bool has_person(void *argument)
{
    return can_ask(argument);
}

static enum exit_code on_question(void *argument, const char *question)
{
    return confirm(argument, "%s", question);
}

struct interruptions interruptions_hold(const struct cli *cli)
{
    struct sigaction action;
    sigset_t ends, before;

    (void)sigemptyset(&ends);
    for (size_t i = 0; i < ARRAY_SIZE(signals); i++) {
        if (sigaction(signals[i], NULL, &action) == 0 && action.sa_handler != SIG_IGN) {
            (void)sigaddset(&ends, signals[i]);
        }
    }
    (void)sigprocmask(SIG_BLOCK, &ends, &before);
    return (struct interruptions){cli, before};
}

void interruptions_cleanup(const struct interruptions *held)
{
    if (client_is_cancelled(&held->cli->client)) {
        cli_release_events(held->cli);
    }
    (void)sigprocmask(SIG_SETMASK, &held->before, NULL);
}

static bool is_cancelled(UNUSED void *argument)
{
    sigset_t waiting;

    return sigpending(&waiting) == 0 &&
           (sigismember(&waiting, SIGINT) == 1 || sigismember(&waiting, SIGTERM) == 1 ||
            sigismember(&waiting, SIGHUP) == 1);
}

enum exit_code cli_identity_key(const struct cli *cli, const struct private_key **ret_key)
{
    struct cli *terminal = terminal_of(cli);

    if (!terminal->unlocked_key) {
        OWN(identity) struct identity identity = {.key = NULL};

        CLI_TRY(user_identity_load(CLI_SETTINGS(terminal), true, &identity));
        terminal->unlocked_key = terminal->owned_key = TAKE(identity.key);
    }
    *ret_key = terminal->unlocked_key;
    return EXIT_DONE;
}

static enum exit_code unlock_identity(void *argument, const struct private_key **ret_key)
{
    return cli_identity_key(argument, ret_key);
}

void cli_connect_terminal(struct cli *cli)
{
    cli->client.listener =
        (struct client_listener){on_event,    on_progress,  on_waiting, has_person,
                                 on_question, is_cancelled, cli,        unlock_identity};
    user_state_locate(&cli->client);
    cli->client.is_watched = isatty(STDERR_FILENO);
}
