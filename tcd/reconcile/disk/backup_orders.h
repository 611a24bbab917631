/*
 * Builds the orders for the steps of an incremental backup, and its manifest. It keeps no state.
 *
 * Invariants:
 * - The ticket's key opens the owner's destination and seals the manifest here. An order holds keys
 *   only as key_release_for_backup() has sealed them.
 * - A node gets the login for the destination only with an order for this VM.
 * - Without a destination of the owner's, the login is that of the customer whom the plan names.
 */
#ifndef TCCP_TCD_BACKUP_ORDERS_H
#define TCCP_TCD_BACKUP_ORDERS_H

#include "lib/protocol/disk/backup_lineage.h"
#include "tcd/reconcile/image/store_logins.h"
#include "tcd/reconcile/key/key_release.h"

/* What a node has reported of one disk; see VmBackupArchive. */
struct backup_archive {
    uint32_t part_count;
    uint64_t stored_size, next_since;
    struct digest digest;
    struct image_blob origin;
};

struct backup_step {
    const struct vm *vm;
    Tccp__VmBackupStep kind;
    uint64_t time_s;
    const struct backup_archive *archives; /* for the manifest, in the order of the disks */
    struct view sealed_keys;               /* for the upload; empty if the node gets none */
    bool is_authenticated;                 /* The last step then checks the whole chain. */
};

/* The path at the destination. It can hold a secret, which only administrators may see. */
struct object_path backup_place_directory(const struct backup_place *place);
/* The same for the VM's present place. */
struct object_path backup_orders_directory(const struct vm *vm);
/* The result holds a login, so the caller wipes it. A refusal's detail is for the VM's owners. */
WARN_UNUSED enum status backup_orders_build(const struct reconcile_context *context,
                                            const struct key_release *keys,
                                            const struct store_logins *logins,
                                            const struct backup_step *step, struct bytes *ret_order,
                                            struct refusal *ret_refusal);

#endif
