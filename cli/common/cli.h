/*
 * One run of tccpctl: what was asked for, with which options and settings, and how it answers. Data
 * goes to standard output, messages and progress to standard error (docs/man/tccpctl.1).
 */
#ifndef TCCP_CLI_CLI_H
#define TCCP_CLI_CLI_H

#include "lib/base/refusal.h"
#include "lib/base/sha256.h"
#include "lib/base/statement.h"
#include "lib/base/typed.h"

#include <stdbool.h>
#include <stddef.h>

/* What tccpctl ends with. Never EXIT_DONE when anything that was asked for failed. */
enum exit_code {
    EXIT_DONE = 0,
    EXIT_FAILED = 1,
    EXIT_NOT_READY = 2, /* no leader, not set up yet */
    EXIT_UNTRUSTED = 3, /* a signature, proof or verdict did not hold */
    EXIT_NOT_FOUND = 4,
    EXIT_DENIED = 5,
    EXIT_TIMED_OUT = 6,
    EXIT_USAGE = 64,
};

/*
 * TRY for functions that return an exit code: returns the result of `call` from the calling
 * function unless it is EXIT_DONE. The function that failed has already reported why. Only OWN
 * variables are cleaned up on the way out.
 */
#define CLI_TRY(call)                                                                              \
    do {                                                                                           \
        const enum exit_code try_exit_code_ = (call);                                              \
        if (try_exit_code_ != EXIT_DONE) {                                                         \
            return try_exit_code_;                                                                 \
        }                                                                                          \
    } while (0)

enum output_format { FORMAT_TABLE, FORMAT_WIDE, FORMAT_JSON, FORMAT_YAML, FORMAT_NAME };

enum { ARGUMENT_COUNT_MAX = 256, OPTION_COUNT_MAX = 64, ADDRESS_COUNT_MAX = 16 };

struct cli;
struct cli_command;

/* An option of a command; ends a list with a NULL name. */
struct option_spec {
    const char *name;     /* long form, without "--" */
    char letter;          /* short form, or 0 */
    const char *argument; /* what it takes, for help; NULL: it is a switch */
    const char *help;
};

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

struct cli_failure {
    char message[1024], hint[1024];
};

struct cli {
    const struct cli_command *command;
    size_t argument_count;
    const char *arguments[ARGUMENT_COUNT_MAX];
    struct {
        const struct option_spec *spec;
        const char *value; /* NULL for a switch */
    } options[OPTION_COUNT_MAX];
    size_t option_count;

    /* Settings: option, then environment, then the context's file, then the default. */
    enum output_format format;
    bool quiet, verbose, colorless, assume_yes;
    unsigned timeout_s;
    struct config_file *context; /* NULL where there is none */

    /* For a program that opens sessions for as long as it runs. Each may be NULL. */
    struct private_key *unlocked_key; /* of the identity, so that its passphrase is needed once */
    struct cli_failure *failure;      /* receives the latest failure, which is then not printed */

    /* The file for which `vm apply` runs this command as a step, or NULL. The command's failures
     * then name that file, and output_object() prints nothing. */
    const char *applied_file;
};

/* An argument; NULL where fewer were given. */
const char *argument_at(const struct cli *cli, size_t index);
/* The last value given, or NULL; the n-th value given, or NULL. */
const char *option_value(const struct cli *cli, const char *name);
const char *option_value_at(const struct cli *cli, const char *name, size_t index);
bool option_is_set(const struct cli *cli, const char *name);

/* Writes a space and then `word`, in quotes if a shell needs them. It is for suggested commands. */
void shell_word_write(struct writer *writer, const char *word);

/* These report what is wrong as an error of usage. `what`: "--name", "the note". */
enum exit_code typed_check(const struct cli *cli, const char *what, enum typed_kind kind,
                           const char *text);
/* The value stays as it is where the option is not given. */
enum exit_code option_duration(const struct cli *cli, const char *name, uint64_t max_s,
                               uint64_t *duration_s);
enum exit_code option_count(const struct cli *cli, const char *name, unsigned max, unsigned *count);
/* All that the table of commands calls a NODE, TEXT, FILE or DIR, and an only argument NAME. */
enum exit_code command_line_check(const struct cli *cli);

/*
 * Each of these reports a failure once (standard error; as JSON with -o json), and says what to end
 * with: `return report_refusal(cli, "sign the manifest", &refusal);`
 */
PRINTF_LIKE(4, 5)
enum exit_code report(const struct cli *cli, enum exit_code exit_code, const char *hint,
                      const char *format, ...);
/* what: what was tried, as "verify FILE". */
enum exit_code report_refusal(const struct cli *cli, const char *what,
                              const struct refusal *refusal);
/* The same, where the caller knows better what to do next. */
enum exit_code report_refusal_with(const struct cli *cli, const char *what,
                                   const struct refusal *refusal, const char *hint);
enum exit_code report_status(const struct cli *cli, const char *what, enum status status);
/* "cannot VERB PATH", and why, by errno. */
enum exit_code report_errno(const struct cli *cli, const char *verb, const char *path);
/* STATUS_REFUSED by the refusal, anything else by itself. */
enum exit_code report_either(const struct cli *cli, const char *what, enum status status,
                             const struct refusal *refusal);
/* The same about a file or folder: "cannot VERB PATH". */
enum exit_code report_about(const struct cli *cli, const char *verb, const char *path,
                            enum status status, const struct refusal *refusal);
/* A text that does not read: "PATH:LINE:COLUMN: ...", or "PATH: ..." where it is about all of it.
 */
enum exit_code report_text(const struct cli *cli, const char *path, const struct text_error *error);
PRINTF_LIKE(2, 3) enum exit_code report_usage(const struct cli *cli, const char *format, ...);
/* What a refusal with this code ends with. */
enum exit_code exit_code_of(enum refusal_code code);

/* A message for people on standard error, unless -q. */
PRINTF_LIKE(2, 3) void note(const struct cli *cli, const char *format, ...);

/* "yes" when asked on the terminal, or --yes; without a terminal and --yes it is an error of usage.
 * EXIT_DONE: go on. */
enum exit_code confirm(const struct cli *cli, const char *question);
/* Somebody is there who would see a question, and --yes has not answered it: for what scripts may
 * do without --yes. */
bool can_ask(const struct cli *cli);

/* Wall clock, seconds since 1970. */
uint64_t now_s(void);

#endif
