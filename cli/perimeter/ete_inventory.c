/* `ete inventory`: fills and shows what a key holder trusts (cli/inventory/inventory.h). Offline.
 */
#include "cli/common/output.h"
#include "cli/inventory/inventory_text.h"
#include "cli/perimeter/firmware_review.h"
#include "cli/perimeter/hardware_token.h"
#include "cli/perimeter/inventory_review.h"
#include "cli/perimeter/ledger.h"
#include "cli/perimeter/perimeter_commands.h"
#include "cli/perimeter/signing.h"

#include "lib/base/protobuf.h"
#include "lib/settings/user_key.h"

#include <inttypes.h>
#include <string.h>
#include <strings.h>

enum { ID_LENGTH_MIN = 8 };

/* --- additions --- */

static enum exit_code deviation_add(const struct cli *cli, const char *word,
                                    struct inventory *given)
{
    bool is_word = strchr(word, ':') && strlen(word) < IMAGE_DEVIATION_SIZE;

    for (const char *at = word; *at; at++) {
        is_word &= *at > ' ' && *at <= '~' && *at != ',';
    }
    if (!is_word) {
        return report_usage(cli, "--deviation takes one word as the image's review shows it, such "
                                 "as lock:SHA256");
    }
    (void)inventory_add(given, INVENTORY_KIND(DEVIATION), view_string(word), "--deviation");
    return EXIT_DONE;
}

static enum exit_code additions_read(const struct cli *cli, struct inventory *given)
{
    OWN(closed_firmware) struct closed_firmware firmware = {0};
    const char *text;
    struct tpm_name ek;

    for (size_t i = 0; (text = argument_at(cli, i)); i++) {
        CLI_TRY(inventory_file_add(cli, text, given));
    }
    for (size_t i = 0; (text = option_value_at(cli, "image", i)); i++) {
        CLI_TRY(inventory_file_add(cli, text, given));
    }
    for (size_t i = 0; (text = option_value_at(cli, "secure-boot-keys", i)); i++) {
        CLI_TRY(inventory_file_add_keys(cli, text, given));
    }
    for (size_t i = 0; (text = option_value_at(cli, "tpm", i)); i++) {
        if (inventory_tpm_parse(view_string(text), &ek) != STATUS_OK) {
            return report_usage(cli, "--tpm takes the whole name of an EK, which begins with 000b "
                                     "or 000c, as a host's console shows it");
        }
        (void)inventory_add(given, INVENTORY_KIND(TPM), tpm_name_view(&ek), "--tpm");
    }
    for (size_t i = 0; (text = option_value_at(cli, "deviation", i)); i++) {
        CLI_TRY(deviation_add(cli, text, given));
    }
    return firmware_review_load(cli, &firmware, given);
}

static void entry_show(const struct cli *cli, const char *verb, const Tccp__InventoryEntry *entry)
{
    note(cli, "%s %s, from %s:\n  %s", verb, inventory_kind_text(entry->kind), entry->source,
         inventory_value_text(entry->kind, protobuf_view(entry->value), true).text);
}

/* Returns the number of entries that are new. */
static size_t additions_show(const struct cli *cli, const struct inventory *inventory,
                             const struct inventory *given)
{
    size_t count = 0;

    for (size_t i = 0; i < given->message->n_entries; i++) {
        const Tccp__InventoryEntry *entry = given->message->entries[i];
        const struct view value = protobuf_view(entry->value);
        const size_t index = inventory_index(inventory, entry->kind, value);

        if (index == inventory->message->n_entries) {
            entry_show(cli, "New", entry);
            count++;
        } else if (inventory->message->entries[index]->withdrawn_in != 0) {
            client_alert(&cli->client, "entry-withdrawn",
                         "the %s stays withdrawn; if it is safe, give --restore %s",
                         inventory_entry_text(entry).text,
                         inventory_value_text(entry->kind, value, false).text);
        }
    }
    return count;
}

/* --- withdrawals --- */

static enum exit_code entry_find(const struct cli *cli, const struct inventory *inventory,
                                 const char *id, Tccp__InventoryEntry **ret_entry)
{
    size_t count = 0;

    for (size_t i = 0; i < inventory->message->n_entries; i++) {
        Tccp__InventoryEntry *entry = inventory->message->entries[i];
        const struct inventory_text own =
            inventory_value_text(entry->kind, protobuf_view(entry->value), true);

        if (strcmp(own.text, id) == 0 ||
            (strlen(id) >= ID_LENGTH_MIN && strncasecmp(own.text, id, strlen(id)) == 0)) {
            *ret_entry = entry;
            count++;
        }
    }
    if (count == 1) {
        return EXIT_DONE;
    }
    return report(cli, EXIT_NOT_FOUND,
                  "`tccpctl ete inventory --key KEY -o wide` lists the IDs; give at least eight "
                  "characters of one",
                  "%s entry of the inventory has the ID %s", count == 0 ? "no" : "more than one",
                  id);
}

static enum exit_code states_change(const struct cli *cli, const struct inventory *inventory,
                                    bool withdraws, size_t *change_count)
{
    const char *id;

    for (size_t i = 0; (id = option_value_at(cli, withdraws ? "withdraw" : "restore", i)); i++) {
        Tccp__InventoryEntry *entry = NULL;

        CLI_TRY(entry_find(cli, inventory, id, &entry));
        if (!entry || withdraws == (entry->withdrawn_in != 0)) {
            continue;
        }
        note(cli, "%s the %s.", withdraws ? "You withdraw" : "You let manifests allow again",
             inventory_entry_text(entry).text);
        if (withdraws) {
            inventory_withdraw(inventory, entry);
        } else {
            inventory_restore(entry);
        }
        (*change_count)++;
    }
    return EXIT_DONE;
}

/* --- adoption --- */

/* An older manifest would bring back what has been withdrawn since. */
static enum exit_code adoption_check(const struct inventory_review *review,
                                     const struct manifest_file *file)
{
    const struct manifest_expectation expectation = {
        .root = review->root, .may_be_same = true, .tolerate_expired = true, .now_s = now_s()};
    const uint64_t last_signed = ledger_highest(review->ledger, LEDGER_MANIFEST);
    const struct manifest *manifest = file->manifest;
    OWN(manifest) struct manifest *verified = NULL;
    struct refusal refusal = {.code = REFUSAL_NONE};

    if (review->inventory.manifest) {
        return report(review->cli, EXIT_FAILED,
                      "leave out --adopt, and add new servers with `tccpctl ete inventory`",
                      "a key adopts only its first manifest, and this one has reviewed version "
                      "%" PRIu64,
                      review->inventory.manifest->version);
    }
    if (manifest->version < last_signed) {
        refusal = refusal_make(REFUSAL_OLD_VERSION,
                               "it has version %" PRIu64 ", and this key has signed %" PRIu64,
                               manifest->version, last_signed);
        return report_refusal_with(review->cli, review->action, &refusal,
                                   "give that manifest to `tccpctl ete inventory --adopt`");
    }
    if (ledger_has(review->ledger, LEDGER_MANIFEST, manifest->version, &manifest->digest)) {
        return EXIT_DONE;
    }
    if (!file->document) {
        return report(review->cli, EXIT_UNTRUSTED, "give the signed manifest, or a bundle",
                      "cannot %s: it has no signatures, and this key has not signed it",
                      review->action);
    }
    return cli_check_either(review->cli, review->action,
                            manifest_check(file->document, &expectation, &verified, &refusal),
                            &refusal);
}

/* `given` may be NULL. */
static enum exit_code adopt(struct cli *cli, const char *key_path, const char *manifest_path,
                            const struct inventory *given)
{
    OWN(manifest_file) struct manifest_file file = {.manifest = NULL};
    OWN(root_files) struct root_files root = {.path = ""};
    OWN(inventory_review) struct inventory_review review = {0};
    OWN(bytes) struct bytes ledger = {0};
    struct allowance_objection objection;
    enum status status;

    CLI_TRY(root_files_load(cli, key_path, &root));
    CLI_TRY(ledger_load(cli, key_path, &ledger));
    CLI_TRY(manifest_file_load(cli, manifest_path, &file));
    review = (struct inventory_review){.cli = cli,
                                       .action = "adopt the manifest in force",
                                       .key_path = key_path,
                                       .root = &root.root,
                                       .ledger = bytes_view(&ledger),
                                       .manifest = file.manifest,
                                       .is_in_force = true};
    CLI_TRY(inventory_review_begin(&review));
    CLI_TRY(adoption_check(&review, &file));
    if (given) {
        inventory_merge(&review.inventory, given);
        CLI_TRY(inventory_sets_load(cli, &review.inventory));
    } else {
        CLI_TRY(inventory_review_read_options(&review));
    }
    status = allowance_adopt(&review.inventory, file.manifest, &objection);
    CLI_TRY(inventory_review_object(&review, status, &objection));
    CLI_TRY(inventory_review_derive(&review));
    CLI_TRY(inventory_review_show(&review));
    client_alert(&cli->client, "manifest-adopted",
                 "nothing has checked these TPMs, CAs and firmware; if the operator has slipped in "
                 "a driver or a software TPM, you would trust it from now on. To be sure, fill the "
                 "inventory from the servers instead");
    CLI_TRY(confirm(cli, "Trust all that version %" PRIu64 " allows", file.manifest->version));
    return inventory_review_commit(&review);
}

enum exit_code inventory_adopt(struct cli *cli, const char *manifest_path)
{
    char key_path[PATH_MAX];

    cli->client.quiet &= cli->assume_yes;
    CLI_TRY(signing_key_path(cli, key_path));
    return adopt(cli, key_path, manifest_path, NULL);
}

/* --- the command --- */

static enum exit_code inventory_change(const struct cli *cli, const char *key_path,
                                       const struct inventory *given)
{
    OWN(inventory) struct inventory inventory = {0};
    size_t change_count;

    CLI_TRY(inventory_load(cli, key_path, &inventory));
    change_count = additions_show(cli, &inventory, given);
    inventory_merge(&inventory, given);
    CLI_TRY(states_change(cli, &inventory, true, &change_count));
    CLI_TRY(states_change(cli, &inventory, false, &change_count));
    if (change_count > 0) {
        CLI_TRY(confirm(cli, "Make %s to your inventory",
                        change_count == 1 ? "this change" : "these changes"));
    } else if (given->message->n_entries == 0) {
        return EXIT_DONE;
    }
    return inventory_store(cli, key_path, &inventory);
}

static enum exit_code inventory_list(const struct cli *cli, const char *key_path)
{
    static const struct column columns[] = {
        {"ID", "short_id", 0}, {"KIND", "kind", 0},     {"IMAGE", "image", 0},
        {"STATE", "state", 0}, {"SOURCE", "source", 0}, {"WHOLE ID", "id", COLUMN_WIDE},
        {NULL, NULL, 0}};
    OWN(inventory) struct inventory inventory = {0};
    OWN(value) struct value *list = value_list();

    CLI_TRY(inventory_load(cli, key_path, &inventory));
    for (size_t i = 0; i < inventory.message->n_entries; i++) {
        value_add(list, inventory_entry_describe(inventory.message->entries[i]));
    }
    if (inventory.message->n_entries == 0) {
        note(cli, "The inventory is empty; `tccpctl help ete inventory` says how to fill it.");
    }
    return output_list(cli, list, columns);
}

enum exit_code ete_inventory(struct cli *cli)
{
    const char *manifest_path = option_value(cli, "adopt");
    OWN(inventory) struct inventory given = inventory_new();
    char key_path[PATH_MAX];

    cli->client.quiet &= cli->assume_yes;
    CLI_TRY(signing_key_path(cli, key_path));
    /* A wrong file must not get an inventory of its own. */
    if (!hardware_token_is_uri(option_value(cli, "key"))) {
        CLI_TRY(user_key_check(&cli->client, key_path));
    }
    if (manifest_path && (option_is_set(cli, "withdraw") || option_is_set(cli, "restore"))) {
        return report_usage(cli, "--adopt cannot be combined with --withdraw or --restore");
    }
    if (!manifest_path && option_is_set(cli, "with")) {
        return report_usage(cli, "--with needs --adopt; give new reference sets to `ete sign`");
    }
    CLI_TRY(additions_read(cli, &given));
    CLI_TRY(manifest_path ? adopt(cli, key_path, manifest_path, &given)
                          : inventory_change(cli, key_path, &given));
    return inventory_list(cli, key_path);
}
