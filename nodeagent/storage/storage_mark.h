/*
 * The mark that tells a storage directory from the empty mount point beneath it (ADR 139).
 *
 * The mark is an empty subdirectory, and the agent reaches the storage only by its marked path,
 * `DIRECTORY/MARK/..`. The kernel cannot resolve that path without the mark, so nothing is created,
 * found missing or erased in an unmarked directory, whenever the mount comes or goes.
 *
 * The functions that touch the file system may block, and belong on a worker's thread.
 */
#ifndef TCCP_NODEAGENT_STORAGE_MARK_H
#define TCCP_NODEAGENT_STORAGE_MARK_H

#include "lib/base/refusal.h"
#include "lib/base/sha256.h"
#include "lib/protocol/disk/storage_role.h"

#include <limits.h>

struct storage_directory {
    const char *path; /* as configured; NULL: the node has no such directory */
    char marked_path[PATH_MAX];
};

/* path may be NULL. The mark of a shared directory includes storage_name. */
void storage_directory_init(struct storage_directory *directory, enum storage_role role,
                            const char *path, const char *storage_name);

/* Creates the mark durably, unless it exists. After STATUS_IO, errno says why. */
WARN_UNUSED enum status storage_mark(const char *marked_path);

/* A file that the coordinator knows to be on a storage. */
struct known_file {
    struct digest id;            /* of a persistent disk, or of a VM with a shared overlay */
    uint64_t overlay_generation; /* 0 for a persistent disk */
};

/*
 * Opens a directory by its marked path, or by its plain path if it needs no mark. An unmarked
 * directory that holds `known`, which may be NULL, is marked first. A refusal calls the directory
 * `what`. Refusals: STORAGE_UNAVAILABLE.
 */
WARN_UNUSED enum status storage_open(const char *path, const char *what,
                                     const struct known_file *known, int *ret_fd,
                                     struct refusal *ret_refusal);

#endif
