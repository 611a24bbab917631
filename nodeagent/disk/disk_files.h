/*
 * A store's files, by descriptors, and past the page cache where the file system allows it: the
 * cache forgets pages whose writing failed, and on a shared folder it would write those of a fenced
 * store when another node has the disk.
 */
#ifndef TCCP_NODEAGENT_DISK_FILES_H
#define TCCP_NODEAGENT_DISK_FILES_H

#include "lib/disk/store.h"

struct disk_files {
    int fds[STORE_FILE_COUNT];
    bool is_direct; /* all of them have O_DIRECT */
    /* Of the last call that failed; 0 once somebody has told of it. */
    int error;
    enum store_file failed_file;
};

/* Takes the descriptors, and neither reads nor writes. The result refers to `files`. */
struct store_files disk_files_take(struct disk_files *files, const int fds[STORE_FILE_COUNT]);
void disk_files_close(struct disk_files *files);

#endif
