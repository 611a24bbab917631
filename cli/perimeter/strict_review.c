#include "cli/perimeter/strict_review.h"

#include "cli/perimeter/ledger.h"
#include "cli/perimeter/perimeter_commands.h"

#include "lib/client/base/files.h"

#include <errno.h>
#include <unistd.h>

/* Only a key that the last succession has added may rely on the keys before it. */
static enum status statement_open(const struct signing *signing, struct view bytes,
                                  struct strict_statement *ret_statement)
{
    const struct root_files *files = &signing->files;
    struct perimeter_root former;

    if (strict_statement_open(bytes, &files->root, ret_statement, NULL) == STATUS_OK) {
        return STATUS_OK;
    }
    TRY(root_parse(bytes_view(&files->root_bytes), &former, NULL));
    for (size_t i = 0; i + 1 < files->succession_count; i++) {
        TRY(root_apply_succession(&former, files->successions[i], NULL));
    }
    return root_key(&former, &signing->key_id)
               ? STATUS_UNTRUSTED
               : strict_statement_open(bytes, &former, ret_statement, NULL);
}

/* A key that knows the epoch needs no statement, so an unusable one is not an error. */
static enum exit_code statement_adopt(const struct closed_review *closed,
                                      enum strict_mode *ret_mode)
{
    const char *path = option_value(closed->cli, "strict-statement");
    OWN(bytes) struct bytes bytes = {0};
    struct strict_statement statement;

    if (!path) {
        return EXIT_DONE;
    }
    CLI_TRY(file_load(&closed->cli->client, path, STRICT_SIZE_MAX, &bytes));
    if (statement_open(closed->signing, bytes_view(&bytes), &statement) == STATUS_OK &&
        statement.scope.epoch == closed->manifest->epoch &&
        digest_equal(&statement.seed, &closed->seed)) {
        *ret_mode = statement.has_lapsed ? STRICT_LAPSED : STRICT_ON;
    } else {
        client_alert(&closed->cli->client, "strict-statement-ignored",
                     "%s is ignored, because it is not a complete statement of the current key "
                     "holders on strict mode in this epoch",
                     path);
    }
    return EXIT_DONE;
}

static struct signer_facts facts_of(const struct closed_review *closed,
                                    const struct confirmations *confirmations)
{
    const struct allowance *allowance = &closed->inventory.allowance;
    struct signer_facts facts = {.ledger = bytes_view(&closed->ledger),
                                 .root = &closed->signing->files.root,
                                 .manifest = closed->manifest,
                                 .images = allowance->images,
                                 .image_count = allowance->image_count,
                                 .has_ordinary_nodes = allowance->ordinary_node_count > 0,
                                 .has_seed = closed->signs_statement,
                                 .is_founding = closed->is_founding};
    bool confirmed[MANIFEST_MEMBER_COUNT_MAX];

    for (size_t i = 0; i < MANIFEST_MEMBER_COUNT_MAX; i++) {
        confirmed[i] = closed->is_founding || (confirmations && confirmations->has[i]);
    }
    facts.copies = seed_copies_find(facts.ledger, facts.manifest, confirmed);
    return facts;
}

static void outcome_show(const struct strict_review *review, const struct cli *cli)
{
    const struct signer_facts *facts = &review->facts;

    if (review->mode == STRICT_LAPSED) {
        client_alert(&cli->client, "strict-lapsed",
                     "you state that strict mode has LAPSED. Until a rotation, no proof is strict, "
                     "and customers who require that cannot launch VMs");
        return;
    }
    note(cli, "This manifest is fit for strict mode: it allows only closed hosts, whose images pin "
              "NTS servers, block early DMA and have a reset clear the memory. Sign only if the "
              "operator controls none of those servers.");
    if (!facts->has_seed) {
        return;
    }
    if (strict_mode_known(facts) == STRICT_ON) {
        note(cli, "You also state that the perimeter stays in strict mode.");
    } else {
        note(cli, "You also state that the perimeter is in strict mode from now on. This cannot be "
                  "undone: your key will refuse every manifest that is not fit for it.");
    }
    if (strict_mode_known(facts) == STRICT_OFF && !facts->is_founding) {
        client_alert(&cli->client, "strict-history",
                     "your ledger does not show what earlier releases have signed. If this epoch "
                     "has ever allowed a member image of 0.3, or lost or replaced a member under "
                     "0.4, do not sign, and have the seed replaced");
    }
    if (review->pending.refusal.code != REFUSAL_NONE) {
        note(cli, "This must be settled before you extend the endorsement: %s.",
             review->pending.refusal.detail);
    }
}

/* The other holder's statement would stay a signature short, and this key could not add one.
 * An approval, however, says itself what is to be signed. */
static enum exit_code omission_review(const struct strict_review *review,
                                      const struct closed_review *closed)
{
    if (!file_exists(closed->out_path) || !file_exists(review->path) ||
        ete_is_approving(closed->cli)) {
        return EXIT_DONE;
    }
    return report(closed->cli, EXIT_FAILED, "give --strict to sign it too, or else remove it",
                  "another holder has signed the statement on strict mode in %s", review->path);
}

enum exit_code strict_review_run(const struct closed_review *closed,
                                 const struct confirmations *confirmations,
                                 struct strict_review *ret_review)
{
    const struct cli *cli = closed->cli;
    struct strict_objection objection;

    if (option_is_set(cli, "strict") && option_is_set(cli, "lapse")) {
        return report_usage(cli, "--strict and --lapse exclude each other");
    }
    *ret_review = (struct strict_review){.facts = facts_of(closed, confirmations)};
    CLI_TRY(path_extend(&cli->client, closed->out_path, STRICT_SUFFIX, ret_review->path));
    CLI_TRY(statement_adopt(closed, &ret_review->facts.adopted));
    ret_review->mode = strict_mode_default(&ret_review->facts);
    if (option_is_set(cli, "strict")) {
        ret_review->mode = STRICT_ON;
    } else if (option_is_set(cli, "lapse")) {
        ret_review->mode = STRICT_LAPSED;
    }
    if (ret_review->mode == STRICT_OFF) {
        return omission_review(ret_review, closed);
    }
    objection = strict_objection_find(&ret_review->facts, ret_review->mode);
    if (closed->request && !closed->signs_statement) {
        objection = (struct strict_objection){
            refusal_make(REFUSAL_NOT_STRICT, "this key does not know the epoch as closed"),
            "give --image to found a closed epoch, or --closed FILE if it is running", false};
    }
    if (objection.refusal.code != REFUSAL_NONE && !objection.can_wait) {
        return report_refusal_with(cli, "sign for strict mode", &objection.refusal, objection.hint);
    }
    ret_review->pending = objection;
    outcome_show(ret_review, cli);
    return EXIT_DONE;
}

/* In this order, an interruption can only make the key ask for more confirmations. */
static enum exit_code copies_note(const struct seed_copies *copies,
                                  const struct closed_review *closed)
{
    const struct manifest *manifest = closed->manifest;
    const struct pcr_policy *policy = &manifest->member_policy->pcrs;
    const char *key_path = closed->signing->key_path;
    struct digest digest;

    for (size_t i = 0; i < manifest->member_count; i++) {
        digest = seed_copies_member(manifest, i);
        CLI_TRY(ledger_note(closed->cli, key_path, LEDGER_MEMBER, manifest->epoch, &digest));
    }
    for (unsigned pcr = 0; pcr < PCR_COUNT; pcr++) {
        for (size_t i = 0; i < policy->allowed[pcr].count; i++) {
            digest = seed_copies_boot(policy, pcr, i);
            CLI_TRY(ledger_note(closed->cli, key_path, LEDGER_BOOT, copies->withdrawal, &digest));
        }
    }
    for (size_t i = 0; i < manifest->member_count; i++) {
        digest = seed_copies_member(manifest, i);
        if (copies->is_retired[i]) {
            CLI_TRY(
                ledger_note(closed->cli, key_path, LEDGER_RETIRED, copies->withdrawal, &digest));
        }
    }
    return EXIT_DONE;
}

/* Once no image has an older pin, the time for updating the hosts is over. */
static enum exit_code pin_note(const struct signer_facts *facts, const struct closed_review *closed)
{
    const struct succession_pin pin = root_pin(facts->root);

    for (size_t i = 0; i < facts->image_count; i++) {
        if (facts->images[i].identity.succession_pin.number < pin.number) {
            return EXIT_DONE;
        }
    }
    return ledger_note(closed->cli, closed->signing->key_path, LEDGER_PINNED, pin.number,
                       &pin.digest);
}

static bool signs_file(const struct strict_review *review, const struct closed_review *closed)
{
    return review->mode != STRICT_OFF && closed->signs_statement && !closed->omits_file;
}

enum exit_code strict_review_commit(const struct strict_review *review,
                                    const struct closed_review *closed)
{
    const struct manifest *manifest = closed->manifest;
    const struct strict_statement statement = {{manifest->perimeter_id, manifest->epoch},
                                               closed->seed,
                                               manifest->digest,
                                               review->mode == STRICT_LAPSED};
    struct signing_job job = {
        .kind = DOCUMENT_STRICT, .scope = statement.scope, .out_path = review->path};
    OWN(bytes) struct bytes document = {0};

    /* A statement without its main document is left over from an earlier one. */
    if (!file_exists(closed->out_path) && unlink(review->path) != 0 && errno != ENOENT) {
        return report_errno(closed->cli, "remove", review->path);
    }
    if (!closed->signs_statement) {
        return EXIT_DONE;
    }
    /* Every closed epoch has these entries, so that it can become strict later. */
    CLI_TRY(copies_note(&review->facts.copies, closed));
    if (review->mode == STRICT_OFF) {
        return EXIT_DONE;
    }
    CLI_TRY(pin_note(&review->facts, closed));
    CLI_TRY(ledger_note(closed->cli, closed->signing->key_path,
                        statement.has_lapsed ? LEDGER_LAPSED : LEDGER_STRICT, manifest->epoch,
                        &manifest->digest));
    if (!signs_file(review, closed)) {
        return EXIT_DONE;
    }
    CLI_TRY(cli_check(closed->cli, "make the statement",
                      strict_statement_build(&statement, &document)));
    job.document = bytes_view(&document);
    return closed_review_sign_beside(closed, &job);
}

void strict_review_describe(const struct strict_review *review, const struct closed_review *closed,
                            struct value *object)
{
    value_set_string(object, "strict", strict_mode_name(review->mode));
    value_set_string(object, "strict_statement", signs_file(review, closed) ? review->path : NULL);
}
