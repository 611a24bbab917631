#include "cli/perimeter/withdrawal_review.h"

#include "cli/perimeter/cluster_backup.h"
#include "cli/perimeter/ledger.h"

#include "lib/base/time_text.h"
#include "lib/perimeter/closed_members.h"

#include <inttypes.h>
#include <sys/param.h>

#define WHAT "endorse this coordinator"
#define HINT_OVERRIDE                                                                              \
    "; in an emergency, --allow-behind endorses it for one day, or to the present end"

enum {
    OVERRIDE_S = 86400,
    HOLDER_CLOCK_TOLERANCE_S = 3600, /* The holders' machines are offline. */
};

static struct applied_documents documents_of(const struct perimeter_root *root,
                                             const struct manifest *manifest)
{
    return (struct applied_documents){manifest->version, root->succession, manifest->digest};
}

/* The version is 0 if nothing shows what the coordinator has applied. */
static enum exit_code applied_find(const struct closed_review *review,
                                   struct applied_documents *ret_applied)
{
    const struct perimeter_root *root = &review->signing->files.root;
    const char *path = option_value(review->cli, "backup");
    OWN(loaded_backup) struct loaded_backup backup = {0};

    *ret_applied = review->request->applied;
    if (review->request->is_signed_with_seed) {
        return EXIT_DONE;
    }
    if (!review->request->has_challenge) {
        /* This is a founder's request, whose quote has been checked against these documents. */
        *ret_applied = documents_of(root, review->manifest);
    } else if (path) {
        const struct bundle *bundle;
        struct digest seed;

        /* Members of 0.3 sign their documents as a part of each backup. */
        CLI_TRY(cluster_backup_load(review->cli, path, &root->id, &backup));
        bundle = backup.verified.bundle;
        seed = endorsement_seed(&bundle->endorsement);
        if (digest_equal(&seed, &review->seed)) {
            *ret_applied = documents_of(&bundle->root, bundle->manifest);
        }
    }
    return EXIT_DONE;
}

static bool lacks_succession(const struct closed_review *review,
                             const struct applied_documents *applied)
{
    return applied->version != 0 && applied->succession < review->signing->files.root.succession;
}

static bool is_rival(const struct closed_review *review, const struct applied_documents *applied)
{
    const struct view ledger = bytes_view(&review->ledger);

    if (ledger_has(ledger, LEDGER_MANIFEST, applied->version, NULL)) {
        return !ledger_has(ledger, LEDGER_MANIFEST, applied->version, &applied->manifest);
    }
    return applied->version == review->manifest->version &&
           !digest_equal(&applied->manifest, &review->manifest->digest);
}

static enum status applied_check(const struct closed_review *review,
                                 const struct applied_documents *applied,
                                 struct refusal *ret_refusal, const char **ret_hint)
{
    const uint64_t given = review->manifest->version;
    const uint64_t last_signed = ledger_highest(bytes_view(&review->ledger), LEDGER_MANIFEST);

    /* The quote was appraised under the given manifest, which may allow a withdrawn boot. */
    if (given < last_signed) {
        *ret_hint = "give that manifest; if it was abandoned, sign the current text with a higher "
                    "version, and have that applied" HINT_OVERRIDE;
        return refuse(ret_refusal, REFUSAL_WRONG_STATE,
                      "--manifest has version %" PRIu64
                      ", but this key has signed version %" PRIu64,
                      given, last_signed);
    }
    if (applied->version == 0 && given > 1) {
        *ret_hint = "add a new backup as --backup, or get a request from a member and a tccpctl of "
                    "0.4 or later" HINT_OVERRIDE;
        return refuse(ret_refusal, REFUSAL_WRONG_STATE,
                      "the request does not show that manifest %" PRIu64 " is in force", given);
    }
    *ret_hint = "the operator runs `tccpctl perimeter apply`, and then brings a new request and a "
                "new backup" HINT_OVERRIDE;
    if (lacks_succession(review, applied)) {
        return refuse(ret_refusal, REFUSAL_WRONG_STATE,
                      "succession %" PRIu64 " is not in force yet",
                      review->signing->files.root.succession);
    }
    if (applied->version != 0 && applied->version < given) {
        return refuse(ret_refusal, REFUSAL_WRONG_STATE,
                      "manifest %" PRIu64 " is signed, but manifest %" PRIu64 " is still in force",
                      given, applied->version);
    }
    if (is_rival(review, applied)) {
        *ret_hint = "agree with the other holders on a manifest with a higher version, and have "
                    "that applied" HINT_OVERRIDE;
        return refuse(ret_refusal, REFUSAL_WRONG_STATE,
                      "the manifest in force differs from your version %" PRIu64, applied->version);
    }
    return STATUS_OK;
}

static enum exit_code end_limit(const struct closed_review *review, uint64_t limit_s,
                                bool is_from_file, struct endorsement *endorsement)
{
    if (is_from_file && endorsement->not_after_s > limit_s) {
        return report(review->cli, EXIT_FAILED,
                      "remove it, and sign first; if you expected that date, check your clock",
                      "the endorsement in %s lasts until %s, which is longer than this key allows",
                      review->out_path, time_show(endorsement->not_after_s).text);
    }
    endorsement->not_after_s = MIN(endorsement->not_after_s, limit_s);
    return EXIT_DONE;
}

enum exit_code withdrawal_review(struct closed_review *review, const struct strict_review *strict,
                                 uint64_t endorsed_until_s, bool is_from_file,
                                 struct endorsement *endorsement)
{
    const uint64_t start_s = now_s() + (is_from_file ? HOLDER_CLOCK_TOLERANCE_S : 0);
    struct refusal refusal = {.code = REFUSAL_NONE};
    const struct cli *cli = review->cli;
    struct applied_documents applied;
    uint64_t limit_s = endorsed_until_s;
    struct phrase strict_hint;
    const char *hint = "";

    if (!review->signs_statement) {
        return EXIT_DONE;
    }
    if (review->request->has_challenge && !option_value(cli, "challenge")) {
        client_alert(&cli->client, "challenge-missing",
                     "without --challenge, nothing shows that this request is recent");
    }
    CLI_TRY(applied_find(review, &applied));
    if (applied.version > review->manifest->version) {
        client_alert(&cli->client, "manifest-outdated",
                     "manifest %" PRIu64 " is in force, which is newer than your copy",
                     applied.version);
    }
    if (applied_check(review, &applied, &refusal, &hint) == STATUS_OK) {
        if (strict->pending.refusal.code == REFUSAL_NONE) {
            return end_limit(review, start_s + ENDORSEMENT_VALIDITY_MAX_S, is_from_file,
                             endorsement);
        }
        refusal = strict->pending.refusal;
        strict_hint = phrase_of("%s" HINT_OVERRIDE, strict->pending.hint);
        hint = strict_hint.text;
    }
    /* A succession can only be applied with an endorsement that lasts as long as the last one.
     * One that lasts exactly as long gives the operator no more time. */
    if (option_is_set(cli, "allow-behind")) {
        limit_s = MAX(limit_s, start_s + OVERRIDE_S);
    } else if (!lacks_succession(review, &applied) || endorsed_until_s <= now_s()) {
        return report_refusal_with(cli, WHAT, &refusal, hint);
    }
    review->omits_file = !lacks_succession(review, &applied) &&
                         !digest_equal(&applied.manifest, &review->manifest->digest);
    CLI_TRY(end_limit(review, limit_s, is_from_file, endorsement));
    client_alert(&cli->client, "endorsement-shortened",
                 "%s, so this endorsement ends at %s; renew it before then", refusal.detail,
                 time_show(endorsement->not_after_s).text);
    return EXIT_DONE;
}
