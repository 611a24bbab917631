/* The file KEY.inventory, and the holder's files from which it is filled. Failures are reported. */
#ifndef TCCP_CLI_INVENTORY_FILES_H
#define TCCP_CLI_INVENTORY_FILES_H

#include "cli/common/cli.h"
#include "cli/common/value.h"
#include "cli/inventory/allowance.h"

/* The inventory is empty if the key has none yet. */
enum exit_code inventory_load(const struct cli *cli, const char *key_path,
                              struct inventory *ret_inventory);
enum exit_code inventory_store(const struct cli *cli, const char *key_path,
                               const struct inventory *inventory);

/* Adds an image, CA certificates, a host's identity, a directory of evidence or an event log, and
 * shows what the holder should compare. */
enum exit_code inventory_file_add(const struct cli *cli, const char *path,
                                  struct inventory *inventory);
/* Adds only the Secure Boot keys of that evidence or event log. */
enum exit_code inventory_file_add_keys(const struct cli *cli, const char *path,
                                       struct inventory *inventory);
/* Keeps the reference set of each --with. */
enum exit_code inventory_sets_load(const struct cli *cli, struct inventory *inventory);

/* Shows the image's digest and build inputs, and warns of what weakens it. */
void inventory_image_show(const struct cli *cli, const char *name,
                          const struct closed_image *image);

struct value *inventory_entry_describe(const Tccp__InventoryEntry *entry);

#endif
