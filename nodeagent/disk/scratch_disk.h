/*
 * An ephemeral disk beside a VM's persistent ones. It holds what a rescue image writes.
 *
 * Invariants:
 * - Its key is random, and only tccp-disk keeps it. Nobody else can have its files, so it needs no
 *   grant to write.
 * - It is no part of the VM's disk set, so no report, snapshot or migration includes it.
 */
#ifndef TCCP_NODEAGENT_SCRATCH_DISK_H
#define TCCP_NODEAGENT_SCRATCH_DISK_H

#include "nodeagent/disk/disk_set.h"

/* Gives the files of an ephemeral store to the set's tccp-disk. files->overlay becomes QEMU's
 * socket to the disk, which is writable once on_answer gets STATUS_OK. The disk outlives
 * *ret_client. */
WARN_UNUSED enum status scratch_disk_open(struct disk_set *set, struct image_set *files,
                                          disk_on_answer on_answer, void *argument,
                                          struct disk_client **ret_client);
/* Whether this id of a store in tccp-disk is the scratch disk's. */
bool scratch_disk_has_id(const struct digest *id);

#endif
