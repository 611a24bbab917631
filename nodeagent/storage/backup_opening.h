/* Opens a backup's snapshot, which may be a thin one, for the helper that reads it. */
#ifndef TCCP_NODEAGENT_BACKUP_OPENING_H
#define TCCP_NODEAGENT_BACKUP_OPENING_H

#include "nodeagent/storage/storage.h"

/* The descriptors become the caller's, and are for disk_reader_for_backup(). */
WARN_UNUSED enum status disk_open_for_backup(const struct disk_place *place, uint64_t number,
                                             int ret_fds[DISK_BACKUP_FD_COUNT],
                                             struct refusal *ret_refusal);

#endif
