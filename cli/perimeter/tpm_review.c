#include "cli/perimeter/tpm_review.h"

#include "cli/perimeter/ledger.h"

#include "lib/base/protobuf.h"
#include "lib/perimeter/closed_members.h"
#include "lib/perimeter/recovery.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#define WHAT "verify the member's TPM"

static void request_cleanup(Tccp__EndorsementRequest **request)
{
    tccp__endorsement_request__free_unpacked(*request, NULL);
}

static Tccp__EndorsementRequest *request_unpack(struct view request)
{
    return (Tccp__EndorsementRequest *)protobuf_unpack(&tccp__endorsement_request__descriptor,
                                                       request, ENDORSEMENT_REQUEST_SIZE_MAX);
}

static enum exit_code object_to(const struct cli *cli, const char *detail, const char *hint)
{
    const struct refusal refusal = refusal_make(REFUSAL_NOT_CLOSED, "%s", detail);

    return report_refusal_with(cli, WHAT, &refusal, hint);
}

/* An answer that the member could not open would still use up the epoch or the era. */
static enum exit_code too_old(const struct cli *cli)
{
    return object_to(cli, "the request was made with a release before 0.4",
                     "the operator makes a new one with tccpctl and a member image of 0.4 or "
                     "later; for a new image, first sign a manifest that allows it");
}

static enum exit_code ek_review(const struct cli *cli, const struct manifest *manifest,
                                const struct manifest_member *member,
                                const Tccp__Evidence *evidence, struct member_tpm *ret_tpm)
{
    struct refusal refusal = {.code = REFUSAL_NONE};
    const enum status status =
        member_tpm_check(manifest, member, evidence, now_s(), ret_tpm, &refusal);

    return status == STATUS_OK
               ? EXIT_DONE
               : report_about(cli, "verify the TPM of", member->name, status, &refusal);
}

/* --- the ledger --- */

static bool ledger_says(const struct closed_review *review, enum ledger_kind kind,
                        const struct digest *what)
{
    return ledger_has(bytes_view(&review->ledger), kind, review->manifest->epoch, what);
}

static struct digest succession_digest(uint64_t succession)
{
    char text[32];

    (void)snprintf(text, sizeof text, "succession %" PRIu64, succession);
    return sha256(view_string(text));
}

/* Keys that were retired before the founding may be stolen. A holder who joins later also accepts
 * the last former keys, because their endorsement is in force until a succession is applied. */
static uint64_t oldest_succession(const struct closed_review *review)
{
    const uint64_t current = review->signing->files.root.succession;

    for (uint64_t i = 0; i <= current; i++) {
        const struct digest digest = succession_digest(i);

        if (ledger_says(review, LEDGER_LOCKED, &digest)) {
            return i;
        }
    }
    return review->is_founding || current == 0 ? current : current - 1;
}

enum exit_code tpm_review_commit(const struct closed_review *review)
{
    const struct digest oldest = succession_digest(oldest_succession(review));
    const char *key_path = review->signing->key_path;
    const uint64_t epoch = review->manifest->epoch;

    if (ledger_says(review, LEDGER_CLOSED, NULL)) {
        return EXIT_DONE;
    }
    CLI_TRY(ledger_note(review->cli, key_path, LEDGER_LOCKED, epoch, &oldest));
    return review->is_founding
               ? ledger_note(review->cli, key_path, LEDGER_VERIFIED, epoch, &review->seed)
               : EXIT_DONE;
}

/* --- endorsements --- */

/* The dates do not matter: even an expired endorsement shows that the locks were opened. */
static enum status last_endorsement_check(const struct closed_review *review,
                                          const Tccp__SignedDocument *document, uint64_t *ret_end_s)
{
    const struct root_files *files = &review->signing->files;
    const struct scope scope = {files->root.id, review->manifest->epoch};
    const uint64_t oldest = MAX(oldest_succession(review), review->request->applied.succession);
    struct endorsement endorsement;
    struct perimeter_root root;
    struct digest seed;

    TRY(document ? endorsement_parse(protobuf_view(document->document), &endorsement, NULL)
                 : STATUS_NOT_FOUND);
    seed = endorsement_seed(&endorsement);
    if (!digest_equal(&seed, &review->seed)) {
        return STATUS_UNTRUSTED;
    }
    *ret_end_s = endorsement.not_after_s;
    TRY(root_parse(bytes_view(&files->root_bytes), &root, NULL));
    for (size_t i = 0; i < files->succession_count; i++) {
        if (i >= oldest && signed_document_check(document, DOCUMENT_ENDORSEMENT, &scope, &root,
                                                 NULL) == STATUS_OK) {
            return STATUS_OK;
        }
        TRY(root_apply_succession(&root, files->successions[i], NULL));
    }
    return signed_document_check(document, DOCUMENT_ENDORSEMENT, &scope, &root, NULL);
}

static enum exit_code renewal_review(const struct closed_review *review,
                                     const Tccp__EndorsementRequest *request,
                                     struct tpm_verdict *verdict)
{
    const bool predates_locks =
        ledger_says(review, LEDGER_CLOSED, NULL) && !ledger_says(review, LEDGER_LOCKED, NULL);
    uint64_t end_s = 0;

    if (last_endorsement_check(review, request->last_endorsement, &end_s) == STATUS_OK) {
        verdict->endorsed_until_s = end_s;
    } else if (!predates_locks) {
        return object_to(review->cli, "nothing shows that this seed has been endorsed before",
                         "the operator completes the founding, and then runs `tccpctl cluster "
                         "request` of 0.4 or later");
    }
    if (verdict->is_verified && !review->request->is_signed_with_seed) {
        return object_to(review->cli, "the quote is not signed with the seed",
                         "the operator runs `tccpctl cluster request` again; both tccpctl and the "
                         "member must be of 0.4 or later");
    }
    return EXIT_DONE;
}

enum exit_code tpm_review_endorsement(const struct closed_review *review, struct view request,
                                      struct tpm_verdict *ret_verdict)
{
    OWN(request) Tccp__EndorsementRequest *message = NULL;

    *ret_verdict = (struct tpm_verdict){.is_verified = false};
    if (!review->signs_statement) {
        return EXIT_DONE;
    }
    message = request_unpack(request);
    if (!message) {
        return report_status(review->cli, WHAT, STATUS_NO_MEMORY);
    }
    ret_verdict->is_verified =
        review->is_founding || ledger_says(review, LEDGER_VERIFIED, &review->seed);
    if (!ret_verdict->is_verified) {
        client_alert(&review->cli->client, "tpms-unverified",
                     "this key has not verified the members' TPMs in epoch %" PRIu64
                     "; see `tccpctl help ete verify`",
                     review->manifest->epoch);
    }
    if (review->request->has_challenge) {
        return renewal_review(review, message, ret_verdict);
    }
    ret_verdict->needs_lock = true;
    if (!message->can_unlock) {
        return too_old(review->cli);
    }
    return ek_review(review->cli, review->manifest, review->request->member, message->evidence,
                     &ret_verdict->tpm);
}

/* --- other requests --- */

enum exit_code tpm_review_renewal(const struct cli *cli, const struct manifest *manifest,
                                  const struct manifest_member *member, struct view request,
                                  struct member_tpm *ret_tpm)
{
    OWN(request) Tccp__EndorsementRequest *message = request_unpack(request);

    if (!message) {
        return report_status(cli, WHAT, STATUS_NO_MEMORY);
    }
    return message->can_unlock ? ek_review(cli, manifest, member, message->evidence, ret_tpm)
                               : too_old(cli);
}

enum exit_code tpm_review_recovery(const struct cli *cli, const struct manifest *manifest,
                                   const char *member, struct view request,
                                   struct member_tpm *ret_tpm)
{
    Tccp__RecoveryRequest *message = (Tccp__RecoveryRequest *)protobuf_unpack(
        &tccp__recovery_request__descriptor, request, RECOVERY_REQUEST_SIZE_MAX);
    enum exit_code exit_code;

    if (!message) {
        return report_status(cli, WHAT, STATUS_NO_MEMORY);
    }
    exit_code = message->evidence->ek_public.len == 0
                    ? too_old(cli)
                    : ek_review(cli, manifest, manifest_member_by_name(manifest, member),
                                message->evidence, ret_tpm);
    tccp__recovery_request__free_unpacked(message, NULL);
    return exit_code;
}
