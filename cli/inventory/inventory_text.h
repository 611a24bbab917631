/* An inventory's entries in plain words, and what a manifest changes about them. Pure. */
#ifndef TCCP_CLI_INVENTORY_TEXT_H
#define TCCP_CLI_INVENTORY_TEXT_H

#include "cli/inventory/inventory.h"

struct inventory_text {
    char text[320];
};

/* The name is for JSON, and the text for people. */
const char *inventory_kind_name(Tccp__InventoryKind kind);
const char *inventory_kind_text(Tccp__InventoryKind kind);

struct inventory_text inventory_value_text(Tccp__InventoryKind kind, struct view value,
                                           bool is_whole);
/* Reads the name of an EK in hexadecimal. */
WARN_UNUSED enum status inventory_tpm_parse(struct view text, struct tpm_name *ret_ek);
/* For example "node image 2 (1f0c53a2b7e94d06)". */
struct inventory_text inventory_entry_text(const Tccp__InventoryEntry *entry);

/* Writes what changes if the key signs this manifest, and which images it then allows. `roles` is
 * that of the manifest's struct allowance. */
void inventory_changes_write(const struct inventory *inventory, const struct manifest *manifest,
                             const uint8_t *roles, struct writer *screen);

/* Writes the firmware, the drivers and the state of Secure Boot that this log shows, so that
 * two people can compare their servers. */
void inventory_boot_write(struct view log, struct writer *screen);

#endif
