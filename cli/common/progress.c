#include "cli/common/progress.h"

#include "cli/disk/vm_disk_text.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

void progress_hide(struct progress *progress)
{
    if (progress->shown_length > 0) {
        (void)fprintf(stderr, "%*s\r", progress->shown_length, "");
    }
    progress->shown_length = 0;
}

void progress_update_line(struct progress *progress, const struct cli *cli,
                          struct cli_session *session, uint64_t copied_size, const char *line)
{
    if (copied_size > progress->copied_size && !option_is_set(cli, "timeout")) {
        session_restart_timeout(session);
    }
    progress->copied_size = copied_size;
    progress_hide(progress);
    if (line && !cli->quiet && isatty(STDERR_FILENO)) {
        /* The cursor stays at its beginning, so that a failure is written over it; the two
         * spaces are for the echo of Ctrl-C. */
        progress->shown_length = fprintf(stderr, "  %s\r", line) - 1;
    }
}

void progress_update(struct progress *progress, const struct cli *cli, struct cli_session *session,
                     uint64_t copied_size, uint64_t size)
{
    char line[sizeof "copied " + sizeof(struct disk_text)];

    (void)snprintf(line, sizeof line, "copied %s", disk_copying_show(copied_size, size).text);
    progress_update_line(progress, cli, session, copied_size, size > 0 ? line : NULL);
}

uint64_t copy_forecast_distance_ms(struct copy_forecast *forecast, uint64_t passed_ms,
                                   uint64_t copied_size, uint64_t size)
{
    /* Before half is copied, the start is nearer anyway. */
    if (copied_size != forecast->copied_size && copied_size > size / 2 && copied_size <= size) {
        forecast->copied_size = copied_size;
        forecast->end_ms = (uint64_t)((double)passed_ms * (double)size / (double)copied_size);
    }
    return passed_ms > forecast->end_ms ? passed_ms - forecast->end_ms
                                        : forecast->end_ms - passed_ms;
}

/* --- interrupts --- */

/* Changed only while on_interrupt() is not the handler. */
static const char *interrupt_hint;

static void say(const char *text)
{
    (void)!write(STDERR_FILENO, text, strlen(text));
}

static void on_interrupt(int number)
{
    say("\ntccpctl: interrupted\nhint: ");
    say(interrupt_hint);
    say("\n");
    (void)signal(number, SIG_DFL);
    (void)raise(number);
}

void progress_tell_interrupt(const struct cli *cli, const char *hint)
{
    struct sigaction before;

    /* What is ignored, as in a shell's background, stays so. */
    if (sigaction(SIGINT, NULL, &before) != 0 ||
        (before.sa_handler != SIG_DFL && before.sa_handler != on_interrupt)) {
        return;
    }
    (void)signal(SIGINT, SIG_DFL);
    interrupt_hint = hint;
    if (hint && *hint && !cli->quiet) {
        (void)signal(SIGINT, on_interrupt);
    }
}
