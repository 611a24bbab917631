/*
 * Requests about the copies of disks that nodes store (docs/internals/disk-protocol.md, "Copies").
 *
 * Invariants:
 * - Only an owner reads or discards a copy. The state names the owners of a disk that it knows,
 *   and the copy's file `keys` those of any other.
 * - Customers learn no node's name.
 * - Files that the state uses, or may go back to, are not discarded.
 */
#ifndef TCCP_TCD_ADMIN_DISK_COPIES_H
#define TCCP_TCD_ADMIN_DISK_COPIES_H

#include "tcd/admin/admin_call.h"

/* Counts the disks that a recovery has forgotten, as far as the caller may see them. */
uint32_t admin_disk_copies_count_forgotten(const struct admin_session *session);

#endif
