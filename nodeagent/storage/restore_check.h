/* Finds out, before a VM is stopped or a disk is overwritten, whether a restore would fail. */
#ifndef TCCP_NODEAGENT_RESTORE_CHECK_H
#define TCCP_NODEAGENT_RESTORE_CHECK_H

#include "nodeagent/storage/storage.h"

/*
 * The snapshot has to open, and the storage needs space for it. One that `has_writes` also needs a
 * head. This has no key, so only the disk engine finds other damage. It blocks, and changes no
 * disk. Refusals: DISK_MISSING, STORAGE_UNAVAILABLE.
 */
WARN_UNUSED enum status restore_check(const struct disk_place *place, uint64_t number,
                                      bool has_writes, struct refusal *ret_refusal);

#endif
