#include "cli/perimeter/closed_review.h"

#include "cli/perimeter/firmware_review.h"
#include "cli/perimeter/ledger.h"
#include "cli/perimeter/perimeter_commands.h"
#include "cli/perimeter/tpm_review.h"
#include "cli/policy/policy_file.h"

#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/client/base/files.h"
#include "lib/perimeter/closed_members.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>
#include <unistd.h>

#define HINT_JOIN                                                                                  \
    "if the epoch is closed, give a complete statement as --closed FILE, which `tccpctl "          \
    "perimeter show --closed FILE` saves; otherwise begin a closed epoch with `tccpctl cluster "   \
    "rotate`"

void closed_review_free(struct closed_review *review)
{
    bytes_free(&review->ledger);
    digest_set_free(&review->policies);
    digest_set_free(&review->checked);
    inventory_review_free(&review->inventory);
}

static enum exit_code object_to(const struct closed_review *review, struct refusal refusal,
                                const char *hint)
{
    return report_refusal_with(
        review->cli, review->request ? "endorse this seed" : "sign this manifest", &refusal, hint);
}

static enum exit_code digest_keep(const struct cli *cli, struct digest_set *set,
                                  const struct digest *digest)
{
    const enum status status = digest_set_add(set, digest);

    return cli_check(cli, "review the policies", status);
}

static bool has_endorsed(const struct closed_review *review)
{
    return ledger_has(bytes_view(&review->ledger), LEDGER_ENDORSEMENT, review->manifest->epoch,
                      NULL);
}

/* A development manifest opens the members whatever their policy says. */
static struct digest members_digest(const struct manifest *manifest)
{
    return manifest->development ? sha256(view_string("development"))
                                 : manifest->member_policy->digest;
}

/* --- what the holder knows and is shown --- */

static enum exit_code history_load(struct closed_review *review)
{
    const uint64_t epoch = review->manifest->epoch;
    struct reader reader;
    struct digest digest;

    CLI_TRY(ledger_load(review->cli, review->signing->key_path, &review->ledger));
    reader = reader_of(bytes_view(&review->ledger));
    while (ledger_next(&reader, LEDGER_CHECKED, epoch, &digest)) {
        CLI_TRY(digest_keep(review->cli, &review->checked, &digest));
    }
    reader = reader_of(bytes_view(&review->ledger));
    review->signs_statement = ledger_next(&reader, LEDGER_CLOSED, epoch, &review->seed);
    return EXIT_DONE;
}

static enum exit_code policies_list(struct closed_review *review)
{
    const struct manifest *manifest = review->manifest;
    const struct digest members = members_digest(manifest);

    for (size_t i = 0; i < manifest->policy_count; i++) {
        for (size_t k = 0; k < manifest->policies[i].reference_count; k++) {
            const struct manifest_reference *reference = &manifest->policies[i].references[k];

            if (!reference->staged) {
                CLI_TRY(digest_keep(review->cli, &review->policies, &reference->digest));
            }
        }
    }
    return digest_keep(review->cli, &review->policies, &members);
}

static struct closed_hosts hosts_of(const struct closed_review *review)
{
    const struct inventory_review *given = &review->inventory;

    return (struct closed_hosts){given->images, given->image_count, &given->firmware};
}

/* Outside a closed epoch, a claim to the host profile is checked only against the given images. */
static enum exit_code set_review(struct closed_review *review, const char *path)
{
    const struct closed_hosts hosts = hosts_of(review);
    OWN(reference_set) struct reference_set *set = NULL;
    struct refusal refusal = {.code = REFUSAL_NONE};
    char action[PATH_MAX + 32];
    enum status status;

    CLI_TRY(reference_file_open(review->cli, path, &set, NULL));
    if (digest_is_zero(&set->host_profile) || digest_set_has(&review->checked, &set->digest)) {
        return digest_keep(review->cli, &review->checked, &set->digest);
    }
    if (host_profile_holds(set) && !inventory_review_was_given(&review->inventory, IMAGE_NODE)) {
        client_alert(&review->cli->client, "profile-unchecked",
                     "%s claims the host profile; --image checks that claim", path);
        return EXIT_DONE;
    }
    status = closed_hosts_check_set(&hosts, set, &refusal);
    if (status == STATUS_REFUSED) {
        (void)snprintf(action, sizeof action, "approve the host profile of %s", path);
        return report_refusal_with(review->cli, action, &refusal,
                                   firmware_review_hint(&refusal, "").text);
    }
    CLI_TRY(cli_check(review->cli, "review the policies", status));
    return digest_keep(review->cli, &review->checked, &set->digest);
}

/* A holder who joins in a succession has only the statement of the keys before it. Nobody else may
 * rely on those keys, because they may have been replaced after a theft. */
static enum status open_by_former_keys(const struct closed_review *review, struct view bytes,
                                       struct closed_members *ret_statement,
                                       struct refusal *ret_refusal)
{
    const struct root_files *files = &review->signing->files;
    struct perimeter_root root;

    TRY(root_parse(bytes_view(&files->root_bytes), &root, NULL));
    for (size_t i = 0; i + 1 < files->succession_count; i++) {
        TRY(root_apply_succession(&root, files->successions[i], NULL));
    }
    TRY(closed_members_open(bytes, &root, ret_statement, NULL));
    /* A repeated command learns nothing new from it. */
    if (review->signs_statement && digest_equal(&review->seed, &ret_statement->seed)) {
        return STATUS_OK;
    }
    if (root_key(&root, &review->signing->key_id) ||
        ledger_has_kind(bytes_view(&review->ledger), LEDGER_ENDORSEMENT)) {
        return refuse(ret_refusal, REFUSAL_NOT_CLOSED,
                      "only a new key may rely on the former key holders: give a statement by the "
                      "current ones");
    }
    client_alert(&review->cli->client, "former-holders",
                 "the statement is by the former key holders; ask a current holder whether epoch "
                 "%" PRIu64 " was closed before the succession",
                 ret_statement->scope.epoch);
    return STATUS_OK;
}

static enum exit_code statement_adopt(struct closed_review *review, const char *path)
{
    const struct root_files *files = &review->signing->files;
    struct refusal refusal = {.code = REFUSAL_NONE};
    OWN(bytes) struct bytes bytes = {0};
    struct closed_members statement;
    enum status status;

    CLI_TRY(file_load(&review->cli->client, path, CLOSED_MEMBERS_SIZE_MAX, &bytes));
    status = closed_members_open(bytes_view(&bytes), &files->root, &statement, &refusal);
    if (status == STATUS_REFUSED) {
        status = open_by_former_keys(review, bytes_view(&bytes), &statement, &refusal);
    }
    if (status == STATUS_OK && statement.scope.epoch != review->manifest->epoch) {
        status = refuse(&refusal, REFUSAL_NOT_CLOSED, "it is about epoch %" PRIu64,
                        statement.scope.epoch);
    }
    if (status != STATUS_OK) {
        return report_about(review->cli, "trust", path, status, &refusal);
    }
    review->signs_statement = true;
    review->seed = statement.seed;
    return EXIT_DONE;
}

static enum exit_code sets_review(struct closed_review *review)
{
    const char *path;

    for (size_t i = 0; (path = option_value_at(review->cli, "with", i)); i++) {
        CLI_TRY(set_review(review, path));
    }
    return EXIT_DONE;
}

/* --- the invariants --- */

/* A founding cannot be repeated, so a forgotten --image must not leave the epoch open. */
static bool is_meant_closed(const struct closed_review *review)
{
    const struct digest members = members_digest(review->manifest);

    return review->signs_statement ||
           inventory_review_was_given(&review->inventory, IMAGE_MEMBER) ||
           allowance_names_member_image(&review->inventory.inventory, review->manifest) ||
           (review->request && !review->request->has_challenge && !has_endorsed(review) &&
            digest_set_has(&review->checked, &members));
}

static enum exit_code manifest_review(struct closed_review *review)
{
    CLI_TRY(inventory_review_derive(&review->inventory));
    for (size_t i = 0; i < review->policies.count; i++) {
        CLI_TRY(digest_keep(review->cli, &review->checked, &review->policies.digests[i]));
    }
    return EXIT_DONE;
}

static enum exit_code unchecked_refuse(const struct closed_review *review)
{
    struct reader reader = reader_of(bytes_view(&review->ledger));
    struct digest digest;

    while (ledger_next(&reader, LEDGER_UNCHECKED, review->manifest->epoch, &digest)) {
        if (!digest_set_has(&review->checked, &digest)) {
            return object_to(
                review,
                refusal_make(
                    REFUSAL_NOT_CLOSED,
                    "earlier in this epoch, this key approved the policy %s without a check",
                    hex_digest(&digest).text),
                "sign that manifest again, with --image, --with and another --out; if it allowed "
                "ordinary members, begin a closed epoch with `tccpctl cluster rotate`");
        }
    }
    return EXIT_DONE;
}

/* A closed member quotes a seed without a challenge only in the boot in which it made that seed. */
static const char *founding_objection(const struct closed_review *review)
{
    const struct manifest *manifest = review->manifest;
    const struct manifest *last = review->inventory.inventory.manifest;
    const uint64_t reviewed = MAX(manifest->version, last ? last->version : 0);

    if (has_endorsed(review)) {
        return "this key has endorsed the epoch without the statement on closed members";
    }
    if (review->request->has_challenge) {
        return "the epoch is already running, and this key did not see it begin";
    }
    if (!ledger_has(bytes_view(&review->ledger), LEDGER_MANIFEST, manifest->version,
                    &manifest->digest)) {
        return "only a key that has signed the manifest can found a closed epoch";
    }
    if (ledger_highest(bytes_view(&review->ledger), LEDGER_MANIFEST) > reviewed) {
        return "this key has signed a later manifest without checking its TPMs and firmware";
    }
    return NULL;
}

static enum exit_code seed_review(struct closed_review *review)
{
    const struct digest seed = endorsement_seed(&review->request->endorsement);
    const char *objection = review->signs_statement ? NULL : founding_objection(review);

    if (objection) {
        const bool is_running = has_endorsed(review) || review->request->has_challenge;

        return object_to(review, refusal_make(REFUSAL_NOT_CLOSED, "%s", objection),
                         is_running
                             ? HINT_JOIN
                             : "let the key holders who signed the manifest endorse the seed");
    }
    if (review->signs_statement && !digest_equal(&review->seed, &seed)) {
        return object_to(
            review, refusal_make(REFUSAL_EPOCH_ENDORSED, "the closed members have another seed"),
            "endorse a request from the running coordinator");
    }
    review->is_founding = !review->signs_statement;
    review->signs_statement = true;
    review->seed = seed;
    return EXIT_DONE;
}

/* A booting closed node accepts any later epoch, and the operator has an open one's seed. */
static enum exit_code opening_review(const struct closed_review *review)
{
    if (!review->request || has_endorsed(review) ||
        !ledger_has_kind(bytes_view(&review->ledger), LEDGER_CLOSED) ||
        option_is_set(review->cli, "allow-open")) {
        return EXIT_DONE;
    }
    return object_to(review,
                     refusal_make(REFUSAL_NOT_CLOSED,
                                  "epoch %" PRIu64
                                  " would be open after a closed one, which exposes the VMs on "
                                  "closed nodes to the operator",
                                  review->manifest->epoch),
                     "give --image to found a closed epoch, or --closed FILE if it is running "
                     "already; to open the "
                     "perimeter once no protected VM is left, give --allow-open");
}

/* Only the ledger turns the checks on, and it says nothing about an epoch that the key has missed.
 */
static void ignorance_warn(const struct closed_review *review)
{
    char statement[PATH_MAX];

    if (!review->request || !review->request->has_challenge || review->manifest->development) {
        return;
    }
    (void)snprintf(statement, sizeof statement, "%s" CLOSED_MEMBERS_SUFFIX,
                   option_value(review->cli, "manifest"));
    if (!has_endorsed(review) || file_exists(statement)) {
        client_alert(&review->cli->client, "closure-unknown",
                     "this key does not know the epoch as closed, so it checks neither TPMs nor "
                     "withdrawals. "
                     "If the members are closed, do not sign without " JOIN_OPTIONS);
    }
}

static enum exit_code outcome_show(const struct closed_review *review)
{
    const struct perimeter_root *root = &review->signing->files.root;

    if (!review->signs_statement) {
        ignorance_warn(review);
        return file_exists(review->out_path) && file_exists(review->path)
                   ? object_to(review,
                               refusal_make(REFUSAL_NOT_CLOSED,
                                            "another holder has also signed %s, but this key does "
                                            "not know the epoch as closed",
                                            review->path),
                               "at the founding, give --image; later, " HINT_JOIN)
                   : EXIT_DONE;
    }
    note(review->cli,
         "You also state that the members have been closed since epoch %" PRIu64 " began.",
         review->manifest->epoch);
    if (root->threshold <= root->key_count / 2) {
        client_alert(&review->cli->client, "minority-threshold",
                     "the threshold is not a majority, so other holders could open "
                     "the members without you");
    }
    return EXIT_DONE;
}

enum exit_code closed_review_begin(struct closed_review *review)
{
    CLI_TRY(history_load(review));
    review->inventory = (struct inventory_review){.cli = review->cli,
                                                  .action = review->request ? "endorse this seed"
                                                                            : "sign this manifest",
                                                  .key_path = review->signing->key_path,
                                                  .root = &review->signing->files.root,
                                                  .ledger = bytes_view(&review->ledger),
                                                  .manifest = review->manifest,
                                                  .is_in_force = review->request != NULL};
    return inventory_review_begin(&review->inventory);
}

enum exit_code closed_review_run(struct closed_review *review)
{
    const char *statement = option_value(review->cli, "closed");

    CLI_TRY(
        path_extend(&review->cli->client, review->out_path, CLOSED_MEMBERS_SUFFIX, review->path));
    CLI_TRY(policies_list(review));
    CLI_TRY(inventory_review_read_options(&review->inventory));
    CLI_TRY(statement ? statement_adopt(review, statement) : EXIT_DONE);
    if (is_meant_closed(review)) {
        CLI_TRY(manifest_review(review));
        CLI_TRY(review->request ? seed_review(review) : EXIT_DONE);
    } else {
        CLI_TRY(sets_review(review));
    }
    CLI_TRY(review->signs_statement ? unchecked_refuse(review) : opening_review(review));
    CLI_TRY(inventory_review_show(&review->inventory));
    return outcome_show(review);
}

/* --- signing --- */

enum exit_code closed_review_sign_beside(const struct closed_review *review,
                                         const struct signing_job *job)
{
    OWN(signed_document) Tccp__SignedDocument *present = NULL, *so_far = NULL;
    size_t count;

    if (file_exists(job->out_path)) {
        CLI_TRY(signed_document_load(review->cli, job->out_path, &present));
        if (view_equal(protobuf_view(present->document), job->document) &&
            signing_has_key(present, &review->signing->key_id)) {
            return EXIT_DONE;
        }
    }
    CLI_TRY(signing_look(review->cli, review->signing, job, &so_far));
    CLI_TRY(signing_end(review->cli, review->signing, job, so_far, &count));
    /* An approval carries all the files. */
    if (!ete_is_approving(review->cli)) {
        note(review->cli, "%s has %zu of %" PRIu32 " signatures. Pass it on together with %s.",
             job->out_path, count, review->signing->files.root.threshold, review->out_path);
    }
    return EXIT_DONE;
}

static enum exit_code statement_sign(const struct closed_review *review)
{
    const struct manifest *manifest = review->manifest;
    const struct closed_members statement = {
        {manifest->perimeter_id, manifest->epoch}, review->seed, manifest->digest};
    struct signing_job job = {
        .kind = DOCUMENT_CLOSED_MEMBERS, .scope = statement.scope, .out_path = review->path};
    OWN(bytes) struct bytes document = {0};
    const enum status status = closed_members_build(&statement, &document);

    CLI_TRY(cli_check(review->cli, "make the statement", status));
    job.document = bytes_view(&document);
    return closed_review_sign_beside(review, &job);
}

enum exit_code closed_review_commit(struct closed_review *review)
{
    const char *key_path = review->signing->key_path;
    const uint64_t epoch = review->manifest->epoch;

    CLI_TRY(inventory_review_commit(&review->inventory));
    for (size_t i = 0; i < review->checked.count; i++) {
        CLI_TRY(
            ledger_note(review->cli, key_path, LEDGER_CHECKED, epoch, &review->checked.digests[i]));
    }
    for (size_t i = 0; i < review->policies.count; i++) {
        if (!digest_set_has(&review->checked, &review->policies.digests[i])) {
            CLI_TRY(ledger_note(review->cli, key_path, LEDGER_UNCHECKED, epoch,
                                &review->policies.digests[i]));
        }
    }
    /* A statement without its main document is left over from an earlier one. */
    if (!file_exists(review->out_path) && unlink(review->path) != 0 && errno != ENOENT) {
        return report_errno(review->cli, "remove", review->path);
    }
    if (!review->signs_statement) {
        return EXIT_DONE;
    }
    CLI_TRY(tpm_review_commit(review));
    CLI_TRY(ledger_note(review->cli, key_path, LEDGER_CLOSED, epoch, &review->seed));
    CLI_TRY(ledger_note(review->cli, key_path, LEDGER_ENDORSEMENT, epoch, &review->seed));
    return review->omits_file ? EXIT_DONE : statement_sign(review);
}

void closed_review_describe(const struct closed_review *review, struct value *object)
{
    inventory_review_describe(&review->inventory, object);
    value_set_string(object, "closed_members",
                     review->signs_statement && !review->omits_file ? review->path : NULL);
}
