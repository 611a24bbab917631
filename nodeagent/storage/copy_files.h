/*
 * Lists and reads the directories of disks, whether they are in use, deleted or set aside. These
 * functions block, and take the open directory of all disks.
 *
 * Invariants:
 * - A copy is read or discarded only while it has the id under which it was listed.
 * - Others may be able to write there, so no link is followed, and only regular files with fixed
 *   names are read.
 */
#ifndef TCCP_NODEAGENT_COPY_FILES_H
#define TCCP_NODEAGENT_COPY_FILES_H

#include "lib/protocol/disk/stored_copy.h"

struct copy_page {
    size_t count;
    bool has_more;
    struct stored_copy copies[STORED_COPY_PAGE_COUNT];
};

/* Lists the copies of the next disks whose ids are greater than `after`. STATUS_IO. */
WARN_UNUSED enum status copy_files_list(int all, const struct digest *after,
                                        struct copy_page *ret_page);

struct copy_piece {
    uint64_t offset;
    size_t size; /* 0: only holes follow */
    uint8_t data[STORED_COPY_PIECE_SIZE];
};

/* Reads the first data at or after the offset. Refusals: DISK_MISSING. */
WARN_UNUSED enum status copy_files_read(int all, const struct stored_copy *copy, unsigned file,
                                        uint64_t offset, struct copy_piece *ret_piece,
                                        struct refusal *ret_refusal);
/* Moves the copy among the deleted disks. Refusals: DISK_MISSING. */
WARN_UNUSED enum status copy_files_discard(int all, const struct stored_copy *copy,
                                           struct refusal *ret_refusal);

#endif
