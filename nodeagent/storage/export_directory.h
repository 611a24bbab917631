/*
 * Copies of snapshots in a node's export directory (lib/protocol/disk/disk_export.h), whose path is
 * `exports`. These functions block.
 *
 * Invariants:
 * - A disk has at most one export there.
 * - An export that fails leaves nothing behind.
 */
#ifndef TCCP_NODEAGENT_EXPORT_DIRECTORY_H
#define TCCP_NODEAGENT_EXPORT_DIRECTORY_H

#include "nodeagent/storage/storage.h"

/* A finished export of this snapshot stays as it is. The results are those of storage.h. */
WARN_UNUSED enum status export_directory_add(const char *exports, const struct disk_place *place,
                                             uint64_t number, struct disk_copying *copying,
                                             struct refusal *ret_refusal);
/* Removes the disk's export if its number is from `first` to `last`, and is not a snapshot of
 * `kept`, which may be NULL. */
WARN_UNUSED enum status export_directory_remove(const char *exports, const struct digest *disk,
                                                uint64_t first, uint64_t last,
                                                const struct disk_order *kept,
                                                struct refusal *ret_refusal);
/* Removes the exports that were last asked for before that time, as far as it can. */
void export_directory_sweep(const char *exports, time_t before_s);

#endif
