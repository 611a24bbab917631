/* `ete endorse`: a new seed of the cluster, appraised and endorsed by one key. Offline. */
#include "cli/common/output.h"
#include "cli/perimeter/challenge.h"
#include "cli/perimeter/closed_review.h"
#include "cli/perimeter/confirmations.h"
#include "cli/perimeter/ete_backup.h"
#include "cli/perimeter/ledger.h"
#include "cli/perimeter/perimeter_commands.h"
#include "cli/perimeter/signing.h"
#include "cli/perimeter/tpm_review.h"
#include "cli/perimeter/withdrawal_review.h"

#include "lib/base/protobuf.h"
#include "lib/base/time_text.h"
#include "lib/client/base/files.h"
#include "lib/perimeter/closed_members.h"
#include "lib/perimeter/endorsement_request.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>

static const struct column columns[] = {
    {"FILE", "file", 0},         {"SIGNATURES", "signatures", 0},   {"THRESHOLD", "threshold", 0},
    {"COMPLETE", "complete", 0}, {"PERIMETER", "perimeter", 0},     {"EPOCH", "epoch", 0},
    {"MEMBER", "member", 0},     {"ENDORSEMENT", "endorsement", 0}, {NULL, NULL, 0},
};

/* Clocks of members may be a little behind this one. */
enum { CLOCK_TOLERANCE_S = 300 };

/* A complete file is most likely left from the last renewal, and has that one's dates. Adding to it
 * is refused only with a challenge, which no script for an earlier release gives. */
static enum exit_code leftover_check(const struct cli *cli, const struct signing *signing,
                                     const Tccp__SignedDocument *present, const char *path,
                                     const struct endorsement *there)
{
    if (present->n_signatures < signing->files.root.threshold) {
        return EXIT_DONE;
    }
    if (option_value(cli, "challenge")) {
        return report(cli, EXIT_FAILED, "for a new endorsement, remove it or give another --out",
                      "%s already holds a complete endorsement, which ends at %s", path,
                      time_show(there->not_after_s).text);
    }
    client_alert(&cli->client, "already-endorsed",
                 "%s already holds a complete endorsement, which ends at %s; for a new one, "
                 "remove it first",
                 path, time_show(there->not_after_s).text);
    return EXIT_DONE;
}

/* The first key holder fixes the validity; the others sign the same document. */
static enum exit_code document_of(const struct cli *cli, const struct signing *signing,
                                  const struct endorsement *requested, const char *out_path,
                                  struct bytes *ret_document)
{
    OWN(signed_document) Tccp__SignedDocument *present = NULL;
    struct endorsement endorsement = *requested, there;
    struct refusal refusal = {.code = REFUSAL_NONE};
    const uint64_t longest_s = ENDORSEMENT_VALIDITY_MAX_S - CLOCK_TOLERANCE_S;
    uint64_t validity_s = longest_s;
    enum status status;

    if (file_exists(out_path)) {
        struct typed_fault fault;

        CLI_TRY(signed_document_load_locked(cli, out_path, &present));
        status = endorsement_parse(protobuf_view(present->document), &there, &refusal);
        CLI_TRY(cli_check_either(cli, "add to this endorsement", status, &refusal));
        endorsement.not_before_s = there.not_before_s;
        endorsement.not_after_s = there.not_after_s;
        if (now_s() > there.not_after_s) {
            return report(cli, EXIT_FAILED, "remove it, or give another --out",
                          "the endorsement in %s has expired", out_path);
        }
        CLI_TRY(leftover_check(cli, signing, present, out_path, &there));
        if (option_is_set(cli, "validity") &&
            typed_duration(option_value(cli, "validity"), 1, longest_s, &validity_s, &fault) &&
            there.not_after_s > now_s() + validity_s + CLOCK_TOLERANCE_S) {
            client_alert(&cli->client, "validity-ignored",
                         "the first signer has chosen a later end than your --validity; to choose "
                         "it yourself, remove %s and sign first",
                         out_path);
        }
    } else {
        if (option_duration(cli, "validity", ENDORSEMENT_VALIDITY_MAX_S, &validity_s) !=
            EXIT_DONE) {
            return EXIT_USAGE;
        }
        endorsement.not_before_s = now_s() - CLOCK_TOLERANCE_S;
        endorsement.not_after_s = endorsement.not_before_s + CLOCK_TOLERANCE_S +
                                  (validity_s < longest_s ? validity_s : longest_s);
    }
    status = endorsement_build(&endorsement, ret_document);
    return cli_check(cli, "make the endorsement", status);
}

static enum exit_code document_limit(struct closed_review *review,
                                     const struct strict_review *strict, uint64_t endorsed_until_s,
                                     bool is_from_file, struct bytes *document)
{
    struct endorsement endorsement;

    ASSERT(endorsement_parse(bytes_view(document), &endorsement, NULL) == STATUS_OK);
    CLI_TRY(withdrawal_review(review, strict, endorsed_until_s, is_from_file, &endorsement));
    bytes_free(document);
    return cli_check(review->cli, "make the endorsement",
                     endorsement_build(&endorsement, document));
}

static void terms_show(const struct cli *cli, struct view document, const struct manifest *manifest)
{
    char perimeter[PERIMETER_ID_TEXT_SIZE];
    struct endorsement endorsement;

    ASSERT(endorsement_parse(document, &endorsement, NULL) == STATUS_OK);
    perimeter_id_print(&endorsement.perimeter_id, perimeter);
    note(cli, "The perimeter is %s, and your manifest has version %" PRIu64 ".", perimeter,
         manifest->version);
    note(cli, "The endorsement is valid from %s until %s.",
         time_show(endorsement.not_before_s).text, time_show(endorsement.not_after_s).text);
}

static enum exit_code answer(const struct cli *cli, const struct closed_review *review,
                             const struct strict_review *strict, const struct signing_job *job,
                             const struct tpm_verdict *verdict,
                             const struct confirmations *confirmations, size_t count)
{
    OWN(value) struct value *object = value_object();
    struct endorsement endorsement;

    ASSERT(endorsement_parse(job->document, &endorsement, NULL) == STATUS_OK);
    signing_describe(object, review->signing, job, count);
    closed_review_describe(review, object);
    strict_review_describe(strict, review, object);
    value_set_perimeter(object, "perimeter", &endorsement.perimeter_id);
    value_set_number(object, "epoch", endorsement.epoch);
    value_set_string(object, "member", review->request->member->name);
    value_set_bool(object, "tpms_verified", verdict->is_verified);
    confirmations_describe(confirmations, review->manifest, object);
    endorsement_describe(object, &endorsement);
    return output_object(cli, object, columns);
}

/* All but the first step: the request was appraised. */
static enum exit_code endorse(const struct cli *cli, const struct signing *signing,
                              const struct manifest *manifest,
                              const struct endorsement_request *request, struct view request_bytes,
                              const char *out_path)
{
    OWN(closed_review)
    struct closed_review review = {.cli = cli,
                                   .signing = signing,
                                   .manifest = manifest,
                                   .request = request,
                                   .out_path = out_path};
    struct signing_job job = {.kind = DOCUMENT_ENDORSEMENT, .out_path = out_path};
    OWN(signed_document) Tccp__SignedDocument *so_far = NULL;
    OWN(bytes) struct bytes document = {0};
    struct digest seed = endorsement_seed(&request->endorsement);
    struct confirmations confirmations;
    struct strict_review strict;
    struct tpm_verdict verdict;
    size_t count = 0;

    CLI_TRY(document_of(cli, signing, &request->endorsement, out_path, &document));
    job.scope = (struct scope){signing->files.root.id, request->endorsement.epoch};
    job.document = bytes_view(&document);
    CLI_TRY(signing_look(cli, signing, &job, &so_far));
    CLI_TRY(closed_review_begin(&review));
    CLI_TRY(closed_review_run(&review));
    CLI_TRY(tpm_review_endorsement(&review, request_bytes, &verdict));
    CLI_TRY(ete_backup_drill(cli, signing, &request->endorsement));
    CLI_TRY(confirmations_review(&review, &confirmations));
    CLI_TRY(strict_review_run(&review, &confirmations, &strict));
    CLI_TRY(document_limit(&review, &strict, verdict.endorsed_until_s, so_far != NULL, &document));
    job.document = bytes_view(&document);
    terms_show(cli, job.document, manifest);
    note(cli, "Member %s was appraised: its quote covers this seed, and its PCRs are allowed.",
         request->member->name);
    note(cli,
         option_value(cli, "challenge")
             ? "The quote covers your challenge, so it was made after that."
             : "The quote may be of any age. For a renewal, see `tccpctl help ete challenge`.");
    if (verdict.needs_lock) {
        note(cli,
             "A listed manufacturer has certified its TPM, and your signature is locked to it.");
        job.lock = &verdict.tpm;
    }
    if (ledger_highest(bytes_view(&review.ledger), LEDGER_ENDORSEMENT) > job.scope.epoch) {
        client_alert(&cli->client, "seed-replaced",
                     "you have endorsed a later epoch; if that has begun, renew this seed only to "
                     "restore a backup, and with --validity 1d");
    }
    CLI_TRY(confirm(cli, "Endorse the seed of %s for epoch %" PRIu64, request->member->name,
                    request->endorsement.epoch));
    CLI_TRY(strict_review_commit(&strict, &review));
    /* In another order, a kill in between would leave the epoch recorded as open. */
    CLI_TRY(closed_review_commit(&review));
    CLI_TRY(
        ledger_note(cli, signing->key_path, LEDGER_ENDORSEMENT, request->endorsement.epoch, &seed));
    CLI_TRY(confirmations_commit(&confirmations, &review));
    CLI_TRY(signing_end(cli, signing, &job, so_far, &count));
    if (count < signing->files.root.threshold && !option_is_set(cli, "out")) {
        note(cli, "The next key holder needs %s beside the request.", out_path);
    }
    return answer(cli, &review, &strict, &job, &verdict, &confirmations, count);
}

enum exit_code ete_endorse(struct cli *cli)
{
    const char *path = argument_at(cli, 0), *out = option_value(cli, "out");
    OWN(signing) struct signing signing = {.key = NULL};
    OWN(manifest) struct manifest *manifest = NULL;
    OWN(bytes) struct bytes bytes = {0};
    struct endorsement_request request;
    struct refusal refusal = {.code = REFUSAL_NONE};
    char out_path[PATH_MAX], what[PATH_MAX + 32];
    uint8_t buffer[ENDORSEMENT_CHALLENGE_SIZE];
    struct view challenge;
    enum status status;

    CLI_TRY(path_extend(&cli->client, out ?: path, out ? "" : ".endorsement", out_path));
    if (option_is_set(cli, "from-backup")) {
        OWN(value) struct value *object = value_object();

        CLI_TRY(signing_begin(cli, &signing));
        CLI_TRY(ete_backup_endorse(cli, &signing, path, out_path, object));
        return output_object(cli, object, columns);
    }
    CLI_TRY(challenge_option(cli, buffer, &challenge));
    CLI_TRY(file_load(&cli->client, path, ENDORSEMENT_REQUEST_SIZE_MAX, &bytes));
    CLI_TRY(signing_begin(cli, &signing));
    CLI_TRY(signing_manifest(cli, &signing, &manifest));
    (void)snprintf(what, sizeof what, "endorse %s", path);
    status = endorsement_request_check(bytes_view(&bytes), &signing.files.root, manifest, challenge,
                                       &request, &refusal);
    if (refusal.code == REFUSAL_MALFORMED) {
        return report_refusal_with(cli, what, &refusal,
                                   "name the operator's request; the other holders' signatures "
                                   "are read from REQUEST.endorsement");
    }
    if (refusal.code == REFUSAL_REQUEST_NOT_FRESH && ete_is_approving(cli)) {
        return report_refusal_with(
            cli, "sign this approval", &refusal,
            "check that you gave the key holders' challenge; if so, have the "
            "operator run `tccpctl site apply` with that --challenge");
    }
    CLI_TRY(cli_check_either(cli, what, status, &refusal));
    return endorse(cli, &signing, manifest, &request, bytes_view(&bytes), out_path);
}
