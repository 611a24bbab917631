#include "cli/cluster/unlock.h"

#include "cli/common/documents.h"
#include "cli/common/output.h"
#include "cli/perimeter/tpm_review.h"

#include "lib/base/text.h"
#include "lib/client/base/files.h"

#include <string.h>
#include <sys/stat.h>

#define WHAT "unlock the key holders' answer"

/* `share_of` names the holder if the lock is around a share, which that holder can replace. */
static enum exit_code refusal_report(const struct cli *cli, struct refusal refusal,
                                     struct view share_of)
{
    if (refusal.code == REFUSAL_MALFORMED && share_of.size > 0) {
        refusal = refusal_make(REFUSAL_SHARE_DAMAGED, "key %s", hex_short(share_of).text);
    } else if (refusal.code != REFUSAL_NOT_READY && refusal.code != REFUSAL_VERSION) {
        return report_refusal_with(cli, WHAT, &refusal,
                                   "give the address relay:HOST of the member that made the "
                                   "request; if you did, have the key holders make the file again");
    }
    return report_refusal(cli, WHAT, &refusal);
}

static enum exit_code lock_open(const struct cli *cli, struct client_session *member,
                                struct view lock, struct view share_of, struct bytes *ret_content)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    Tccp__TpmUnlock unlock = TCCP__TPM_UNLOCK__INIT;
    enum exit_code exit_code;

    unlock.lock = protobuf_data(lock);
    exit_code =
        session_try(member, SESSION_READ, WHAT, ADMIN_REQUEST(tpm_unlock, &unlock), &response);
    if (exit_code != EXIT_DONE) {
        return session_refusal(member) == REFUSAL_NONE
                   ? exit_code
                   : refusal_report(cli, *session_refusal_said(member), share_of);
    }
    /* A hardware TPM can take many seconds for each lock. */
    session_restart_timeout(member);
    *ret_content = protobuf_take(&response->tpm_unlocked->content);
    return EXIT_DONE;
}

/* The field belongs to a parsed message, which frees the new content too. */
static enum exit_code field_unlock(const struct cli *cli, struct client_session *member,
                                   ProtobufCBinaryData *field, struct view share_of)
{
    struct bytes content = {0}, lock;

    if (tpm_lock_is(protobuf_view(*field))) {
        CLI_TRY(lock_open(cli, member, protobuf_view(*field), share_of, &content));
        lock = protobuf_take(field);
        bytes_free(&lock);
        *field = protobuf_data(bytes_view(&content));
    }
    return EXIT_DONE;
}

static enum exit_code document_unlock(const struct cli *cli, struct client_session *member,
                                      Tccp__SignedDocument *document, struct bytes *ret_file)
{
    for (size_t i = 0; i < document->n_signatures; i++) {
        CLI_TRY(field_unlock(cli, member, &document->signatures[i]->signature, (struct view){0}));
    }
    return cli_check(cli, WHAT, protobuf_pack(&document->base, SIGNED_DOCUMENT_SIZE_MAX, ret_file));
}

enum exit_code unlock_signatures(const struct cli *cli, struct client_session *member,
                                 const char *path, Tccp__SignedDocument *document)
{
    OWN(bytes) struct bytes file = {0};
    struct stat info;

    if (!signed_document_is_locked(document)) {
        return EXIT_DONE;
    }
    CLI_TRY(document_unlock(cli, member, document, &file));
    if (strcmp(path, "-") == 0 || lstat(path, &info) != 0 || !S_ISREG(info.st_mode) ||
        !file_try_store(path, info.st_mode & 0777, bytes_view(&file))) {
        note(cli, "%s stays locked. For other commands, run `tccpctl cluster unlock` on a copy.",
             path);
    }
    return EXIT_DONE;
}

enum exit_code unlock_shares(const struct cli *cli, struct client_session *member,
                             Tccp__RestoreOrder *order)
{
    for (size_t i = 0; i < order->n_shares; i++) {
        CLI_TRY(field_unlock(cli, member, &order->shares[i]->sealed,
                             protobuf_view(order->shares[i]->key_id)));
    }
    return EXIT_DONE;
}

static enum exit_code file_unlock(const struct cli *cli, struct client_session *member,
                                  const char *path)
{
    OWN(signed_document) Tccp__SignedDocument *document = NULL;
    OWN(bytes) struct bytes before = {0}, after = {0};

    if (strcmp(path, "-") == 0) {
        return report_usage(cli, "give the name of a file, because the command replaces it");
    }
    CLI_TRY(file_load(&cli->client, path, SIGNED_DOCUMENT_SIZE_MAX, &before));
    if (view_begins_with(bytes_view(&before), PROBE_MAGIC)) {
        return EXIT_DONE;
    }
    if (tpm_lock_is(bytes_view(&before))) {
        CLI_TRY(lock_open(cli, member, bytes_view(&before), (struct view){0}, &after));
    } else {
        CLI_TRY(signed_document_load_locked(cli, path, &document));
        CLI_TRY(document_unlock(cli, member, document, &after));
    }
    return file_rewrite(&cli->client, path, bytes_view(&after));
}

enum exit_code cluster_unlock(struct cli *cli)
{
    static const struct column columns[] = {{"UNLOCKED", "file", 0}, {NULL, NULL, 0}};
    OWN(client_session) struct client_session *member = NULL;
    OWN(value) struct value *list = value_list();

    CLI_TRY(cli_session_open(cli, false, &member));
    for (size_t i = 0; i < cli->argument_count; i++) {
        struct value *item;

        CLI_TRY(file_unlock(cli, member, argument_at(cli, i)));
        item = value_object();
        value_set_string(item, "file", argument_at(cli, i));
        value_add(list, item);
    }
    return output_list(cli, list, columns);
}
