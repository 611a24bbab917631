/* The operations of storage.h that concern all images of a Ceph pool. */
#ifndef TCCP_NODEAGENT_POOL_COPIES_H
#define TCCP_NODEAGENT_POOL_COPIES_H

#include "nodeagent/storage/storage.h"

WARN_UNUSED enum status pool_copies_list(const struct storage *storage, const struct digest *after,
                                         struct copy_page *ret_page, struct refusal *ret_refusal);
WARN_UNUSED enum status pool_copies_read(const struct storage *storage,
                                         const struct stored_copy *copy, unsigned rank,
                                         unsigned file, struct copy_piece *piece,
                                         struct refusal *ret_refusal);
WARN_UNUSED enum status pool_copies_discard(const struct storage *storage,
                                            const struct stored_copy *copy,
                                            struct refusal *ret_refusal);
void pool_copies_find_labels(const struct storage *storage, storage_on_label found, void *argument);
/* A disk is erased early only while the pool refuses writes, because Ceph reports freed space late,
 * and others' pools may have taken it. */
struct kept_sweep pool_copies_sweep(const struct storage *storage, time_t now_s, bool is_due);

#endif
