#include "cli/perimeter/ete_backup.h"

#include "cli/perimeter/cluster_backup.h"
#include "cli/perimeter/ledger.h"
#include "cli/perimeter/recovery_review.h"
#include "cli/perimeter/tpm_review.h"

#include "lib/base/message.h"
#include "lib/base/time_text.h"
#include "lib/client/base/files.h"
#include "lib/crypto/entropy.h"
#include "lib/perimeter/closed_members.h"
#include "lib/perimeter/endorsement_request.h"
#include "lib/perimeter/restore_order.h"
#include "lib/perimeter/seed_shares.h"

#include <inttypes.h>

#define HINT_FETCH "have the operator fetch a new one with `tccpctl cluster backup FILE`"

enum { DRILL_AGE_MAX_S = 7 * 86400 };

static bool has_endorsed_another_seed(struct view ledger, const struct cluster_backup *backup)
{
    const struct endorsement *endorsement = &backup->bundle->endorsement;
    const struct digest seed = endorsement_seed(endorsement);

    return ledger_has(ledger, LEDGER_ENDORSEMENT, endorsement->epoch, NULL) &&
           !ledger_has(ledger, LEDGER_ENDORSEMENT, endorsement->epoch, &seed);
}

/* --- the drill --- */

static enum status drill_check(const struct signing *signing, struct view ledger,
                               const struct cluster_backup *backup, struct refusal *ret_refusal)
{
    const struct bundle *bundle = backup->bundle;
    const struct digest theirs = founding_documents_digest(&bundle->root, bundle->manifest);
    const struct digest ours = founding_documents_digest(&signing->files.root, bundle->manifest);

    if (!digest_equal(&theirs, &ours)) {
        return refuse(ret_refusal, REFUSAL_OLD_SUCCESSION,
                      "its shares are for the keys of succession %" PRIu64
                      ", and yours are those of succession %" PRIu64,
                      bundle->root.succession, signing->files.root.succession);
    }
    if (has_endorsed_another_seed(ledger, backup)) {
        return refuse(ret_refusal, REFUSAL_EPOCH_ENDORSED, "the backup has another seed");
    }
    return seed_share_check(backup, signing->key, ret_refusal);
}

static enum exit_code drill(const struct cli *cli, const struct signing *signing, const char *path,
                            const struct cluster_backup *backup)
{
    const uint64_t state_time_s = backup->content.state_time_s;
    struct refusal refusal = {.code = REFUSAL_NONE};
    OWN(bytes) struct bytes ledger = {0};
    enum status status;

    CLI_TRY(ledger_load(cli, signing->key_path, &ledger));
    status = drill_check(signing, bytes_view(&ledger), backup, &refusal);
    if (status == STATUS_REFUSED) {
        const bool is_behind = backup->bundle->root.succession < signing->files.root.succession;

        return report_refusal_with(
            cli, "rely on this backup", &refusal,
            is_behind ? "check no backup until your succession is applied, and then " HINT_FETCH
                      : HINT_FETCH);
    }
    CLI_TRY(cli_check(cli, "open your share", status));
    note(cli, "%s is intact, and your key opens its share. It has the state of %s.", path,
         time_show(state_time_s).text);
    if (ledger_highest(bytes_view(&ledger), LEDGER_ENDORSEMENT) > backup->bundle->seen.epoch) {
        client_alert(&cli->client, "backup-outdated",
                     "you have endorsed a later epoch; once that has begun, " HINT_FETCH);
    } else if (now_s() > state_time_s + DRILL_AGE_MAX_S) {
        client_alert(&cli->client, "backup-outdated",
                     "the backup was made more than a week ago; " HINT_FETCH);
    }
    return EXIT_DONE;
}

enum exit_code ete_check(struct cli *cli)
{
    OWN(loaded_backup) struct loaded_backup backup = {0};
    OWN(signing) struct signing signing = {.key = NULL};
    const char *path = argument_at(cli, 0);

    cli->assume_yes = true; /* This command asks nothing, so --quiet stays in effect. */
    CLI_TRY(signing_begin(cli, &signing));
    CLI_TRY(cluster_backup_load(cli, path, &signing.files.root.id, &backup));
    CLI_TRY(drill(cli, &signing, path, &backup.verified));
    return cluster_backup_show(cli, path, &backup);
}

enum exit_code ete_backup_drill(const struct cli *cli, const struct signing *signing,
                                const struct endorsement *requested)
{
    const struct digest seed = endorsement_seed(requested);
    const char *path = option_value(cli, "backup");
    OWN(loaded_backup) struct loaded_backup backup = {0};
    OWN(bytes) struct bytes ledger = {0};
    struct digest saved;

    if (!path) {
        CLI_TRY(ledger_load(cli, signing->key_path, &ledger));
        if (ledger_has(bytes_view(&ledger), LEDGER_ENDORSEMENT, requested->epoch, &seed)) {
            note(cli, "No backup was checked. Add --backup FILE to see that you could recover.");
        }
        return EXIT_DONE;
    }
    CLI_TRY(cluster_backup_load(cli, path, &signing->files.root.id, &backup));
    saved = endorsement_seed(&backup.verified.bundle->endorsement);
    if (!digest_equal(&saved, &seed)) {
        return report(cli, EXIT_FAILED, "leave out --backup for a new seed; otherwise " HINT_FETCH,
                      "%s is a backup of another seed, from epoch %" PRIu64, path,
                      backup.verified.bundle->seen.epoch);
    }
    return drill(cli, signing, path, &backup.verified);
}

/* --- a backup from before a succession --- */

static bool has_current_signature(const Tccp__SignedDocument *document, const struct scope *scope,
                                  const struct perimeter_root *root)
{
    for (size_t i = 0; i < document->n_signatures; i++) {
        Tccp__SignedDocument single = *document;
        size_t count = 0;

        single.signatures = document->signatures + i;
        single.n_signatures = 1;
        if (signed_document_count(&single, DOCUMENT_ENDORSEMENT, scope, root, &count, NULL) ==
                STATUS_OK &&
            count == 1) {
            return true;
        }
    }
    return false;
}

/* Retired keys may be stolen, so their word for a seed is not enough. */
static enum status former_endorsement_check(const struct signing *signing, struct view ledger,
                                            const struct cluster_backup *backup,
                                            const Tccp__SignedDocument *document, bool is_begun,
                                            struct refusal *ret_refusal)
{
    const struct succession_pin pin = root_pin(&backup->bundle->root);
    const struct scope scope = bundle_scope(backup->bundle);

    TRY(root_check_pin(&signing->files.root, &pin, "the backup's", ret_refusal));
    if (has_endorsed_another_seed(ledger, backup)) {
        return refuse(ret_refusal, REFUSAL_EPOCH_ENDORSED, "the backup has another seed");
    }
    if (!is_begun && ledger_highest(ledger, LEDGER_ENDORSEMENT) < scope.epoch) {
        return refuse(ret_refusal, REFUSAL_WRONG_STATE,
                      "this key has endorsed neither that epoch nor a later one; let another "
                      "holder sign first");
    }
    return has_current_signature(document, &scope, &signing->files.root)
               ? STATUS_OK
               : refuse(ret_refusal, REFUSAL_OLD_SUCCESSION,
                        "only retired keys have endorsed this seed");
}

enum exit_code ete_backup_endorse(const struct cli *cli, const struct signing *signing,
                                  const char *path, const char *out_path, struct value *answer)
{
    struct signing_job job = {.kind = DOCUMENT_ENDORSEMENT, .out_path = out_path};
    OWN(signed_document) Tccp__SignedDocument *so_far = NULL;
    OWN(loaded_backup) struct loaded_backup backup = {0};
    OWN(message) Tccp__PerimeterBundle *bundle = NULL;
    struct refusal refusal = {.code = REFUSAL_NONE};
    OWN(bytes) struct bytes ledger = {0};
    enum status status;
    size_t count = 0;

    CLI_TRY(cluster_backup_load(cli, path, &signing->files.root.id, &backup));
    CLI_TRY(ledger_load(cli, signing->key_path, &ledger));
    status = bundle_read(backup.verified.content.bundle, &bundle, &refusal);
    CLI_TRY(cli_check_either(cli, "read the backup", status, &refusal));
    job.scope = bundle_scope(backup.verified.bundle);
    job.document = protobuf_view(bundle->endorsement->document);
    CLI_TRY(signing_look(cli, signing, &job, &so_far));
    status = former_endorsement_check(
        signing, bytes_view(&ledger), &backup.verified, bundle->endorsement,
        so_far && has_current_signature(so_far, &job.scope, &signing->files.root), &refusal);
    CLI_TRY(cli_check_either(cli, "endorse the backup's seed", status, &refusal));
    note(cli, "No member was appraised. Sign only if all members are lost, and this backup is to "
              "be restored.");
    CLI_TRY(confirm(cli, "Sign the endorsement of epoch %" PRIu64 " again, which ends at %s",
                    job.scope.epoch,
                    time_show(backup.verified.bundle->endorsement.not_after_s).text));
    CLI_TRY(signing_end(cli, signing, &job, so_far, &count));
    signing_describe(answer, signing, &job, count);
    value_set_number(answer, "epoch", job.scope.epoch);
    return EXIT_DONE;
}

/* --- whether the share may be released --- */

struct release {
    const struct cli *cli;
    const struct restore_job *job;
    struct bytes ledger, summary, document;
    struct digest digest; /* Of the document. */
    struct cluster_backup backup;
    struct restore_order so_far; /* It is empty for the first holder. */
    struct member_tpm tpm;       /* It is set if the members are closed. */
};

static void release_free(struct release *release)
{
    cluster_backup_free(&release->backup);
    restore_order_free(&release->so_far);
    bytes_free(&release->ledger);
    bytes_free(&release->summary);
    bytes_free(&release->document);
}
DEFINE_OWN_VALUE(release, release_free)

static enum exit_code object_to(const struct release *release, struct refusal refusal,
                                const char *hint)
{
    return report_refusal_with(release->cli, "order this recovery", &refusal, hint);
}

static enum status backup_verify(struct release *release, struct refusal *ret_refusal)
{
    const struct restore_job *job = release->job;

    TRY(recovery_request_summary(job->request, &release->summary));
    TRY(cluster_backup_verify_summary(bytes_view(&release->summary), &job->signing->files.root.id,
                                      &release->backup, ret_refusal));
    if (has_endorsed_another_seed(bytes_view(&release->ledger), &release->backup)) {
        return refuse(ret_refusal, REFUSAL_EPOCH_ENDORSED, "the backup has another seed");
    }
    return recovery_require_backup(job->order, &release->backup, ret_refusal);
}

static bool is_closed(const struct release *release)
{
    return release->backup.content.is_closed ||
           ledger_has(bytes_view(&release->ledger), LEDGER_CLOSED, release->job->manifest->epoch,
                      NULL);
}

static bool would_open_members(const struct release *release)
{
    const struct manifest *manifest = release->job->manifest;
    const struct manifest *saved = release->backup.bundle->manifest;
    const struct digest *policy = &manifest->member_policy->digest;
    const struct view ledger = bytes_view(&release->ledger);

    if (!is_closed(release)) {
        return false;
    }
    return (manifest->development && !saved->development) ||
           (!digest_equal(policy, &saved->member_policy->digest) &&
            !ledger_has(ledger, LEDGER_CHECKED, manifest->epoch, policy));
}

static enum exit_code documents_review(const struct release *release)
{
    const struct restore_job *job = release->job;
    const struct digest ours = founding_documents_digest(&job->signing->files.root, job->manifest);
    const uint64_t last_signed = ledger_highest(bytes_view(&release->ledger), LEDGER_MANIFEST);

    if (last_signed > job->manifest->version) {
        return object_to(
            release,
            refusal_make(REFUSAL_OLD_VERSION, "this key has signed version %" PRIu64, last_signed),
            "give that manifest; if it was abandoned or is of a later epoch, sign its text with a "
            "higher version and the backup's epoch");
    }
    if (!digest_equal(&ours, &job->order->documents)) {
        return object_to(
            release,
            refusal_make(REFUSAL_WRONG_STATE,
                         "the member has another manifest or other key holders than you"),
            "the operator gives the member a bundle with your manifest (`tccpctl "
            "perimeter bundle`), restarts it, and makes a new request");
    }
    if (would_open_members(release)) {
        return object_to(release,
                         refusal_make(REFUSAL_NOT_CLOSED,
                                      "the seed belongs to closed members, and this key has not "
                                      "checked that the manifest allows no others"),
                         "check the manifest with `tccpctl ete sign --image IMAGE --out FILE`");
    }
    return EXIT_DONE;
}

/* --- the order --- */

static enum exit_code so_far_load(struct release *release)
{
    const struct restore_job *job = release->job;
    struct refusal refusal = {.code = REFUSAL_NONE};
    OWN(bytes) struct bytes bytes = {0};
    enum status status;
    size_t count;

    if (!file_exists(job->out_path)) {
        return EXIT_DONE;
    }
    CLI_TRY(file_load(&release->cli->client, job->out_path, RESTORE_ORDER_SIZE_MAX, &bytes));
    status = restore_order_parse(bytes_view(&bytes), &release->so_far, &refusal);
    if (status == STATUS_OK) {
        status = signed_document_count(release->so_far.document, DOCUMENT_RECOVERY,
                                       &release->so_far.recovery.scope, &job->signing->files.root,
                                       &count, &refusal);
    }
    return status == STATUS_OK
               ? EXIT_DONE
               : report_about(release->cli, "add to", job->out_path, status, &refusal);
}

/* A backup may be older than a recovery, whose numbers must not be used again. The first holder
 * chooses an era above all in their ledger, and the others check it against theirs. */
static enum exit_code document_make(struct release *release)
{
    const Tccp__SignedDocument *present = release->so_far.document;
    const struct recovery_review review = {.cli = release->cli,
                                           .signing = release->job->signing,
                                           .ledger = bytes_view(&release->ledger),
                                           .begun = present ? &release->so_far.recovery : NULL,
                                           .is_closed = release->backup.content.is_closed};
    struct recovery *order = release->job->order;

    CLI_TRY(recovery_review_complete(&review, order));
    if (recovery_build(order, &release->document) != STATUS_OK) {
        return report_status(release->cli, "make the order", STATUS_NO_MEMORY);
    }
    if (present && !view_equal(protobuf_view(present->document), bytes_view(&release->document))) {
        return report(release->cli, EXIT_FAILED, "remove it, or give another --out",
                      "%s holds another recovery", release->job->out_path);
    }
    release->digest = sha256(bytes_view(&release->document));
    return recovery_review_check(&review, order, &release->digest);
}

static enum exit_code release_confirm(const struct release *release, bool has_share)
{
    const struct recovery *order = release->job->order;

    note(
        release->cli,
        "Member %s was appraised. The backup has the state of %s, and all later changes are lost.\n"
        "A node that was revoked since then is trusted again, unless version %" PRIu64
        " of the manifest omits it, or the operator adds an audit export that shows it.\nSign only "
        "if this is the latest backup, and you know that no "
        "member is still running with the seed.",
        order->member, time_show(order->state_time_s).text, order->manifest_version);
    if (!has_share) {
        note(release->cli, "The backup is older than your key, so you add only a signature.");
    }
    return confirm(release->cli, "Give %s the cluster's %sseed, in era %" PRIu64, order->member,
                   order->lost_epoch != 0 ? "REPLACED " : "", order->era);
}

static enum status order_extend(const struct release *release, bool has_share,
                                struct bytes *ret_file, struct refusal *ret_refusal)
{
    const struct signing *signing = release->job->signing;
    const struct view document = bytes_view(&release->document);
    OWN(bytes) struct bytes signature = {0}, share = {0};
    OWN(secret) struct secret entropy = {0};

    if (has_share) {
        TRY(secret_new(HPKE_ENTROPY_SIZE, &entropy));
        entropy_fill(entropy.data, entropy.size);
        TRY(seed_share_release(&release->backup, signing->key, document, entropy.data, &share,
                               ret_refusal));
        TRY(is_closed(release) ? signing_lock(&release->tpm, &share) : STATUS_OK);
    }
    if (!release->so_far.document || !signing_has_key(release->so_far.document, &signing->key_id)) {
        TRY(document_sign(DOCUMENT_RECOVERY, &release->job->order->scope, document, signing->key,
                          &signature));
    }
    return restore_order_extend(
        &release->so_far, document,
        &(struct holder_part){signing->key_id, bytes_view(&signature), bytes_view(&share)},
        ret_file);
}

static enum exit_code order_write(const struct release *release, struct value *answer)
{
    const struct restore_job *job = release->job;
    const struct perimeter_root *holders = &release->backup.bundle->root;
    const uint32_t threshold = job->signing->files.root.threshold;
    const bool has_share = root_key(holders, &job->signing->key_id) != NULL;
    OWN(restore_order) struct restore_order written = {0};
    struct refusal refusal = {.code = REFUSAL_NONE};
    OWN(bytes) struct bytes file = {0};
    enum status status;

    CLI_TRY(release_confirm(release, has_share));
    status = order_extend(release, has_share, &file, &refusal);
    if (status == STATUS_OK) {
        status = restore_order_parse(bytes_view(&file), &written, &refusal);
    }
    CLI_TRY(cli_check_either(release->cli, "make the order", status, &refusal));
    CLI_TRY(ledger_note(release->cli, job->signing->key_path, LEDGER_RECOVERY, job->order->era,
                        &release->digest));
    value_set_string(answer, "file", job->out_path);
    value_set_number(answer, "signatures", written.document->n_signatures);
    value_set_number(answer, "threshold", threshold);
    value_set_number(answer, "shares", written.message->n_shares);
    value_set_bool(answer, "complete",
                   written.document->n_signatures >= threshold &&
                       written.message->n_shares >= holders->threshold);
    return file_store(&release->cli->client, job->out_path, 0644, bytes_view(&file));
}

enum exit_code ete_backup_release(const struct cli *cli, const struct restore_job *job,
                                  struct value *answer)
{
    OWN(release) struct release release = {.cli = cli, .job = job};
    struct refusal refusal = {.code = REFUSAL_NONE};
    enum status status;

    CLI_TRY(ledger_load(cli, job->signing->key_path, &release.ledger));
    status = backup_verify(&release, &refusal);
    CLI_TRY(cli_check_either(cli, "order this recovery", status, &refusal));
    CLI_TRY(documents_review(&release));
    if (is_closed(&release)) {
        CLI_TRY(tpm_review_recovery(cli, job->manifest, job->order->member, job->request,
                                    &release.tpm));
    }
    CLI_TRY(so_far_load(&release));
    CLI_TRY(document_make(&release));
    return order_write(&release, answer);
}
