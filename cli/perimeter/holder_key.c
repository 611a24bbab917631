#include "cli/perimeter/holder_key.h"

#include "cli/common/output.h"
#include "cli/common/passphrase.h"

#include "lib/base/text.h"
#include "lib/client/base/files.h"

#include <string.h>

struct key_files {
    char path[PATH_MAX], directory[PATH_MAX], ledger[PATH_MAX];
};

static enum exit_code files_locate(const struct cli *cli, const struct public_key *key,
                                   struct key_files *ret_files)
{
    const struct digest id = public_key_id(key);

    if (!client_state_path(&cli->client, phrase_of("keys/%s", hex_digest(&id).text).text,
                           ret_files->directory)) {
        return report(cli, EXIT_FAILED, "set HOME or XDG_STATE_HOME",
                      "there is no directory for the ledger of the token's key");
    }
    CLI_TRY(path_extend(&cli->client, ret_files->directory, "/key", ret_files->path));
    return path_extend(&cli->client, ret_files->path, ".ledger", ret_files->ledger);
}

enum exit_code holder_key_path(const struct cli *cli, const char *name, char ret_path[PATH_MAX])
{
    OWN(public_key) struct public_key *key = NULL;
    struct key_files files;

    if (!hardware_token_is_uri(name)) {
        return path_extend(&cli->client, name, "", ret_path);
    }
    CLI_TRY(holder_key_public(cli, name, false, &key));
    CLI_TRY(files_locate(cli, key, &files));
    if (!file_exists(files.ledger)) {
        return report(cli, EXIT_NOT_FOUND,
                      "if the key has signed before, copy its ledger and its other files there; "
                      "otherwise run `tccpctl ete new-key --existing URI`",
                      "the token's key has no ledger here: %s is missing", files.ledger);
    }
    return path_extend(&cli->client, files.path, "", ret_path);
}

enum exit_code holder_key_load(const struct cli *cli, const char *name,
                               struct hardware_token **ret_token, struct private_key **ret_key)
{
    const struct public_key *key;

    if (!hardware_token_is_uri(name)) {
        return key_load(cli, name, ret_key);
    }
    CLI_TRY(hardware_token_open(cli, name, ret_token));
    CLI_TRY(hardware_token_find(*ret_token, &key));
    return hardware_token_unlock(*ret_token, option_value(cli, "passphrase-file"), ret_key);
}

enum exit_code holder_key_public(const struct cli *cli, const char *name, bool is_joining,
                                 struct public_key **ret_key)
{
    OWN(hardware_token) struct hardware_token *token = NULL;
    const struct public_key *key;

    if (!hardware_token_is_uri(name)) {
        return public_key_load(&cli->client, name, ret_key);
    }
    CLI_TRY(hardware_token_open(cli, name, &token));
    CLI_TRY(hardware_token_find(token, &key));
    if (is_joining) {
        struct key_files files;

        CLI_TRY(files_locate(cli, key, &files));
        /* `ete new-key` has tested a key that has a ledger. --passphrase-file is not passed on:
         * it belongs to the key that signs, and would count as a wrong PIN here. */
        CLI_TRY(file_exists(files.ledger) ? EXIT_DONE : hardware_token_test(token, NULL));
    }
    return cli_check(cli, "read the key", public_key_parse(public_key_spki(key), ret_key));
}

static enum exit_code files_create(const struct cli *cli, const struct public_key *key)
{
    static const struct column columns[] = {{"KEY", "key_id", 0},
                                            {"DIRECTORY", "directory", 0},
                                            {"PUBLIC KEY", "public_key_file", 0},
                                            {NULL, NULL, 0}};
    OWN(value) struct value *object = value_object();
    const struct digest id = public_key_id(key);
    char public_path[PATH_MAX];
    struct key_files files;

    CLI_TRY(files_locate(cli, key, &files));
    CLI_TRY(path_extend(&cli->client, files.path, ".pub", public_path));
    if (option_is_set(cli, "existing") && !file_exists(files.ledger)) {
        client_alert(&cli->client, "ledger-empty",
                     "with an empty ledger, this key can contradict what it has signed before. If "
                     "it has signed, as a file or on another machine, copy its ledger to %s",
                     files.ledger);
        CLI_TRY(confirm(cli, "Start an empty ledger"));
    }
    folders_make(files.path);
    if (!file_exists(public_path)) {
        CLI_TRY(public_key_store(cli, public_path, public_key_spki(key)));
    }
    if (!file_exists(files.ledger)) {
        CLI_TRY(file_create(&cli->client, files.ledger, 0600, view_string("")));
    }
    note(cli, "Put perimeter.root into the key's directory once you have it, and back that "
              "directory up: it has the key's ledger.");
    value_set_hex(object, "key_id", digest_view(&id));
    value_set_string(object, "directory", files.directory);
    value_set_string(object, "public_key_file", public_path);
    return output_object(cli, object, columns);
}

enum exit_code holder_key_create(const struct cli *cli, const char *uri)
{
    const char *algorithm = option_value(cli, "algorithm");
    const char *pin_path = option_value(cli, "passphrase-file");
    OWN(hardware_token) struct hardware_token *token = NULL;
    const struct public_key *key;

    if (algorithm && strcmp(algorithm, "p256") != 0) {
        return report_usage(cli, "a key in a token must be p256: no other kind can open its share "
                                 "of the seed in a recovery");
    }
    CLI_TRY(hardware_token_open(cli, uri, &token));
    if (option_is_set(cli, "existing")) {
        CLI_TRY(hardware_token_find(token, &key));
        CLI_TRY(hardware_token_test(token, pin_path));
    } else {
        CLI_TRY(hardware_token_generate(token, pin_path, &key));
    }
    return files_create(cli, key);
}
