/* Where a node puts a snapshot's files for the VM's owner (docs/guide/backups.md). PURE. */
#ifndef TCCP_PROTOCOL_DISK_EXPORT_H
#define TCCP_PROTOCOL_DISK_EXPORT_H

#include "lib/base/typed.h"

#include <string.h>

/* Behind the VM's id, the name of its folder in the node's folder of exports. So nothing that is
 * done to an export meets a disk, even where both lie in one folder. */
#define DISK_EXPORT_SUFFIX ".export"

/* How the names of the snapshots begin that exports take for themselves. */
#define EXPORT_SNAPSHOT_PREFIX "tccpctl-export-"

enum { DISK_EXPORT_PATH_LENGTH_MAX = 255 };

static inline bool disk_export_path_is_good(const char *path)
{
    return path[0] == '/' && strlen(path) <= DISK_EXPORT_PATH_LENGTH_MAX &&
           typed_is_valid(TYPED_ASCII, path, NULL);
}

#endif
