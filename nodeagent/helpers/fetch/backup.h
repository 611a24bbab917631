/* The modes of tccp-fetch for incremental backups (lib/protocol/disk/backup_layout.h), with the
 * descriptors of fetch_call.h. Blocks. */
#ifndef TCCP_NODEAGENT_FETCH_BACKUP_H
#define TCCP_NODEAGENT_FETCH_BACKUP_H

#include "nodeagent/helpers/fetch/download.h"

enum backup_mode {
    BACKUP_MODE_NONE,
    BACKUP_MODE_CHANGES, /* `number` is the last write that the earlier backups hold. */
    BACKUP_MODE_PARTS,
    BACKUP_MODE_PUT,
    BACKUP_MODE_GET, /* It writes the file itself, of at most `number` bytes. */
    BACKUP_MODE_CHECK,
    BACKUP_MODE_HAS, /* `number` is the size, or 0 for any. */
    BACKUP_MODE_REMOVE,
};

/* Works on order->name, and writes a struct fetch_backup to order->fd. ret_why: as of
 * download_run(). */
enum fetch_exit backup_run(const struct download_order *order, enum backup_mode mode,
                           uint64_t number, char ret_why[DOWNLOAD_WHY_SIZE]);

#endif
