/* `ete recover`: a key holder signs the order for a recovery. */
#include "cli/common/output.h"
#include "cli/perimeter/ete_backup.h"
#include "cli/perimeter/ledger.h"
#include "cli/perimeter/perimeter_commands.h"
#include "cli/perimeter/recovery_review.h"
#include "cli/perimeter/signing.h"
#include "cli/perimeter/tpm_review.h"

#include "lib/base/time_text.h"
#include "lib/client/base/files.h"

#include <inttypes.h>
#include <stdlib.h>

enum exit_code recovery_show(const struct cli *cli, struct value *object,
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
        {"LOST EPOCH", "lost_epoch", 0},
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
    if (recovery->lost_epoch != 0) {
        value_set_number(object, "lost_epoch", recovery->lost_epoch);
    }
    if (recovery->has_backup) {
        value_set_hex(object, "backup", digest_view(&recovery->backup));
    }
    return output_object(cli, object, columns);
}

static enum exit_code order_confirm(const struct cli *cli, const struct recovery *order)
{
    char state_time[TIME_TEXT_SIZE];

    time_print(order->state_time_s, state_time);
    note(cli,
         "Member %s was appraised. Its state is that of %s, and all later changes are lost.\nA "
         "node that was revoked since then is trusted again, unless version %" PRIu64
         " of the manifest omits it, or the operator adds an audit export that shows it.\nSign "
         "only if you know that the other members are off. "
         "Otherwise there will be two coordinators.",
         order->member, state_time, order->manifest_version);
    return confirm(cli, "Let %s continue alone, in era %" PRIu64, order->member, order->era);
}

static enum exit_code order_sign(const struct cli *cli, const struct signing *signing,
                                 const struct recovery *order, const struct member_tpm *lock,
                                 const char *out_path)
{
    struct signing_job job = {
        .kind = DOCUMENT_RECOVERY, .scope = order->scope, .out_path = out_path, .lock = lock};
    OWN(signed_document) Tccp__SignedDocument *so_far = NULL;
    OWN(value) struct value *object = value_object();
    OWN(bytes) struct bytes document = {0}, ledger = {0};
    enum status status = recovery_build(order, &document);
    struct digest digest;
    size_t count = 0;

    CLI_TRY(cli_check(cli, "make the order", status));
    job.document = bytes_view(&document);
    digest = sha256(job.document);
    CLI_TRY(signing_look(cli, signing, &job, &so_far));
    CLI_TRY(ledger_load(cli, signing->key_path, &ledger));
    CLI_TRY(recovery_review_check(
        &(struct recovery_review){.cli = cli, .signing = signing, .ledger = bytes_view(&ledger)},
        order, &digest));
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

    CLI_TRY(path_extend(&cli->client, out ?: path, out ? "" : ".order", out_path));
    CLI_TRY(file_load(&cli->client, path, RECOVERY_REQUEST_SIZE_MAX, &bytes));
    CLI_TRY(signing_begin(cli, &signing));
    CLI_TRY(signing_manifest(cli, &signing, &manifest));
    status = recovery_request_check(bytes_view(&bytes), manifest, now_s(), &order, &refusal);
    CLI_TRY(cli_check_either(cli, "order this recovery", status, &refusal));
    order.era = era ? strtoull(era, &end, 10) : order.era;
    if (era && (*end || order.era <= era_of(order.raft_id) || order.era > ERA_MAX)) {
        return report_usage(cli, "--era takes a number from %" PRIu64 " to %d",
                            era_of(order.raft_id) + 1, ERA_MAX);
    }
    if (!order.has_backup && option_is_set(cli, "lost-endorsement")) {
        return report_usage(cli, "--lost-endorsement is only for a request that names a backup");
    }
    job = (struct restore_job){&signing, manifest, bytes_view(&bytes), &order, out_path};
    return order.has_backup ? order_sign_with_share(cli, &job) : order_sign_for_survivor(cli, &job);
}
