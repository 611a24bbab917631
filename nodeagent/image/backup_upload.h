/*
 * Carries out one step of an incremental backup, by running tccp-disk and tccp-fetch. Blocks: for a
 * worker's thread.
 *
 * Invariants:
 * - tccp-fetch gets no key, and no descriptor that can write to a snapshot. Everything that is
 *   uploaded is what the operator can read anyway.
 * - With keys, the upload succeeds only if all of it was authenticated (disk_packer.h).
 * - The last step succeeds only if the destination has all that the order names. Only the
 *   destination's own answer shows that something is missing, and never a failed request.
 * - A file of the image is uploaded only if it has the digest that the order names.
 * - A step can be repeated, and then skips what the destination already has.
 */
#ifndef TCCP_NODEAGENT_BACKUP_UPLOAD_H
#define TCCP_NODEAGENT_BACKUP_UPLOAD_H

#include "lib/protocol/disk/backup_layout.h"
#include "nodeagent/image/fetch_call.h"
#include "nodeagent/image/image_source.h"
#include "nodeagent/storage/storage.h"

struct backup_upload {
    const struct download_settings *settings;
    const Tccp__VmBackupOrder *order; /* backup_order_is_valid() */
    const struct storage *storage;    /* of all the disks; NULL if the node lacks it */
    struct view keys;                 /* STORE_KEY_SIZE bytes for each disk, or empty */
    /* Those that the leader cannot open. They are uploaded like the order's blobs. */
    struct disk_origin origins[DISK_SLOT_COUNT];
    bool (*lasts)(void *argument); /* Asked a few times a second; false ends the step. */
    void *argument;
    struct disk_copying *copying;            /* These two are for a restore. */
    const atomic_uint_least64_t *ordered_ms; /* when its order last came */

    /* Another thread may read these two at any time. */
    struct transfer_watch watch;
    atomic_uint_least64_t uploaded_size;

    /* The results. */
    struct fetch_backup archives[DISK_SLOT_COUNT];
    uint64_t manifest_size;
    uint64_t damaged_s; /* a backup that this one would continue, and that has lost a file */
    bool is_outage;     /* The destination did not answer. */
};

/* STATUS_CLOSED: lasts() has ended it. A refusal's detail is for the VM's owners. */
WARN_UNUSED enum status backup_upload_run(struct backup_upload *upload,
                                          struct refusal *ret_refusal);
/* Describes one of its origins. The result points into the upload. */
Tccp__VmBackupBlob backup_upload_origin(const struct backup_upload *upload, size_t index);
/* Downloads a file of the VM's directory, of at most `size_max` bytes, into memory. */
WARN_UNUSED enum status backup_upload_get(struct backup_upload *upload, const char *name,
                                          size_t size_max, int *ret_fd,
                                          struct refusal *ret_refusal);

#endif
