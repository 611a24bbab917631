/*
 * A key holder's inventory: the images, firmware, TPMs and CAs that the holder trusts, and the last
 * manifest that the key has reviewed (proto/inventory.proto). Pure.
 *
 * Invariants:
 * - An entry comes from a file or an option that the holder has supplied, or from the one manifest
 *   that the holder has adopted. Reference sets and event logs are only kept, and never trusted.
 * - An entry is never deleted, so a withdrawal cannot be forgotten. Adding it again changes
 *   nothing; only inventory_restore() ends a withdrawal.
 */
#ifndef TCCP_CLI_INVENTORY_H
#define TCCP_CLI_INVENTORY_H

#include "cli/policy/closed_image.h"

#include "lib/perimeter/manifest.h"

#include "proto/inventory.pb-c.h"

enum { INVENTORY_SIZE_MAX = 256 << 20, INVENTORY_VALUE_SIZE_MAX = 128 };

#define INVENTORY_KIND(name) TCCP__INVENTORY_KIND__INVENTORY_KIND_##name

struct inventory {
    Tccp__Inventory *message;
    struct manifest *manifest; /* It is NULL until the key has reviewed a closed manifest. */
};
void inventory_free(struct inventory *inventory);
DEFINE_OWN_VALUE(inventory, inventory_free)

struct inventory inventory_new(void);
WARN_UNUSED enum status inventory_parse(struct view bytes, struct inventory *ret_inventory);
WARN_UNUSED enum status inventory_pack(const struct inventory *inventory, struct bytes *ret_bytes);

/* Returns the number of entries if there is no such entry. Adding an entry changes the indexes. */
size_t inventory_index(const struct inventory *inventory, Tccp__InventoryKind kind,
                       struct view value);
/* Returns the entry, which keeps its source if it was there already. */
Tccp__InventoryEntry *inventory_add(struct inventory *inventory, Tccp__InventoryKind kind,
                                    struct view value, const char *source);
void inventory_set_events(Tccp__InventoryEntry *entry, struct view events);
/* Adds every entry of `other`. */
void inventory_merge(struct inventory *inventory, const struct inventory *other);

/* Fails as closed_image_open() does. */
WARN_UNUSED enum status inventory_add_image(struct inventory *inventory, struct view file,
                                            const char *source, struct closed_image *ret_image,
                                            struct refusal *ret_refusal);
struct closed_image inventory_image(const Tccp__InventoryEntry *entry);

/* No later manifest may allow the entry. The present one can still be endorsed. */
void inventory_withdraw(const struct inventory *inventory, Tccp__InventoryEntry *entry);
void inventory_restore(Tccp__InventoryEntry *entry);
/* Records that this version of the manifest no longer allows the entry. */
void inventory_retire(Tccp__InventoryEntry *entry, uint64_t version);

void inventory_keep_set(struct inventory *inventory, struct view set);
/* Returns an empty view if the set is not kept. */
struct view inventory_set(const struct inventory *inventory, const struct digest *digest);
/* Keeps one log for each way to the boot loader. It refuses what closed_firmware_add() would. */
WARN_UNUSED enum status inventory_keep_log(struct inventory *inventory, struct view log,
                                           struct refusal *ret_refusal);

/* Makes this the last manifest, unless the key has reviewed a later one, and withdraws whatever it
 * no longer allows. `roles` has an element for each entry, as in a struct allowance. */
WARN_UNUSED enum status inventory_record(struct inventory *inventory,
                                         const struct manifest *manifest, const uint8_t *roles);

#endif
