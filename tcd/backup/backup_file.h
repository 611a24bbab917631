/*
 * Writing a backup with the seed's keys, and opening one with them. All calls block. What is sealed
 * is the registry's snapshot, and from command level 8 on also the end of the audit log:
 *
 *     snapshot | tail (tcd/audit/audit_tail.h) | u32 size of the tail | "tccp-audit-tail1"
 */
#ifndef TCCP_TCD_BACKUP_FILE_H
#define TCCP_TCD_BACKUP_FILE_H

#include "lib/perimeter/cluster_backup.h"
#include "tcd/audit/audit_tail.h"
#include "tcd/keys/authority.h"
#include "tcd/state/state_stream.h"

struct backup_input {
    const struct authority *authority;
    const struct bundle *bundle;
    struct backup_content content; /* Without the salt, the state's digest and the shares. */
    struct state_stream state;
    struct audit_store *audit; /* At the same revision, or NULL for a backup without a tail. */
};

/* With STATUS_IO, errno is set. */
WARN_UNUSED enum status backup_file_write(const struct backup_input *source, int file,
                                          struct digest *ret_id);

/* Returns the registry's snapshot. */
WARN_UNUSED enum status backup_file_open(const struct cluster_backup *backup,
                                         const struct authority *authority,
                                         struct bytes *ret_state);
/* Also returns the tail, which may be empty. */
WARN_UNUSED enum status backup_file_open_with_tail(const struct cluster_backup *backup,
                                                   const struct authority *authority,
                                                   struct bytes *ret_state, struct bytes *ret_tail);

#endif
