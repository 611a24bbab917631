/*
 * Exports of snapshots, to the node's export directory (docs/guide/backups.md) or to the image
 * store (docs/operate/image-store.md).
 *
 * Invariants:
 * - Either destination may be slow or hang, so each has threads of its own that nothing else waits
 *   for.
 * - A disk has at most one job at a time for each destination, so a removal never overtakes the
 *   copy that it is meant to undo.
 * - The login for the image store comes with each command, and is kept only as long as the job.
 * - A job that cannot start now is dropped. The coordinator repeats its command, and what is left
 *   in the export directory is removed after a day.
 */
#ifndef TCCP_NODEAGENT_DISK_EXPORTS_H
#define TCCP_NODEAGENT_DISK_EXPORTS_H

#include "lib/protocol/image/image_store.h"
#include "nodeagent/disk/disk_tasks.h"
#include "nodeagent/image/image_source.h"
#include "nodeagent/storage/storage_watch.h"

struct disk_exports;

/* What it points to outlives the exports. */
struct disk_exports_config {
    struct uv_loop_s *loop;
    const struct uplink *uplink;
    const char *directory;               /* NULL: this node has no export directory */
    const struct storage_watch *storage; /* may be NULL only without a directory */
    const struct download_settings *download;
};

WARN_UNUSED enum status disk_exports_open(const struct disk_exports_config *config,
                                          struct disk_exports **ret_exports);
/* Cancels all jobs and waits for them. NULL is fine. */
void disk_exports_close(struct disk_exports *exports);

/* Copies the task's snapshot to the export directory, or reports how far the copy has come. */
void disk_exports_copy(struct disk_exports *exports, const struct disk_task *task);
/* As export_directory_remove(). A copy under way whose export is to be removed is cancelled. */
void disk_exports_remove(struct disk_exports *exports, const struct digest *disk, uint64_t first,
                         uint64_t last, const struct disk_order *kept);
/* Uploads the task's snapshot to the image store, or with is_removal removes it from there. */
void disk_exports_use_store(struct disk_exports *exports, const struct disk_task *task,
                            const struct image_store *store, bool is_removal);

#endif
