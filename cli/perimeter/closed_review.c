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
#include "lib/predict/pe_image.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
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
    closed_firmware_free(&review->firmware);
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

/* The earliest epoch since which all have been closed, as far as this holder knows or vouches. */
static enum exit_code first_closed_epoch(const struct closed_review *review, uint64_t *ret_epoch)
{
    const struct view ledger = bytes_view(&review->ledger);
    uint64_t epoch = review->manifest->epoch;
    unsigned vouched = 0;

    CLI_TRY(option_count(review->cli, "closed-since", UINT32_MAX, &vouched));
    while (ledger_has(ledger, LEDGER_CLOSED, epoch - 1, NULL) ||
           (vouched != 0 && epoch > vouched &&
            !ledger_has(ledger, LEDGER_ENDORSEMENT, epoch - 1, NULL))) {
        epoch--;
    }
    *ret_epoch = epoch;
    return EXIT_DONE;
}

static enum status image_check(struct view file, const struct manifest *manifest,
                               uint64_t first_closed, struct closed_image *image,
                               struct refusal *refusal)
{
    const enum status status = closed_image_open(file, image, refusal);

    if (status == STATUS_NOT_FOUND) {
        return refuse(refusal, REFUSAL_NOT_CLOSED, "it is not the image of a closed host");
    }
    TRY(status);
    if (!digest_equal(&image->identity.perimeter_id, &manifest->perimeter_id)) {
        return refuse(refusal, REFUSAL_NOT_CLOSED, "it was built for another perimeter");
    }
    /* Whoever has an older seed could hand such a host a file system of their own. Only a node's
     * volume has to outlive a rotation, and only if it comes from a closed epoch. */
    if (image->identity.epoch_min > manifest->epoch ||
        image->identity.epoch_min <
            (image->identity.role == IMAGE_NODE ? first_closed : manifest->epoch)) {
        return refuse(
            refusal, REFUSAL_NOT_CLOSED,
            "it was built for epoch %" PRIu64 ", and the manifest has epoch %" PRIu64 "%s",
            image->identity.epoch_min, manifest->epoch,
            image->identity.role == IMAGE_NODE && image->identity.epoch_min < manifest->epoch
                ? "; if no epoch since then was open, add --closed-since, because a later image "
                  "refuses the nodes' volumes"
                : "");
    }
    return STATUS_OK;
}

static enum exit_code image_pin_review(const struct closed_review *review, const char *path,
                                       const struct succession_pin *pin)
{
    const struct perimeter_root *root = &review->signing->files.root;
    struct refusal refusal;

    if (root_check_pin(root, pin, "the image's", &refusal) != STATUS_OK) {
        return report_about(review->cli, "approve", path, STATUS_REFUSED, &refusal);
    }
    /* This is no refusal, because the running images must stay allowed during an update. */
    if (pin->number < root->succession) {
        client_alert(&review->cli->client, "succession-unpinned",
                     "%s does not pin succession %" PRIu64
                     ", so its hosts trust retired keys when they boot; build the next image with "
                     "--succession",
                     path, root->succession);
    }
    return EXIT_DONE;
}

static void nts_show(const struct cli *cli, const struct nts_pin *pin)
{
    if (pin->count == 0) {
        note(cli, "  It pins no NTS servers, so the operator sets its date.");
    } else {
        note(cli, "  NTS servers %s\n  NTS CA SHA-256 %s", pin->list, pin->ca_sha256);
    }
}

static enum exit_code image_review(struct closed_review *review, const char *path)
{
    struct closed_image *image = review->images + review->image_count;
    struct refusal refusal = {.code = REFUSAL_NONE};
    OWN(bytes) struct bytes file = {0};
    uint64_t first_closed;
    enum status status;

    CLI_TRY(first_closed_epoch(review, &first_closed));
    if (review->image_count == REVIEW_IMAGE_COUNT_MAX) {
        return report_usage(review->cli, "give at most %d images", REVIEW_IMAGE_COUNT_MAX);
    }
    CLI_TRY(file_load(&review->cli->client, path, PE_IMAGE_SIZE_MAX, &file));
    status = image_check(bytes_view(&file), review->manifest, first_closed, image, &refusal);
    if (status != STATUS_OK) {
        return report_about(review->cli, "approve", path, status, &refusal);
    }
    CLI_TRY(image_pin_review(review, path, &image->identity.succession_pin));
    if (image->identity.allows_early_dma) {
        client_alert(&review->cli->client, "early-dma",
                     "%s lets devices use DMA before the IOMMU is set up; unless the firmware "
                     "prevents that, a hostile card could change the kernel",
                     path);
    }
    review->image_count++;
    note(review->cli,
         "%s: %s image %s, variant %s. Compare with your own build:\n  Authenticode SHA-256 %s",
         path, image_role_name(image->identity.role), image->identity.version,
         image->identity.variant, hex_digest(&image->digest).text);
    nts_show(review->cli, &image->identity.nts);
    return EXIT_DONE;
}

static bool has_image(const struct closed_review *review, enum image_role role)
{
    for (size_t i = 0; i < review->image_count; i++) {
        if (review->images[i].identity.role == role) {
            return true;
        }
    }
    return false;
}

static struct closed_hosts hosts_of(const struct closed_review *review)
{
    return (struct closed_hosts){review->images, review->image_count, &review->firmware};
}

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
    if (host_profile_holds(set) && !has_image(review, IMAGE_NODE)) {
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

static enum exit_code inputs_review(struct closed_review *review)
{
    const char *path;

    for (size_t i = 0; (path = option_value_at(review->cli, "image", i)); i++) {
        CLI_TRY(image_review(review, path));
    }
    CLI_TRY(firmware_review_load(review->cli, &review->firmware));
    for (size_t i = 0; (path = option_value_at(review->cli, "with", i)); i++) {
        CLI_TRY(set_review(review, path));
    }
    path = option_value(review->cli, "closed");
    return path ? statement_adopt(review, path) : EXIT_DONE;
}

/* --- the invariants --- */

/* A founding cannot be repeated, so a forgotten --image must not leave the epoch open. */
static bool is_meant_closed(const struct closed_review *review)
{
    const struct digest members = members_digest(review->manifest);

    return review->signs_statement || has_image(review, IMAGE_MEMBER) ||
           (review->request && !review->request->has_challenge && !has_endorsed(review) &&
            digest_set_has(&review->checked, &members));
}

static enum exit_code members_review(struct closed_review *review)
{
    const struct manifest_policy *policy = review->manifest->member_policy;
    const struct closed_hosts hosts = hosts_of(review);
    struct refusal refusal = {.code = REFUSAL_NONE};

    if (review->manifest->development) {
        return object_to(review,
                         refusal_make(REFUSAL_NOT_CLOSED, "the manifest is for development"),
                         "a closed epoch never has `development = yes`");
    }
    if (!digest_set_has(&review->checked, &policy->digest) &&
        closed_hosts_check_members(&hosts, &policy->pcrs, &refusal) != STATUS_OK) {
        return object_to(
            review, refusal,
            firmware_review_hint(&refusal, "give every image that members may boot as --image; "
                                           "`tccpctl policy predict --values` writes their policy")
                .text);
    }
    return digest_keep(review->cli, &review->checked, &policy->digest);
}

static enum exit_code unchecked_refuse(const struct closed_review *review)
{
    struct reader reader = reader_of(bytes_view(&review->ledger));
    struct digest digest;

    for (size_t i = 0; i < review->policies.count; i++) {
        digest = review->policies.digests[i];
        if (!digest_set_has(&review->checked, &digest)) {
            return object_to(
                review,
                refusal_make(REFUSAL_NOT_CLOSED, "this key has not checked the reference set %s",
                             hex_digest(&digest).text),
                "give the set as --with and, if it claims the host profile, its image as --image");
        }
    }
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
    return NULL;
}

static enum exit_code seed_review(struct closed_review *review)
{
    const struct digest seed = endorsement_seed(&review->request->endorsement);
    const char *objection = review->signs_statement ? NULL : founding_objection(review);

    if (objection) {
        return object_to(review, refusal_make(REFUSAL_NOT_CLOSED, "%s", objection), HINT_JOIN);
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

enum exit_code closed_review_run(struct closed_review *review)
{
    CLI_TRY(
        path_extend(&review->cli->client, review->out_path, CLOSED_MEMBERS_SUFFIX, review->path));
    CLI_TRY(history_load(review));
    CLI_TRY(policies_list(review));
    CLI_TRY(inputs_review(review));
    if (is_meant_closed(review)) {
        CLI_TRY(members_review(review));
        CLI_TRY(review->request ? seed_review(review) : EXIT_DONE);
    }
    CLI_TRY(review->signs_statement ? unchecked_refuse(review) : opening_review(review));
    return outcome_show(review);
}

/* --- signing --- */

static enum exit_code statement_sign(const struct closed_review *review)
{
    const struct manifest *manifest = review->manifest;
    const struct closed_members statement = {
        {manifest->perimeter_id, manifest->epoch}, review->seed, manifest->digest};
    struct signing_job job = {
        .kind = DOCUMENT_CLOSED_MEMBERS, .scope = statement.scope, .out_path = review->path};
    OWN(signed_document) Tccp__SignedDocument *present = NULL, *so_far = NULL;
    OWN(bytes) struct bytes document = {0};
    const enum status status = closed_members_build(&statement, &document);
    size_t count;

    CLI_TRY(cli_check(review->cli, "make the statement", status));
    job.document = bytes_view(&document);
    if (file_exists(review->path)) {
        CLI_TRY(signed_document_load(review->cli, review->path, &present));
        if (view_equal(protobuf_view(present->document), job.document) &&
            signing_has_key(present, &review->signing->key_id)) {
            return EXIT_DONE;
        }
    }
    CLI_TRY(signing_look(review->cli, review->signing, &job, &so_far));
    CLI_TRY(signing_end(review->cli, review->signing, &job, so_far, &count));
    /* An approval carries both files. */
    if (review->cli->command->run != ete_approve) {
        note(review->cli, "%s has %zu of %" PRIu32 " signatures. Pass it on together with %s.",
             review->path, count, review->signing->files.root.threshold, review->out_path);
    }
    return EXIT_DONE;
}

enum exit_code closed_review_commit(const struct closed_review *review)
{
    const char *key_path = review->signing->key_path;
    const uint64_t epoch = review->manifest->epoch;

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

static struct value *nts_describe(const struct nts_pin *pin)
{
    struct value *object = value_object(), *servers = value_list();

    for (unsigned i = 0; i < pin->count; i++) {
        value_add(servers, value_format("%s:%u", pin->servers[i].host, pin->servers[i].port));
    }
    value_set(object, "servers", servers);
    value_set_string(object, "ca_sha256", pin->count > 0 ? pin->ca_sha256 : NULL);
    return object;
}

void closed_review_describe(const struct closed_review *review, struct value *object)
{
    struct value *images = value_list();

    for (size_t i = 0; i < review->image_count; i++) {
        const struct closed_image *image = &review->images[i];
        struct value *item = value_object();

        value_set_string(item, "role", image_role_name(image->identity.role));
        value_set_string(item, "version", image->identity.version);
        value_set_string(item, "variant", image->identity.variant);
        value_set_hex(item, "digest", digest_view(&image->digest));
        value_set(item, "nts", nts_describe(&image->identity.nts));
        value_add(images, item);
    }
    value_set(object, "images", images);
    value_set(object, "firmware_applications", firmware_review_describe(&review->firmware));
    value_set_string(object, "closed_members",
                     review->signs_statement && !review->omits_file ? review->path : NULL);
}
