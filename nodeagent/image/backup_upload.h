/*
 * Carries out one step of an incremental backup, by running tccp-fetch. Blocks: for a worker's
 * thread.
 *
 * Invariants:
 * - No key of the VM is involved. Everything that is uploaded is what the operator can read anyway.
 * - tccp-fetch gets no descriptor that can write to a snapshot.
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
    bool (*lasts)(void *argument);    /* Asked a few times a second; false ends the step. */
    void *argument;

    /* Another thread may read these two at any time. */
    struct transfer_watch watch;
    atomic_uint_least64_t uploaded_size;

    /* The results. */
    struct fetch_backup archives[DISK_SLOT_COUNT];
    bool is_outage;  /* The destination did not answer. */
    bool lacks_base; /* It no longer has a backup that this one would continue. */
};

/* STATUS_CLOSED: lasts() has ended it. A refusal's detail is for the VM's owners. */
WARN_UNUSED enum status backup_upload_run(struct backup_upload *upload,
                                          struct refusal *ret_refusal);

#endif
