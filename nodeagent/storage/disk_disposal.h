/*
 * Decides whether a disk's files may be destroyed (ADR 190). A recovered coordinator has forgotten
 * a part of the earlier eras, so its order alone does not prove that. These functions block.
 *
 * Invariants:
 * - Files are erased or replaced only with proof that they are obsolete. Without proof they are set
 *   aside, and if that fails, so does the operation.
 * - An incoming copy is never written over existing files.
 */
#ifndef TCCP_NODEAGENT_DISK_DISPOSAL_H
#define TCCP_NODEAGENT_DISK_DISPOSAL_H

#include "nodeagent/storage/storage.h"

/* Why the coordinator wants files to be removed. */
struct disposal_grounds {
    uint64_t era;        /* of this node's registration */
    uint64_t generation; /* of the command */
    bool is_deleted;     /* An owner has deleted the disk. Otherwise this may be a stale copy. */
    bool keeps_files;    /* The deleted disk is kept for some days. */
    bool keeps_newer;    /* A rollback may have forgotten that the disk has moved here. */
    /* The snapshots that were deleted or have failed. Older coordinators do not say. */
    bool lists_deleted_snapshots;
    uint64_t complete_from; /* Unless it is 0, none from this number on is missing in that list. */
    unsigned deleted_count;
    uint64_t deleted_snapshots[DISK_SNAPSHOT_COUNT_MAX];
};

/* Erases the disk's files, keeps them or sets them aside. `recorded` is what the coordinator knows
 * of the disk. STATUS_FULL, or the refusals of storage.h. */
WARN_UNUSED enum status disk_dispose(const struct disk_place *place,
                                     const struct disk_order *recorded,
                                     const struct disposal_grounds *grounds,
                                     struct refusal *ret_refusal);
/* The same for the snapshots below `bound` that are not recorded. */
WARN_UNUSED enum status disk_dispose_snapshots(const struct disk_place *place, uint64_t bound,
                                               const struct disk_order *recorded,
                                               const struct disposal_grounds *grounds,
                                               struct refusal *ret_refusal);
/* Sets aside whatever lies where a copy of the disk is about to arrive. */
WARN_UNUSED enum status disk_make_way(const struct disk_place *place, struct refusal *ret_refusal);
/* Refuses to replace a disk in the pool that has been used there, which a rollback may have
 * forgotten. Otherwise it says whether the pool has the disk at all. */
WARN_UNUSED enum status disk_check_import(const struct storage *pool,
                                          const struct disk_place *local,
                                          const struct disk_order *recorded, uint64_t era,
                                          bool *ret_is_in_pool, struct refusal *ret_refusal);

/* An incoming copy is installed before the coordinator hears of it, so one that is left over can
 * always be erased. */
WARN_UNUSED enum status disk_discard_incoming(const struct disk_place *place,
                                              struct refusal *ret_refusal);

/* Records that these files are one of the two copies of the move at this generation, so that the
 * coordinator of its era knows them. After a failure they are set aside instead of erased. */
void disk_mark_moving(const struct disk_place *place, uint64_t generation);

#endif
