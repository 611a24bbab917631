/* What copy_files.h, label_file.h and kept_disks.h do for all disks of a directory, for those of a
 * Ceph pool. These functions block. */
#ifndef TCCP_NODEAGENT_POOL_COPIES_H
#define TCCP_NODEAGENT_POOL_COPIES_H

#include "nodeagent/storage/copy_files.h"
#include "nodeagent/storage/kept_disks.h"
#include "nodeagent/storage/label_file.h"

WARN_UNUSED enum status pool_copies_list(struct ceph_pool *pool, const struct digest *after,
                                         struct copy_page *ret_page, struct refusal *ret_refusal);
WARN_UNUSED enum status pool_copies_read(struct ceph_pool *pool, const struct stored_copy *copy,
                                         unsigned file, uint64_t offset,
                                         struct copy_piece *ret_piece, struct refusal *ret_refusal);
WARN_UNUSED enum status pool_copies_discard(struct ceph_pool *pool, const struct stored_copy *copy,
                                            struct refusal *ret_refusal);

void pool_labels_read(struct ceph_pool *pool,
                      void (*found)(void *argument, struct stored_label *stored), void *argument);

/* Erases the deleted disks that have expired. None is erased early for space, because Ceph reports
 * freed space late, and others' pools may have taken it. */
struct kept_sweep pool_copies_sweep(struct ceph_pool *pool, time_t now_s);

#endif
