/*
 * The file `label` in a disk's directory: the generation at which the coordinator made the label
 * (8 bytes, big-endian), then the label, which the agent does not read. Others may be able to write
 * there, so no link is followed and only a small regular file is read. These functions block: call
 * them on a worker's thread.
 */
#ifndef TCCP_NODEAGENT_LABEL_FILE_H
#define TCCP_NODEAGENT_LABEL_FILE_H

#include "nodeagent/storage/disk_folder.h"

enum { LABEL_SIZE_MAX = 28 * 1024, LABEL_FILE_SIZE_MAX = 8 + LABEL_SIZE_MAX }; /* bytes */

struct stored_label {
    struct digest disk;
    uint64_t generation;
    time_t written_s;
    struct bytes label;
};

/* Fills in the generation and the label. STATUS_MALFORMED. */
WARN_UNUSED enum status label_file_parse(struct view file, struct stored_label *stored);

/* Replaces the label whole and durably, also in a pool. STATUS_NOT_FOUND: the disk has no files.
 * STATUS_IO. */
WARN_UNUSED enum status label_file_write(const struct disk_place *place, uint64_t generation,
                                         struct view label);
/* The same for the file `keys` (lib/protocol/disk/disk_keys.h). */
WARN_UNUSED enum status label_file_write_keys(const struct disk_place *place, struct view keys);
/* Removes both files, and the directory if that leaves it empty. */
void label_file_remove(const struct disk_place *place);
/* Calls `found` with the label of each disk that has files in the directory. It may take the
 * label's bytes. */
void label_files_read(const char *directory,
                      void (*found)(void *argument, struct stored_label *stored), void *argument);

#endif
