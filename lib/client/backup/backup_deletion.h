/*
 * Deletes the backups of a catalog, and what the coordinator records of them. Failures are
 * reported.
 *
 * Invariants:
 * - The backups of a VM that exists are deleted only by its present name or its id.
 * - A former administrator can claim any VM whose key they know as a predecessor of their own. Its
 *   directories are therefore deleted only if the coordinator or a known launcher vouches for that.
 */
#ifndef TCCP_CLIENT_BACKUP_DELETION_H
#define TCCP_CLIENT_BACKUP_DELETION_H

#include "lib/client/backup/backup_catalog.h"

/* The query needs a session. *ret_count: the backups that were deleted. */
enum exit_code backup_delete_all(struct backup_catalog *catalog, size_t *ret_count);

#endif
