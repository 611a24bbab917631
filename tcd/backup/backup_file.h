/* Writing a backup with the seed's keys, and opening one with them. Both calls block. */
#ifndef TCCP_TCD_BACKUP_FILE_H
#define TCCP_TCD_BACKUP_FILE_H

#include "lib/perimeter/cluster_backup.h"
#include "tcd/keys/authority.h"
#include "tcd/state/state_stream.h"

struct backup_input {
    const struct authority *authority;
    const struct bundle *bundle;
    struct backup_content content; /* Without the salt, the state's digest and the shares. */
    struct state_stream state;
};

/* With STATUS_IO, errno is set. */
WARN_UNUSED enum status backup_file_write(const struct backup_input *source, int file,
                                          struct digest *ret_id);

/* Returns the registry's snapshot. */
WARN_UNUSED enum status backup_file_open(const struct cluster_backup *backup,
                                         const struct authority *authority,
                                         struct bytes *ret_state);

#endif
