#include "cli/perimeter/inventory_review.h"

#include "cli/common/output.h"
#include "cli/inventory/inventory_text.h"
#include "cli/perimeter/firmware_review.h"
#include "cli/perimeter/ledger.h"
#include "cli/perimeter/perimeter_commands.h"
#include "cli/perimeter/predecessor_review.h"

#include "lib/client/base/files.h"
#include "lib/predict/pe_image.h"

#include <inttypes.h>

#define INVENTORY_COMMAND "tccpctl ete inventory --key KEY"

void inventory_review_free(struct inventory_review *review)
{
    inventory_free(&review->inventory);
    closed_firmware_free(&review->firmware);
    allowance_free(&review->allowance);
}

/* The earliest epoch since which all have been closed, as far as this holder knows or vouches. */
static enum exit_code first_closed_epoch(const struct inventory_review *review, uint64_t *ret_epoch)
{
    uint64_t epoch = review->manifest->epoch;
    unsigned vouched = 0;

    CLI_TRY(option_count(review->cli, "closed-since", UINT32_MAX, &vouched));
    while (ledger_has(review->ledger, LEDGER_CLOSED, epoch - 1, NULL) ||
           (vouched != 0 && epoch > vouched &&
            !ledger_has(review->ledger, LEDGER_ENDORSEMENT, epoch - 1, NULL))) {
        epoch--;
    }
    *ret_epoch = epoch;
    return EXIT_DONE;
}

enum exit_code inventory_review_begin(struct inventory_review *review)
{
    const struct manifest *manifest = review->manifest;

    review->request.manifest = manifest;
    review->request.is_signed =
        review->is_in_force ||
        ledger_has(review->ledger, LEDGER_MANIFEST, manifest->version, &manifest->digest);
    CLI_TRY(first_closed_epoch(review, &review->request.first_closed_epoch));
    return inventory_load(review->cli, review->key_path, &review->inventory);
}

/* --- images --- */

static enum exit_code image_review(const struct inventory_review *review, const char *name,
                                   const struct closed_image *image)
{
    const struct succession_pin *pin = &image->identity.succession_pin;
    struct refusal refusal;

    if (root_check_pin(review->root, pin, "the image's", &refusal) != STATUS_OK) {
        return report_about(review->cli, "approve", name, STATUS_REFUSED, &refusal);
    }
    /* This is no refusal, because the running images must stay allowed during an update. */
    if (pin->number < review->root->succession) {
        client_alert(&review->cli->client, "succession-unpinned",
                     "%s does not pin succession %" PRIu64
                     ", so its hosts trust retired keys when they boot; build the next image with "
                     "--succession",
                     name, review->root->succession);
    }
    inventory_image_show(review->cli, name, image);
    return EXIT_DONE;
}

static enum exit_code image_read(struct inventory_review *review, const char *path)
{
    struct closed_image *image = review->images + review->image_count;
    struct refusal refusal = {.code = REFUSAL_NONE};
    OWN(bytes) struct bytes file = {0};
    enum status status;

    if (review->image_count == REVIEW_IMAGE_COUNT_MAX) {
        return report_usage(review->cli, "give at most %d images", REVIEW_IMAGE_COUNT_MAX);
    }
    CLI_TRY(file_load(&review->cli->client, path, PE_IMAGE_SIZE_MAX, &file));
    status = inventory_add_image(&review->inventory, bytes_view(&file), path, image, &refusal);
    if (status == STATUS_OK) {
        status = allowance_check_image(&review->request, &image->identity, &refusal);
    }
    if (status != STATUS_OK) {
        return report_about(review->cli, "approve", path, status, &refusal);
    }
    review->image_count++;
    return image_review(review, path, image);
}

enum exit_code inventory_review_read_options(struct inventory_review *review)
{
    const char *path;

    for (size_t i = 0; (path = option_value_at(review->cli, "image", i)); i++) {
        CLI_TRY(image_read(review, path));
    }
    CLI_TRY(firmware_review_load(review->cli, &review->firmware, &review->inventory));
    return inventory_sets_load(review->cli, &review->inventory);
}

static bool has_role(const struct closed_image *images, size_t count, enum image_role role)
{
    for (size_t i = 0; i < count; i++) {
        if (images[i].identity.role == role) {
            return true;
        }
    }
    return false;
}

bool inventory_review_was_given(const struct inventory_review *review, enum image_role role)
{
    return has_role(review->images, review->image_count, role);
}

/* --- the manifest --- */

/* No hint has the value to be added: copied from there, it would be the operator's word. */
static const char *unknown_hint(const struct inventory_review *review, Tccp__InventoryKind kind)
{
    const bool may_adopt =
        !review->inventory.manifest && ledger_has_kind(review->ledger, LEDGER_CLOSED);

    if (kind == INVENTORY_KIND(DEVIATION)) {
        return "build the image without the option that causes this (appliance/README.md); if the "
               "key holders have agreed on it, run `" INVENTORY_COMMAND " --deviation WORD`";
    }
    if (may_adopt && ete_is_approving(review->cli)) {
        return "this key has no inventory yet; repeat the command with --adopt to trust the TPMs "
               "and firmware of the manifest in force";
    }
    if (may_adopt) {
        return "this key has no inventory yet; to trust the TPMs and firmware of the manifest in "
               "force, run `" INVENTORY_COMMAND " --adopt MANIFEST IMAGE...`, with each of its "
               "reference sets as --with";
    }
    if (kind == INVENTORY_KIND(CA)) {
        return "get the certificate from the manufacturer yourself, and run `" INVENTORY_COMMAND
               " FILE`; add the hosts' directories from `tccpctl host evidence` too, if you have "
               "not yet";
    }
    if (kind == INVENTORY_KIND(TPM)) {
        return "if you know that this server is real and protected, read the EK from its console, "
               "and run `" INVENTORY_COMMAND " --tpm EK`";
    }
    return "this could be the operator's own code or key; if the servers' firmware or cards have "
           "changed, save the evidence of one that you trust with `tccpctl host evidence`, and run "
           "`" INVENTORY_COMMAND " DIRECTORY`";
}

static struct phrase objection_hint(const struct inventory_review *review,
                                    const struct allowance_objection *objection)
{
    const Tccp__InventoryEntry *entry = objection->withdrawn;
    const char *general =
        ete_is_approving(review->cli)
            ? "either your build differs from the operator's, or the manifest allows an image that "
              "the approval does not name; compare the versions, NTS servers and digests above "
              "with those of the operator's build"
            : "give your own build of each image that hosts may boot as --image; `tccpctl policy "
              "predict` writes their policies";

    switch (objection->cause) {
    case OBJECTION_NO_SET:
        return phrase_of("give the set as --with and, if it claims the host profile, your own "
                         "build of its image");
    case OBJECTION_UNKNOWN:
        return phrase_of("%s", unknown_hint(review, objection->kind));
    case OBJECTION_WITHDRAWN:
        return phrase_of(
            "have it removed from the manifest; only if the key holders agree that it is safe, run "
            "`" INVENTORY_COMMAND " --restore %s`",
            inventory_value_text(entry->kind, protobuf_view(entry->value), false).text);
    case OBJECTION_POLICY:
        break;
    }
    if (review->manifest->development) {
        return phrase_of("a closed epoch never has `development = yes`");
    }
    /* An approval brings the logs of its firmware, and has no --like. */
    if (ete_is_approving(review->cli) && !*objection->refusal.finding.seen) {
        return phrase_of("%s", general);
    }
    return phrase_of("%s", firmware_review_hint(&objection->refusal, general).text);
}

enum exit_code inventory_review_object(const struct inventory_review *review, enum status status,
                                       const struct allowance_objection *objection)
{
    if (status != STATUS_REFUSED) {
        return cli_check(review->cli, review->action, status);
    }
    return report_refusal_with(review->cli, review->action, &objection->refusal,
                               objection_hint(review, objection).text);
}

/* The holder has been asked to build these versions, and would take them for the allowed ones. */
static enum exit_code named_images_review(const struct inventory_review *review)
{
    const struct allowance *allowance = &review->allowance;

    for (size_t i = 0; i < review->image_count; i++) {
        const struct image_identity *identity = &review->images[i].identity;

        if (has_role(allowance->images, allowance->image_count, identity->role) &&
            !allowance_has_image(allowance, &review->images[i].digest)) {
            const struct refusal refusal = refusal_make(
                REFUSAL_NOT_CLOSED, "the approval names the %s image %s, which it does not allow",
                image_role_name(identity->role), identity->version);

            return report_refusal_with(review->cli, review->action, &refusal,
                                       "ask the operator for a new one from `tccpctl site apply`");
        }
    }
    return EXIT_DONE;
}

static bool was_shown(const struct inventory_review *review, const struct closed_image *image)
{
    for (size_t i = 0; i < review->image_count; i++) {
        if (digest_equal(&review->images[i].digest, &image->digest)) {
            return true;
        }
    }
    return false;
}

enum exit_code inventory_review_derive(struct inventory_review *review)
{
    struct allowance_objection objection;
    const enum status status =
        allowance_derive(&review->inventory, &review->request, &review->allowance, &objection);

    CLI_TRY(inventory_review_object(review, status, &objection));
    CLI_TRY(predecessor_review(review));
    for (size_t i = 0; i < review->allowance.image_count; i++) {
        const struct closed_image *image = &review->allowance.images[i];
        const size_t index =
            inventory_index(&review->inventory, INVENTORY_KIND(IMAGE), digest_view(&image->digest));

        if (!was_shown(review, image)) {
            CLI_TRY(image_review(review, review->inventory.message->entries[index]->source, image));
        }
    }
    return ete_is_approving(review->cli) && !review->is_in_force ? named_images_review(review)
                                                                 : EXIT_DONE;
}

enum exit_code inventory_review_show(const struct inventory_review *review)
{
    OWN(writer) struct writer screen = writer_new(INVENTORY_SIZE_MAX);
    const size_t ordinary_count = review->allowance.ordinary_node_count;
    OWN(bytes) struct bytes text = {0};

    if (!review->allowance.roles) {
        return EXIT_DONE;
    }
    writer_u8(&screen, '\n');
    inventory_changes_write(&review->inventory, review->manifest, review->allowance.roles, &screen);
    if (ordinary_count > 0) {
        writer_format(&screen, "Nodes that need not be closed, and then get no protected VM: %zu\n",
                      ordinary_count);
    }
    writer_u8(&screen, '\n');
    CLI_TRY(cli_check(review->cli, "show the changes", writer_take(&screen, &text)));
    note_lines(review->cli, bytes_view(&text));
    return EXIT_DONE;
}

enum exit_code inventory_review_commit(struct inventory_review *review)
{
    if (review->allowance.roles) {
        CLI_TRY(cli_check(
            review->cli, "save the inventory",
            inventory_record(&review->inventory, review->manifest, review->allowance.roles)));
    } else if (review->image_count == 0) {
        return EXIT_DONE;
    }
    return inventory_store(review->cli, review->key_path, &review->inventory);
}

/* --- answers --- */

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

void inventory_review_describe(const struct inventory_review *review, struct value *object)
{
    struct value *images = value_list(), *allowed = value_list(), *withdrawn = value_list();
    const Tccp__Inventory *message = review->inventory.message;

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
    for (size_t i = 0; review->allowance.roles && i < message->n_entries; i++) {
        if (review->allowance.roles[i] != 0) {
            value_add(allowed, inventory_entry_describe(message->entries[i]));
        } else if (message->entries[i]->withdrawn_in == review->manifest->version) {
            value_add(withdrawn, inventory_entry_describe(message->entries[i]));
        }
    }
    value_set(object, "images", images);
    value_set(object, "firmware_applications", firmware_review_describe(&review->firmware));
    value_set(object, "allowed", allowed);
    value_set(object, "withdrawn", withdrawn);
}
