/*
 * Disks in a Ceph pool. Each is one RBD image that is named by its id, and its snapshots are RBD
 * snapshots that are named by their numbers. Its label and its keys are the objects `IMAGE.label`
 * and `IMAGE.keys`. These functions block, and mean what those of disk_storage.h do.
 *
 * Invariants:
 * - The agent never fences a client that is alive. A command may have been overtaken by a start of
 *   the VM elsewhere, and only the disk engine can tell that from the files.
 * - A disk is kept by renaming its image, which never replaces another. Its objects are copied
 *   before that and deleted after it, so an interruption loses none.
 */
#ifndef TCCP_NODEAGENT_POOL_DISKS_H
#define TCCP_NODEAGENT_POOL_DISKS_H

#include "nodeagent/pool/ceph_pool.h"
#include "nodeagent/storage/disk_survey.h"
#include "nodeagent/storage/kept_directory.h"

#define POOL_LABEL_SUFFIX ".label"
#define POOL_KEYS_SUFFIX ".keys"
#define POOL_KEPT_SUFFIX ".kept"     /* an empty object, whose time says since when */
#define POOL_IMPORT_SUFFIX ".import" /* see pool_import.h */

WARN_UNUSED enum status pool_disk_open(const struct disk_place *place, enum disk_opening opening,
                                       int ret_files[STORE_FILE_COUNT],
                                       struct refusal *ret_refusal);
WARN_UNUSED enum status pool_disk_open_snapshot(const struct disk_place *place, uint64_t number,
                                                int ret_files[STORE_FILE_COUNT],
                                                struct refusal *ret_refusal);
/* STATUS_BUSY: another client has the disk. */
WARN_UNUSED enum status pool_disk_snapshot(const struct disk_place *place, uint64_t number,
                                           struct refusal *ret_refusal);
WARN_UNUSED enum status pool_disk_restore(const struct disk_place *place, uint64_t number,
                                          struct disk_copying *copying,
                                          struct refusal *ret_refusal);
WARN_UNUSED enum status pool_disk_survey(const struct disk_place *place,
                                         struct stored_survey *ret_survey,
                                         struct refusal *ret_refusal);
WARN_UNUSED enum status pool_disk_tidy(const struct disk_place *place, uint64_t bound,
                                       const struct disk_order *kept, struct refusal *ret_refusal);
WARN_UNUSED enum status pool_disk_erase(const struct disk_place *place,
                                        struct refusal *ret_refusal);
WARN_UNUSED enum status pool_disk_keep(const struct disk_place *place, enum kept_reason reason,
                                       struct refusal *ret_refusal);
WARN_UNUSED enum status pool_disk_keep_snapshot(const struct disk_place *place, uint64_t number,
                                                struct refusal *ret_refusal);
/* Replaces one of the disk's objects. STATUS_NOT_FOUND: the disk has no image. STATUS_IO. */
WARN_UNUSED enum status pool_disk_put(const struct disk_place *place, const char *suffix,
                                      struct view content);

#endif
