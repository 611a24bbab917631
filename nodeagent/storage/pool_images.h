/* Steps on the images of a pool and on their objects, within a session. They return 0 or an errno,
 * for pool_outcome(). */
#ifndef TCCP_NODEAGENT_POOL_IMAGES_H
#define TCCP_NODEAGENT_POOL_IMAGES_H

#include "nodeagent/pool/ceph_pool.h"

#include <time.h>

/* The objects that belong to an image. */
#define POOL_LABEL_SUFFIX ".label"
#define POOL_KEYS_SUFFIX ".keys"
#define POOL_KEPT_SUFFIX ".kept"     /* an empty object, whose time says since when */
#define POOL_IMPORT_SUFFIX ".import" /* see pool_import.h */

/* `kind` is POOL_REQUEST_OPEN or POOL_REQUEST_INSPECT, and `snapshot` is 0 for the image itself. */
int pool_image_open(struct pool_session *session, enum pool_request_kind kind,
                    const struct pool_image *image, uint64_t snapshot);
/* Locks the open image. EBUSY: a client that is alive has the lock. */
int pool_image_lock(struct pool_session *session);

struct pool_snapshots {
    unsigned count;
    uint64_t numbers[POOL_SNAPSHOT_COUNT_MAX]; /* the newest first */
};
/* Of the open image. */
int pool_image_snapshots(struct pool_session *session, struct pool_snapshots *ret_snapshots);

struct pool_object {
    struct bytes content; /* The caller frees it. It is empty if it is larger than the limit. */
    time_t changed_s;
};
int pool_object_get(struct pool_session *session, const struct pool_image *image,
                    const char *suffix, size_t size_max, struct pool_object *ret_object);
int pool_object_put(struct pool_session *session, const struct pool_image *image,
                    const char *suffix, struct view content);

/* This object is empty, and its time says when a node last looked for space. */
#define POOL_PROBE_NAME "tccp-space"

bool pool_error_is_full(int error);
/* Writes one byte and takes it back. Unlike Ceph's statistics, that also finds an exhausted quota.
 */
int pool_space_probe(struct pool_session *session);
/* Sets the object's time. Once the object exists, this works in a full pool too. */
int pool_space_stamp(struct pool_session *session);

/* Removes it with its snapshots and objects. It need not exist. */
int pool_image_erase(struct pool_session *session, const struct pool_image *image);
/* Renames it into that area, under the first free number. With a snapshot, it stays, and a copy of
 * that snapshot goes there. */
int pool_image_keep(struct pool_session *session, const struct pool_image *image,
                    enum copy_area area, uint64_t snapshot);

struct pool_image_list {
    struct pool_image *images; /* in the order of their disks' ids */
    size_t count;
};
/* The list has to be freed in any case. */
int pool_image_list_read(struct pool_session *session, struct pool_image_list *list);
void pool_image_list_free(struct pool_image_list *list);
DEFINE_OWN_VALUE(pool_image_list, pool_image_list_free)

#endif
