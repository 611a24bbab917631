/* The folder of the external trusted entity: its root, its keys. Offline. */
#include "cli/common/documents.h"
#include "cli/common/output.h"
#include "cli/common/passphrase.h"
#include "cli/perimeter/challenge.h"
#include "cli/perimeter/ete_backup.h"
#include "cli/perimeter/perimeter_commands.h"
#include "cli/perimeter/signing.h"
#include "cli/perimeter/tpm_review.h"

#include "lib/client/base/files.h"
#include "lib/crypto/entropy.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static const struct column root_columns[] = {
    {"PERIMETER", "perimeter", 0},
    {"NAME", "name", 0},
    {"SUCCESSION", "succession", 0},
    {"SUCCESSION PIN", "succession_pin", 0},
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

static enum exit_code key_generate(const struct cli *cli, struct private_key **ret_key)
{
    const char *algorithm = option_value(cli, "algorithm");
    bool ed25519 = algorithm && strcmp(algorithm, "ed25519") == 0;

    if (algorithm && !ed25519 && strcmp(algorithm, "p256") != 0) {
        return report_usage(cli, "--algorithm takes p256 or ed25519, not %s", algorithm);
    }
    return private_key_generate(ed25519 ? KEY_ED25519 : KEY_ECDSA_P256, ret_key) == STATUS_OK
               ? EXIT_DONE
               : report_status(cli, "make a key", STATUS_CRYPTO);
}

/* ret_keys has those whose files were made, on failure too. */
static enum exit_code keys_make(const struct cli *cli, const char *folder, unsigned count,
                                struct private_key **ret_keys)
{
    for (unsigned i = 0; i < count; i++) {
        char path[PATH_MAX];
        enum exit_code exit_code;

        CLI_TRY(key_generate(cli, &ret_keys[i]));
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

struct root_plan {
    const char *directory;
    char path[PATH_MAX];
    unsigned count, threshold;
};

static enum exit_code root_make(const struct cli *cli, const struct root_plan *plan,
                                const struct view *keys)
{
    uint8_t salt[PERIMETER_SALT_SIZE];
    OWN(bytes) struct bytes bytes = {0};
    struct perimeter_root root;

    entropy_fill(salt, sizeof salt);
    if (root_build(option_value(cli, "name"), keys, plan->count, plan->threshold, salt, &bytes) !=
            STATUS_OK ||
        root_parse(bytes_view(&bytes), &root, NULL) != STATUS_OK) {
        return report_usage(
            cli, "--name takes 1 to %d printable ASCII characters, without a space at either end",
            PERIMETER_NAME_SIZE - 1);
    }
    CLI_TRY(file_create(&cli->client, plan->path, 0644, bytes_view(&bytes)));
    signing_threshold_review(cli, plan->threshold, plan->count);
    note(cli, "Give perimeter.root to each key holder, who checks its keys and threshold with "
              "`tccpctl ete show`. Customers pin the perimeter's id.");
    return root_show(cli, &root, plan->path);
}

static enum exit_code init_from_holders(const struct cli *cli, const struct root_plan *plan)
{
    uint8_t copies[PERIMETER_KEY_COUNT_MAX][SPKI_SIZE_MAX];
    struct view spki[PERIMETER_KEY_COUNT_MAX] = {{0}};

    for (unsigned i = 0; i < plan->count; i++) {
        OWN(public_key) struct public_key *key = NULL;
        const char *path = option_value_at(cli, "holder", i);

        CLI_TRY(holder_key_public(cli, path, true, &key));
        spki[i] = (struct view){copies[i], public_key_spki(key).size};
        memcpy(copies[i], public_key_spki(key).data, spki[i].size);
        for (unsigned other = 0; other < i; other++) {
            if (view_equal(spki[other], spki[i])) {
                return report_usage(cli, "%s and %s are the same key; each holder needs their own",
                                    option_value_at(cli, "holder", other), path);
            }
        }
    }
    CLI_TRY(folder_make(&cli->client, plan->directory));
    return root_make(cli, plan, spki);
}

static enum exit_code init_with_new_keys(const struct cli *cli, const struct root_plan *plan)
{
    struct private_key *keys[PERIMETER_KEY_COUNT_MAX] = {NULL};
    struct view spki[PERIMETER_KEY_COUNT_MAX] = {{0}};
    enum exit_code exit_code;

    CLI_TRY(folder_make(&cli->client, plan->directory));
    exit_code = keys_make(cli, plan->directory, plan->count, keys);
    if (exit_code == EXIT_DONE) {
        client_alert(&cli->client, "keys-made-together",
                     "all private keys were made here, so whoever controls this machine can "
                     "control the perimeter. For production, have each holder run `tccpctl ete "
                     "new-key`, and give the public keys as --holder.");
        for (unsigned i = 0; i < plan->count; i++) {
            spki[i] = private_key_spki(keys[i]);
        }
        exit_code = root_make(cli, plan, spki);
    }
    for (unsigned i = 0; i < plan->count && keys[i]; i++) {
        private_key_free(keys[i]);
        /* Keys of no root would stand in the way of the next attempt. */
        if (exit_code != EXIT_DONE && !file_exists(plan->path)) {
            key_files_remove(plan->directory, i + 1);
        }
    }
    return exit_code;
}

static enum exit_code holders_count(const struct cli *cli, unsigned *ret_count)
{
    if (option_is_set(cli, "keys") || option_is_set(cli, "algorithm")) {
        return report_usage(cli, "--holder creates no keys, so leave out --keys and --algorithm");
    }
    *ret_count = 0;
    while (option_value_at(cli, "holder", *ret_count)) {
        ++*ret_count;
    }
    return *ret_count <= PERIMETER_KEY_COUNT_MAX
               ? EXIT_DONE
               : report_usage(cli, "give at most %d holders", PERIMETER_KEY_COUNT_MAX);
}

static enum exit_code ete_init(struct cli *cli)
{
    struct root_plan plan = {.directory = argument_at(cli, 0), .count = 3};
    const bool has_holders = option_is_set(cli, "holder");

    if (!option_value(cli, "name")) {
        return report_usage(cli, "--name is missing");
    }
    CLI_TRY(has_holders ? holders_count(cli, &plan.count)
                        : option_count(cli, "keys", PERIMETER_KEY_COUNT_MAX, &plan.count));
    plan.threshold = plan.count / 2 + 1;
    CLI_TRY(option_count(cli, "threshold", plan.count, &plan.threshold));
    CLI_TRY(typed_check(cli, "--name", TYPED_ASCII, option_value(cli, "name")));
    if (strlen(plan.directory) > PATH_MAX - 64) {
        return report_usage(cli, "the path %s is too long", plan.directory);
    }
    (void)snprintf(plan.path, sizeof plan.path, "%s/perimeter.root", plan.directory);
    if (file_exists(plan.path)) {
        return report(cli, EXIT_FAILED, "choose another directory", "%s exists already", plan.path);
    }
    return has_holders ? init_from_holders(cli, &plan) : init_with_new_keys(cli, &plan);
}

static enum exit_code ete_show(struct cli *cli)
{
    OWN(root_files) struct root_files files = {.path = ""};
    const char *folder = argument_at(cli, 0);
    char beside[PATH_MAX];
    struct stat about;

    if (folder && !option_is_set(cli, "root") && stat(folder, &about) == 0 &&
        !S_ISDIR(about.st_mode)) {
        return report(cli, EXIT_NOT_FOUND,
                      "give the directory of perimeter.root, or that file as --root; `tccpctl ete "
                      "approve` shows an approval, and `tccpctl perimeter show` a bundle",
                      "%s is not a directory", folder);
    }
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

    if (hardware_token_is_uri(argument_at(cli, 0))) {
        return holder_key_create(cli, argument_at(cli, 0));
    }
    if (option_is_set(cli, "existing")) {
        return report_usage(cli, "--existing needs the pkcs11: URI of a key in a token");
    }
    CLI_TRY(key_generate(cli, &key));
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
        "key", 'k', "FILE", "the private key to sign with, or its pkcs11: URI"                     \
    }
/* clang-format off */
#define REVIEW_OPTIONS                                                                             \
    {"with", 0, "FILE",                                                                            \
     "review this reference set or policy text, which the manifest names; repeatable"},            \
    {"image", 0, "FILE", "check the policies against this closed host's image; repeatable"},       \
    {"like", 0, "EVIDENCE",                                                                        \
     "explain the firmware's events with this boot's evidence or event log; repeatable"},          \
    {"firmware-application", 0, "DIGEST",                                                          \
     "let the firmware start this application before the image; repeatable"},                      \
    {"closed-since", 0, "EPOCH", "vouch for the closed epochs from before this key took part"},    \
    {"strict", 0, NULL, "also sign the statement on strict mode, now and from now on"},            \
    {"lapse", 0, NULL, "state that strict mode has lapsed until the next rotation"},               \
    {"strict-statement", 0, "FILE",                                                                \
     "a complete statement on strict mode, if this key has signed none in the epoch"},             \
    {"closed", 0, "FILE", "a complete statement on closed members, if this key has signed none"}
/* clang-format on */
OPTIONS(ete_init_options) = {
    {"name", 0, "NAME", "the perimeter's display name"},
    {"holder", 0, "FILE",
     "a key holder's public key from `ete new-key`, or its pkcs11: URI; repeatable"},
    {"keys", 0, "NUMBER", "without --holder, the number of keys to create (default: 3)"},
    {"threshold", 0, "NUMBER", "the number of keys that must sign (default: a majority)"},
    {"algorithm", 0, "NAME", "p256 or ed25519 (default: p256)"},
    NO_PASSPHRASE_OPTION,
    OPTIONS_END,
};
OPTIONS(ete_approve_options) = {
    KEY_OPTION,
    ROOT_OPTION,
    {"builds", 0, "DIR", "your own images, in DIR/VERSION (default: images beside the key)"},
    {"challenge", 0, "HEX", "the key holders' challenge, which a renewal needs"},
    {"firmware-application", 0, "DIGEST",
     "let the firmware start this application before the image; repeatable"},
    {"closed-since", 0, "EPOCH", "vouch for the closed epochs from before this key took part"},
    {"with", 0, "FILE", "review this further policy, which the site does not manage; repeatable"},
    {"backup", 0, "FILE", "test your share with this backup, instead of the approval's"},
    {"allow-behind", 0, NULL, "go on although your last manifest is not in force"},
    {"era", 0, "NUMBER", "as for `ete recover`"},
    {"lost-endorsement", 0, "FILE", "as for `ete recover`"},
    {"adopt", 0, NULL, "first trust the TPMs and firmware of the manifest in force, once"},
    {"allow-unseen", 0, NULL, "as for `ete sign`"},
    {"unpack", 0, "DIR", "only write the file's parts to DIR, so that you can read them"},
    OPTIONS_END,
};
OPTIONS(ete_inventory_options) = {
    {"key", 'k', "FILE", "your private key, which is not opened"},
    ROOT_OPTION,
    {"tpm", 0, "EK", "add the TPM with this EK, as a host's console shows it; repeatable"},
    {"image", 0, "FILE", "add this image, as an argument would; repeatable"},
    {"secure-boot-keys", 0, "EVIDENCE", "add only the Secure Boot keys of this boot; repeatable"},
    {"deviation", 0, "WORD", "accept images that were built with this deviation; repeatable"},
    {"withdraw", 0, "ID", "keep this entry out of every later closed manifest; repeatable"},
    {"restore", 0, "ID", "let a manifest allow this withdrawn entry again; repeatable"},
    {"adopt", 0, "FILE", "trust the TPMs and firmware of this manifest, which is in force, once"},
    {"with", 0, "FILE", "with --adopt, a reference set that the manifest names; repeatable"},
    {"like", 0, "EVIDENCE", "with --adopt, as for `ete sign`; repeatable"},
    {"firmware-application", 0, "DIGEST",
     "let the firmware start this application before the image; repeatable"},
    {"closed-since", 0, "EPOCH", "with --adopt, as for `ete sign`"},
    OPTIONS_END,
};
OPTIONS(ete_sign_options) = {
    KEY_OPTION,
    ROOT_OPTION,
    {"previous", 0, "FILE", "show the changes from this manifest, which is the current one"},
    {"allow-unseen", 0, NULL,
     "in strict mode, sign although a manifest that you have not seen may have withdrawn "
     "something"},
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
    {"from-backup", 0, NULL, "REQUEST is a backup: sign its endorsement again"},
    {"allow-behind", 0, NULL,
     "although your manifest is not in force, endorse for one day, or until the last endorsement "
     "ends"},
    {"allow-open", 0, NULL, "endorse ordinary members after a closed epoch"},
    {"confirmation", 0, "FILE", "another closed member's request; repeatable"},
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
    {"lost-endorsement", 0, "FILE",
     "for a backup from before a rotation: the last epoch's endorsement"},
    {"out", 0, "FILE", "write the order to this file (default: REQUEST.order)"},
    OPTIONS_END,
};
OPTIONS(ete_succeed_options) = {
    KEY_OPTION,
    ROOT_OPTION,
    {"add", 0, "FILE", "add this public key: a .pub file or a pkcs11: URI; repeatable"},
    {"remove", 0, "KEY",
     "remove this key: a .pub file, a pkcs11: URI, or the start of its id; repeatable"},
    {"threshold", 0, "NUMBER", "the number of keys that must sign afterwards"},
    {"out", 0, "FILE",
     "write the succession to this file (default: succession-N.signed beside the root)"},
    OPTIONS_END,
};
OPTIONS(ete_check_options) = {
    {"key", 'k', "FILE", "your private key, or its pkcs11: URI"},
    ROOT_OPTION,
    OPTIONS_END,
};
OPTIONS(ete_verify_options) = {
    {"key", 'k', "FILE", "your private key, or its pkcs11: URI"},
    ROOT_OPTION,
    {"manifest", 0, "FILE", "the latest signed manifest"},
    OPTIONS_END,
};
OPTIONS(ete_show_options) = {ROOT_OPTION, OPTIONS_END};
OPTIONS(new_key_options) = {
    {"existing", 0, NULL, "test and set up a key that the token already has"},
    {"algorithm", 0, "NAME", "p256 or ed25519 (default: p256)"},
    NO_PASSPHRASE_OPTION,
    OPTIONS_END,
};

const struct cli_command ete_commands[] = {
    {"ete", "init", "DIR", 1, 1, "create a perimeter's root from its holders' keys",
     "The ETE (external trusted entity) is the group of key holders who sign what the "
     "perimeter trusts. This command writes DIR/perimeter.root from their public keys. Each "
     "holder creates a key on their own machine with `ete new-key`.\n"
     "Without --holder, the command creates all private keys itself, as DIR/key-N.pem. Use that "
     "only for a trial, because whoever controls this machine can keep them.\n"
     "Example:\n"
     "  tccpctl ete init ete --name example \\\n"
     "      --holder a.pub --holder b.pub --holder c.pub",
     ete_init_options, ete_init},
    {"ete", "new-key", "FILE", 1, 1, "create a key for a new key holder",
     "The command writes the private key to FILE and the public key to FILE.pub. Run it on "
     "your own machine, and pass on only FILE.pub, for `ete init --holder` or `ete succeed "
     "--add`.\n"
     "If FILE is a pkcs11: URI, the command generates a P-256 key in that hardware token, and "
     "prints the directory for the key's ledger, public key and root. The PIN comes from the "
     "terminal, from the URI's pin-source, or from --passphrase-file.\n"
     "Example:\n"
     "  tccpctl ete new-key 'pkcs11:token=alice;object=root'",
     new_key_options, ete_new_key},
    {"ete", "show", "[DIR]", 0, 1, "show a perimeter's root and its current keys",
     "After a succession, the command also prints the succession pin. Images, hosts and customers "
     "that have this pin refuse a rival chain from retired keys, even at their first contact.",
     ete_show_options, ete_show},
    {"ete", "inventory", "[FILE...]", 0, ARGUMENT_COUNT_MAX,
     "show or fill the list of hardware and images that you trust",
     "In an epoch with closed members, your key signs a manifest only if each TPM, CA, firmware, "
     "driver, Secure Boot key and image that it allows is in your inventory, KEY.inventory. Add "
     "only what you have obtained yourself.\n"
     "FILE is a file of CA certificates, a host's identity from `host identity`, a directory from "
     "`host evidence`, a server's event log, or your own build of an image. The command shows "
     "what is new, asks for confirmation, and lists the inventory.\n"
     "Whatever a manifest that you sign no longer allows is withdrawn, and stays refused until "
     "you give its ID as --restore.\n"
     "If you have signed without an inventory, use --adopt once, with your builds of the images "
     "that the manifest allows. On a site, `ete approve --adopt` does that.\n"
     "Example:\n"
     "  tccpctl ete inventory --key key-1.pem tpm-ca.pem tc1.boot tc2 tc3 n1.boot",
     ete_inventory_options, ete_inventory},
    {"ete", "sign", "MANIFEST", 1, 1, "review a manifest and sign it with one key",
     "MANIFEST is the manifest's text, or the signed file from the previous key holder. The "
     "command shows what changes, asks for confirmation, and adds one signature.\n"
     "A key never signs two different manifests with the same version. The file KEY.ledger "
     "records what the key has signed.\n"
     "In an epoch with closed members, give each new reference set as --with, and each new image "
     "as --image. All TPMs and firmware must be in your inventory (`ete inventory`). The command "
     "then also signs "
     "the statement on closed members, whose file name is the output's with .closed added.\n"
     "With --strict, it also signs the statement on strict mode, in a file with .strict added. The "
     "key then does so with every later manifest, and refuses those that break its conditions. "
     "Strict mode begins only if all members have confirmed the last withdrawal, so give the "
     "option to `ete endorse` instead if one is pending.\n"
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
    {"ete", "approve", "FILE", 1, 1, "review and sign what `site apply` asks for",
     "FILE holds a manifest, or a request for an endorsement or a recovery, with everything that "
     "its review "
     "needs. The command makes all the checks of `ete sign`, `ete endorse` or `ete recover`, shows "
     "what you are "
     "about to sign, and adds your signature to FILE. It works offline.\n"
     "The manifest is checked against your inventory (`ete inventory`) and your own builds of the "
     "images. If a build is missing, the command says how to make it.\n"
     "Example:\n"
     "  tccpctl ete approve approval --key key-1.pem",
     ete_approve_options, ete_approve},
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
     "A closed epoch is renewed only if your latest manifest is in force.\n"
     "After each new manifest, give a request from every other closed member as --confirmation. It "
     "shows that withdrawn images can no longer open that member's seed.\n"
     "A strict epoch is renewed only if all members have confirmed the last withdrawal, and all "
     "images pin the latest succession. --strict begins strict mode, at a founding or a renewal.\n"
     "With --from-backup, REQUEST is a backup from before a change of the key holders. You then "
     "sign its endorsement "
     "again, with the same dates, so that it can be restored.\n"
     "Example:\n"
     "  tccpctl ete endorse request --manifest manifest.signed --key ete/key-1.pem",
     ete_endorse_options, ete_endorse},
    {"ete", "verify", "REQUEST...", 1, MANIFEST_MEMBER_COUNT_MAX,
     "verify the TPMs of a running epoch's closed members",
     "Use this command if the epoch was founded without a check of its TPMs by your key. Give one "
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
     "If you have endorsed a later epoch than the backup's, the order allows only a rotation "
     "beyond "
     "that epoch. All holders should then give the same --lost-endorsement, so that the "
     "coordinator can "
     "verify what the nodes have recorded about disks in that epoch.\n"
     "Example:\n"
     "  tccpctl ete recover recovery --manifest manifest.signed --key ete/key-1.pem",
     ete_recover_options, ete_recover},
    {"ete", "succeed", "", 0, 0, "sign a change of the key holders' keys",
     "The first key holder describes the change with --add, --remove and --threshold. The "
     "others sign the same file, without these options. Each signs with a current key. The "
     "perimeter's id does not change. A key warns before it signs a second succession with the "
     "same number.\n"
     "Examples:\n"
     "  tccpctl ete succeed --key ete/key-1.pem --add new.pem.pub\n"
     "  tccpctl ete succeed --key ete/key-2.pem",
     ete_succeed_options, ete_succeed},
    {0},
};
