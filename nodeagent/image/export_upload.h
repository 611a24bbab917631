/* Has tccp-fetch upload a snapshot's files to the image store, and remove them from there
 * (docs/operate/image-store.md). Blocks: for a worker's thread. Refusals: IMAGE_SOURCE,
 * DISK_MISSING. */
#ifndef TCCP_NODEAGENT_EXPORT_UPLOAD_H
#define TCCP_NODEAGENT_EXPORT_UPLOAD_H

#include "lib/protocol/image/image_store.h"
#include "nodeagent/image/image_source.h"
#include "nodeagent/storage/storage.h"

struct export_target {
    const struct download_settings *settings;
    const struct image_store *store;
    struct disk_place place;
    uint64_t number;              /* of the snapshot */
    struct transfer_watch *watch; /* may be NULL */
};

/* On success copying->size is the size of the object. STATUS_CLOSED: cancelled. */
WARN_UNUSED enum status export_upload(const struct export_target *target,
                                      struct disk_copying *copying, struct refusal *ret_refusal);
/* Succeeds if there is no such object. */
WARN_UNUSED enum status export_upload_remove(const struct export_target *target,
                                             struct disk_copying *copying,
                                             struct refusal *ret_refusal);

#endif
