/*
 * Everything that a VM is started from: its blobs, brought from where the customer says they lie
 * into the node's cache, and the overlay or the lasting disk that it writes to. Blocks:
 * image_jobs.h has it for the loop.
 */
#ifndef TCCP_NODEAGENT_IMAGE_FETCH_H
#define TCCP_NODEAGENT_IMAGE_FETCH_H

#include "nodeagent/image/image_cache.h"
#include "nodeagent/image/image_overlay.h"
#include "nodeagent/storage/storage.h"

/* Descriptors; -1: none. */
struct image_set {
    int kernel, initrd; /* sealed memory; only with a kernel */
    int disk;           /* only to be read */
    int overlay;
    int profile;                     /* only to be read; see image_order */
    struct disk_handle store;        /* for the disk engine, instead of an overlay */
    uint64_t image_size;             /* bytes of the boot image, as the guest sees it */
    struct disk_handle tpm_snapshot; /* only to be read; see image_order */
};
#define IMAGE_SET_NONE ((struct image_set){-1, -1, -1, -1, -1, {0}, 0, {0}})
void image_set_close(struct image_set *set);

struct image_order {
    /* NULL: only the files of a disk that lasts, whose id `vm` is. */
    const struct image_manifest *manifest;
    const struct image_blob *origin; /* and then what it began as, if anything */
    const char
        *location; /* "/folder", or a URL of file, http or https; blobs are named by digest */
    struct view image_key; /* see image_cache.h */
    struct image_cache *cache;
    const atomic_bool *is_cancelled; /* by another thread; may be NULL */
    const char *folder;              /* of the agent's own, for a private overlay */
    uint64_t disk_size;              /* as the guest sees it, by the launch's word; 0: not stated */
    struct digest vm;
    enum overlay_mode overlay_mode;
    const char *shared_folder; /* for the overlay; NULL with OVERLAY_PRIVATE, and with no other */
    uint64_t start_generation; /* in the name of a shared overlay */
    struct view overlay_key;   /* text; not for one that exists */
    bool has_ephemeral_store;  /* The disk engine gets new files without names in `folder`. */
    bool skips_kernel;         /* The VM boots another image. */
    const struct storage *disk_storage; /* NULL if the disk is ephemeral */
    enum disk_opening disk_opening;
    uint64_t move_generation; /* of the migration that will fill the new files; 0: none */
    uint64_t restore;         /* the snapshot whose files take the disk's place first; 0: none */
    struct disk_copying *restoring; /* of that */
    uint64_t tpm_snapshot;          /* the snapshot that holds the vTPM; 0: none */
    /* Not NULL: only the kernel profile with this digest is fetched, by location and image_key. */
    const struct digest *profile;
    struct transfer_watch *watch; /* may be NULL */
};

/*
 * STATUS_CLOSED: cancelled. Refusals say which blob: those of image_cache_get(), and MALFORMED;
 * image_overlay.h lists those of an overlay, and storage.h those of a persistent disk. On failure
 * nothing is left but an overlay that was there, OVERLAY_SHARED_NEW's forerunner excepted. A shared
 * overlay outlives the set: image_overlay_remove().
 */
WARN_UNUSED enum status image_fetch(const struct image_order *order, struct image_set *ret_set,
                                    struct refusal *ret_refusal);

#endif
