/*
 * Proposes DISK_LOCATED for disks whose newest files a recovery has lost sight of
 * (tcd/core/disk/disk_location.h).
 *
 * Invariants:
 * - A label waits until its disk is at rest, so it never disturbs a VM that is still running.
 * - A boot disk goes first, because its data disks follow it.
 * - Without a label, a disk follows only listings that were read after it got its present node.
 */
#ifndef TCCP_TCD_DISK_SEARCH_H
#define TCCP_TCD_DISK_SEARCH_H

#include "tcd/reconcile/inventory/disk_listings.h"

struct disk_search *disk_search_new(struct reconcile_context *context,
                                    struct disk_listings *listings);
/* Whether this label is worth verifying for disk_search_add_label(). */
bool disk_search_wants_label(const struct disk_search *search, const struct node *node,
                             const struct disk_label *label);
/* The caller has verified the label. */
void disk_search_add_label(struct disk_search *search, const struct node *node,
                           const struct disk_label *label);
/* Returns true if the disk has to be visited again. */
bool disk_search_reconcile(struct disk_search *search, const struct disk *disk);

#endif
