#include "cli/perimeter/predecessor_review.h"

#include "cli/common/documents.h"
#include "cli/inventory/inventory_text.h"
#include "cli/perimeter/ledger.h"
#include "cli/perimeter/perimeter_commands.h"

#include "lib/base/protobuf.h"

#include <inttypes.h>
#include <sys/param.h>

/* Leaves *ret_manifest alone if there is none, or if the current keys have not completed it. */
static enum exit_code complete_manifest_load(const struct inventory_review *review,
                                             struct manifest **ret_manifest)
{
    const struct manifest_expectation expectation = {.root = review->root,
                                                     .version = review->inventory.manifest->version,
                                                     .may_be_same = true,
                                                     .tolerate_expired = true,
                                                     .now_s = UINT64_MAX};
    const char *path = option_value(review->cli, "bundle") ?: option_value(review->cli, "previous");
    OWN(manifest_file) struct manifest_file file = {.manifest = NULL};

    if (!path) {
        return EXIT_DONE;
    }
    CLI_TRY(manifest_file_load(review->cli, path, &file));
    if (file.document && !file.manifest->development &&
        file.manifest->version < review->manifest->version) {
        (void)!manifest_check(file.document, &expectation, ret_manifest, NULL);
    }
    return EXIT_DONE;
}

/* The withdrawal is saved, so that the holder can restore the entry. The inventory is read again,
 * because the holder has not confirmed what the options have added to the one in memory. */
static enum exit_code return_refuse(const struct inventory_review *review,
                                    const Tccp__InventoryEntry *entry, uint64_t version)
{
    const struct allowance_objection objection = {
        .cause = OBJECTION_WITHDRAWN,
        .withdrawn = entry,
        .refusal = refusal_make(REFUSAL_NOT_CLOSED,
                                "it allows the %s, which is withdrawn from version %" PRIu64
                                " on, by other key holders",
                                inventory_entry_text(entry).text, version)};
    OWN(inventory) struct inventory stored = {0};
    size_t index;

    CLI_TRY(inventory_load(review->cli, review->key_path, &stored));
    index = inventory_index(&stored, entry->kind, protobuf_view(entry->value));
    if (index < stored.message->n_entries) {
        inventory_retire(stored.message->entries[index], version);
    }
    CLI_TRY(inventory_store(review->cli, review->key_path, &stored));
    return inventory_review_object(review, STATUS_REFUSED, &objection);
}

/* What the key's last manifest and the new one both allow must also be allowed in between. */
static enum exit_code returns_review(const struct inventory_review *review,
                                     const struct manifest *before, struct phrase *doubt)
{
    const Tccp__Inventory *message = review->inventory.message;
    struct allowance_request request = review->request;
    OWN(allowance) struct allowance allowance = {0};
    struct allowance_objection objection;
    enum status status;

    request.manifest = before;
    request.is_lenient = true;
    status = allowance_derive(&review->inventory, &request, &allowance, &objection);
    CLI_TRY(inventory_review_object(review, status, &objection));
    for (size_t i = 0; i < message->n_entries; i++) {
        const Tccp__InventoryEntry *entry = message->entries[i];

        if (entry->roles == 0 || review->allowance.roles[i] == 0 || allowance.roles[i] != 0) {
            continue;
        }
        if (allowance_excludes(&allowance, message, i)) {
            return return_refuse(review, entry, before->version);
        }
        /* Images come first in an inventory, and matter most. */
        if (!*doubt->text) {
            *doubt = phrase_of("version %" PRIu64 " has a policy that you cannot check, so it may "
                               "have withdrawn the %s, which this manifest allows",
                               before->version, inventory_entry_text(entry).text);
        }
    }
    return EXIT_DONE;
}

static struct phrase unseen_text(uint64_t first, uint64_t last)
{
    const struct phrase versions = first == last
                                       ? phrase_of("version %" PRIu64, last)
                                       : phrase_of("versions %" PRIu64 " to %" PRIu64, first, last);

    return phrase_of("you have not been shown %s with all signatures, so this manifest may allow "
                     "something that was withdrawn there",
                     versions.text);
}

static enum exit_code doubt_report(const struct inventory_review *review, const char *doubt)
{
    const struct cli *cli = review->cli;

    if (ledger_has_strict_mode(review->ledger) && !option_is_set(cli, "allow-unseen")) {
        const struct refusal refusal = refusal_make(REFUSAL_NOT_STRICT, "%s", doubt);
        const char *first = ete_is_approving(cli)
                                ? ""
                                : "give the signed manifest in force as --previous; otherwise, ";

        return report_refusal_with(cli, review->action, &refusal,
                                   phrase_of("%sif the other key holders confirm that nothing "
                                             "withdrawn returns, add --allow-unseen",
                                             first)
                                       .text);
    }
    client_alert(&cli->client, "withdrawals-unseen", "%s; ask the other key holders", doubt);
    return EXIT_DONE;
}

/* The operator could hold back the later manifest, and undo this one's withdrawals with it. */
static enum exit_code order_refuse(const struct inventory_review *review, uint64_t latest)
{
    const struct refusal refusal =
        refusal_make(REFUSAL_OLD_VERSION,
                     "this is version %" PRIu64 ", but this key has reviewed version %" PRIu64,
                     review->manifest->version, latest);

    return report_refusal_with(
        review->cli, review->action, &refusal,
        ete_is_approving(review->cli)
            ? "ask the operator for the current approval; if this is the one, they remove "
              "state/pending to get the next version"
            : phrase_of("give the manifest a version above %" PRIu64, latest).text);
}

enum exit_code predecessor_review(const struct inventory_review *review)
{
    const struct manifest *last = review->inventory.manifest;
    const uint64_t version = review->manifest->version;
    OWN(manifest) struct manifest *before = NULL;
    struct phrase doubt = {""};
    const uint64_t latest =
        MAX(last ? last->version : 0, ledger_highest(review->ledger, LEDGER_MANIFEST));
    uint64_t first_unseen;

    if (review->request.is_signed) {
        return EXIT_DONE;
    }
    if (version < latest) {
        return order_refuse(review, latest);
    }
    if (!last || version == last->version) {
        return EXIT_DONE;
    }
    CLI_TRY(complete_manifest_load(review, &before));
    if (before && !digest_equal(&before->digest, &last->digest)) {
        CLI_TRY(returns_review(review, before, &doubt));
    }
    /* The key's own last version counts as unseen, because others may have completed a rival. Only
     * `ete sign` outside strict mode does not insist on that, since its --previous is optional. */
    first_unseen = before ? before->version + 1 : last->version;
    if (!before && !ete_is_approving(review->cli) && !ledger_has_strict_mode(review->ledger)) {
        first_unseen++;
    }
    if (first_unseen < version) {
        doubt = unseen_text(first_unseen, version - 1);
    }
    return *doubt.text ? doubt_report(review, doubt.text) : EXIT_DONE;
}
