/*
 * A disk's record DISK_RECORD_LABEL: the generation at which the coordinator made the label (8
 * bytes, big-endian), and then the label, which the agent does not read.
 */
#ifndef TCCP_NODEAGENT_LABEL_FILE_H
#define TCCP_NODEAGENT_LABEL_FILE_H

#include "nodeagent/storage/storage.h"

enum { LABEL_SIZE_MAX = 28 * 1024, LABEL_FILE_SIZE_MAX = 8 + LABEL_SIZE_MAX }; /* bytes */

struct stored_label {
    struct digest disk;
    uint64_t generation;
    time_t written_s;
    struct bytes label;
};

/* Fills in the generation and the label. STATUS_MALFORMED. */
WARN_UNUSED enum status label_file_parse(struct view file, struct stored_label *stored);
/* Blocks, and has the results of `write_record` in storage.h. */
WARN_UNUSED enum status label_file_write(const struct disk_place *place, uint64_t generation,
                                         struct view label);

#endif
