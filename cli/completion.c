/*
 * Completion in a shell. The scripts only pass the words to `tccpctl --complete`, which prints a
 * line for each candidate: the word, a tab and a description.
 *
 * Invariants:
 * - Completion asks for nothing, runs no passphrase command, and reports no failure.
 * - It waits for a coordinator for at most a second, and then offers the names that it remembers.
 * - A candidate from outside the program passes name_is_plain(), and no script evaluates one.
 */
#include "cli/commands.h"
#include "cli/common/names.h"
#include "cli/common/output.h"
#include "cli/common/settings.h"

#include "lib/client/base/files.h"
#include "lib/client/library/disk_source.h"

#include <dirent.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

enum { REFRESH_TIMEOUT_S = 1 };

/* What the words before the last one say. The command and its options are in `cli`. */
struct completion {
    struct cli *cli;
    const char *noun, *group;
    const struct option_spec *open_option; /* The last word is its value. */
    bool is_lost, has_candidates;
    /* The last word is `kept`, such as "--node=" or "debian@", and then what is to be completed. */
    struct view kept;
    const char *typed;
};

static void offer(struct completion *completion, const char *dashes, struct view word,
                  const char *description)
{
    const struct phrase candidate =
        phrase_of("%s%.*s", dashes, (int)word.size, (const char *)word.data);

    if (view_begins_with(view_string(candidate.text), completion->typed)) {
        completion->has_candidates = true;
        (void)printf("%.*s%s\t%s\n", (int)completion->kept.size,
                     (const char *)completion->kept.data, candidate.text, description);
    }
}

/* --- names --- */

/* Runs the list command in a child, which a signal ends wherever it hangs. */
static void names_refresh(struct cli *cli, const struct name_kind *kind)
{
    OWN(secret) struct secret pem = {0};
    const char *identity = setting_identity(cli);
    const pid_t child = fflush(stdout) == 0 ? fork() : -1;

    if (child != 0) {
        (void)(child > 0 && waitpid(child, NULL, 0));
        return;
    }
    (void)signal(SIGALRM, SIG_DFL);
    (void)alarm(REFRESH_TIMEOUT_S);
    if (freopen("/dev/null", "r", stdin) && freopen("/dev/null", "w", stdout) &&
        (!identity || (file_load_secret(&cli->client, identity, &pem) == EXIT_DONE &&
                       private_key_of_pem(secret_view(&pem), (struct view){NULL, 0},
                                          &cli->unlocked_key) == STATUS_OK))) {
        cli->command = command_find(kind->noun, kind->verb);
        cli->argument_count = 0;
        cli->format = FORMAT_NAME;
        (void)cli->command->run(cli);
    }
    _exit(0);
}

static void names_offer(struct completion *completion, const struct name_kind *kind)
{
    OWN(bytes) struct bytes known = {0};
    struct view name;

    if (!kind || settings_read(completion->cli) != EXIT_DONE) {
        return;
    }
    names_refresh(completion->cli, kind);
    known = names_load(completion->cli, kind);
    for (struct reader names = reader_of(bytes_view(&known)); names_next(&names, &name);) {
        offer(completion, "", name, kind->word);
    }
}

static void contexts_offer(struct completion *completion)
{
    char path[PATH_MAX];
    DIR *directory = path_of_config("", sizeof path, path) ? opendir(path) : NULL;

    if (!directory) {
        return;
    }
    for (const struct dirent *entry; (entry = readdir(directory));) {
        const char *end = strrchr(entry->d_name, '.') ?: entry->d_name;
        const struct view name = {(const uint8_t *)entry->d_name, (size_t)(end - entry->d_name)};

        if (strcmp(end, ".conf") == 0 && name_is_plain(name)) {
            offer(completion, "", name, "context");
        }
    }
    (void)closedir(directory);
}

/* The shell completes files only if nothing is offered, so a letter or two are left to it. */
static void images_offer(struct completion *completion)
{
    for (size_t i = 0; strlen(completion->typed) > 2 && published_image_at(i); i++) {
        offer(completion, "", view_string(published_image_at(i)), "published image");
    }
}

/* --- the command line --- */

/* Only the options that choose a coordinator, an identity or an owner matter for a list. */
static void value_read(struct completion *completion, const char *value)
{
    static const char *const kept[] = {"addr", "perimeter", "identity", "context", "owner"};
    const struct option_spec *option = TAKE(completion->open_option);
    struct cli *cli = completion->cli;

    for (size_t i = 0; i < ARRAY_SIZE(kept) && cli->option_count < OPTION_COUNT_MAX; i++) {
        if (strcmp(option->name, kept[i]) == 0) {
            cli->options[cli->option_count++] = (struct given_option){option, value};
        }
    }
}

/* Returns the option if it needs a value, or else NULL. */
static const struct option_spec *valued_option(const struct cli *cli, const char *word)
{
    const struct option_spec *option = NULL;

    if (word[0] == '-' && word[1] == '-') {
        option = option_find(cli->command, word + 2, strcspn(word + 2, "="));
    } else if (word[0] == '-' && strlen(word) == 2) {
        option = option_find_letter(cli->command, word[1]);
    }
    return option && option->argument ? option : NULL;
}

static void word_read(struct completion *completion, const char *word)
{
    struct cli *cli = completion->cli;

    if (completion->open_option) {
        value_read(completion, word);
    } else if (word[0] == '-') {
        completion->is_lost |= strcmp(word, "--") == 0;
        completion->open_option = valued_option(cli, word);
        if (completion->open_option && strchr(word, '=')) {
            value_read(completion, strchr(word, '=') + 1);
        }
    } else if (cli->command) {
        cli->argument_count++;
    } else if (!completion->noun) {
        completion->noun = strcmp(word, "help") == 0 ? NULL : word;
        cli->command = completion->noun ? command_find(word, NULL) : NULL;
    } else if (!completion->group && group_exists(completion->noun, word)) {
        completion->group = word;
    } else {
        cli->command = command_find_in_group(completion->noun, completion->group, word);
        completion->is_lost |= !cli->command;
    }
}

/* Whether the word that is being typed would complete the command's name. */
static bool is_last_word(const struct completion *completion, const struct cli_command *command)
{
    if (completion->group || !command->verb) {
        return true;
    }
    return completion->noun && !strchr(command->verb, ' ');
}

static void commands_offer(struct completion *completion)
{
    const char *noun = completion->noun, *group = completion->group;

    for (size_t i = 0; command_at(i); i++) {
        const struct cli_command *command = command_at(i);
        const struct view word = command_word(i, noun, group);
        const bool is_whole = is_last_word(completion, command);

        if (word.size > 0) {
            offer(completion, "", word, is_whole ? command->summary : "");
        }
    }
}

static void options_offer(struct completion *completion)
{
    const struct option_spec *option;

    for (size_t i = 0; (option = option_at(completion->cli->command, i)); i++) {
        offer(completion, "--", view_string(option->name), option->help);
    }
}

static void keep_through(struct completion *completion, const char *last)
{
    completion->kept.size = (size_t)(last + 1 - completion->typed);
    completion->typed = last + 1;
}

bool completion_answer(struct cli *cli, int count, char **words)
{
    const char *last = count > 0 ? words[count - 1] : "";
    struct completion completion = {cli, .kept = {(const uint8_t *)last, 0}, .typed = last};

    cli->client.listener = (struct client_listener){.argument = cli};
    for (int i = 0; i + 1 < count; i++) {
        word_read(&completion, words[i]);
    }
    if (completion.is_lost) {
        return false;
    }
    if (!completion.open_option && strchr(last, '=') && valued_option(cli, last)) {
        completion.open_option = valued_option(cli, last);
        keep_through(&completion, strchr(last, '='));
    } else if (command_is(cli->command, "vm", "ssh") && strchr(last, '@')) {
        keep_through(&completion, strchr(last, '@'));
    }
    if (completion.open_option && strcmp(completion.open_option->name, "context") == 0) {
        contexts_offer(&completion);
    } else if (completion.open_option) {
        names_offer(&completion, name_kind_of_option(completion.open_option));
    } else if (last[0] == '-') {
        options_offer(&completion);
    } else if (command_is(cli->command, "vm", "launch")) {
        images_offer(&completion);
    } else if (cli->command) {
        names_offer(&completion, name_kind_of_argument(cli->command, TAKE(cli->argument_count)));
    } else {
        commands_offer(&completion);
    }
    return completion.has_candidates;
}

/* --- the scripts; each falls back to the names of files --- */

static const char *const scripts[][2] = {
    /* Bash splits words at '=', ':' and '@', and replaces only the part that it passes as $2. */
    {"bash", "_tccpctl()\n"
             "{\n"
             "    local line=${COMP_LINE:0:COMP_POINT} words word\n"
             "    IFS=$' \\t' read -ra words <<<\"$line\"\n"
             "    [[ $line != *[[:space:]] ]] || words+=('')\n"
             "    local last=${words[${#words[@]} - 1]}\n"
             "    COMPREPLY=()\n"
             "    while IFS=$'\\t' read -r word _; do\n"
             "        COMPREPLY+=(\"${word:${#last}-${#2}}\")\n"
             "    done < <(\"${1/#\\~/$HOME}\" --complete \"${words[@]:1}\" 2>/dev/null)\n"
             "}\n"
             "complete -o default -F _tccpctl tccpctl\n"},
    {"zsh",
     "#compdef tccpctl\n"
     "_tccpctl()\n"
     "{\n"
     "    local word description program=${(Q)words[1]}\n"
     "    local -a found\n"
     "    while IFS=$'\\t' read -r word description; do\n"
     "        found+=(\"${word//:/\\\\:}${description:+:$description}\")\n"
     "    done < <(\"${program/#\\~/$HOME}\" --complete \"${(@Q)words[2,CURRENT]}\" "
     "2>/dev/null)\n"
     "    _describe tccpctl found || _files\n"
     "}\n"
     "if [[ $funcstack[1] == _tccpctl ]]; then _tccpctl; else compdef _tccpctl tccpctl; fi\n"},
    {"fish", "function __tccpctl_complete\n"
             "    set -l words (commandline -opc)\n"
             "    set -l last (commandline -ct)\n"
             "    command $words[1] --complete $words[2..] \"$last\" 2>/dev/null\n"
             "    or __fish_complete_path \"$last\"\n"
             "end\n"
             "complete -c tccpctl -f -a '(__tccpctl_complete)'\n"},
};

enum exit_code completion_run(struct cli *cli)
{
    for (size_t i = 0; i < ARRAY_SIZE(scripts); i++) {
        if (strcmp(argument_at(cli, 0), scripts[i][0]) == 0) {
            (void)fputs(scripts[i][1], stdout);
            return output_end(cli);
        }
    }
    return report_usage(cli, "no completion for %s: bash, zsh or fish", argument_at(cli, 0));
}
