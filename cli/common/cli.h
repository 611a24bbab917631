/*
 * One run of tccpctl: what was asked for, with which options and settings, and how it answers. Data
 * goes to standard output, messages and progress to standard error (docs/man/tccpctl.1).
 */
#ifndef TCCP_CLI_CLI_H
#define TCCP_CLI_CLI_H

#include "lib/client/base/context.h"
#include "lib/client/base/words.h"

#include <signal.h>
#include <stdbool.h>
#include <stddef.h>

#define CLI_TRY CLIENT_TRY

enum output_format { FORMAT_TABLE, FORMAT_WIDE, FORMAT_JSON, FORMAT_YAML, FORMAT_NAME };

enum { ARGUMENT_COUNT_MAX = 256, OPTION_COUNT_MAX = 64 };

struct cli;
struct cli_command;

/* An option of a command; ends a list with a NULL name. */
struct option_spec {
    const char *name;     /* long form, without "--" */
    char letter;          /* short form, or 0 */
    const char *argument; /* what it takes, for help; NULL: it is a switch */
    const char *help;
};

struct given_option {
    const struct option_spec *spec;
    const char *value; /* NULL for a switch */
};

#define OPTIONS(name) static const struct option_spec name[]
#define OPTIONS_END                                                                                \
    {                                                                                              \
        NULL, 0, NULL, NULL                                                                        \
    }
#define NO_PASSPHRASE_OPTION                                                                       \
    {                                                                                              \
        "no-passphrase", 0, NULL, "do not encrypt the key"                                         \
    }

/* Finds an option by the first `length` characters of `name`, or returns NULL. */
const struct option_spec *option_find_in(const struct option_spec *options, const char *name,
                                         size_t length);

struct cli_command {
    const char *noun, *verb; /* verb NULL: the noun alone; "disk list": one of a group */
    const char *arguments;   /* for help, "" where it takes none */
    size_t argument_min, argument_max;
    const char *summary; /* one line, which starts with a verb in lower case */
    /* The description, or NULL. Each line is a paragraph, which is wrapped when it is printed. A
     * line that starts with a space, such as an example, is printed as it is. */
    const char *help;
    const struct option_spec *options;
    enum exit_code (*run)(struct cli *cli);
};

/* `command` and `verb` may be NULL. A NULL verb matches every command of the noun. */
bool command_is(const struct cli_command *command, const char *noun, const char *verb);

struct cli {
    struct client_context client;
    const struct cli_command *command;
    size_t argument_count;
    const char *arguments[ARGUMENT_COUNT_MAX];
    struct given_option options[OPTION_COUNT_MAX];
    size_t option_count;

    /* Settings: option, then environment, then the context's file, then the default. */
    enum output_format format;
    bool colorless, assume_yes;
    struct config_file *context; /* NULL where there is none */

    /* The identity's key, so that its passphrase is needed once for many sessions. May be NULL. */
    struct private_key *unlocked_key;
    struct private_key *owned_key; /* the same, if cli_identity_key() has loaded it */

    struct held_events *held; /* see cli_hold_events() */
    int progress_length;      /* of the line on the terminal */
};

/* Connects cli->client to the terminal and to the user's state directory. `cli` must not move. */
void cli_connect_terminal(struct cli *cli);
/* Unlocks the identity's key on first use. It stays valid until the program ends. */
enum exit_code cli_identity_key(const struct cli *cli, const struct private_key **ret_key);
/* With JSON output, the standard error of a command that fails must be valid JSON. So messages are
 * held until the result is known, and become part of the error if there is one. */
void cli_hold_events(struct cli *cli);
void cli_release_events(const struct cli *cli);

/* Until it is set to NULL, Ctrl-C prints this hint in place of that of any single wait. */
void cli_set_interrupt_hint(const char *hint);

/* While an OWN(interruptions) variable lives, SIGINT, SIGTERM and SIGHUP cancel the library's work,
 * which cleans up. They end the program afterwards. An ignored signal (nohup) stays ignored. */
struct interruptions {
    const struct cli *cli;
    sigset_t before;
};
struct interruptions interruptions_hold(const struct cli *cli);
void interruptions_cleanup(const struct interruptions *held);

/* An argument; NULL where fewer were given. */
const char *argument_at(const struct cli *cli, size_t index);
/* The last value given, or NULL; the n-th value given, or NULL. */
const char *option_value(const struct cli *cli, const char *name);
const char *option_value_at(const struct cli *cli, const char *name, size_t index);
/* All values given; returns their number. */
size_t option_values(const struct cli *cli, const char *name,
                     const char *ret_values[OPTION_COUNT_MAX]);
bool option_is_set(const struct cli *cli, const char *name);
/* Lengthens the default of --timeout, for a command that waits for many steps of a TPM. */
void option_wait_for_tpm(struct cli *cli);

/* These report what is wrong as an error of usage. `what`: "--name", "the note". */
#define typed_check(cli, ...) client_check_typed(&(cli)->client, __VA_ARGS__)
/* The value stays as it is where the option is not given. */
enum exit_code option_duration(const struct cli *cli, const char *name, uint64_t max_s,
                               uint64_t *duration_s);
enum exit_code option_count(const struct cli *cli, const char *name, unsigned max, unsigned *count);
/* All that the table of commands calls a NODE, TEXT, FILE or DIR, and an only argument NAME. */
enum exit_code command_line_check(const struct cli *cli);

/* Commands report in the same way as the library. */
#define report(cli, ...) client_fail(&(cli)->client, __VA_ARGS__)
#define report_refusal(cli, ...) client_refuse(&(cli)->client, __VA_ARGS__)
#define report_refusal_with(cli, ...) client_refuse_with(&(cli)->client, __VA_ARGS__)
#define report_status(cli, ...) client_fail_status(&(cli)->client, __VA_ARGS__)
#define report_errno(cli, ...) client_fail_errno(&(cli)->client, __VA_ARGS__)
#define report_either(cli, ...) client_fail_either(&(cli)->client, __VA_ARGS__)
#define report_about(cli, ...) client_fail_about(&(cli)->client, __VA_ARGS__)
#define report_text(cli, ...) client_fail_text(&(cli)->client, __VA_ARGS__)
#define report_usage(cli, ...) client_fail_usage(&(cli)->client, __VA_ARGS__)
#define cli_check(cli, ...) client_check(&(cli)->client, __VA_ARGS__)
#define cli_check_either(cli, ...) client_check_either(&(cli)->client, __VA_ARGS__)
#define note(cli, ...) client_note(&(cli)->client, __VA_ARGS__)

/* "yes" when asked on the terminal, or --yes; without a terminal and --yes it is an error of usage.
 * EXIT_DONE: go on. */
PRINTF_LIKE(2, 3) enum exit_code confirm(const struct cli *cli, const char *format, ...);
/* Somebody is there who would see a question, and --yes has not answered it: for what scripts may
 * do without --yes. */
bool can_ask(const struct cli *cli);

#endif
