#include "cli/tenant/user_replace_key.h"

#include "cli/vm/vm_owners.h"

#include "lib/client/base/key_file.h"
#include "lib/client/library/image_library.h"
#include "lib/client/vm/disk_copies.h"
#include "lib/client/vm/former_keys.h"
#include "lib/protocol/wire/signed_message.h"

static const char what[] = "replace your key";

static enum exit_code replacement_ask(const struct cli *cli, struct client_session *session,
                                      const struct private_key *key, bool only_checks)
{
    const struct scope scope = {.perimeter_id = session_anchor(session)->perimeter_id};
    const struct digest old_key = session_caller(session);
    const struct signer signer = signer_of_key(key);
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    Tccp__KeyReplace request = TCCP__KEY_REPLACE__INIT;
    OWN(bytes) struct bytes signature = {0};
    enum exit_code exit_code;

    CLI_TRY(cli_check(cli, "sign with the new key",
                      document_signature_make(SIGNED_KEY_REPLACEMENT, &scope, digest_view(&old_key),
                                              &signer, &signature)));
    request.key = protobuf_data(private_key_spki(key));
    request.signature = protobuf_data(bytes_view(&signature));
    request.only_checks = only_checks;
    session_restart_timeout(session);
    exit_code = session_try(session, only_checks ? SESSION_READ : SESSION_CHANGE, what,
                            ADMIN_REQUEST(key_replace, &request), &response);
    switch ((int)session_refusal(session)) {
    case REFUSAL_NONE:
        return exit_code;
    case REFUSAL_NOT_FOUND:
        return report_refusal_with(cli, what, session_refusal_said(session),
                                   "ask an operator to admit it under any free name: `tccpctl user "
                                   "add NAME --role customer --public-key FILE.pub`");
    case REFUSAL_ALREADY_EXISTS:
        return report_refusal_with(cli, what, session_refusal_said(session),
                                   "create a fresh key with `tccpctl user new`");
    case REFUSAL_NOT_AUTHORIZED:
        return report_refusal_with(cli, what, session_refusal_said(session),
                                   "run this with the customer's present key; if you have run it "
                                   "before, the new key has the account already");
    case REFUSAL_WRONG_STATE:
        return report_refusal_with(cli, what, session_refusal_said(session), "repeat the command");
    default: /* A refusal code from the wire, which may be newer than this program. */
        return report_refusal(cli, what, session_refusal_said(session));
    }
}

/* Only disks that exist have an owner list, so nothing gives the new key those that do not. */
static enum exit_code leftovers_confirm(const struct cli *cli, struct client_session *session)
{
    OWN(disk_copies) struct disk_copies copies = {0};
    size_t count = 0;

    session_restart_timeout(session);
    CLI_TRY(disk_copies_list(session, &copies));
    for (size_t i = 0; i < copies.count; i++) {
        const struct known_copy *copy = &copies.items[i];

        if (strcmp(copy->status, "current") != 0 && strcmp(copy->status, "stale") != 0) {
            client_alert(&cli->client, "copy-stays-with-old-key", "the new key cannot rescue %s",
                         known_copy_title(copy).text);
            count++;
        }
    }
    return count == 0 ? EXIT_DONE
                      : confirm(cli, "If you need these, first run `tccpctl vm rescue "
                                     "--from-nodes`. Replace the key now");
}

enum exit_code user_replace_key(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(owner_report) struct owner_report report = {.cli = cli};
    OWN(private_key) struct private_key *key = NULL;
    const char *path = argument_at(cli, 0);
    enum exit_code exit_code;
    struct digest old_key, new_key;
    struct owner_job job;

    CLI_TRY(user_key_load(CLI_SETTINGS(cli), path, &key));
    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(replacement_ask(cli, session, key, true));
    CLI_TRY(leftovers_confirm(cli, session));
    CLI_TRY(image_library_share(&cli->client, session_identity(session)->key, key));
    session_restart_timeout(session);
    old_key = session_caller(session);
    new_key = sha256(private_key_spki(key));
    CLI_TRY(former_key_record(&cli->client, &new_key, &old_key));
    job = owner_report_job(&report, session);
    job.replaces_key = true;
    exit_code = owners_sweep(&job, &old_key, private_key_spki(key))
                    ?: replacement_ask(cli, session, key, false);
    if (exit_code != EXIT_DONE) {
        client_alert(&cli->client, "replacement-unfinished",
                     "keep both keys, and repeat the command with the old one; if that is refused "
                     "as nobody's key, the replacement is complete");
        return exit_code;
    }
    note(cli,
         "Your account now belongs to %s. Use it with --identity, or put it into your "
         "settings, and run `tccpctl user enroll` with it if you have not done so.",
         path);
    note(cli, "Keep the old public key: images and backups that it has signed need --signed-by, "
              "and your other machines need it for `tccpctl user former-key`. Colleagues need the "
              "new one for --owner, and both for `tccpctl user former-key OLD --replaced-by NEW`.");
    owner_report_warn(&report);
    /* This session belongs to the old key, and the new one may not be enrolled yet. */
    CLI_TRY(owner_report_offer(&report, NULL));
    return owner_report_show(&report);
}

/* The key that --replaced-by names, or else the caller's. */
static enum exit_code present_key_find(struct cli *cli, struct digest *ret_id)
{
    const char *path = option_value(cli, "replaced-by");
    OWN(public_key) struct public_key *colleague = NULL;
    const struct private_key *own;

    if (path) {
        CLI_TRY(public_key_load(&cli->client, path, &colleague));
        *ret_id = sha256(public_key_spki(colleague));
        return EXIT_DONE;
    }
    CLI_TRY(cli_identity_key(cli, &own));
    *ret_id = sha256(private_key_spki(own));
    return EXIT_DONE;
}

enum exit_code user_former_key(struct cli *cli)
{
    OWN(public_key) struct public_key *former = NULL;
    struct digest former_id, present_id;

    if (!*cli->client.state_directory) {
        return report(cli, EXIT_FAILED, "set HOME", "there is no state directory to record it in");
    }
    CLI_TRY(public_key_load(&cli->client, argument_at(cli, 0), &former));
    CLI_TRY(present_key_find(cli, &present_id));
    former_id = sha256(public_key_spki(former));
    if (digest_equal(&former_id, &present_id)) {
        return report(cli, EXIT_USAGE, "name the public key that was replaced",
                      "%s is the present key", argument_at(cli, 0));
    }
    CLI_TRY(former_key_record(&cli->client, &present_id, &former_id));
    note(cli, "this machine now believes that key %s has replaced key %s",
         hex_short(digest_view(&present_id)).text, hex_short(digest_view(&former_id)).text);
    return EXIT_DONE;
}
