/* Scripts that complete commands in a shell, made of the tables of commands. */
#include "cli/commands.h"
#include "cli/common/output.h"

#include <string.h>

static bool is_first_of_noun(size_t index)
{
    for (size_t i = 0; i < index; i++) {
        if (strcmp(command_at(i)->noun, command_at(index)->noun) == 0) {
            return false;
        }
    }
    return true;
}

static void nouns_print(FILE *file)
{
    for (size_t i = 0; command_at(i); i++) {
        if (is_first_of_noun(i)) {
            (void)fprintf(file, "%s%s", i ? " " : "", command_at(i)->noun);
        }
    }
}

static void verbs_print(const char *noun, FILE *file)
{
    const char *blank = "";

    for (size_t i = 0; command_at(i); i++) {
        if (strcmp(command_at(i)->noun, noun) == 0 && command_new_word_length(i)) {
            (void)fprintf(file, "%s%.*s", blank, command_new_word_length(i), command_at(i)->verb);
            blank = " ";
        }
    }
}

/* Where its verb has two words: the blank between them. */
static const char *group_end(const struct cli_command *command)
{
    return command->verb ? strchr(command->verb, ' ') : NULL;
}

static void bash_groups_print(FILE *file)
{
    (void)fprintf(file, "        elif [ \"$COMP_CWORD\" = 3 ]; then\n");
    for (size_t i = 0; command_at(i); i++) {
        const struct cli_command *command = command_at(i);
        const char *end = group_end(command);

        if (end) {
            (void)fprintf(file, "            [ \"$noun $verb\" != \"%s %.*s\" ] || words+=\"%s\"\n",
                          command->noun, (int)(end - command->verb), command->verb, end);
        }
    }
}

static void options_print(const struct option_spec *options, FILE *file)
{
    for (const struct option_spec *option = options; option && option->name; option++) {
        (void)fprintf(file, " --%s", option->name);
    }
}

/* Prints a pattern of `case` for each other verb that selects this command. */
static void bash_aliases_print(const struct cli_command *command, FILE *file)
{
    const char *end = group_end(command);
    char group[32] = "";

    if (end) {
        (void)snprintf(group, sizeof group, "%.*s", (int)(end - command->verb), command->verb);
    }
    for (size_t i = 0; command_alias_at(i); i++) {
        const char *alias = command_alias_at(i);

        if (command_find_in_group(command->noun, end ? group : NULL, alias) == command &&
            strcmp(alias, end ? end + 1 : command->verb) != 0) {
            (void)fprintf(file, "\"%s %s%s%s\"* | ", command->noun, group, end ? " " : "", alias);
        }
    }
}

/* zsh runs it too, through bashcompinit. */
static void bash_print(FILE *file)
{
    (void)fprintf(file, "_tccpctl()\n{\n    local word=${COMP_WORDS[COMP_CWORD]} words=\n"
                        "    local noun=${COMP_WORDS[1]-} verb=${COMP_WORDS[2]-}\n"
                        "    case $word in\n    -*)\n        words=\"");
    options_print(common_options, file);
    (void)fprintf(file, "\"\n        case \"$noun $verb ${COMP_WORDS[3]-}\" in\n");
    for (size_t i = 0; command_at(i); i++) {
        if (command_at(i)->options || command_noun_options(command_at(i))) {
            (void)fputs("        ", file);
            bash_aliases_print(command_at(i), file);
            (void)fprintf(file, "\"%s %s\"*) words+=\"", command_at(i)->noun,
                          command_at(i)->verb ? command_at(i)->verb : "");
            options_print(command_at(i)->options, file);
            options_print(command_noun_options(command_at(i)), file);
            (void)fprintf(file, "\" ;;\n");
        }
    }
    (void)fprintf(file,
                  "        esac\n        ;;\n    *)\n        if [ \"$COMP_CWORD\" = 1 ]; then\n"
                  "            words=\"");
    nouns_print(file);
    (void)fprintf(file, "\"\n        elif [ \"$COMP_CWORD\" = 2 ]; then\n"
                        "            case $noun in\n");
    for (size_t i = 0; command_at(i); i++) {
        if (is_first_of_noun(i)) {
            (void)fprintf(file, "            %s) words=\"", command_at(i)->noun);
            verbs_print(command_at(i)->noun, file);
            (void)fprintf(file, "\" ;;\n");
        }
    }
    (void)fprintf(file, "            esac\n");
    bash_groups_print(file);
    (void)fprintf(file, "        fi\n        ;;\n    esac\n"
                        "    COMPREPLY=($(compgen -W \"$words\" -- \"$word\"))\n}\n"
                        "complete -o default -F _tccpctl tccpctl\n");
}

static void fish_string(const char *text, FILE *file)
{
    (void)fputc('\'', file);
    for (; *text; text++) {
        (void)fprintf(file, *text == '\'' || *text == '\\' ? "\\%c" : "%c", *text);
    }
    (void)fputc('\'', file);
}

static void fish_options(const struct option_spec *options, const struct cli_command *command,
                         FILE *file)
{
    for (const struct option_spec *option = options; option && option->name; option++) {
        (void)fprintf(file, "complete -c tccpctl");
        if (command && command->verb) {
            (void)fprintf(file,
                          " -n '__fish_seen_subcommand_from %s; and __fish_seen_subcommand_from "
                          "%s'",
                          command->noun,
                          group_end(command) ? group_end(command) + 1 : command->verb);
        } else if (command) {
            (void)fprintf(file, " -n '__fish_seen_subcommand_from %s'", command->noun);
        }
        (void)fprintf(file, " -l %s%s -d ", option->name, option->argument ? " -r" : "");
        fish_string(option->help, file);
        (void)fputc('\n', file);
    }
}

static void fish_verb(size_t index, FILE *file)
{
    const struct cli_command *command = command_at(index);
    const char *end = group_end(command);

    if (end && command_new_word_length(index)) {
        (void)fprintf(file, "complete -c tccpctl -n '__fish_seen_subcommand_from %s' -a %.*s\n",
                      command->noun, command_new_word_length(index), command->verb);
    }
    (void)fprintf(file, "complete -c tccpctl -n '__fish_seen_subcommand_from %s", command->noun);
    if (end) {
        (void)fprintf(file, "; and __fish_seen_subcommand_from %.*s", (int)(end - command->verb),
                      command->verb);
    }
    (void)fprintf(file, "' -a %s -d ", end ? end + 1 : command->verb);
    fish_string(command->summary, file);
    (void)fputc('\n', file);
}

static void fish_print(FILE *file)
{
    for (size_t i = 0; command_at(i); i++) {
        const struct cli_command *command = command_at(i);

        if (is_first_of_noun(i)) {
            (void)fprintf(file, "complete -c tccpctl -n __fish_use_subcommand -a %s",
                          command->noun);
            if (!command->verb) {
                (void)fprintf(file, " -d ");
                fish_string(command->summary, file);
            }
            (void)fputc('\n', file);
        }
        if (command->verb) {
            fish_verb(i, file);
        }
        fish_options(command->options, command, file);
        fish_options(command_noun_options(command), command, file);
    }
    fish_options(common_options, NULL, file);
}

bool completion_print(const char *shell, FILE *file)
{
    if (strcmp(shell, "bash") == 0) {
        bash_print(file);
    } else if (strcmp(shell, "zsh") == 0) {
        (void)fprintf(file, "#compdef tccpctl\nautoload -U +X bashcompinit && bashcompinit\n");
        bash_print(file);
    } else if (strcmp(shell, "fish") == 0) {
        fish_print(file);
    } else {
        return false;
    }
    return true;
}

enum exit_code completion_run(struct cli *cli)
{
    if (!completion_print(argument_at(cli, 0), stdout)) {
        return report_usage(cli, "no completion for %s: bash, zsh or fish", argument_at(cli, 0));
    }
    return output_end(cli);
}
