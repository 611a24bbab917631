/* The folder of the external trusted entity: its root, its keys. Offline. */
#include "cli/commands.h"
#include "cli/common/files.h"
#include "cli/common/output.h"
#include "cli/common/passphrase.h"
#include "cli/perimeter/challenge.h"
#include "cli/perimeter/documents.h"
#include "cli/perimeter/ete_backup.h"
#include "cli/perimeter/tpm_review.h"

#include "lib/crypto/entropy.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const struct column root_columns[] = {
    {"PERIMETER", "perimeter", 0},
    {"NAME", "name", 0},
    {"SUCCESSION", "succession", 0},
    {"THRESHOLD", "threshold", 0},
    {"KEYS", "keys", 0},
    {"FILE", "file", 0},
    {NULL, NULL, 0},
};

#define KEY_PATH "%s/key-%u.pem"

static void key_files_remove(const char *folder, unsigned number)
{
    char path[PATH_MAX];

    (void)snprintf(path, sizeof path, KEY_PATH, folder, number);
    (void)unlink(path);
    (void)snprintf(path, sizeof path, KEY_PATH ".pub", folder, number);
    (void)unlink(path);
}

/* ret_keys has those whose files were made, on failure too. */
static enum exit_code keys_make(const struct cli *cli, const char *folder, unsigned count,
                                struct private_key **ret_keys)
{
    const char *algorithm = option_value(cli, "algorithm");
    bool ed25519 = algorithm && strcmp(algorithm, "ed25519") == 0;

    if (algorithm && !ed25519 && strcmp(algorithm, "p256") != 0) {
        return report_usage(cli, "--algorithm takes p256 or ed25519, not %s", algorithm);
    }
    for (unsigned i = 0; i < count; i++) {
        char path[PATH_MAX];
        enum exit_code exit_code;

        if (private_key_generate(ed25519 ? KEY_ED25519 : KEY_ECDSA_P256, &ret_keys[i]) !=
            STATUS_OK) {
            return report_status(cli, "make a key", STATUS_CRYPTO);
        }
        (void)snprintf(path, sizeof path, KEY_PATH, folder, i + 1);
        exit_code = key_store(cli, path, ret_keys[i]);
        if (exit_code != EXIT_DONE) {
            private_key_free(TAKE(ret_keys[i]));
            return exit_code;
        }
    }
    return EXIT_DONE;
}

static enum exit_code root_show(const struct cli *cli, const struct perimeter_root *root,
                                const char *path)
{
    OWN(value) struct value *object = value_object();

    root_describe(object, root);
    value_set_string(object, "file", path);
    return output_object(cli, object, root_columns);
}

static enum exit_code root_make(const struct cli *cli, const char *folder,
                                struct private_key *const *keys, unsigned count, unsigned threshold)
{
    uint8_t salt[PERIMETER_SALT_SIZE];
    struct view spki[PERIMETER_KEY_COUNT_MAX];
    OWN(bytes) struct bytes bytes = {0};
    struct perimeter_root root;
    char path[PATH_MAX];

    entropy_fill(salt, sizeof salt);
    for (unsigned i = 0; i < count; i++) {
        spki[i] = private_key_spki(keys[i]);
    }
    if (root_build(option_value(cli, "name"), spki, count, threshold, salt, &bytes) != STATUS_OK ||
        root_parse(bytes_view(&bytes), &root, NULL) != STATUS_OK) {
        return report_usage(
            cli, "--name takes 1 to %d printable ASCII characters, without a space at either end",
            PERIMETER_NAME_SIZE - 1);
    }
    (void)snprintf(path, sizeof path, "%s/perimeter.root", folder);
    CLI_TRY(file_create(cli, path, 0644, bytes_view(&bytes)));
    note(cli, "Give each key to a different person, and keep it offline. Customers pin the "
              "perimeter's id.");
    return root_show(cli, &root, path);
}

static enum exit_code ete_init(struct cli *cli)
{
    struct private_key *keys[PERIMETER_KEY_COUNT_MAX] = {NULL};
    const char *folder = argument_at(cli, 0);
    unsigned count = 3, threshold;
    char path[PATH_MAX];
    enum exit_code exit_code;

    if (!option_value(cli, "name")) {
        return report_usage(cli, "--name is missing");
    }
    CLI_TRY(option_count(cli, "keys", PERIMETER_KEY_COUNT_MAX, &count));
    threshold = count / 2 + 1;
    CLI_TRY(option_count(cli, "threshold", count, &threshold));
    CLI_TRY(typed_check(cli, "--name", TYPED_ASCII, option_value(cli, "name")));
    if (strlen(folder) > PATH_MAX - 64) {
        return report_usage(cli, "the path %s is too long", folder);
    }
    (void)snprintf(path, sizeof path, "%s/perimeter.root", folder);
    if (file_exists(path)) {
        return report(cli, EXIT_FAILED, "choose another directory", "%s exists already", path);
    }
    exit_code = folder_make(cli, folder);
    if (exit_code == EXIT_DONE) {
        exit_code = keys_make(cli, folder, count, keys);
    }
    if (exit_code == EXIT_DONE) {
        exit_code = root_make(cli, folder, keys, count, threshold);
    }
    for (unsigned i = 0; i < count && keys[i]; i++) {
        private_key_free(keys[i]);
        /* Keys of no root would stand in the way of the next attempt. */
        if (exit_code != EXIT_DONE && !file_exists(path)) {
            key_files_remove(folder, i + 1);
        }
    }
    return exit_code;
}

static enum exit_code ete_show(struct cli *cli)
{
    OWN(root_files) struct root_files files = {.path = ""};
    const char *folder = argument_at(cli, 0);
    char beside[PATH_MAX];

    (void)snprintf(beside, sizeof beside, "%s/", folder ? folder : ".");
    CLI_TRY(root_files_load(cli, beside, &files));
    return root_show(cli, &files.root, files.path);
}

static enum exit_code ete_new_key(struct cli *cli)
{
    static const struct column columns[] = {
        {"FILE", "file", 0}, {"KEY", "key_id", 0}, {NULL, NULL, 0}};
    OWN(private_key) struct private_key *key = NULL;
    OWN(value) struct value *object = value_object();
    struct digest key_id;

    if (private_key_generate(KEY_ECDSA_P256, &key) != STATUS_OK) {
        return report_status(cli, "make a key", STATUS_CRYPTO);
    }
    CLI_TRY(key_store(cli, argument_at(cli, 0), key));
    key_id = sha256(private_key_spki(key));
    value_set_string(object, "file", argument_at(cli, 0));
    value_set_hex(object, "key_id", digest_view(&key_id));
    return output_object(cli, object, columns);
}

/* --- the commands --- */

#define ROOT_OPTION                                                                                \
    {                                                                                              \
        "root", 0, "FILE", "the perimeter's root (default: perimeter.root beside the key)"         \
    }
#define KEY_OPTION                                                                                 \
    {                                                                                              \
        "key", 'k', "FILE", "the private key to sign with"                                         \
    }
/* clang-format off */
#define REVIEW_OPTIONS                                                                             \
    {"with", 0, "FILE",                                                                            \
     "review this reference set or policy text, which the manifest names; repeatable"},            \
    {"image", 0, "FILE", "check the policies against this closed host's image; repeatable"},       \
    {"closed-since", 0, "EPOCH", "vouch for the closed epochs from before this key took part"},    \
    {"closed", 0, "FILE", "a complete statement on closed members, if this key has signed none"}
/* clang-format on */
OPTIONS(ete_init_options) = {
    {"name", 0, "NAME", "the perimeter's display name"},
    {"keys", 0, "NUMBER", "the number of keys (default: 3)"},
    {"threshold", 0, "NUMBER", "the number of keys that must sign (default: a majority)"},
    {"algorithm", 0, "NAME", "p256 or ed25519 (default: p256)"},
    NO_PASSPHRASE_OPTION,
    OPTIONS_END,
};
OPTIONS(ete_sign_options) = {
    KEY_OPTION,
    ROOT_OPTION,
    {"previous", 0, "FILE", "show the changes from this manifest, which is the current one"},
    REVIEW_OPTIONS,
    {"out", 0, "FILE", "write the signed manifest to this file (default: MANIFEST.signed)"},
    OPTIONS_END,
};
OPTIONS(ete_endorse_options) = {
    KEY_OPTION,
    ROOT_OPTION,
    {"manifest", 0, "FILE", "the signed manifest of this epoch"},
    {"challenge", 0, "HEX", "refuse the request unless its quote covers this challenge"},
    {"backup", 0, "FILE", "first check that your key could recover from this backup"},
    REVIEW_OPTIONS,
    {"validity", 0, "DURATION", "how long the endorsement is valid (default: 30d)"},
    {"out", 0, "FILE", "write the endorsement to this file (default: REQUEST.endorsement)"},
    OPTIONS_END,
};
OPTIONS(ete_recover_options) = {
    KEY_OPTION,
    ROOT_OPTION,
    {"manifest", 0, "FILE", "the latest signed manifest"},
    {"era", 0, "NUMBER", "the number of the new era (default: the next one)"},
    {"out", 0, "FILE", "write the order to this file (default: REQUEST.order)"},
    OPTIONS_END,
};
OPTIONS(ete_succeed_options) = {
    KEY_OPTION,
    ROOT_OPTION,
    {"add", 0, "FILE", "add this public key; repeatable"},
    {"remove", 0, "ID", "remove the key whose id starts with ID; repeatable"},
    {"threshold", 0, "NUMBER", "the number of keys that must sign afterwards"},
    {"out", 0, "FILE",
     "write the succession to this file (default: succession-N.signed beside the root)"},
    OPTIONS_END,
};
OPTIONS(ete_check_options) = {
    {"key", 0, "FILE", "your private key"},
    ROOT_OPTION,
    OPTIONS_END,
};
OPTIONS(ete_verify_options) = {
    {"key", 'k', "FILE", "your private key"},
    ROOT_OPTION,
    {"manifest", 0, "FILE", "the latest signed manifest"},
    OPTIONS_END,
};
OPTIONS(ete_show_options) = {ROOT_OPTION, OPTIONS_END};
OPTIONS(new_key_options) = {NO_PASSPHRASE_OPTION, OPTIONS_END};

const struct cli_command ete_commands[] = {
    {"ete", "init", "DIR", 1, 1, "create a perimeter's root and signing keys",
     "The ETE (external trusted entity) is the group of key holders who sign what the "
     "perimeter trusts. This command writes DIR/perimeter.root and one encrypted file with "
     "mode 0600 for each key, with the public key beside it. Give each key to a different "
     "person, and keep it offline.\n"
     "Example:\n"
     "  tccpctl ete init ete --name example --keys 3 --threshold 2",
     ete_init_options, ete_init},
    {"ete", "new-key", "FILE", 1, 1, "create a key for a new key holder",
     "The command writes the private key to FILE and the public key to FILE.pub. To add the "
     "key to the perimeter, use `ete succeed --add FILE.pub`.",
     new_key_options, ete_new_key},
    {"ete", "show", "[DIR]", 0, 1, "show a perimeter's root and its current keys", NULL,
     ete_show_options, ete_show},
    {"ete", "sign", "MANIFEST", 1, 1, "review a manifest and sign it with one key",
     "MANIFEST is the manifest's text, or the signed file from the previous key holder. The "
     "command shows what changes, asks for confirmation, and adds one signature.\n"
     "A key never signs two different manifests with the same version. The file KEY.ledger "
     "records what the key has signed.\n"
     "In an epoch with closed members, give each new reference set as --with and its image as "
     "--image. If the members' policy changes, give all their images. The command then also signs "
     "the statement on closed members, whose file name is the output's with .closed added.\n"
     "Examples:\n"
     "  tccpctl ete sign manifest --key ete/key-1.pem\n"
     "  tccpctl ete sign manifest.signed --key ete/key-2.pem",
     ete_sign_options, ete_sign},
    {"ete", "challenge", "", 0, 0, "create a challenge for the next endorsement",
     "Give the random challenge to the operator for `cluster request --challenge`, and to the "
     "other key holders for `ete endorse --challenge`. The request then proves that the member "
     "ran an approved boot after you created the challenge. Create a new challenge for each "
     "endorsement.",
     NULL, ete_challenge},
    {"ete", "endorse", "REQUEST", 1, 1, "endorse a cluster's seed with one key",
     "REQUEST comes from `cluster bootstrap`, or from `cluster request` for a later "
     "endorsement. The command appraises the member's TPM quote against the signed manifest, "
     "and then adds one signature. Without --challenge, the quote can be of any age.\n"
     "A key never endorses two different seeds for the same epoch. The file KEY.ledger records "
     "what the key has signed.\n"
     "At each renewal, give the latest backup as --backup, which is then checked as by `ete "
     "check`.\n"
     "To found an epoch with closed members, give every image that members may boot as --image. "
     "The command then also signs the statement on closed members, whose file name is the output's "
     "with .closed added. An epoch that began without it cannot get it later.\n"
     "A closed founder's TPM must be certified by a manufacturer in the manifest. Your signature "
     "is locked, so that only this TPM can open it.\n"
     "Example:\n"
     "  tccpctl ete endorse request --manifest manifest.signed --key ete/key-1.pem",
     ete_endorse_options, ete_endorse},
    {"ete", "verify", "REQUEST...", 1, MANIFEST_MEMBER_COUNT_MAX,
     "verify the TPMs of a running epoch's closed members",
     "Use this command if the epoch was founded with release 0.3, or without your key. Give one "
     "request from `cluster request` for each member in the manifest.\n"
     "The first run checks the TPMs' certificates, and writes a locked probe beside each request. "
     "The operator has the members open these with `cluster unlock`. The second run checks the "
     "opened probes, and records the result in KEY.ledger.\n"
     "If a member fails, or if one was removed or replaced during the epoch, the seed may have "
     "leaked. Have it replaced with `cluster rotate`.\n"
     "Example:\n"
     "  tccpctl ete verify *.request --manifest manifest.signed --key ete/key-1.pem",
     ete_verify_options, ete_verify},
    {"ete", "check", "BACKUP", 1, 1, "check that your key could recover from a backup",
     "BACKUP comes from `cluster backup`. The command verifies the coordinator's signature over "
     "the "
     "whole file, and opens your share of the seed. It neither shows nor stores the share.\n"
     "Example:\n"
     "  tccpctl ete check coordinator.backup --key ete/key-1.pem",
     ete_check_options, ete_check},
    {"ete", "recover", "REQUEST", 1, 1, "sign an order to recover from a member or a backup",
     "REQUEST comes from `cluster recover`, and is valid for 3 days. With your signature you "
     "confirm that the other members are switched off, and you accept the loss of all changes "
     "that the surviving member has not received.\n"
     "If the request names a backup, the command also adds your share of the seed to the order. "
     "Only the appraised member can open it, and only until that member restarts. A closed member "
     "also needs a TPM that a manufacturer in the manifest has certified.\n"
     "Example:\n"
     "  tccpctl ete recover recovery --manifest manifest.signed --key ete/key-1.pem",
     ete_recover_options, ete_recover},
    {"ete", "succeed", "", 0, 0, "sign a change of the key holders' keys",
     "The first key holder describes the change with --add, --remove and --threshold. The "
     "others sign the same file, without these options. Each signs with a current key. The "
     "perimeter's id does not change.\n"
     "Examples:\n"
     "  tccpctl ete succeed --key ete/key-1.pem --add new.pem.pub\n"
     "  tccpctl ete succeed --key ete/key-2.pem",
     ete_succeed_options, ete_succeed},
    {0},
};
