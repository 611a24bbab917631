/*
 * Makes this client the only one that can write to an image. Functions return 0 or a negative
 * errno.
 *
 * Invariants:
 * - Every earlier writer that did not unlock is on Ceph's blocklist before the lock is taken, and
 *   stays there for decades. With the default of an hour, a stopped process could wake up and
 *   overwrite its successor's data.
 * - The object `IMAGE.holder` names the last writer until it unlocks. librbd and operators can
 *   break a lock without fencing its owner, and that owner could then still write.
 * - rbd_lock_acquire() is called only for a free lock, because it takes a silent owner's lock away.
 *
 * This only prevents accidents. Grants and recorded states are what protect a disk from an
 * attacker.
 */
#ifndef TCCP_NODEAGENT_CEPH_LOCK_H
#define TCCP_NODEAGENT_CEPH_LOCK_H

#include "nodeagent/helpers/rbd/ceph_client.h"

/* -EBUSY: `mode` forbids fencing the client that has the lock. */
int ceph_lock_take(const struct ceph_client *client, rbd_image_t image, const char *name,
                   enum pool_lock mode);
int ceph_lock_release(const struct ceph_client *client, rbd_image_t image, const char *name);

#endif
