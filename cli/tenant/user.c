/* `user`: keys of people, and who they are to the coordinator. */
#include "cli/common/answer.h"
#include "cli/common/connect.h"
#include "cli/common/output.h"
#include "cli/common/passphrase.h"
#include "cli/tenant/tenant_commands.h"
#include "cli/tenant/user_remove.h"

#include "cli/tenant/user_replace_key.h"
#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/client/base/files.h"
#include "lib/client/base/wire.h"
#include "lib/crypto/x509.h"

#include <limits.h>
#include <stdio.h>

static enum exit_code user_new(struct cli *cli)
{
    static const struct column columns[] = {{"FILE", "file", 0},
                                            {"KEY ID", "key_id", 0},
                                            {"PUBLIC KEY", "public_key", 0},
                                            {NULL, NULL, 0}};
    OWN(private_key) struct private_key *key = NULL;
    OWN(value) struct value *object = value_object();
    const char *name = argument_at(cli, 0), *out = option_value(cli, "out");
    char path[PATH_MAX], file_name[NAME_MAX], text[BASE64_SIZE(SPKI_SIZE_MAX)];
    struct digest key_id;

    (void)snprintf(file_name, sizeof file_name, "%s.key", name);
    if (out) {
        (void)snprintf(path, sizeof path, "%s", out);
    } else if (path_of_config(file_name, sizeof path, path)) {
        folders_make(path);
    } else {
        return report_usage(cli, "there is no home directory: give --out");
    }
    if (private_key_generate(KEY_ECDSA_P256, &key) != STATUS_OK) {
        return report_status(cli, "make a key", STATUS_CRYPTO);
    }
    CLI_TRY(key_store(cli, path, key));
    key_id = sha256(private_key_spki(key));
    base64_encode(private_key_spki(key), text);
    value_set_string(object, "file", path);
    value_set_hex(object, "key_id", digest_view(&key_id));
    value_set_string(object, "public_key", text);
    note(cli,
         "The public key goes into the manifest, or to an operator: `tccpctl user add %s "
         "--role ROLE --public-key FILE.pub`.",
         name);
    return output_object(cli, object, columns);
}

/* --- user enroll --- */

enum exit_code user_enroll(struct cli *cli)
{
    static const struct column columns[] = {
        {"NAME", "name", 0}, {"ROLE", "role", 0}, {"VALID UNTIL", "not_after", 0}, {NULL, NULL, 0}};
    OWN(client_session) struct client_session *session = NULL;
    OWN(value) struct value *object = value_object();
    OWN(bytes) struct bytes der = {0};
    struct certificate certificate;

    CLI_TRY(cli_session_open(cli, true, &session));
    CLI_TRY(session_enroll(session, "enroll", &der, &certificate));
    CLI_TRY(identity_store_certificate(&cli->client, session_identity(session), bytes_view(&der)));
    value_set_string(object, "name", certificate.subject);
    value_set_string(object, "role", certificate_role_name(certificate.role));
    value_set_time(object, "not_after", certificate.not_after_s);
    return output_object(cli, object, columns);
}

/* --- user add, list, remove --- */

static enum exit_code user_add(struct cli *cli)
{
    Tccp__UserAdd add;
    OWN(public_key) struct public_key *key = NULL;
    const char *role = option_value(cli, "role"), *path = option_value(cli, "public-key");

    if (!role || !path) {
        return report_usage(cli,
                            "--role and --public-key are needed; `tccpctl user new` creates a key");
    }
    if (wire_user_role_of(role) == ROLE_NONE) {
        return report_usage(cli, "--role takes customer, operator or auditor, not %s", role);
    }
    CLI_TRY(public_key_load(&cli->client, path, &key));
    tccp__user_add__init(&add);
    add.name = protobuf_string(argument_at(cli, 0));
    add.role = protobuf_string(role);
    add.key = protobuf_data(public_key_spki(key));
    return change_once(cli, "add the user", ADMIN_REQUEST(user_add, &add));
}

static enum exit_code user_list(struct cli *cli)
{
    static const struct column columns[] = {{"NAME", "name", 0},
                                            {"ROLE", "role", 0},
                                            {"FROM MANIFEST", "from_manifest", 0},
                                            {"SPONSOR", "sponsor", 0},
                                            {"KEY ID", "key_id", COLUMN_WIDE},
                                            {NULL, NULL, 0}};
    static const struct answer_rule rules[] = {{"sponsor", .show = SHOW_OR_NULL}, {0}};
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(value) struct value *list = value_list();

    CLI_TRY(ask_once(cli, SESSION_READ, "list the users", ADMIN_EMPTY(users_list), &response));
    for (size_t i = 0; i < response->users->n_users; i++) {
        value_add(list, answer_value(&response->users->users[i]->base, rules));
    }
    return output_list(cli, list, columns);
}

/* --- the commands --- */

OPTIONS(user_new_options) = {
    {"out", 0, "FILE", "write the key to this file (default: ~/.config/tccp/NAME.key)"},
    NO_PASSPHRASE_OPTION,
    OPTIONS_END,
};
OPTIONS(user_add_options) = {
    {"role", 0, "ROLE", "customer, operator or auditor"},
    {"public-key", 0, "FILE", "the user's public key, as `user new` wrote it"},
    OPTIONS_END,
};

OPTIONS(user_remove_options) = {
    {"dry-run", 0, NULL, "only list what the user owns"},
    OPTIONS_END,
};

OPTIONS(user_former_key_options) = {
    {"replaced-by", 0, "FILE", "a colleague's new public key, if the old one was theirs"},
    OPTIONS_END,
};

const struct cli_command user_commands[] = {
    {"user", "new", "NAME", 1, 1, "create a key pair for a user",
     "Example:\n"
     "  tccpctl user new carol --out carol.key",
     user_new_options, user_new},
    {"user", "enroll", "", 0, 0, "get a certificate for your identity key",
     "The manifest must name your key, or an operator must have added it. You need to enroll "
     "only once, because any command renews an expired certificate automatically.",
     NULL, user_enroll},
    {"user", "add", "NAME", 1, 1, "give a user access",
     "The sponsor of an operator or auditor is the operator in the manifest who added that "
     "user, directly or through others. The user is removed when the sponsor leaves the "
     "manifest.\n"
     "Example:\n"
     "  tccpctl user add carol --role customer --public-key carol.key.pub",
     user_add_options, user_add},
    {"user", "replace-key", "FILE", 1, 1, "move your VMs, disks and quota to a new key",
     "Run it with your old identity. FILE is the new private key, which an operator must have "
     "admitted as a customer who has no VM yet. The new key takes the old one's place "
     "wherever that is an administrator, and gets its user name, quota and reserved networks. The "
     "old key is then no user's any more.\n"
     "VMs keep running, and keep their names, addresses, vTPMs and token subjects. They also keep "
     "their own keys, so if the old key was stolen, use `vm rekey` too.\n"
     "If the command is interrupted, run it again.\n"
     "Example:\n"
     "  tccpctl user replace-key alice-2027.key",
     NULL, user_replace_key},
    {"user", "former-key", "FILE", 1, 1, "tell this machine of a key that was replaced",
     "FILE is your old public key. The VMs that it launched are then shown with their key shares, "
     "and a VM with a share can join a private network that you began with it. The machine that "
     "ran `user replace-key` knows it already. Name only a key that was yours, because its holder "
     "can choose the preshared key of your networks.\n"
     "With --replaced-by, the key was a colleague's, and the VMs that they share with you are "
     "shown with their key shares. Get both files from the colleague, not from the operator.\n"
     "Example:\n"
     "  tccpctl user former-key alice.key.pub",
     user_former_key_options, user_former_key},
    {"user", "list", "", 0, 0, "list the users", NULL, NULL, user_list},
    {"user", "remove", "NAME", 1, 1, "revoke a user's access",
     "The command first lists the VMs and data disks that the user owns. If there are any and "
     "you are at a terminal, it asks for confirmation. The VMs and disks are not changed, but "
     "operators can then delete those that have no other administrator.",
     user_remove_options, user_remove_run},
    {0},
};
