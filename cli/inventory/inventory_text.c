#include "cli/inventory/inventory_text.h"

#include "lib/attest/event_description.h"
#include "lib/base/protobuf.h"
#include "lib/base/text.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

enum { SHORT_VALUE_SIZE = 8 };

static const struct {
    const char *name, *text;
} kinds[] = {
    [INVENTORY_KIND(IMAGE)] = {"image", "image"},
    [INVENTORY_KIND(DEVIATION)] = {"deviation", "build deviation"},
    [INVENTORY_KIND(TPM)] = {"tpm", "TPM"},
    [INVENTORY_KIND(CA)] = {"ca", "TPM manufacturer's CA"},
    [INVENTORY_KIND(FIRMWARE)] = {"firmware", "firmware (PCR 0)"},
    [INVENTORY_KIND(DRIVERS)] = {"drivers", "set of drivers and option ROMs (PCR 2)"},
    [INVENTORY_KIND(APPLICATION)] = {"application", "firmware application"},
    [INVENTORY_KIND(SECURE_BOOT_STATE)] = {"secure-boot-state", "Secure Boot state (PCR 7)"},
    [INVENTORY_KIND(SECURE_BOOT_KEY)] = {"secure-boot-key", "Secure Boot key"},
};

const char *inventory_kind_name(Tccp__InventoryKind kind)
{
    return kinds[kind].name;
}

const char *inventory_kind_text(Tccp__InventoryKind kind)
{
    return kinds[kind].text;
}

struct inventory_text inventory_value_text(Tccp__InventoryKind kind, struct view value,
                                           bool is_whole)
{
    struct inventory_text result;

    ASSERT(HEX_SIZE(value.size) <= sizeof result.text);
    if (kind == INVENTORY_KIND(DEVIATION)) {
        (void)snprintf(result.text, sizeof result.text, "%.*s", (int)value.size,
                       (const char *)value.data);
        return result;
    }
    if (!is_whole) {
        value.size = MIN(value.size, SHORT_VALUE_SIZE);
    }
    hex_encode(value, result.text);
    return result;
}

enum status inventory_tpm_parse(struct view text, struct tpm_name *ret_ek)
{
    char hex[HEX_SIZE(TPM_NAME_SIZE_MAX)] = "";
    uint8_t name[TPM_NAME_SIZE_MAX];

    if (text.size == 0 || text.size >= sizeof hex) {
        return STATUS_MALFORMED;
    }
    memcpy(hex, text.data, text.size);
    TRY(hex_decode(hex, name, text.size / 2));
    return tpm_name_of_view((struct view){name, text.size / 2}, ret_ek);
}

struct inventory_text inventory_entry_text(const Tccp__InventoryEntry *entry)
{
    const struct inventory_text value =
        inventory_value_text(entry->kind, protobuf_view(entry->value), false);
    struct inventory_text result;

    if (entry->kind == INVENTORY_KIND(IMAGE)) {
        const struct image_identity identity = inventory_image(entry).identity;

        (void)snprintf(result.text, sizeof result.text, "%s image %s (%.16s)",
                       image_role_name(identity.role), identity.version, value.text);
    } else {
        (void)snprintf(result.text, sizeof result.text, "%s %.128s", kinds[entry->kind].text,
                       value.text);
    }
    return result;
}

/* --- changes --- */

/* `roles` are those for which the entry changes, and `manifest` is one that has them. */
static void change_write(const Tccp__InventoryEntry *entry, unsigned roles,
                         const struct manifest *manifest, struct writer *screen)
{
    static const char *const whom[] = {[1U << IMAGE_NODE] = "nodes",
                                       [1U << IMAGE_MEMBER] = "members",
                                       [1U << IMAGE_NODE | 1U << IMAGE_MEMBER] = "all hosts"};
    const struct view value = protobuf_view(entry->value);

    writer_format(screen, "  ");
    if (entry->kind == INVENTORY_KIND(TPM) && manifest) {
        const struct manifest_member *member = manifest_member_by_ek(manifest, value);
        const struct manifest_node *node = manifest_node_by_ek(manifest, value);

        if (member) {
            writer_format(screen, "member %s, with the ", member->name);
        } else if (node) {
            writer_format(screen, "node %s, with the ", node->name);
        }
    }
    writer_format(screen, "%s", inventory_entry_text(entry).text);
    if (entry->kind != INVENTORY_KIND(IMAGE) && entry->kind != INVENTORY_KIND(TPM) &&
        entry->kind != INVENTORY_KIND(CA)) {
        writer_format(screen, " for %s", whom[roles]);
    }
    if (entry->kind != INVENTORY_KIND(IMAGE)) {
        writer_format(screen, ", from %s", entry->source);
    }
    writer_format(screen, "\n");
}

/* Returns the number of entries that it has listed. */
static size_t changes_write(const struct inventory *inventory, const struct manifest *manifest,
                            const uint8_t *roles, bool are_new, struct writer *screen)
{
    size_t count = 0;

    for (size_t i = 0; i < inventory->message->n_entries; i++) {
        const Tccp__InventoryEntry *entry = inventory->message->entries[i];
        const unsigned changed = are_new ? roles[i] & ~entry->roles : entry->roles & ~roles[i];

        if (changed == 0) {
            continue;
        }
        if (count++ == 0) {
            writer_format(screen, "%s\n", are_new ? "Newly allowed:" : "Withdrawn:");
        }
        change_write(entry, changed, are_new ? manifest : inventory->manifest, screen);
    }
    return count;
}

static void versions_write(const struct inventory *inventory, const uint8_t *roles,
                           enum image_role role, struct writer *screen)
{
    size_t count = 0;

    writer_format(screen, "Allowed %s images:", image_role_name(role));
    for (size_t i = 0; i < inventory->message->n_entries; i++) {
        const Tccp__InventoryEntry *entry = inventory->message->entries[i];

        if (entry->kind == INVENTORY_KIND(IMAGE) && roles[i] >> role & 1) {
            const struct closed_image image = inventory_image(entry);

            writer_format(screen, "%s %s", count++ > 0 ? "," : "", image.identity.version);
        }
    }
    writer_format(screen, "%s\n", count > 0 ? "" : " none");
}

void inventory_changes_write(const struct inventory *inventory, const struct manifest *manifest,
                             const uint8_t *roles, struct writer *screen)
{
    size_t count;

    if (inventory->manifest) {
        writer_format(screen, "Compared with version %" PRIu64 ", which you reviewed last:\n",
                      inventory->manifest->version);
    } else {
        writer_format(screen, "This is the first closed manifest that you review.\n");
    }
    count = changes_write(inventory, manifest, roles, true, screen);
    count += changes_write(inventory, manifest, roles, false, screen);
    if (count == 0) {
        writer_format(screen, "No image, firmware or TPM is new or withdrawn.\n");
    }
    versions_write(inventory, roles, IMAGE_MEMBER, screen);
    versions_write(inventory, roles, IMAGE_NODE, screen);
}

/* --- a boot --- */

/* The log's types and paths are only claims, so every event of PCR 2 but a separator is listed. */
void inventory_boot_write(struct view log, struct writer *screen)
{
    struct pcr_bank replayed;
    struct event_log events;
    struct event event;
    size_t count = 0;

    if (event_log_replay(log, &replayed, NULL) != STATUS_OK ||
        event_log_open(log, &events, NULL) != STATUS_OK) {
        return;
    }
    writer_format(screen, "Firmware (PCR 0)     %s\n", hex_digest(&replayed.values[0]).text);
    writer_format(screen, "Drivers (PCR 2)      %s\n", hex_digest(&replayed.values[2]).text);
    while (event_log_next(&events, &event, NULL) == STATUS_OK) {
        if (event.pcr == 2 && event.type != EVENT_NO_ACTION &&
            !boot_digest_is_separator(&event.digest)) {
            const struct event_description file = event_claimed_file(&event);

            count++;
            writer_format(screen, "  driver or ROM      %s%s%s\n", hex_digest(&event.digest).text,
                          *file.text ? "\n    which the log calls " : "", file.text);
        }
    }
    if (count == 0) {
        writer_format(screen, "  no driver or option ROM\n");
    }
    writer_format(screen, "Secure Boot (PCR 7)  %s\n",
                  hex_digest(&replayed.values[PCR_SECURE_BOOT]).text);
}
