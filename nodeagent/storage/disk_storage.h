/*
 * The operations on a persistent disk that do not depend on whether it lies in a directory
 * (disk_folder.h, kept_directory.h) or in a Ceph pool (pool_disks.h). They block, and their results
 * are those of the functions for directories.
 *
 * For a pool, "the files" are a passed link (nodeagent/pool/pool_link.h).
 */
#ifndef TCCP_NODEAGENT_DISK_STORAGE_H
#define TCCP_NODEAGENT_DISK_STORAGE_H

#include "nodeagent/storage/disk_survey.h"
#include "nodeagent/storage/kept_directory.h"

/* The disk's own files, for the disk engine. */
WARN_UNUSED enum status disk_storage_open(const struct disk_place *place, enum disk_opening opening,
                                          int ret_files[STORE_FILE_COUNT],
                                          struct refusal *ret_refusal);
/* Files that can only be read. The caller closes them in any case. */
WARN_UNUSED enum status disk_storage_open_snapshot(const struct disk_place *place, uint64_t number,
                                                   int ret_files[STORE_FILE_COUNT],
                                                   struct refusal *ret_refusal);

/* Also STATUS_BUSY: another node still has the disk, and the command is to be repeated. */
WARN_UNUSED enum status disk_storage_snapshot(const struct disk_place *place, uint64_t number,
                                              struct disk_copying *copying,
                                              struct refusal *ret_refusal);
WARN_UNUSED enum status disk_storage_restore(const struct disk_place *place, uint64_t number,
                                             struct disk_copying *copying,
                                             struct refusal *ret_refusal);
WARN_UNUSED enum status disk_storage_export(const struct disk_place *place, uint64_t number,
                                            const char *exports, struct disk_copying *copying,
                                            struct refusal *ret_refusal);

/* The rest is for disk_disposal.h alone. An error never makes a disk look emptier than it is. */
WARN_UNUSED enum status disk_storage_survey(const struct disk_place *place,
                                            struct stored_survey *ret_survey,
                                            struct refusal *ret_refusal);
WARN_UNUSED enum status disk_storage_tidy(const struct disk_place *place, uint64_t bound,
                                          const struct disk_order *kept,
                                          struct refusal *ret_refusal);
WARN_UNUSED enum status disk_storage_erase(const struct disk_place *place,
                                           struct refusal *ret_refusal);
WARN_UNUSED enum status disk_storage_keep(const struct disk_place *place, enum kept_reason reason,
                                          struct refusal *ret_refusal);
WARN_UNUSED enum status disk_storage_keep_snapshot(const struct disk_place *place, uint64_t number,
                                                   struct refusal *ret_refusal);

#endif
