#include "cli/common/names.h"

#include "cli/common/settings.h"

#include "lib/base/character.h"
#include "lib/base/text.h"
#include "lib/client/base/files.h"

#include <fcntl.h>
#include <string.h>

enum { NAMES_SIZE_MAX = 4 * 1024 * 1024 };

static const struct name_kind vms = {"VM", "vm", "list", "name"},
                              disks = {"disk", "vm", "disk list", "disk"},
                              nodes = {"node", "node", "list", "name"},
                              networks = {"network", "network", "list", "name"},
                              users = {"user", "user", "list", "name"};

/* --- where names stand on a command line --- */

/* `word` is what help calls the value. */
static const struct name_kind *kind_of_word(const char *noun, const char *word)
{
    static const struct {
        const char *noun, *word;
        const struct name_kind *kind;
    } words[] = {
        {NULL, "NAME|ID", &vms},      {NULL, "[USER@]NAME|ID", &vms}, {NULL, "VM", &vms},
        {"vm", "DISK", &disks},       {NULL, "NODE", &nodes},         {"node", "NAME", &nodes},
        {NULL, "NETWORK", &networks}, {"network", "NAME", &networks}, {"user", "NAME", &users},
        {NULL, "CUSTOMER", &users},   {NULL, "OWNER", &users},
    };

    for (size_t i = 0; i < ARRAY_SIZE(words); i++) {
        const size_t length = strlen(words[i].word);
        const char *start = word + (word[0] == '[' && words[i].word[0] != '[');

        if ((!words[i].noun || strcmp(words[i].noun, noun) == 0) &&
            strncmp(start, words[i].word, length) == 0 && strchr(" ].", start[length])) {
            return words[i].kind;
        }
    }
    return NULL;
}

const struct name_kind *name_kind_of_argument(const struct cli_command *command, size_t index)
{
    const char *word = command->arguments;

    for (; index > 0 && strchr(word, ' '); index--) {
        word = strchr(word, ' ') + 1;
    }
    return index == 0 || strstr(word, "...") ? kind_of_word(command->noun, word) : NULL;
}

const struct name_kind *name_kind_of_option(const struct option_spec *option)
{
    return option->argument ? kind_of_word("vm", option->argument) : NULL;
}

/* A list that is filtered, or that includes what was deleted, does not count. */
const struct name_kind *name_kind_listed(const struct cli *cli)
{
    static const struct name_kind *const kinds[] = {&vms, &disks, &nodes, &networks, &users};

    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
        if (command_is(cli->command, kinds[i]->noun, kinds[i]->verb) && cli->argument_count == 0 &&
            !option_is_set(cli, "label") && !option_is_set(cli, "all")) {
            return kinds[i];
        }
    }
    return NULL;
}

/* --- the files --- */

bool name_is_plain(struct view name)
{
    for (size_t i = 0; i < name.size; i++) {
        const uint8_t byte = name.data[i];

        if (!character_is_alphanumeric(byte) &&
            (i == 0 || (byte != '-' && byte != '_' && byte != '.'))) {
            return false;
        }
    }
    return name.size > 0 && name.size <= TYPO_LENGTH_MAX;
}

bool names_next(struct reader *names, struct view *ret_name)
{
    for (const uint8_t *end; names->left > 0 && (end = memchr(names->at, '\n', names->left));) {
        *ret_name = reader_view(names, (size_t)(end - names->at));
        (void)reader_u8(names);
        if (name_is_plain(*ret_name)) {
            return true;
        }
    }
    return false;
}

/* Each identity sees other names, and so does each value of --owner. */
static bool path_of(const struct cli *cli, const struct name_kind *kind, char ret_path[PATH_MAX])
{
    const char *perimeter = setting_perimeter(cli) ?: "";
    const char *owner = cli->client.owner ?: "";
    const char *identity = setting_identity(cli) ?: "";
    const struct phrase viewer = phrase_of("%s\n%s\n%s", perimeter, owner, identity);
    const struct digest id = sha256(view_string(viewer.text));

    return client_state_path(
        &cli->client, phrase_of("names/%s.%s", hex_short(digest_view(&id)).text, kind->word).text,
        ret_path);
}

struct bytes names_load(const struct cli *cli, const struct name_kind *kind)
{
    struct bytes names;
    char path[PATH_MAX];

    if (path_of(cli, kind, path) &&
        file_read_at(AT_FDCWD, path, NAMES_SIZE_MAX, &names) == STATUS_OK) {
        return names;
    }
    return (struct bytes){0};
}

void names_store(const struct cli *cli, const struct name_kind *kind, struct view names)
{
    OWN(bytes) struct bytes before = names_load(cli, kind);
    char path[PATH_MAX];

    if (!view_equal(bytes_view(&before), names) && path_of(cli, kind, path)) {
        folders_make(path);
        (void)file_try_store(path, 0600, names);
    }
}

static void name_set(const struct cli *cli, const struct name_kind *kind, const char *name,
                     bool exists)
{
    OWN(bytes) struct bytes before = names_load(cli, kind);
    OWN(writer) struct writer after = writer_new(NAMES_SIZE_MAX);
    struct view other;

    for (struct reader names = reader_of(bytes_view(&before)); names_next(&names, &other);) {
        if (!view_equal(other, view_string(name))) {
            writer_view(&after, other);
            writer_u8(&after, '\n');
        }
    }
    if (exists && name_is_plain(view_string(name))) {
        writer_format(&after, "%s\n", name);
    }
    names_store(cli, kind, (struct view){after.data, after.size});
}

void names_follow_command(const struct cli *cli)
{
    enum { BY_OPTION = ARGUMENT_COUNT_MAX };
    static const struct {
        const struct name_kind *kind;
        const char *verb;
        size_t argument; /* the new name, or the first of those that are removed */
        bool makes;
    } changes[] = {
        {&vms, "launch", BY_OPTION, true},
        {&vms, "import", BY_OPTION, true},
        {&vms, "backup restore", BY_OPTION, true},
        {&vms, "copy", 1, true},
        {&vms, "delete", 0, false},
        {&disks, "disk add", 1, true},
        {&disks, "disk remove", 0, false},
        {&networks, "add", 0, true},
        {&networks, "remove", 0, false},
        {&users, "add", 0, true},
        {&users, "remove", 0, false},
    };

    for (size_t i = 0; i < ARRAY_SIZE(changes) && !option_is_set(cli, "dry-run"); i++) {
        const struct name_kind *kind = changes[i].kind;
        const size_t first = changes[i].argument;

        if (!command_is(cli->command, kind->noun, changes[i].verb)) {
            continue;
        }
        if (changes[i].makes) {
            const char *name =
                first == BY_OPTION ? option_value(cli, "name") : cli->arguments[first];

            name_set(cli, kind, name ?: "", true);
        }
        for (size_t k = first; !changes[i].makes && k < cli->argument_count; k++) {
            name_set(cli, kind, cli->arguments[k], false);
        }
    }
}

/* --- suggestions --- */

static struct typo typo_of(const struct cli *cli, const struct name_kind *kind, const char *word,
                           const char *message)
{
    struct typo typo = {.typed = view_string(word)};
    OWN(bytes) struct bytes known = {0};
    struct view name;

    if (!kind || !strstr(message, kind->word) || !strstr(message, word)) {
        return typo;
    }
    known = names_load(cli, kind);
    for (struct reader names = reader_of(bytes_view(&known)); names_next(&names, &name);) {
        if (view_equal(name, typo.typed)) {
            return (struct typo){.meant = ""};
        }
        typo_offer(&typo, name);
    }
    return typo;
}

struct typo names_find_typo(const struct cli *cli, const struct client_event *failure)
{
    struct typo typo = {.meant = ""};

    if (!cli->command || (strcmp(failure->code, refusal_name(REFUSAL_NOT_FOUND)) != 0 &&
                          strcmp(failure->code, refusal_name(REFUSAL_NETWORK_UNKNOWN)) != 0)) {
        return typo;
    }
    for (size_t i = 0; i < cli->argument_count && !*typo.meant; i++) {
        typo =
            typo_of(cli, name_kind_of_argument(cli->command, i), cli->arguments[i], failure->text);
    }
    for (size_t i = 0; i < cli->option_count && !*typo.meant; i++) {
        typo = typo_of(cli, name_kind_of_option(cli->options[i].spec), cli->options[i].value ?: "",
                       failure->text);
    }
    return typo;
}
