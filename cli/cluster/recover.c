/* `cluster recover` and `ete recover`: a coordinator that lost its majority goes on from one
 * member, or from a backup (docs/internals/protocol.md, section 12). */
#include "cli/cluster/cluster_backup.h"
#include "cli/cluster/unlock.h"
#include "cli/commands.h"
#include "cli/common/connect.h"
#include "cli/common/output.h"
#include "cli/perimeter/ete_backup.h"
#include "cli/perimeter/ledger.h"
#include "cli/perimeter/signing.h"
#include "cli/perimeter/tpm_review.h"

#include "lib/base/protobuf.h"
#include "lib/base/time_text.h"
#include "lib/client/base/files.h"
#include "lib/perimeter/restore_order.h"
#include "lib/protocol/cluster/member_status.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { POLL_MS = 100 };

static enum exit_code recovery_show(const struct cli *cli, struct value *object,
                                    const struct recovery *recovery)
{
    static const struct column columns[] = {
        {"FILE", "file", 0},
        {"SIGNATURES", "signatures", 0},
        {"THRESHOLD", "threshold", 0},
        {"SHARES", "shares", 0},
        {"COMPLETE", "complete", 0},
        {"PERIMETER", "perimeter", 0},
        {"MEMBER", "member", 0},
        {"ERA", "era", 0},
        {"STATE AS OF", "state_time", 0},
        {"LAST ENTRY", "last_index", 0},
        {"MANIFEST", "manifest_version", 0},
        {"BACKUP", "backup", COLUMN_WIDE},
        {NULL, NULL, 0},
    };

    value_set_perimeter(object, "perimeter", &recovery->scope.perimeter_id);
    value_set_string(object, "member", recovery->member);
    value_set_number(object, "era", recovery->era);
    value_set_time(object, "state_time", recovery->state_time_s);
    value_set_number(object, "last_index", recovery->last_index);
    value_set_number(object, "manifest_version", recovery->manifest_version);
    if (recovery->has_backup) {
        value_set_hex(object, "backup", digest_view(&recovery->backup));
    }
    return output_object(cli, object, columns);
}

/* --- the request --- */

static enum exit_code request_ask(const struct cli *cli, struct loaded_backup *backup,
                                  Tccp__AdminResponse **ret_response)
{
    const char *path = option_value(cli, "backup");
    OWN(client_session) struct client_session *session = NULL;
    Tccp__RecoveryAsk ask = TCCP__RECOVERY_ASK__INIT;

    if (!path) {
        return ask_once(cli, SESSION_READ, "ask for a recovery", ADMIN_REQUEST(recovery_ask, &ask),
                        ret_response);
    }
    CLI_TRY(cluster_backup_load(cli, path, NULL, backup));
    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(cluster_backup_upload(session, bytes_view(&backup->file)));
    return session_ask(session, SESSION_READ, "ask for a recovery",
                       ADMIN_REQUEST(restore_ask, &ask), ret_response);
}

static enum exit_code request_get(const struct cli *cli, const char *out)
{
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
         "`tccpctl cluster recover --order %s.order` completes the recovery.",
         out, out);
    if (draft.has_backup) {
        note(cli, "Keep %s running until then, because a restart voids the request.", draft.member);
    }
    value_set_string(object, "file", out);
    return recovery_show(cli, object, &draft);
}

/* --- the key holders --- */

static enum exit_code order_confirm(const struct cli *cli, const struct recovery *order)
{
    char state_time[TIME_TEXT_SIZE], question[160];

    time_print(order->state_time_s, state_time);
    note(cli,
         "Member %s was appraised. Its state is that of %s, and all later changes are lost.\nA "
         "node that was revoked since then is trusted again, unless version %" PRIu64
         " of the manifest omits it.\nSign only if you know that the other members are off. "
         "Otherwise there will be two coordinators.",
         order->member, state_time, order->manifest_version);
    (void)snprintf(question, sizeof question, "Let %s continue alone, in era %" PRIu64,
                   order->member, order->era);
    return confirm(cli, question);
}

static enum exit_code order_sign(const struct cli *cli, const struct signing *signing,
                                 const struct recovery *order, const struct member_tpm *lock,
                                 const char *out_path)
{
    struct signing_job job = {
        .kind = DOCUMENT_RECOVERY, .scope = order->scope, .out_path = out_path, .lock = lock};
    OWN(signed_document) Tccp__SignedDocument *so_far = NULL;
    OWN(value) struct value *object = value_object();
    OWN(bytes) struct bytes document = {0};
    enum status status = recovery_build(order, &document);
    struct digest digest;
    size_t count = 0;

    if (status != STATUS_OK) {
        return report_status(cli, "make the order", status);
    }
    job.document = bytes_view(&document);
    digest = sha256(job.document);
    CLI_TRY(signing_look(cli, signing, &job, &so_far));
    CLI_TRY(order_confirm(cli, order));
    CLI_TRY(ledger_note(cli, signing->key_path, LEDGER_RECOVERY, order->era, &digest));
    CLI_TRY(signing_end(cli, signing, &job, so_far, &count));
    signing_describe(object, signing, &job, count);
    return recovery_show(cli, object, order);
}

/* No seed moves here. An epoch that is not verified may have a survivor of 0.3, which can neither
 * open a lock nor be updated without a majority. */
static enum exit_code order_sign_for_survivor(const struct cli *cli, const struct restore_job *job)
{
    OWN(bytes) struct bytes ledger = {0};
    struct member_tpm tpm;

    CLI_TRY(ledger_load(cli, job->signing->key_path, &ledger));
    if (!ledger_has(bytes_view(&ledger), LEDGER_VERIFIED, job->manifest->epoch, NULL)) {
        return order_sign(cli, job->signing, job->order, NULL, job->out_path);
    }
    CLI_TRY(tpm_review_recovery(cli, job->manifest, job->order->member, job->request, &tpm));
    return order_sign(cli, job->signing, job->order, &tpm, job->out_path);
}

static enum exit_code order_sign_with_share(const struct cli *cli, const struct restore_job *job)
{
    OWN(value) struct value *object = value_object();

    CLI_TRY(ete_backup_release(cli, job, object));
    return recovery_show(cli, object, job->order);
}

enum exit_code ete_recover(struct cli *cli)
{
    const char *path = argument_at(cli, 0), *out = option_value(cli, "out");
    const char *era = option_value(cli, "era");
    OWN(signing) struct signing signing = {.key = NULL};
    OWN(manifest) struct manifest *manifest = NULL;
    OWN(bytes) struct bytes bytes = {0};
    struct refusal refusal = {.code = REFUSAL_NONE};
    struct restore_job job;
    struct recovery order;
    char out_path[PATH_MAX], *end = NULL;
    enum status status;

    if (snprintf(out_path, sizeof out_path, "%s%s", out ? out : path, out ? "" : ".order") >=
        (int)sizeof out_path) {
        return report_usage(cli, "the path %s is too long", path);
    }
    CLI_TRY(file_load(&cli->client, path, RECOVERY_REQUEST_SIZE_MAX, &bytes));
    CLI_TRY(signing_begin(cli, &signing));
    CLI_TRY(signing_manifest(cli, &signing, &manifest));
    status = recovery_request_check(bytes_view(&bytes), manifest, now_s(), &order, &refusal);
    if (status != STATUS_OK) {
        return report_either(cli, "order this recovery", status, &refusal);
    }
    order.era = era ? strtoull(era, &end, 10) : order.era;
    if (era && (*end || order.era <= era_of(order.raft_id) || order.era > ERA_MAX)) {
        return report_usage(cli, "--era takes a number from %" PRIu64 " to %d",
                            era_of(order.raft_id) + 1, ERA_MAX);
    }
    job = (struct restore_job){&signing, manifest, bytes_view(&bytes), &order, out_path};
    return order.has_backup ? order_sign_with_share(cli, &job) : order_sign_for_survivor(cli, &job);
}

/* --- the order --- */

/* The member starts again meanwhile, and reads its whole log. */
static enum exit_code era_wait(const struct cli *cli, const struct recovery *order)
{
    const struct timespec pause = {.tv_nsec = POLL_MS * 1000L * 1000};
    OWN(client_session) struct client_session *session = NULL;
    enum exit_code exit_code = EXIT_DONE;

    CLI_TRY(cli_session_open(cli, false, &session));
    session_set_waiting(session, "the member has accepted the order, but is not the leader yet",
                        "`journalctl -u tcd` shows its progress");
    while (exit_code == EXIT_DONE || exit_code == EXIT_NOT_READY) {
        Tccp__StatusRequest status = TCCP__STATUS_REQUEST__INIT;
        OWN(admin_response) Tccp__AdminResponse *response = NULL;

        (void)nanosleep(&pause, NULL);
        exit_code = session_ask(session, SESSION_READ, "ask for the status",
                                ADMIN_REQUEST(status, &status), &response);
        if (exit_code == EXIT_DONE && response->status->era >= order->era &&
            *response->status->leader) {
            break;
        }
        if (exit_code == EXIT_DONE &&
            wire_phase_of(response->status->phase) == WIRE_PHASE_ENDORSEMENT_EXPIRED) {
            return report(cli, EXIT_NOT_READY, ENDORSEMENT_EXPIRED_REMEDY,
                          "the member has the seed and the state, and will continue as soon as "
                          "its endorsement is renewed");
        }
    }
    return exit_code;
}

static enum exit_code order_send(const struct cli *cli, const char *path,
                                 struct recovery *ret_order)
{
    OWN(signed_document) Tccp__SignedDocument *document = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(restore_order) struct restore_order with_shares = {0};
    OWN(client_session) struct client_session *member = NULL;
    struct refusal refusal = {.code = REFUSAL_NONE};
    OWN(bytes) struct bytes file = {0};

    CLI_TRY(file_load(&cli->client, path, SIGNED_DOCUMENT_SIZE_MAX, &file));
    if (restore_order_parse(bytes_view(&file), &with_shares, NULL) == STATUS_OK) {
        *ret_order = with_shares.recovery;
        CLI_TRY(cli_session_open(cli, false, &member));
        CLI_TRY(unlock_shares(cli, member, with_shares.message));
        return session_ask(member, SESSION_READ, "recover",
                           ADMIN_REQUEST(restore_order, with_shares.message), &response);
    }
    if (signed_document_parse(bytes_view(&file), &document, &refusal) != STATUS_OK ||
        recovery_parse(protobuf_view(document->document), ret_order, &refusal) != STATUS_OK) {
        return report_about(cli, "recover with", path, STATUS_REFUSED, &refusal);
    }
    CLI_TRY(cli_session_open(cli, false, &member));
    CLI_TRY(unlock_signatures(cli, member, path, document));
    return session_ask(member, SESSION_READ, "recover", ADMIN_REQUEST(recovery_order, document),
                       &response);
}

static enum exit_code order_bring(const struct cli *cli, const char *path)
{
    OWN(value) struct value *object = value_object();
    struct recovery order = {0};

    CLI_TRY(order_send(cli, path, &order));
    CLI_TRY(era_wait(cli, &order));
    note(cli, "The coordinator is running again. `tccpctl status` shows what is left to do.\n"
              "A backup has no audit entries: if you used one, run `tccpctl audit import` with "
              "your last export.");
    return recovery_show(cli, object, &order);
}

enum exit_code cluster_recover(struct cli *cli)
{
    const char *order = option_value(cli, "order"), *out = option_value(cli, "out");

    if (order && out) {
        return report_usage(cli, "--out and --order exclude each other: --out writes the request, "
                                 "and --order applies the answer");
    }
    if (order && option_value(cli, "backup")) {
        return report_usage(cli,
                            "give --order without --backup: the member has the backup already");
    }
    return order ? order_bring(cli, order) : request_get(cli, out ? out : "recovery-request");
}
