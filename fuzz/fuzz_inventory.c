/* Whatever parses as a key holder's inventory can be shown, and is saved with the same bytes. */
#include "cli/inventory/allowance.h"
#include "cli/inventory/inventory_text.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void manifest_review(const struct inventory *inventory)
{
    const struct allowance_request request = {.manifest = inventory->manifest};
    OWN(writer) struct writer screen = writer_new(INVENTORY_SIZE_MAX);
    OWN(allowance) struct allowance allowance = {0};
    struct allowance_objection objection;

    if (allowance_derive(inventory, &request, &allowance, &objection) == STATUS_OK) {
        ASSERT(allowance.image_count > 0);
        inventory_changes_write(inventory, inventory->manifest, allowance.roles, &screen);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct view input = {data, size};
    OWN(inventory) struct inventory inventory = {0};
    OWN(bytes) struct bytes packed = {0};
    enum status status;
    struct tpm_name ek;

    (void)!inventory_tpm_parse(input, &ek);
    if (inventory_parse(input, &inventory) != STATUS_OK) {
        return 0;
    }
    for (size_t i = 0; i < inventory.message->n_entries; i++) {
        const struct inventory_text text = inventory_entry_text(inventory.message->entries[i]);

        for (const char *at = text.text; *at; at++) {
            ASSERT(*at >= ' ' && *at <= '~');
        }
    }
    status = inventory_pack(&inventory, &packed);
    ASSERT(status == STATUS_OK && view_equal(bytes_view(&packed), input));
    if (inventory.manifest) {
        manifest_review(&inventory);
    }
    return 0;
}
