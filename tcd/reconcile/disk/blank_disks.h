/*
 * A node creates the files of a disk for which the state remembers no write. After a recovery the
 * state may have forgotten the writes, or the whole VM.
 *
 * Invariant: such a disk is opened only where its files are, or after every node that may have
 * them has listed its disks without them. All functions refuse with DISK_MAY_EXIST.
 */
#ifndef TCCP_TCD_BLANK_DISKS_H
#define TCCP_TCD_BLANK_DISKS_H

#include "tcd/core/vm/placement.h"
#include "tcd/reconcile/inventory/disk_listings.h"

/* Before a disk is attached, or a snapshot of it is taken. */
WARN_UNUSED enum status blank_disks_check(struct disk_listings *listings,
                                          const struct registry *registry, const struct disk *disk,
                                          struct refusal *ret_refusal);
/* The same for all disks of a VM that is to start. */
WARN_UNUSED enum status blank_disks_check_vm(struct disk_listings *listings,
                                             const struct registry *registry, const struct vm *vm,
                                             struct refusal *ret_refusal);

enum launch_history {
    LAUNCH_IS_NEW,
    LAUNCH_IS_REPEATED,
    LAUNCH_IS_UNMARKED, /* Clients up to release 0.3 do not say whether they repeat a request. */
};
struct launch_attempt {
    enum launch_history history;
    uint64_t now_s;
    const struct node *preferred; /* It may be NULL. */
};
/* *ret_node is the node that has to get the VM because it reaches its boot disk, or NULL if the VM
 * has none yet. */
WARN_UNUSED enum status blank_disks_place_launch(struct disk_listings *listings,
                                                 const struct registry *registry,
                                                 const struct command *launch,
                                                 const struct launch_attempt *attempt,
                                                 const struct node **ret_node,
                                                 struct refusal *ret_refusal);

#endif
