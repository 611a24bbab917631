/*
 * The pool driver's `import` (storage.h).
 *
 * Invariants:
 * - The local files are only read.
 * - The object `IMAGE.import` exists from before the image is created until a VM first opens it. It
 *   holds the move's number once the copy is complete. An image without it may be somebody's only
 *   copy, and is set aside instead of replaced.
 * - The image reads exactly as the files do, holes included. A leftover from an earlier snapshot
 *   could otherwise continue the disk's log.
 */
#ifndef TCCP_NODEAGENT_POOL_IMPORT_H
#define TCCP_NODEAGENT_POOL_IMPORT_H

#include "nodeagent/storage/storage.h"

WARN_UNUSED enum status pool_import(const struct storage *storage, const struct disk_place *local,
                                    const struct disk_order *order, uint64_t move_number,
                                    struct disk_copying *copying, struct refusal *ret_refusal);

#endif
