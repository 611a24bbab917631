/*
 * Labels of disks (docs/internals/disk-protocol.md, "Labels"). The agent stores those that the
 * coordinator sends, and adds those of earlier eras to its inventory after a recovery. One thread
 * does both in order, so a search sees every label that came before it.
 */
#ifndef TCCP_NODEAGENT_DISK_LABELS_H
#define TCCP_NODEAGENT_DISK_LABELS_H

#include "lib/protocol/disk/disk_keys.h"
#include "nodeagent/disk/disk_jobs.h"

struct disk_labels;

/* The labels are valid until it returns. */
typedef void (*disk_on_labels)(void *argument, ProtobufCBinaryData *labels, size_t count);

/* What it points to outlives the labels. */
struct disk_labels_config {
    struct uv_loop_s *loop;
    const struct uplink *uplink;
    const struct storage *storages[2]; /* Either may be NULL. */
    /* Runs when a search ends. If a search takes too long, it also runs before that, without
     * labels. */
    disk_on_labels on_labels;
    void *argument;
};

WARN_UNUSED enum status disk_labels_open(const struct disk_labels_config *config,
                                         struct disk_labels **ret_labels);
/* Blocks until all that was to be stored is written, or until that time has passed. */
void disk_labels_flush(struct disk_labels *labels, uint64_t patience_ms);
/* Waits for the thread, and drops the writes that have not begun. NULL is fine. */
void disk_labels_close(struct disk_labels *labels);

/* Stores a label beside the files of the task's disk. */
void disk_labels_store(struct disk_labels *labels, const struct disk_task *task, struct view label);
/* Likewise stores the keys of a disk. */
void disk_labels_store_keys(struct disk_labels *labels, const struct disk_place *place,
                            const struct disk_keys *keys);
/* Searches for the labels of eras before this one, unless a search is under way. If there are too
 * many, those of the disks in `in_use` come first. Frees that array. */
void disk_labels_search(struct disk_labels *labels, uint64_t era, struct digest *in_use,
                        size_t in_use_count);

#endif
