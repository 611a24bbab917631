#include "cli/site/site_step.h"

#include "lib/base/descriptor.h"
#include "lib/base/text.h"
#include "lib/client/base/files.h"

#include <spawn.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>

enum { OUTPUT_SIZE_MAX = 16 << 20, WORD_SIZE_MAX = 1 << 16, PASSPHRASE_FD = 9 };

void site_step_free(struct site_step *step)
{
    for (size_t i = 0; i < step->count; i++) {
        free(step->words[i]);
    }
    free(step->words);
}

void site_step_add_list(struct site_step *step, const char *format, va_list arguments)
{
    while (*format) {
        struct writer word = writer_new(WORD_SIZE_MAX);

        for (; *format && *format != ' '; format++) {
            if (*format == '%') {
                ASSERT(*++format == 's');
                writer_view(&word, view_string(va_arg(arguments, const char *)));
            } else {
                writer_u8(&word, (uint8_t)*format);
            }
        }
        format += *format == ' ';
        writer_u8(&word, '\0');
        step->words = reallocarray(step->words, step->count + 2, sizeof *step->words);
        ASSERT(step->words && word.status == STATUS_OK);
        step->words[step->count++] = (char *)word.data;
        step->words[step->count] = NULL;
    }
}

void site_step_add(struct site_step *step, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    site_step_add_list(step, format, arguments);
    va_end(arguments);
}

void site_step_add_accepted(struct site_step *step, const struct cli *cli)
{
    for (size_t i = 0; option_value_at(cli, "accept", i); i++) {
        site_step_add(step, "--accept %s", option_value_at(cli, "accept", i));
    }
}

/* Returns the exit status, or -1 with errno. */
static int process_run(const struct site_step *step, int output, int errors, int passphrase)
{
    const char *program =
        strcmp(step->words[0], "tccpctl") == 0 ? "/proc/self/exe" : step->words[0];
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    int status = 0, error;
    sigset_t none;
    pid_t child;

    /* Ctrl-C must end the command even while the caller holds it back. */
    ASSERT(sigemptyset(&none) == 0 && posix_spawnattr_init(&attributes) == 0 &&
           posix_spawnattr_setsigmask(&attributes, &none) == 0 &&
           posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK) == 0);
    ASSERT(posix_spawn_file_actions_init(&actions) == 0 &&
           posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO) == 0 &&
           posix_spawn_file_actions_adddup2(&actions, errors, STDERR_FILENO) == 0 &&
           (passphrase < 0 ||
            posix_spawn_file_actions_adddup2(&actions, passphrase, PASSPHRASE_FD) == 0));
    error = posix_spawnp(&child, program, &actions, &attributes, step->words, environ);
    (void)posix_spawnattr_destroy(&attributes);
    (void)posix_spawn_file_actions_destroy(&actions);
    if (error != 0 || TEMP_FAILURE_RETRY(waitpid(child, &status, 0)) < 0) {
        errno = error != 0 ? error : errno;
        return -1;
    }
    return WIFEXITED(status) ? WEXITSTATUS(status) : EXIT_FAILED;
}

static enum exit_code captured_read(const struct cli *cli, int file, struct writer *text)
{
    return cli_check(cli, "read a command's output",
                     lseek(file, 0, SEEK_SET) == 0 ? fd_read_rest(file, text) ?: text->status
                                                   : STATUS_IO);
}

static const char *after(const char *line, const char *prefix)
{
    return strncmp(line, prefix, strlen(prefix)) == 0 ? line + strlen(prefix) : NULL;
}

/* A hint that repeats the step's own command line would not work outside this run. */
static struct phrase hint_adapt(const char *hint, int status)
{
    const char *command = strstr(hint, "tccpctl perimeter apply state/");
    const char *options = command ? strstr(command, " --accept ") : NULL;

    if (options) {
        return phrase_of("%.*srepeat this command with%s", (int)(command - hint), hint, options);
    }
    /* The user has not typed the step, so its wrong usage is a fault of the site file. */
    return phrase_of(
        "%s", status == EXIT_USAGE && !strstr(hint, "passphrase") ? "see tccp-site.conf(5)" : hint);
}

/* Repeats the command's warnings, and turns its last message into our own failure. */
static enum exit_code messages_pass(const struct cli *cli, const struct site_step *step, int status,
                                    char *text)
{
    const bool is_own = strcmp(step->words[0], "tccpctl") == 0;
    const char *message = "see its messages above", *hint = "";

    for (char *line; (line = strsep(&text, "\n"));) {
        if (after(line, "hint: ")) {
            hint = after(line, "hint: ");
        } else if (after(line, "warning: ")) {
            client_warn(&cli->client, "site-step", "%s", after(line, "warning: "));
        } else if (*line && (!is_own || after(line, "tccpctl: "))) {
            message = after(line, "tccpctl: ") ?: line;
        }
    }
    if (status == 0) {
        return EXIT_DONE;
    }
    return report(cli, is_own && status != EXIT_USAGE ? (enum exit_code)status : EXIT_FAILED,
                  hint_adapt(hint, status).text, "`%s%s%s` has failed: %s", step->words[is_own],
                  is_own ? " " : "", is_own ? step->words[2] : "", message);
}

static void command_show(const struct cli *cli, const struct site_step *step)
{
    OWN(writer) struct writer line = writer_new(OUTPUT_SIZE_MAX);

    for (size_t i = 0; cli->client.verbose && i < step->count; i++) {
        writer_format(&line, " %s", step->words[i]);
    }
    if (line.size > 0) {
        note(cli, "+%.*s", (int)line.size, (const char *)line.data);
    }
}

enum exit_code site_step_run(const struct cli *cli, struct site_step *step,
                             const struct step_setup *setup)
{
    /* With JSON, standard error belongs to our own failure. */
    const bool is_shown = setup->is_shown && cli->format != FORMAT_JSON;
    OWN(fd) int output = fd_of_view("output", (struct view){0});
    OWN(fd) int errors = fd_of_view("errors", (struct view){0});
    /* Unlike a pipe, this can be read again by a command that opens several sessions. */
    OWN(fd) int passphrase = fd_of_view("passphrase", setup->passphrase);
    OWN(writer) struct writer printed = writer_new(OUTPUT_SIZE_MAX);
    OWN(writer) struct writer messages = writer_new(OUTPUT_SIZE_MAX);
    int status;

    if (output < 0 || errors < 0 || passphrase < 0) {
        return report_errno(cli, "run", step->words[0]);
    }
    if (setup->passphrase.size > 0) {
        site_step_add(step, "--passphrase-file %s", phrase_of("/dev/fd/%d", PASSPHRASE_FD).text);
    }
    command_show(cli, step);
    status = process_run(step, output, is_shown ? STDERR_FILENO : errors,
                         setup->passphrase.size > 0 ? passphrase : -1);
    if (status < 0) {
        return report_errno(cli, "run", step->words[0]);
    }
    CLI_TRY(captured_read(cli, errors, &messages));
    writer_u8(&messages, '\0');
    CLI_TRY(cli_check(cli, "read a command's messages", messages.status));
    CLI_TRY(messages_pass(cli, step, status, (char *)messages.data));
    if (!setup->out_path) {
        return EXIT_DONE;
    }
    CLI_TRY(captured_read(cli, output, &printed));
    return file_store(&cli->client, setup->out_path, 0644,
                      (struct view){printed.data, printed.size});
}
