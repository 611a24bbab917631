/* `vm log` and `vm console`. */
#include "cli/common/vm_command.h"
#include "cli/console/vm_console_keyboard.h"
#include "cli/console/vm_console_screen.h"
#include "cli/console/vm_console_terminal.h"

#include "lib/base/text.h"
#include "lib/client/base/size_text.h"
#include "lib/client/vm/vm_hints.h"
#include "lib/client/vm/vm_owner.h"
#include "lib/client/vm/vm_wait.h"

#include <unistd.h>

enum { CONSOLE_LINE_COUNT = 20, NOTICE_SIZE = 256 };

struct watch {
    const struct cli *cli;
    struct client_session *session;
    struct owned_vm vm;
    uint64_t line_count;
    bool follows, types;
    struct screen screen;
    struct console_stream *stream;
    struct keyboard *keyboard;
    bool has_lost_input;
};

static void on_output(void *argument, struct view output, size_t backlog_size)
{
    struct watch *watch = argument;

    screen_show(&watch->screen, output, backlog_size);
    if (watch->screen.error != 0) {
        console_stream_stop(watch->stream, EXIT_FAILED);
    }
}

static void on_notice(void *argument, const char *text, enum stream_loss loss)
{
    struct watch *watch = argument;

    watch->has_lost_input |= loss == LOSS_OF_INPUT;
    screen_notice(&watch->screen, text, loss != LOSS_NONE);
}

static void on_room(void *argument)
{
    const struct watch *watch = argument;

    keyboard_go_on(watch->keyboard);
}

/* --- what is left of a VM that has ended --- */

static struct view last_lines(struct view text, uint64_t count)
{
    size_t at = text.size;

    while (count > 0 && at > 0) {
        at--;
        count -= at > 0 && text.data[at - 1] == '\n';
    }
    return (struct view){text.data + at, text.size - at};
}

static enum exit_code show_last_words(struct watch *watch)
{
    OWN(owned_vm) struct owned_vm now = {0};
    char text[NOTICE_SIZE];

    CLI_TRY(vm_owner_open(watch->session, hex_digest(&watch->vm.id).text, &now));
    if (now.last_words.size == 0) {
        const struct refusal refusal = refusal_make(
            REFUSAL_NO_CONSOLE, "%s has ended, and neither its node nor the coordinator has a log",
            watch->vm.name);

        return report_refusal_with(watch->cli, "read the log", &refusal,
                                   "`tccpctl vm get` says why it ended");
    }
    (void)snprintf(text, sizeof text,
                   "the node no longer has the log of %s: these are its last lines",
                   watch->vm.name);
    screen_notice(&watch->screen, text, true);
    watch->screen.is_last_words = true;
    watch->screen.is_guests = false;
    screen_show(&watch->screen, last_lines(bytes_view(&now.last_words), watch->line_count), 0);
    return EXIT_DONE;
}

static enum exit_code tell_end(struct watch *watch, enum stream_end end)
{
    char text[NOTICE_SIZE];

    if (end == STREAM_LOG_GONE && !watch->screen.has_shown) {
        return show_last_words(watch);
    }
    if (end == STREAM_LOG_GONE || end == STREAM_VM_ENDED) {
        (void)snprintf(text, sizeof text, "%s has ended%s", watch->vm.name,
                       end == STREAM_LOG_GONE ? "; the end of its log may be missing" : "");
        screen_notice(&watch->screen, text, end == STREAM_LOG_GONE);
    }
    return EXIT_DONE;
}

/* --- watching --- */

static enum exit_code type_until_end(struct watch *watch, enum stream_end *ret_end)
{
    const bool is_terminal = isatty(STDIN_FILENO);
    enum exit_code exit_code;

    watch->keyboard = keyboard_open(session_loop(watch->session), watch->stream);
    if (!watch->keyboard) {
        return report_status(watch->cli, "open a console", STATUS_NO_MEMORY);
    }
    if (is_terminal && !terminal_take()) {
        exit_code = report_errno(watch->cli, "set up", "the terminal");
    } else {
        if (is_terminal) {
            note(watch->cli, "[the console of %s; press ^] to detach]", watch->vm.name);
        }
        exit_code = console_stream_run(watch->stream, ret_end);
    }
    terminal_give_back();
    watch->has_lost_input |= keyboard_has_unsent(watch->keyboard);
    /* Who sits at a terminal has seen what arrived. */
    watch->has_lost_input &= !is_terminal;
    keyboard_close(TAKE(watch->keyboard));
    return exit_code;
}

static enum exit_code watch_stream(struct watch *watch)
{
    OWN(console_stream) struct console_stream *stream = NULL;
    enum stream_end end = STREAM_STOPPED;

    CLI_TRY(console_stream_open(
        &(struct console_stream_config){
            .session = watch->session,
            .vm = watch->vm.id,
            .name = watch->vm.name,
            .key = watch->vm.secret.key,
            .line_count = watch->line_count,
            .follows = watch->follows,
            .on_output = on_output,
            .on_notice = on_notice,
            .on_room = watch->types ? on_room : NULL,
            .argument = watch,
        },
        &stream));
    watch->stream = stream;
    CLI_TRY(watch->types ? type_until_end(watch, &end) : console_stream_run(stream, &end));
    CLI_TRY(tell_end(watch, end));
    if (watch->has_lost_input) {
        return report(watch->cli, EXIT_FAILED, "`tccpctl vm log` shows the guest's output",
                      "some of the input may not have reached %s", watch->vm.name);
    }
    return EXIT_DONE;
}

static enum exit_code watch_run(struct watch *watch)
{
    OWN(client_session) struct client_session *session = NULL;
    enum exit_code exit_code = cli_session_open(watch->cli, false, &session);

    if (exit_code == EXIT_DONE) {
        watch->session = session;
        exit_code = vm_owner_open(session, argument_at(watch->cli, 0), &watch->vm);
    }
    if (exit_code == EXIT_DONE) {
        exit_code = vm_wait_for_share(session, watch->vm.status);
    }
    if (exit_code == EXIT_DONE && watch->follows && vm_is_in(watch->vm.status, WIRE_VM_PAUSED)) {
        note(watch->cli, "%s is paused and does not respond; %s", watch->vm.name,
             vm_hint_to_run(watch->vm.status, vm_argument(watch->cli).text).text);
    }
    if (exit_code == EXIT_DONE) {
        watch->screen = screen_of(watch->cli, watch->vm.name);
        watch->screen.by_lines = watch->follows;
        watch->screen.is_guests = watch->types;
        exit_code = screen_end(&watch->screen, watch_stream(watch));
    }
    owned_vm_free(&watch->vm);
    return exit_code;
}

/* --- the commands --- */

static enum exit_code tail_read(const struct cli *cli, uint64_t *count)
{
    const char *text = option_value(cli, "tail");

    if (text && number_parse(text, count) != STATUS_OK) {
        return report_usage(cli, "--tail takes a number of lines, not %s", text);
    }
    return EXIT_DONE;
}

static enum exit_code vm_log(struct cli *cli)
{
    struct watch watch = {
        .cli = cli, .line_count = CONSOLE_ALL_LINES, .follows = option_is_set(cli, "follow")};

    CLI_TRY(tail_read(cli, &watch.line_count));
    return watch_run(&watch);
}

static enum exit_code vm_console(struct cli *cli)
{
    struct watch watch = {
        .cli = cli, .line_count = CONSOLE_LINE_COUNT, .follows = true, .types = true};

    CLI_TRY(tail_read(cli, &watch.line_count));
    return watch_run(&watch);
}

OPTIONS(vm_log_options) = {
    {"follow", 'f', NULL, "keep printing new output until the VM stops"},
    {"tail", 0, "N", "start with the last N lines (default: all)"},
    OPTIONS_END,
};
OPTIONS(vm_console_options) = {
    {"tail", 0, "N", "start with the last N lines (default: 20)"},
    OPTIONS_END,
};

const struct cli_command vm_console_commands[] = {
    {"vm", "log", "NAME|ID", 1, 1, "show the output of a VM's serial console",
     "The log holds the last MiB that the guest wrote since the VM started, and remains "
     "available after the VM has stopped. Only the VM's owners can read it, and it is "
     "encrypted between you and the node.\n"
     "On a terminal, control sequences other than colours are removed. A pipe receives the "
     "bytes unchanged.\n"
     "With --follow, the output continues across migrations and leader changes, and --timeout "
     "counts only the time in which no leader responds.\n"
     "Example:\n"
     "  tccpctl vm log web --follow --tail 10",
     vm_log_options, vm_log},
    {"vm", "console", "NAME|ID", 1, 1, "attach to a VM's serial console",
     "The guest controls your terminal, as it does with ssh. Press Ctrl-] to detach.\n"
     "If the input comes from a pipe or a file, the command exits when all of it has been sent "
     "and the guest has been quiet for 2 seconds. It exits with status 1 if some input may "
     "not have arrived. Input is never sent twice.",
     vm_console_options, vm_console},
    {0},
};
