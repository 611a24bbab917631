/* Help and the man page, both made of the tables of commands. */
#include "cli/commands.h"
#include "cli/common/output.h"

#include "lib/base/version.h"

#include "config.h"

#include <ctype.h>
#include <string.h>

#define USAGE "usage: tccpctl NOUN VERB [ARGUMENTS] [options]\n"
#define ALIASES "You can write show for get, delete for remove, create for add, and vice versa.\n"

enum { LINE_WIDTH = 79, DESCRIPTION_COLUMN = 31 };

/* The noun, the verb and the arguments, as in "vm export NAME|ID DIR". */
struct synopsis {
    char text[128];
};

static struct synopsis synopsis_of(const struct cli_command *command)
{
    struct synopsis synopsis;

    (void)snprintf(synopsis.text, sizeof synopsis.text, "%s%s%s%s%s", command->noun,
                   command->verb ? " " : "", command->verb ? command->verb : "",
                   *command->arguments ? " " : "", command->arguments);
    return synopsis;
}

/* The length of the first word of `text`. An option stays on the line of the word before it, where
 * nobody takes it for an entry in the list of options. */
static int word_length(const char *text)
{
    size_t length = strcspn(text, " \n");

    while (strncmp(text + length, " --", 3) == 0) {
        length += 1 + strcspn(text + length + 1, " \n");
    }
    return (int)length;
}

/* Prints `text` up to its first newline, wrapped, with the cursor already in the column `indent`.
 */
static void wrapped_print(const char *text, int indent, FILE *file)
{
    int column = indent;

    while (*text && *text != '\n') {
        const int length = word_length(text);

        if (column > indent && column + 1 + length > LINE_WIDTH) {
            (void)fprintf(file, "\n%*s", indent, "");
            column = indent;
        }
        column += fprintf(file, "%s%.*s", column > indent ? " " : "", length, text);
        text += length + (text[length] == ' ');
    }
    (void)fputc('\n', file);
}

/* An entry of a list: its name, and its description in a second column. */
static void entry_print(const char *name, const char *description, FILE *file)
{
    const int room = DESCRIPTION_COLUMN - 2 - (int)strlen(name);

    if (room >= 2) {
        (void)fprintf(file, "  %s%*s", name, room, "");
    } else {
        (void)fprintf(file, "  %s\n%*s", name, DESCRIPTION_COLUMN, "");
    }
    wrapped_print(description, DESCRIPTION_COLUMN, file);
}

static void option_print(const struct option_spec *option, FILE *file)
{
    const char letter[] = {'-', option->letter, ',', '\0'};
    char name[96];

    (void)snprintf(name, sizeof name, "%3s --%s%s%s", option->letter ? letter : "", option->name,
                   option->argument ? " " : "", option->argument ? option->argument : "");
    entry_print(name, option->help, file);
}

static void heading_print(const char *heading, FILE *file)
{
    (void)fprintf(file, "\n%s:\n", heading);
}

static void common_options_print(FILE *file)
{
    heading_print("Common options", file);
    for (const struct option_spec *option = common_options; option->name; option++) {
        option_print(option, file);
    }
}

struct option_style {
    const char *sole_heading; /* for options that are not grouped; may be NULL */
    void (*heading)(const char *heading, FILE *file);
    void (*option)(const struct option_spec *option, FILE *file);
};

static void own_options_print(const struct cli_command *command, struct option_style style,
                              FILE *file)
{
    const bool is_grouped = help_has_subjects(command);

    for (size_t subject = 0; help_subject_at(subject); subject++) {
        const char *heading = is_grouped ? help_subject_at(subject) : style.sole_heading;
        const struct option_spec *option;

        for (size_t i = 0; (option = option_at(command, i)) != common_options; i++) {
            if (subject != (is_grouped ? help_subject_of(option) : 0)) {
                continue;
            }
            if (heading) {
                style.heading(TAKE(heading), file);
            }
            style.option(option, file);
        }
    }
}

static const char *next_line(const char *text)
{
    text += strcspn(text, "\n");
    return text + (*text == '\n');
}

static void description_print(const char *text, FILE *file)
{
    for (; text && *text; text = next_line(text)) {
        if (*text == ' ') {
            (void)fprintf(file, "%.*s\n", (int)strcspn(text, "\n"), text);
        } else {
            (void)fputc('\n', file);
            wrapped_print(text, 0, file);
        }
    }
}

void help_first_steps(FILE *file)
{
    static const struct {
        const char *heading, *noun, *verb;
        const char *example; /* NULL: the synopsis */
    } steps[] = {
        {"Customers", "join", NULL, NULL},
        {NULL, "vm", "launch", "vm launch debian-12 --name web"},
        {NULL, "vm", "ssh", "vm ssh web"},
        {NULL, "vm", "list", NULL},
        {"Operators", "status", NULL, NULL},
        {NULL, "node", "list", NULL},
        {NULL, "user", "add", NULL},
        {"Key holders", "ete", "new-key", NULL},
        {NULL, "ete", "sign", NULL},
        {"Auditors", "audit", "verify", NULL},
    };

    (void)fputs(USAGE, file);
    for (size_t i = 0; i < ARRAY_SIZE(steps); i++) {
        const struct cli_command *command = command_find(steps[i].noun, steps[i].verb);

        if (steps[i].heading) {
            heading_print(steps[i].heading, file);
        }
        if (command) {
            entry_print(steps[i].example ?: synopsis_of(command).text, command->summary, file);
        }
    }
    (void)fputs("\n`tccpctl help` lists all commands, and `tccpctl help NOUN VERB` explains one.\n",
                file);
}

void help_overview(FILE *file)
{
    (void)fputs(USAGE, file);
    for (size_t role = 0; help_role_at(role); role++) {
        const struct cli_command *command;

        heading_print(help_role_at(role), file);
        for (size_t i = 0; (command = help_command_at(role, i)); i++) {
            entry_print(synopsis_of(command).text, command->summary, file);
        }
    }
    common_options_print(file);
    (void)fprintf(file,
                  "\n" ALIASES "Run `tccpctl help NOUN VERB` for the details of a command.\n");
}

void help_noun(const char *noun, const char *group, FILE *file)
{
    (void)fprintf(file, "usage: tccpctl %s%s%s VERB [ARGUMENTS] [options]\n\n", noun,
                  group ? " " : "", group ? group : "");
    for (size_t i = 0; command_at(i); i++) {
        if (group ? command_in_group(command_at(i), noun, group) != NULL
                  : strcmp(command_at(i)->noun, noun) == 0) {
            entry_print(synopsis_of(command_at(i)).text, command_at(i)->summary, file);
        }
    }
}

void help_command(const struct cli_command *command, FILE *file)
{
    (void)fprintf(file, "usage: tccpctl %s [options]\n\n%c%s.\n", synopsis_of(command).text,
                  toupper(command->summary[0]), command->summary + 1);
    description_print(command->help, file);
    own_options_print(command, (struct option_style){"Options", heading_print, option_print}, file);
    common_options_print(file);
}

/* --- the man page --- */

/* Prints `text` up to its first newline as one line of roff, without any special character. */
static void roff_print(const char *text, FILE *file)
{
    if (*text == '.' || *text == '\'') {
        (void)fputs("\\&", file);
    }
    for (; *text && *text != '\n'; text++) {
        if (*text == '\\') {
            (void)fputs("\\e", file);
        } else if (*text == '-') {
            (void)fputs("\\-", file);
        } else if (*text == '`') {
            (void)fputs("\\(ga", file);
        } else if (*text == '~') {
            (void)fputs("\\(ti", file);
        } else {
            (void)fputc(*text, file);
        }
    }
}

static void man_option(const struct option_spec *option, FILE *file)
{
    (void)fprintf(file, ".TP\n.B ");
    if (option->letter) {
        (void)fprintf(file, "\\-%c, ", option->letter);
    }
    (void)fprintf(file, "\\-\\-");
    roff_print(option->name, file);
    if (option->argument) {
        (void)fprintf(file, " \\fI%s\\fR", option->argument);
    }
    (void)fprintf(file, "\n");
    roff_print(option->help, file);
    (void)fprintf(file, "\n");
}

static void man_heading(const char *heading, FILE *file)
{
    (void)fprintf(file, ".PP\n.I %s\n", heading);
}

static void man_command(const struct cli_command *command, FILE *file)
{
    (void)fprintf(file, ".SS ");
    roff_print(synopsis_of(command).text, file);
    (void)fprintf(file, "\n%c", toupper(command->summary[0]));
    roff_print(command->summary + 1, file);
    (void)fprintf(file, ".\n");
    for (const char *line = command->help; line && *line; line = next_line(line)) {
        (void)fputs(*line == ' ' ? ".nf\n" : ".PP\n", file);
        roff_print(line, file);
        (void)fputs(*line == ' ' ? "\n.fi\n" : "\n", file);
    }
    own_options_print(command, (struct option_style){NULL, man_heading, man_option}, file);
}

static void man_files_print(FILE *file)
{
    (void)fprintf(
        file,
        ".SH FILES\n.TP\n.I ~/.config/tccp/config\nThe default settings. The keys are "
        "addr (a list), perimeter, succession-pin, identity, passphrase-command, format, "
        "needs-share, share-key, needs-host-profile and needs-strict. With the last two, launches "
        "and proofs require the host profile or strict mode unless you pass "
        "\\-\\-allow\\-ordinary\\-hosts. With needs-share, new VMs get a key share unless you pass "
        "\\-\\-no\\-share; share-key names the file with its service's public key.\n.TP\n.I "
        "~/.local/state/tccp/\nThe newest succession, epoch, manifest version and audit log head "
        "that tccpctl has seen of each perimeter. It refuses anything older. It also "
        "records which perimeters have had closed members. Its directory keys/ has the "
        "ledgers of key holders whose keys are in hardware tokens, and names/ has the names for "
        "completion.\n");
}

void help_man(FILE *file)
{
    static const char *const exits[][2] = {
        {"0", "The command succeeded."},
        {"1", "The command failed."},
        {"2", "The cluster is not ready: it has no leader, or is not set up yet."},
        {"3", "A signature or a proof is invalid, or a verdict is negative."},
        {"4", "Something that the command names was not found."},
        {"5", "Permission was denied."},
        {"6", "The command timed out."},
        {"64", "The command line is invalid."},
    };
    static const char *const variables[][2] = {
        {"TCCP_ADDR", "The addresses of members, separated by commas. Use unix:/path for a local "
                      "socket, and relay:HOST for that of a closed member."},
        {"TCCP_HOSTS", "The directory with the addresses and keys of closed hosts."},
        {"TCCP_PERIMETER", "The pinned perimeter id."},
        {"TCCP_SUCCESSION_PIN",
         "The pin that the key holders published when they last changed their keys. A coordinator "
         "or bundle without that succession is refused."},
        {"TCCP_IDENTITY", "The file with your private key."},
        {"TCCP_PASSPHRASE_COMMAND",
         "A shell command whose first line of output is that key's passphrase."},
        {"TCCP_CONTEXT",
         "The name of a context, whose settings are read from ~/.config/tccp/NAME.conf."},
        {"TCCP_DEFAULTS",
         "With the value 0.5, commands have the defaults of a context from `join`. In a context, "
         "the key is defaults."},
        {"TCCP_IMAGE_MIRROR",
         "An https URL or a directory that replaces the sites of Debian's and Ubuntu's images. In "
         "a context, the key is image-mirror."},
        {"SSL_CERT_FILE", "The CAs to trust when downloading an image."},
        {"TCCP_FORMAT", "The output format, as with -o."},
        {"TCCP_WIDTH", "The width at which tables wrap. The default is 100 columns, or the width "
                       "of a narrower terminal. With -o wide, nothing wraps."},
        {"NO_COLOR", "If this is set, the output has no colours."},
    };

    (void)fprintf(file, ".TH TCCPCTL 1 \"\" \"%s\" \"User Commands\"\n", PACKAGE_STRING);
    (void)fprintf(file, ".SH NAME\ntccpctl \\- administer and use a trusted cloud perimeter\n");
    (void)fprintf(file, ".SH SYNOPSIS\n.B tccpctl\n.I NOUN VERB\n[arguments] [options]\n");
    (void)fprintf(
        file, ".SH DESCRIPTION\ntccpctl prints data to standard output, and messages to standard "
              "error. An error message says why the command failed and, where possible, what to do "
              "next. With\n.BR \"\\-o json\" ,\nerrors are printed as JSON too. Other messages "
              "then wait until the command ends, and become the lists warnings (code, message) and "
              "notes beside the key error. They appear at once, as text, on a terminal and with "
              "\\-v, \\-\\-follow or \\-\\-watch.\n.PP\nAn option "
              "that is marked as repeatable can be given more than once.\n" ALIASES);
    for (size_t role = 0; help_role_at(role); role++) {
        (void)fputs(".SH COMMANDS FOR ", file);
        for (const char *letter = help_role_at(role); *letter; letter++) {
            (void)fputc(toupper(*letter), file);
        }
        (void)fputc('\n', file);
        for (size_t i = 0; help_command_at(role, i); i++) {
            man_command(help_command_at(role, i), file);
        }
    }
    (void)fprintf(file, ".SH COMMON OPTIONS\n");
    for (const struct option_spec *option = common_options; option->name; option++) {
        man_option(option, file);
    }
    (void)fprintf(file, ".SH ENVIRONMENT\n");
    for (size_t i = 0; i < ARRAY_SIZE(variables); i++) {
        (void)fprintf(file, ".TP\n.B %s\n", variables[i][0]);
        roff_print(variables[i][1], file);
        (void)fprintf(file, "\n");
    }
    man_files_print(file);
    (void)fprintf(file, ".SH EXIT STATUS\n");
    for (size_t i = 0; i < ARRAY_SIZE(exits); i++) {
        (void)fprintf(file, ".TP\n.B %s\n%s\n", exits[i][0], exits[i][1]);
    }
}

enum exit_code help_run(struct cli *cli)
{
    const char *noun = argument_at(cli, 0), *verb = argument_at(cli, 1);
    const struct cli_command *command = noun ? command_find(noun, verb) : NULL;
    const bool is_group = verb && group_exists(noun, verb);

    if (is_group && argument_at(cli, 2)) {
        command = command_find_in_group(noun, verb, argument_at(cli, 2));
    }
    /* What follows a command is its arguments. */
    if (noun && !command) {
        command = command_find(noun, NULL);
    }
    if (option_is_set(cli, "man")) {
        help_man(stdout);
    } else if (command) {
        help_command(command, stdout);
    } else if (is_group || (noun && !verb && noun_exists(noun))) {
        help_noun(noun, verb, stdout);
    } else if (noun) {
        return report(cli, EXIT_NOT_FOUND, "see `tccpctl help`", "there is no command %s%s%s", noun,
                      verb ? " " : "", verb ? verb : "");
    } else {
        help_overview(stdout);
    }
    return output_end(cli);
}

enum exit_code version_run(struct cli *cli)
{
    static const struct column columns[] = {
        {"VERSION", "version", 0}, {"COMMIT", "commit", 0}, {NULL, NULL, 0}};
    OWN(value) struct value *object = value_object();

    value_set_string(object, "version", version_number());
    value_set_string(object, "commit", version_commit());
    return output_object(cli, object, columns);
}
