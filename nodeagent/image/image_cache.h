/*
 * The blobs that this node has fetched, in a folder of the agent's own, so that it fetches each
 * once (docs/operate/storage.md). For any number of threads; blocks.
 *
 * The bytes that run are the bytes that were hashed: a file is handed out only if this process has
 * hashed it, after the last write to it. What an earlier agent left is a download like any other.
 * Where the file system has fs-verity, a file is protected before it is hashed, so that a changed
 * block cannot be read. Elsewhere the cache has to trust that nobody changes the drive or an open
 * file.
 *
 * A blob is found by its digest together with its image's key. So nobody who lacks that key gets
 * it, learns that it is here, or has a hand in its download.
 */
#ifndef TCCP_NODEAGENT_IMAGE_CACHE_H
#define TCCP_NODEAGENT_IMAGE_CACHE_H

#include "nodeagent/image/image_source.h"

#include <stdatomic.h>

struct image_cache;

struct image_cache_config {
    const char *folder; /* made if it is missing */
    /* Bytes that are kept for later. A VM's disk outlasts its place here, until the VM ends. */
    uint64_t size_max;
    struct download_settings download; /* its texts outlive the cache */
    bool requires_verity;              /* No file is handed out without that protection. */
};

/* Returns STATUS_UNSUPPORTED if fs-verity is required and the directory lacks it. */
WARN_UNUSED enum status image_cache_open(const struct image_cache_config *config,
                                         struct image_cache **ret_cache);
/* When no call is under way. NULL is fine. */
void image_cache_close(struct image_cache *cache);

struct blob_request {
    const struct image_blob *blob;
    struct view image_key;
    const char *location;            /* a folder or a URL; not asked where the blob is here */
    const atomic_bool *is_cancelled; /* by another thread; may be NULL */
    struct transfer_watch *watch;    /* may be NULL */
};

/*
 * ret_fd can only read. Requests with one location share its download, and its failure; those with
 * another do not wait for it. Refused as by image_source_read(), with IMAGE_DIGEST, and with
 * NO_ROOM where the node's disk would become full. STATUS_CLOSED: cancelled.
 */
WARN_UNUSED enum status image_cache_get(struct image_cache *cache,
                                        const struct blob_request *request, int *ret_fd,
                                        struct refusal *ret_refusal);

/* Has every file hashed again before its next use, which replaces the damaged ones. */
void image_cache_note_read_error(struct image_cache *cache);

#endif
