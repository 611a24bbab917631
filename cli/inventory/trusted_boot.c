#include "cli/inventory/trusted_boot.h"

#include <limits.h>
#include <stdio.h>

/* Some firmware starts PCR 0 from another value than zero, which a reference set does not show. */
static struct digest events_value(struct view log, unsigned pcr)
{
    struct digest value = {{0}};
    struct event_log events;
    struct event event;
    enum status status = event_log_open(log, &events, NULL);

    while (status == STATUS_OK && (status = event_log_next(&events, &event, NULL)) == STATUS_OK) {
        if (event.pcr == pcr && event.type != EVENT_NO_ACTION) {
            pcr_extend(&value, &event.digest);
        }
    }
    return value;
}

static void code_add(const struct trusted_boot *boot, const struct pcr_bank *replayed, unsigned pcr,
                     struct inventory *inventory)
{
    const struct pcr_bank *bank = boot->quoted.mask >> pcr & 1 ? &boot->quoted : replayed;
    const struct digest events = events_value(boot->log, pcr);
    Tccp__InventoryEntry *entry =
        inventory_add(inventory, pcr == 0 ? INVENTORY_KIND(FIRMWARE) : INVENTORY_KIND(DRIVERS),
                      digest_view(&bank->values[pcr]), boot->source);

    if (digest_equal(&bank->values[pcr], &replayed->values[pcr])) {
        inventory_set_events(entry, digest_view(&events));
    }
}

/* Without this check, a log could add applications or keys that the quoted boot did not have. */
static enum status replay(const struct trusted_boot *boot, unsigned pcr, struct pcr_bank *ret_bank,
                          struct refusal *ret_refusal)
{
    TRY(event_log_replay(boot->log, ret_bank, ret_refusal));
    if (pcr_bank_differences(&boot->quoted, ret_bank) >> pcr & 1) {
        return refuse(ret_refusal, REFUSAL_NOT_CLOSED,
                      "the event log does not lead to the TPM's value of PCR %u", pcr);
    }
    return STATUS_OK;
}

enum status trusted_boot_add_code(const struct trusted_boot *boot, struct inventory *inventory,
                                  struct refusal *ret_refusal)
{
    struct pcr_bank replayed;
    struct boot_path path;

    TRY(replay(boot, PCR_BOOT_PATH, &replayed, ret_refusal));
    TRY(inventory_keep_log(inventory, boot->log, ret_refusal));
    TRY(boot_path_read(boot->log, &path, ret_refusal));
    for (size_t i = 0; i < path.count; i++) {
        if (path.steps[i].kind == BOOT_STEP_APPLICATION) {
            (void)inventory_add(inventory, INVENTORY_KIND(APPLICATION),
                                digest_view(&path.steps[i].digest), boot->source);
        }
    }
    code_add(boot, &replayed, 0, inventory);
    code_add(boot, &replayed, 2, inventory);
    return STATUS_OK;
}

enum status trusted_boot_add_keys(const struct trusted_boot *boot, struct inventory *inventory,
                                  struct refusal *ret_refusal)
{
    static const char *const pin_names[SECURE_BOOT_PIN_COUNT] = {[SECURE_BOOT_PK] = "PK",
                                                                 [SECURE_BOOT_KEK] = "KEK",
                                                                 [SECURE_BOOT_DB] = "db",
                                                                 [SECURE_BOOT_AUTHORITY] = "signer",
                                                                 [SECURE_BOOT_OTHER] = "other"};
    OWN(secure_boot_policy) struct secure_boot_policy learned = {0};
    char source[PATH_MAX];
    struct pcr_bank replayed;

    TRY(replay(boot, PCR_SECURE_BOOT, &replayed, ret_refusal));
    TRY(secure_boot_learn(boot->log, &learned, ret_refusal));
    if (secure_boot_check(&learned, boot->log, NULL) != STATUS_OK) {
        return refuse(ret_refusal, REFUSAL_SECURE_BOOT, "the firmware is in debug mode");
    }
    for (unsigned pin = 0; pin < SECURE_BOOT_PIN_COUNT; pin++) {
        (void)snprintf(source, sizeof source, "%s (%s)", boot->source, pin_names[pin]);
        for (size_t i = 0; i < learned.pins[pin].count; i++) {
            (void)inventory_add(inventory, INVENTORY_KIND(SECURE_BOOT_KEY),
                                digest_view(&learned.pins[pin].digests[i]), source);
        }
    }
    (void)inventory_add(inventory, INVENTORY_KIND(SECURE_BOOT_STATE),
                        digest_view(&replayed.values[PCR_SECURE_BOOT]), boot->source);
    return STATUS_OK;
}
