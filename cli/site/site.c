#include "cli/site/site.h"

#include "cli/common/documents.h"
#include "cli/common/passphrase.h"

#include "lib/base/descriptor.h"
#include "lib/base/text.h"
#include "lib/client/base/files.h"
#include "lib/client/base/words.h"

#include <inttypes.h>
#include <libgen.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#define HINT_RESTORE "restore it from your copy of the site's directory"

enum { API_PORT = 7440 };

enum exit_code site_wait(struct site *site, const char *code, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(site->waiting.text, sizeof site->waiting.text, format, arguments);
    va_end(arguments);
    site->waits_for = code;
    return EXIT_NOT_READY;
}

bool site_will(const struct site *site, const char *format, ...)
{
    struct phrase text;
    struct value *row;
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(text.text, sizeof text.text, format, arguments);
    va_end(arguments);
    if (!site->plan) {
        note(site->cli, "Next: %s.", text.text);
        return true;
    }
    row = value_object();
    value_set_string(row, "change", text.text);
    value_add(site->plan, row);
    return false;
}

enum exit_code site_enter(struct site *site)
{
    const char *path = argument_at(site->cli, 0);
    char directory[PATH_MAX];

    CLI_TRY(site_file_load(site->cli, path, &site->file));
    site->identity = site_string(site, "identity");
    (void)snprintf(directory, sizeof directory, "%s", path);
    return chdir(dirname(directory)) == 0 ? EXIT_DONE
                                          : report_errno(site->cli, "enter the directory of", path);
}

enum exit_code site_run_step(const struct site *site, struct site_step *step, const char *out_path,
                             bool is_shown)
{
    const char *context = option_value(site->cli, "context");
    OWN(site_step) struct site_step whole = {0};
    bool has_address = false, has_format = false;

    site_step_add(&whole, "tccpctl");
    for (size_t i = 0; i < step->count; i++) {
        has_format |= strcmp(step->words[i], "--output") == 0;
        has_address |= strcmp(step->words[i], "--addr") == 0;
        site_step_add(&whole, "%s", step->words[i]);
    }
    for (size_t i = 0; !has_address && i < site->file.section_count; i++) {
        if (site->file.sections[i].kind == SITE_SECTION_MEMBER) {
            site_step_add(&whole, "--addr %s",
                          site_host_address(&site->file, &site->file.sections[i], API_PORT).text);
        }
    }
    if (*site->perimeter) {
        site_step_add(&whole, "--perimeter %s", site->perimeter);
    }
    if (context) {
        site_step_add(&whole, "--context %s", context);
    }
    site_step_add(&whole, "--identity %s", site->identity);
    if (!has_format) {
        site_step_add(&whole, "--output table");
    }
    if (!is_shown) {
        site_step_add(&whole, "--no-color");
    }
    return site_step_run(site->cli, &whole,
                         &(struct step_setup){out_path, is_shown, secret_view(&site->passphrase)});
}

enum exit_code site_run(const struct site *site, const char *format, ...)
{
    OWN(site_step) struct site_step step = {0};
    va_list arguments;

    va_start(arguments, format);
    site_step_add_list(&step, format, arguments);
    va_end(arguments);
    return site_run_step(site, &step, NULL, false);
}

bool site_try(const struct site *site, const char *words, struct client_failure *ret_failure)
{
    OWN(site_step) struct site_step step = {0};
    struct cli silent = *site->cli;
    struct site quiet = *site;

    silent.client.failure = ret_failure;
    quiet.cli = &silent;
    for (const char *word = words; *word; word += strspn(word, " ")) {
        site_step_add(&step, "%s", phrase_of("%.*s", (int)strcspn(word, " "), word).text);
        word += strcspn(word, " ");
    }
    return site_run_step(&quiet, &step, NULL, false) == EXIT_DONE;
}

struct phrase site_recall(const char *name)
{
    OWN(fd) int file = open(phrase_of("state/%s", name).text, O_RDONLY | O_CLOEXEC);
    struct phrase text = {""};

    if (file >= 0) {
        (void)!read(file, text.text, sizeof text.text - 1);
    }
    return text;
}

enum exit_code site_remember(const struct site *site, const char *name, const char *text)
{
    return strcmp(site_recall(name).text, text) == 0
               ? EXIT_DONE
               : file_store(&site->cli->client, phrase_of("state/%s", name).text, 0644,
                            view_string(text));
}

struct phrase site_user_name(const char *key_path)
{
    const char *slash = strrchr(key_path, '/'), *file = slash ? slash + 1 : key_path;

    return phrase_of("%.*s", (int)strcspn(file, "."), file);
}

/* --- what comes before the hosts --- */

/* Once the key holders have been asked to sign, their ledgers would refuse a second beginning. */
static bool can_start_over(void)
{
    return !*site_recall(SITE_ISSUED_VERSION).text && !file_exists(SITE_BUNDLE);
}

static struct phrase hint_or_start_over(const char *hint)
{
    return phrase_of("%s%s", hint,
                     can_start_over() ? "; to start over instead, remove " SITE_ROOT
                                        " and the directories state, hosts, images and drives"
                                      : "");
}

static enum exit_code identity_prepare(struct site *site, const char *passphrase_path)
{
    const char *path = site_string(site, "identity");
    const struct client_context *client = &site->cli->client;
    OWN(site_step) struct site_step step = {0};
    OWN(secret) struct secret pem = {0};

    if (passphrase_path) {
        CLI_TRY(passphrase_of_file(client, passphrase_path, &site->passphrase));
    }
    if (!file_exists(path) && file_exists(phrase_of("%s.pub", path).text)) {
        return report(site->cli, EXIT_NOT_FOUND,
                      can_start_over() ? "restore it, or remove the .pub file to get a new key"
                                       : HINT_RESTORE,
                      "the operator's key %s is missing, but %s.pub exists", path, path);
    }
    if (!file_exists(path) && site->plan) {
        (void)site_will(site, "create the operator's key %s", path);
        return EXIT_DONE;
    }
    if (!file_exists(path)) {
        note(site->cli, "Creating the operator's key %s.", path);
        site_step_add(&step, "user new %s --out %s", site_user_name(path).text, path);
        if (option_is_set(site->cli, "no-passphrase")) {
            site_step_add(&step, "--no-passphrase");
        }
        CLI_TRY(site_run_step(site, &step, NULL, false));
    }
    /* The passphrase is asked for once, and is then handed to each command. */
    CLI_TRY(file_load_secret(client, path, &pem));
    if (site->passphrase.size == 0 && view_contains(secret_view(&pem), "ENCRYPTED")) {
        CLI_TRY(
            passphrase_ask(client, phrase_of("Passphrase of %s: ", path).text, &site->passphrase));
    }
    if (private_key_of_pem(secret_view(&pem), secret_view(&site->passphrase), &site->key) !=
        STATUS_OK) {
        return report(site->cli, EXIT_DENIED,
                      "check the passphrase, and `identity` in the site file",
                      "cannot open the key %s", path);
    }
    return EXIT_DONE;
}

/* Returns the key of the site file that no longer describes the root, or NULL. */
static const char *root_difference(const struct site *site, const struct perimeter_root *root)
{
    const struct config_file *keys = site->file.keys;
    const size_t count = config_list_size(keys, "key-holders");
    struct client_failure failure = {0};
    struct client_context silent = site->cli->client;

    silent.failure = &failure;
    for (size_t i = 0; i < count; i++) {
        OWN(public_key) struct public_key *key = NULL;
        struct digest id;

        /* The root has the keys, so their files may be gone. */
        if (public_key_load(&silent, config_list_item(keys, "key-holders", i), &key) == EXIT_DONE) {
            id = public_key_id(key);
            if (!root_key(root, &id)) {
                return "key-holders";
            }
        }
    }
    if (count != root->key_count) {
        return "key-holders";
    }
    if (root->threshold !=
        (config_has(keys, "threshold") ? config_number(keys, "threshold") : count / 2 + 1)) {
        return "threshold";
    }
    return strcmp(root->name, site_string(site, "name")) != 0 ? "name" : NULL;
}

static enum exit_code root_compare(const struct site *site, const struct root_files *files)
{
    const struct phrase built_for = site_recall(SITE_BUILT_FOR);
    struct perimeter_root first;
    const char *key;

    if (*built_for.text && strcmp(built_for.text, site->perimeter) != 0) {
        return report(site->cli, EXIT_FAILED, hint_or_start_over(HINT_RESTORE).text,
                      SITE_ROOT " is not the root of %s, for which the images were built",
                      built_for.text);
    }
    ASSERT(root_parse(bytes_view(&files->root_bytes), &first, NULL) == STATUS_OK);
    key = root_difference(site, &first);
    if (key && can_start_over()) {
        return report(site->cli, EXIT_FAILED, hint_or_start_over("undo that").text,
                      "`%s` has changed since " SITE_ROOT " was made", key);
    }
    if (key && root_difference(site, &files->root)) {
        client_warn(&site->cli->client, "root-differs",
                    "a change of `%s` has no effect on the perimeter; key holders change keys and "
                    "threshold with `tccpctl ete succeed`",
                    key);
    }
    return EXIT_DONE;
}

/* The holders are there to check the operator. The root cannot be corrected afterwards. */
static enum exit_code holders_check(const struct site *site)
{
    const struct config_file *keys = site->file.keys;
    const size_t count = config_list_size(keys, "key-holders");
    struct digest ids[PERIMETER_KEY_COUNT_MAX];

    if (count > PERIMETER_KEY_COUNT_MAX) {
        return report(site->cli, EXIT_FAILED, "", "key-holders names more than %d keys",
                      PERIMETER_KEY_COUNT_MAX);
    }
    if (config_has(keys, "threshold") && config_number(keys, "threshold") > count) {
        return report(site->cli, EXIT_FAILED, "lower it, or name more key-holders",
                      "threshold is higher than the number of key holders, which is %zu", count);
    }
    for (size_t i = 0; i < count; i++) {
        const char *path = config_list_item(keys, "key-holders", i);
        OWN(public_key) struct public_key *key = NULL;

        CLI_TRY(public_key_load(&site->cli->client, path, &key));
        ids[i] = public_key_id(key);
        for (size_t k = 0; k < i; k++) {
            if (digest_equal(&ids[k], &ids[i])) {
                return report(site->cli, EXIT_FAILED, "each holder runs `tccpctl ete new-key`",
                              "key-holders: %s and %s are the same key",
                              config_list_item(keys, "key-holders", k), path);
            }
        }
        if (site->key && view_equal(public_key_spki(key), private_key_spki(site->key))) {
            return report(site->cli, EXIT_FAILED, "each holder runs `tccpctl ete new-key`",
                          "key-holders: %s is the operator's own key", path);
        }
    }
    return EXIT_DONE;
}

static enum exit_code root_prepare(struct site *site)
{
    const struct config_file *keys = site->file.keys;
    OWN(root_files) struct root_files root = {.succession_count = 0};
    OWN(site_step) struct site_step step = {0};

    if (!file_exists(SITE_ROOT) && *site_recall(SITE_BUILT_FOR).text) {
        return report(site->cli, EXIT_NOT_FOUND,
                      hint_or_start_over("get it from a key holder").text,
                      SITE_ROOT " is missing, and the images work only with that root");
    }
    if (!file_exists(SITE_ROOT)) {
        site_step_add(&step, "ete init ete --name %s", site_string(site, "name"));
        for (size_t i = 0; i < config_list_size(keys, "key-holders"); i++) {
            site_step_add(&step, "--holder %s", config_list_item(keys, "key-holders", i));
        }
        if (config_has(keys, "threshold")) {
            site_step_add(&step, "--threshold %s",
                          phrase_of("%u", (unsigned)config_number(keys, "threshold")).text);
        }
        if (config_list_size(keys, "key-holders") == 0) {
            return report(site->cli, EXIT_FAILED, "each holder runs `tccpctl ete new-key`",
                          "key-holders names no public key");
        }
        CLI_TRY(holders_check(site));
        if (site->plan) {
            (void)site_will(site, "create " SITE_ROOT);
            return EXIT_DONE;
        }
        CLI_TRY(site_run_step(site, &step, NULL, false));
        note(site->cli, "Created " SITE_ROOT ". Each key holder needs it beside their key.");
    }
    CLI_TRY(root_files_load(site->cli, SITE_ROOT, &root));
    site->root = root.root;
    site->perimeter_id = root.root.id;
    perimeter_id_print(&root.root.id, site->perimeter);
    return root_compare(site, &root);
}

static enum exit_code signing_key_prepare(const struct site *site)
{
    const char *key = site_string(site, "secure-boot-key");
    const char *certificate = site_string(site, "secure-boot-certificate");
    OWN(site_step) struct site_step step = {0};

    if (file_exists(key) || file_exists(certificate)) {
        return EXIT_DONE;
    }
    if (*site_recall(SITE_BUILT_FOR).text) {
        return report(site->cli, EXIT_NOT_FOUND, hint_or_start_over(HINT_RESTORE).text,
                      "the Secure Boot key %s is missing, and hosts would not boot an image with "
                      "a new one",
                      key);
    }
    note(site->cli, "Creating the Secure Boot key %s, and its certificate %s.", key, certificate);
    site_step_add(&step,
                  "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=tccp -days 3650 -keyout %s "
                  "-out %s",
                  key, certificate);
    return site_step_run(site->cli, &step, &(struct step_setup){0});
}

static enum exit_code build_plan(const struct site *site)
{
    OWN(site_step) struct site_step step = {0};

    site_step_add(&step, "%s/appliance/build --check --variant %s --version %s",
                  site_string(site, "source"), site_string(site, "variant"),
                  site_string(site, "version"));
    for (size_t i = 0; i < config_list_size(site->file.keys, "build-options"); i++) {
        site_step_add(&step, "%s", config_list_item(site->file.keys, "build-options", i));
    }
    (void)site_will(site, "build the images of version %s", site_string(site, "version"));
    return site_step_run(site->cli, &step, &(struct step_setup){.is_shown = true});
}

/* One version must stay one pair of images, because hosts and key holders know them by it. */
enum exit_code site_images_prepare(const struct site *site)
{
    const char *version = site_string(site, "version");
    const struct phrase record = phrase_of("build-%s", version);
    OWN(site_step) struct site_step step = {0};
    OWN(writer) struct writer quoted = writer_new(CONFIG_FILE_SIZE_MAX);
    struct phrase options = phrase_of("--variant %s", site_string(site, "variant"));

    site_step_add(&step,
                  "%s/appliance/build --perimeter %s --variant %s --version %s --key %s --cert %s "
                  "--out images/%s",
                  site_string(site, "source"), site->perimeter, site_string(site, "variant"),
                  version, site_string(site, "secure-boot-key"),
                  site_string(site, "secure-boot-certificate"), version);
    for (size_t i = 0; i < config_list_size(site->file.keys, "build-options"); i++) {
        const char *option = config_list_item(site->file.keys, "build-options", i);

        site_step_add(&step, "%s", option);
        options = phrase_of("%s %s", options.text, option);
        shell_word_write(&quoted, option);
    }
    writer_u8(&quoted, '\0');
    CLI_TRY(cli_check(site->cli, "read build-options", quoted.status));
    if (*site_recall(record.text).text &&
        strcmp(site_recall(record.text).text, options.text) != 0) {
        return report(site->cli, EXIT_FAILED, "give the changed images a new `version`",
                      "version %s was built with other options: %s", version,
                      site_recall(record.text).text);
    }
    if (*site_recall(record.text).text) {
        return EXIT_DONE;
    }
    if (!file_exists(step.words[0])) {
        char error[CONFIG_ERROR_SIZE];

        (void)!config_error(site->file.keys, "source", error, "there is no %s", step.words[0]);
        return report(site->cli, EXIT_NOT_FOUND,
                      "name a checkout of TCCP, by its full path or relative to the site file",
                      "%s", error);
    }
    if (site->plan) {
        return build_plan(site);
    }
    CLI_TRY(signing_key_prepare(site));
    note(site->cli, "Building the images of version %s.", version);
    CLI_TRY(site_step_run(site->cli, &step, &(struct step_setup){.is_shown = true}));
    CLI_TRY(site_remember(site, SITE_BUILT_FOR, site->perimeter));
    note(site->cli,
         "The key holders build them too, from the same sources:\n  appliance/build --perimeter %s "
         "--version %s --variant %s%s --out images/%s",
         site->perimeter, version, site_string(site, "variant"), (const char *)quoted.data,
         version);
    /* Nodes keep their first epoch, because their volumes outlive a rotation. */
    if (site_epoch(site) > 1) {
        const struct phrase epoch = phrase_of("%" PRIu64, site_epoch(site));

        site_step_add(&step, "--epoch %s member", epoch.text);
        CLI_TRY(site_step_run(site->cli, &step, &(struct step_setup){.is_shown = true}));
        note(site->cli, "They then repeat that with `--epoch %s member` added.", epoch.text);
        CLI_TRY(site_remember(site, phrase_of("epoch-of-%s", version).text, epoch.text));
    }
    return site_remember(site, record.text, options.text);
}

uint64_t site_images_epoch(const struct site *site)
{
    const struct phrase record = phrase_of("epoch-of-%s", site_string(site, "version"));

    return strtoull(site_recall(record.text).text, NULL, 10) ?: 1;
}

enum exit_code site_prepare(struct site *site, const char *passphrase_path)
{
    CLI_TRY(identity_prepare(site, passphrase_path));
    return root_prepare(site);
}
