/*
 * Exports, as the leader deals with them (docs/guide/backups.md): each question of an owner is
 * handed on to a node that reaches the snapshot's files, and answered with what that node said
 * last. None of it is in the state, and a new leader begins at the next question.
 */
#ifndef TCCP_TCD_VM_EXPORTS_H
#define TCCP_TCD_VM_EXPORTS_H

#include "tcd/reconcile/vm_orders.h"

/* Valid until the next message of a node is taken. */
struct export_progress {
    const char *folder;    /* "": the files are not whole there */
    uint64_t stored_size;  /* 0: nor is their archive in the image store */
    const char *waits_for; /* "": they are being copied */
    struct copy_progress copy;
    struct disk_state state; /* the snapshot's */
};

/* Of the snapshot with that number, of a disk that is attached. Refusals: NOT_FOUND; EXPORT, once
 * for each failure; IMAGE_STORE. through_store: the owner can download from the image store, which
 * is then used if the nodes have a login to it. */
WARN_UNUSED enum status vm_exports_ask(struct vm_orders *orders, const struct disk *disk,
                                       uint64_t number, bool through_store,
                                       struct export_progress *ret_progress,
                                       struct refusal *ret_refusal);
/* Has the copy removed, if its node can be told now. Otherwise it goes by its age. */
void vm_exports_release(struct vm_orders *orders, const struct disk *disk, uint64_t number,
                        bool through_store);
/* Has the node remove the disk's last export from the image store, if its snapshot is gone and no
 * client has released it. A node cleans its export directory by itself, but keeps no login. */
void vm_exports_collect(struct vm_orders *orders, const struct disk *disk, const struct node *node);

#endif
