#include "cli/commands.h"
#include "cli/common/cli.h"
#include "cli/common/names.h"
#include "cli/common/settings.h"

#include "lib/base/character.h"
#include "lib/base/secret.h"
#include "lib/base/secret_shape.h"
#include "lib/client/library/disk_source.h"

#include <signal.h>
#include <string.h>
#include <strings.h>
#include <sys/prctl.h>

enum { SECRET_HEAP_SIZE = 64 * 1024 };

/* The words of the command line, and how far they are read. */
struct words {
    char **words;
    int count, at;
    const char *noun, *group; /* once they were read */
    bool only_arguments;      /* after "--" */
};

/* Where one stands for a value, that was forgotten; "--name=--wait" means it. */
static bool is_option(const struct cli *cli, const char *word)
{
    return strncmp(word, "--", 2) == 0 &&
           option_find(cli->command, word + 2, strcspn(word + 2, "="));
}

/* Free text and URLs are passed on as they are. */
static bool may_hold_secret(const char *takes)
{
    return takes && (strcmp(takes, "TEXT") == 0 || strcmp(takes, "URL") == 0);
}

/* An audience, a jump host and the value of a node's attribute can be any URL. */
static bool option_may_hold_secret(const struct option_spec *spec, const char *value)
{
    const char *equals = strchr(value, '=');

    return may_hold_secret(spec->argument) || strcmp(spec->name, "audience") == 0 ||
           strcmp(spec->name, "jump") == 0 ||
           (strcmp(spec->name, "require") == 0 && equals &&
            secret_shape_find(value).start > (size_t)(equals - value));
}

static enum exit_code option_add(struct cli *cli, struct words *words,
                                 const struct option_spec *spec, const char *attached)
{
    const char *value = attached;

    if (!spec->argument && attached) {
        return report_usage(cli, "--%s takes no value", spec->name);
    }
    if (spec->argument && !attached) {
        if (words->at >= words->count || is_option(cli, words->words[words->at])) {
            return report_usage(cli, "--%s needs a value: %s", spec->name, spec->argument);
        }
        value = words->words[words->at++];
    }
    if (value && !option_may_hold_secret(spec, value)) {
        CLI_TRY(client_refuse_secret(&cli->client, phrase_of("--%s", spec->name).text, value));
    }
    if (cli->option_count == OPTION_COUNT_MAX) {
        return report_usage(cli, "more than %d options", OPTION_COUNT_MAX);
    }
    cli->options[cli->option_count].spec = spec;
    cli->options[cli->option_count++].value = value;
    return EXIT_DONE;
}

/* The nearest option, --cpu-share, has nothing to do with key shares. */
static enum exit_code share_option_refuse(const struct cli *cli, const char *word)
{
    if (!command_is(cli->command, "vm", "policy set") ||
        (strcmp(word, "--share") != 0 && strcmp(word, "--no-share") != 0)) {
        return EXIT_DONE;
    }
    return report_usage(cli, "unknown option %s: did you mean `tccpctl vm rekey %s %s`?", word,
                        argument_at(cli, 0) ?: "NAME", word);
}

/* "--name", "--name=value", "-n", "-nvalue", "-abc". */
static enum exit_code option_read(struct cli *cli, struct words *words, const char *word)
{
    const struct option_spec *spec;

    if (word[1] == '-') {
        const char *equals = strchr(word, '=');
        size_t length = equals ? (size_t)(equals - word) - 2 : strlen(word) - 2;

        spec = option_find(cli->command, word + 2, length);
        if (!spec) {
            CLI_TRY(client_refuse_secret(&cli->client, "an argument", word));
            CLI_TRY(share_option_refuse(cli, word));
            spec = option_suggest(cli->command, (struct view){(const uint8_t *)word + 2, length});
            if (spec) {
                return report_usage(cli, "unknown option --%.*s: did you mean --%s?", (int)length,
                                    word + 2, spec->name);
            }
            return report_usage(cli, "unknown option --%.*s%s", (int)length, word + 2,
                                cli->command ? "" : " (options of a command follow its name)");
        }
        return option_add(cli, words, spec, equals ? equals + 1 : NULL);
    }
    if (option_find(cli->command, word + 1, strcspn(word + 1, "="))) {
        return report_usage(cli, "unknown option %s: -%s has two dashes", word, word);
    }
    for (const char *letter = word + 1; *letter; letter++) {
        spec = option_find_letter(cli->command, *letter);
        if (!spec) {
            return report_usage(cli, "unknown option -%c", *letter);
        }
        if (spec->argument) {
            return option_add(cli, words, spec, letter[1] ? letter + 1 : NULL);
        }
        CLI_TRY(option_add(cli, words, spec, NULL));
    }
    return EXIT_DONE;
}

static enum exit_code report_surplus(const struct cli *cli, const char *word)
{
    for (struct reader reader = reader_of(view_string(word)); reader.left;) {
        uint32_t character = character_read(&reader);

        if (character_is_typographic(character)) {
            return report_usage(cli, "%s is one argument too many, and has %s: type it again", word,
                                character_name(character).text);
        }
    }
    return report_usage(cli,
                        "%s is one argument too many (a value needs its --option before it, and "
                        "an argument with spaces needs quotes)",
                        word);
}

/* The verb of this noun, or of this group of it, that other tools call `word`; NULL: none. */
static const struct cli_command *verb_suggest(const struct words *words, const char *word)
{
    static const char *const synonyms[][2] = {
        {"create", "seal"},      {"run", "launch"},    {"new", "launch"},
        {"new", "add"},          {"boot", "launch"},   {"terminate", "delete"},
        {"destroy", "delete"},   {"rm", "delete"},     {"ls", "list"},
        {"ps", "list"},          {"logs", "log"},      {"clone", "copy"},
        {"describe", "get"},     {"info", "get"},      {"status", "get"},
        {"restart", "reboot"},   {"shutdown", "stop"}, {"poweroff", "stop"},
        {"move", "migrate"},     {"backup", "export"}, {"revert", "restore"},
        {"rollback", "restore"}, {"upload", "push"},   {"take", "create"},
    };

    for (size_t i = 0; i < ARRAY_SIZE(synonyms); i++) {
        const struct cli_command *command =
            command_find_in_group(words->noun, words->group, synonyms[i][1]);

        if (command && strcasecmp(word, synonyms[i][0]) == 0) {
            return command;
        }
    }
    return NULL;
}

/* word: NULL where none was given. */
static enum exit_code report_verb(const struct cli *cli, const struct words *words,
                                  const char *word)
{
    const char *noun = words->noun, *group = words->group;
    const struct cli_command *meant = word ? verb_suggest(words, word) : NULL;
    const struct typo typo = command_typo(noun, group, word ?: "");
    char hint[1024] = "there are:", subject[64];

    (void)snprintf(subject, sizeof subject, "%s%s%s", noun, group ? " " : "", group ? group : "");
    if (meant || *typo.meant) {
        (void)snprintf(hint, sizeof hint,
                       "did you mean `tccpctl %s %s`? All verbs:", meant ? noun : subject,
                       meant ? meant->verb : typo.meant);
    }
    for (size_t i = 0; command_at(i); i++) {
        const struct view verb = command_word(i, noun, group);
        const size_t used = strlen(hint);

        if (verb.size > 0) {
            (void)snprintf(hint + used, sizeof hint - used, " %.*s", (int)verb.size,
                           (const char *)verb.data);
        }
    }
    return word ? report(cli, EXIT_USAGE, hint, "%s has no verb %s", subject, word)
                : report(cli, EXIT_USAGE, hint, "%s needs a verb", subject);
}

static enum exit_code report_noun(const struct cli *cli, const char *word)
{
    const struct typo noun = command_typo(NULL, NULL, word), verb = command_typo("vm", NULL, word);
    const bool is_verb = group_exists("vm", word) || command_find("vm", word);

    if (is_verb || (*verb.meant && !*noun.meant)) {
        return report_usage(cli, "unknown command %s: did you mean `tccpctl vm %s`?", word,
                            is_verb ? word : verb.meant);
    }
    if (*noun.meant) {
        return report_usage(cli, "unknown command %s: did you mean `tccpctl %s`?", word,
                            noun.meant);
    }
    return report_usage(cli, "unknown command %s", word);
}

/* The noun, the verb of one word or two, then arguments. */
static enum exit_code word_read(struct cli *cli, struct words *words, const char *word)
{
    const char *takes = cli->command ? cli->command->arguments : NULL;
    const bool is_for_guest = takes && strstr(takes, "COMMAND") && cli->argument_count > 0;
    /* A link for a download often has a query. */
    const bool is_download = takes && strcmp(takes, "IMAGE") == 0 && disk_source_is_url(word);

    if (!is_for_guest && !is_download && !may_hold_secret(takes)) {
        CLI_TRY(client_refuse_secret(&cli->client, "an argument", word));
    }
    if (cli->command) {
        /* These two have no verbs, but people expect one. */
        if ((strcmp(words->noun, "config") == 0 || strcmp(words->noun, "status") == 0) &&
            (strcmp(word, "show") == 0 || strcmp(word, "get") == 0)) {
            return EXIT_DONE;
        }
        if (cli->argument_count == cli->command->argument_max ||
            cli->argument_count == ARGUMENT_COUNT_MAX) {
            return report_surplus(cli, word);
        }
        cli->arguments[cli->argument_count++] = word;
        return EXIT_DONE;
    }
    if (!words->noun) {
        if (!noun_exists(word)) {
            return report_noun(cli, word);
        }
        words->noun = word;
        cli->command = command_find(word, NULL);
        return EXIT_DONE;
    }
    if (!words->group && group_exists(words->noun, word)) {
        words->group = word;
        return EXIT_DONE;
    }
    cli->command = command_find_in_group(words->noun, words->group, word);
    return cli->command ? EXIT_DONE : report_verb(cli, words, word);
}

static enum exit_code command_line_read(struct cli *cli, struct words *words)
{
    while (words->at < words->count) {
        const char *word = words->words[words->at++];

        if (!words->only_arguments && strcmp(word, "--") == 0) {
            words->only_arguments = true;
            continue;
        }
        CLI_TRY(!words->only_arguments && word[0] == '-' && word[1] ? option_read(cli, words, word)
                                                                    : word_read(cli, words, word));
    }
    return EXIT_DONE;
}

static enum exit_code run(struct cli *cli, struct words *words)
{
    CLI_TRY(command_line_read(cli, words));
    if (option_is_set(cli, "help")) {
        if (cli->command) {
            help_command(cli->command, stdout);
        } else if (words->noun) {
            help_noun(words->noun, words->group, stdout);
        } else {
            help_overview(stdout);
        }
        return EXIT_DONE;
    }
    if (option_is_set(cli, "version")) {
        return version_run(cli);
    }
    CLI_TRY(settings_read(cli));
    cli_hold_events(cli);
    if (!words->noun && cli->format != FORMAT_JSON) {
        help_first_steps(stderr);
        return EXIT_USAGE;
    }
    if (!cli->command) {
        return words->noun ? report_verb(cli, words, NULL)
                           : report_usage(cli, "a command is missing");
    }
    if (cli->argument_count < cli->command->argument_min) {
        return report_usage(cli, "an argument is missing: %s", cli->command->arguments);
    }
    CLI_TRY(command_line_check(cli));
    CLI_TRY(cli->command->run(cli));
    names_follow_command(cli);
    return EXIT_DONE;
}

int main(int argc, char **argv)
{
    struct words words = {.words = argv, .count = argc, .at = 1};
    struct cli cli = {.command = NULL};
    enum exit_code exit_code;

    (void)signal(SIGPIPE, SIG_IGN);
    (void)signal(SIGXFSZ, SIG_IGN); /* The write fails then, and what was begun is removed. */
    /* Neither a core dump nor another program of the user gets the keys that this process opens. */
    (void)prctl(PR_SET_DUMPABLE, 0, 0, 0, 0);
    /* Where memory may not be locked, keys lie in ordinary memory and are wiped all the same. */
    (void)!secret_heap_start(SECRET_HEAP_SIZE);
    cli_connect_terminal(&cli);
    if (argc > 1 && strcmp(argv[1], "--complete") == 0) {
        exit_code = completion_answer(&cli, argc - 2, argv + 2) ? EXIT_DONE : EXIT_NOT_FOUND;
    } else {
        settings_early(&cli, argc, argv);
        exit_code = run(&cli, &words);
    }
    cli_release_events(&cli);
    config_file_cleanup(&cli.context);
    private_key_free(cli.owned_key);
    return (int)exit_code;
}
