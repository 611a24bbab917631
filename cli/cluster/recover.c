/* `cluster recover`: a coordinator that lost its majority goes on from one
 * member, or from a backup (docs/internals/protocol.md, section 12). */
#include "cli/audit/lost_decisions.h"
#include "cli/cluster/cluster_commands.h"
#include "cli/cluster/unlock.h"
#include "cli/common/connect.h"
#include "cli/perimeter/cluster_backup.h"
#include "cli/perimeter/perimeter_commands.h"

#include "lib/base/protobuf.h"
#include "lib/base/time_text.h"
#include "lib/client/base/files.h"
#include "lib/perimeter/restore_order.h"
#include "lib/protocol/cluster/member_status.h"

#include <inttypes.h>
#include <uv.h>

enum { POLL_MS = 100 };

/* --- the request --- */

static enum exit_code request_ask(const struct cli *cli, struct loaded_backup *backup,
                                  Tccp__AdminResponse **ret_response)
{
    const char *path = option_value(cli, "backup");
    OWN(client_session) struct client_session *session = NULL;

    if (!path) {
        return ask_once(cli, SESSION_READ, "ask for a recovery", ADMIN_EMPTY(recovery_ask),
                        ret_response);
    }
    CLI_TRY(cluster_backup_load(cli, path, NULL, backup));
    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(cluster_backup_upload(session, bytes_view(&backup->file)));
    return session_ask(session, SESSION_READ, "ask for a recovery", ADMIN_EMPTY(restore_ask),
                       ret_response);
}

static enum exit_code request_get(const struct cli *cli, const char *out)
{
    const char *address = option_value(cli, "addr");
    OWN(loaded_backup) struct loaded_backup backup = {0};
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(value) struct value *object = value_object();
    OWN(bytes) struct bytes bytes = {0};
    Tccp__RecoveryRequest request;
    struct recovery draft;

    CLI_TRY(request_ask(cli, &backup, &response));
    request = *response->recovery_request;
    request.backup_summary = protobuf_data(backup.verified.summary);
    if (recovery_parse(protobuf_view(request.draft), &draft, NULL) != STATUS_OK ||
        protobuf_pack(&request.base, RECOVERY_REQUEST_SIZE_MAX, &bytes) != STATUS_OK) {
        return report(cli, EXIT_FAILED, "", "the member made no request for a recovery");
    }
    CLI_TRY(file_store_message(&cli->client, out, &tccp__recovery_request__descriptor,
                               bytes_view(&bytes)));
    note(cli,
         "Now the key holders run `tccpctl ete recover %s --manifest SIGNED --key KEY`,\nand then "
         "`tccpctl cluster recover --order %s.order%s%s` completes the recovery.",
         out, out, address ? " --addr " : "", address ?: "");
    if (draft.has_backup) {
        note(cli, "Keep %s running until then, because a restart voids the request.", draft.member);
    }
    value_set_string(object, "file", out);
    return recovery_show(cli, object, &draft);
}

/* --- the order --- */

/* The member starts again meanwhile, and reads its whole log. */
static enum exit_code era_wait(const struct cli *cli, const struct recovery *order)
{
    OWN(client_session) struct client_session *session = NULL;
    enum exit_code exit_code = EXIT_DONE;

    CLI_TRY(cli_session_open(cli, false, &session));
    session_set_waiting(
        session, "the member has accepted the order, but is not the leader yet",
        "`journalctl -u tcd` shows its progress, or `tccpctl host log HOST` for a closed member");
    while (exit_code == EXIT_DONE || exit_code == EXIT_NOT_READY) {
        OWN(admin_response) Tccp__AdminResponse *response = NULL;

        uv_sleep(POLL_MS);
        exit_code = session_ask_status(session, &response);
        if (exit_code == EXIT_DONE && response->status->era >= order->era &&
            *response->status->leader) {
            break;
        }
        if (exit_code == EXIT_DONE &&
            wire_phase_of(response->status->phase) == WIRE_PHASE_ENDORSEMENT_EXPIRED) {
            return report(
                cli, EXIT_NOT_READY, ENDORSEMENT_EXPIRED_REMEDY,
                "the member has the seed and the state, and will continue as soon as "
                "its endorsement is renewed%s",
                order->lost_epoch != 0 ? "; from then on, add --old-epoch to your commands" : "");
        }
    }
    return exit_code;
}

/* The member gets the decisions of an export before it gets the order. */
static enum exit_code member_open(const struct cli *cli, const struct recovery *order,
                                  struct lost_decisions *decisions, struct client_session **member)
{
    const char *path = option_value(cli, "audit");

    if (path) {
        CLI_TRY(lost_decisions_read(decisions, cli, path, &order->scope.perimeter_id,
                                    order->state_time_s));
    }
    CLI_TRY(cli_session_open(cli, false, member));
    return path ? lost_decisions_deposit(decisions, *member) : EXIT_DONE;
}

static enum exit_code order_send(const struct cli *cli, const char *path,
                                 struct lost_decisions *decisions, struct recovery *ret_order)
{
    OWN(signed_document) Tccp__SignedDocument *document = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(restore_order) struct restore_order with_shares = {0};
    OWN(client_session) struct client_session *member = NULL;
    struct refusal refusal = {.code = REFUSAL_NONE};
    enum exit_code exit_code;
    OWN(bytes) struct bytes file = {0};

    CLI_TRY(file_load(&cli->client, path, SIGNED_DOCUMENT_SIZE_MAX, &file));
    if (restore_order_parse(bytes_view(&file), &with_shares, NULL) == STATUS_OK) {
        *ret_order = with_shares.recovery;
        CLI_TRY(member_open(cli, ret_order, decisions, &member));
        CLI_TRY(unlock_shares(cli, member, with_shares.message));
        return session_ask(member, SESSION_READ, "recover",
                           ADMIN_REQUEST(restore_order, with_shares.message), &response);
    }
    if (signed_document_parse(bytes_view(&file), &document, &refusal) != STATUS_OK ||
        recovery_parse(protobuf_view(document->document), ret_order, &refusal) != STATUS_OK) {
        return report_about(cli, "recover with", path, STATUS_REFUSED, &refusal);
    }
    CLI_TRY(member_open(cli, ret_order, decisions, &member));
    CLI_TRY(unlock_signatures(cli, member, path, document));
    exit_code = session_ask(member, SESSION_READ, "recover",
                            ADMIN_REQUEST(recovery_order, document), &response);
    if (session_refusal(member) == REFUSAL_UNKNOWN_SIGNER) {
        note(cli,
             "If this member has not seen the last succession, remove %s. The earlier set of keys "
             "then signs it again, with a --root that has only the earlier successions beside it, "
             "and with their last manifest.",
             path);
    }
    return exit_code;
}

static enum exit_code order_bring(const struct cli *cli, const char *path)
{
    OWN(value) struct value *object = value_object();
    OWN(lost_decisions) struct lost_decisions decisions = {0};
    OWN(client_session) struct client_session *leader = NULL;
    struct recovery order = {0};

    CLI_TRY(order_send(cli, path, &decisions, &order));
    CLI_TRY(era_wait(cli, &order));
    if (option_value(cli, "audit")) {
        CLI_TRY(cli_session_open(cli, false, &leader));
        CLI_TRY(lost_decisions_restore(&decisions, leader, object));
    } else {
        /* A state below command level 8 keeps no notice, so this may be the only one. */
        client_warn(&cli->client, "decisions-forgotten",
                    "changes since %s may be forgotten: check for users who were removed and nodes "
                    "that were revoked, and have customers check their firewalls and policies",
                    time_show(order.state_time_s <= TIME_TEXT_MAX_S ? order.state_time_s : 0).text);
    }
    if (order.lost_epoch != 0) {
        client_warn(
            &cli->client, "seed-replaced",
            "the recovery is not complete: run `tccpctl perimeter edit MANIFEST --epoch %" PRIu64
            "`, have it signed, and run `tccpctl cluster rotate MANIFEST --old-epoch` as an "
            "operator; until then, no host or customer is served",
            order.lost_epoch + 1);
    } else {
        note(cli, "The coordinator is running again. `tccpctl status` shows what is left to do.");
    }
    if (order.has_backup) {
        note(cli, "A backup lacks older audit entries. Finally, an operator runs `tccpctl "
                  "audit import FILE` with the latest export.");
    }
    return recovery_show(cli, object, &order);
}

enum exit_code cluster_recover(struct cli *cli)
{
    const char *order = option_value(cli, "order"), *out = option_value(cli, "out");

    option_wait_for_tpm(cli);
    if (order && out) {
        return report_usage(cli, "--out and --order exclude each other: --out writes the request, "
                                 "and --order applies the answer");
    }
    if (order && option_value(cli, "backup")) {
        return report_usage(cli,
                            "give --order without --backup: the member has the backup already");
    }
    if (!order && option_value(cli, "audit")) {
        return report_usage(cli, "give --audit in the second run, together with --order");
    }
    return order ? order_bring(cli, order) : request_get(cli, out ? out : "recovery-request");
}
