/*
 * Copies a disk that nobody writes, from any storage to files, a pool or a socket. It blocks.
 *
 * Invariants:
 * - The source is only read, and its holes are skipped.
 * - A sink gets whole blocks, in rising order of file and offset.
 * - A cancellation is noticed between two pieces, and returns STATUS_CLOSED.
 */
#ifndef TCCP_NODEAGENT_COPY_LOOP_H
#define TCCP_NODEAGENT_COPY_LOOP_H

#include "nodeagent/storage/disk_reader.h"

#include <stdatomic.h>

enum { COPY_WRITE_SIZE_MAX = 1 << 20 }; /* bytes */

/* The thread that copies shares this with the one that watches it. */
struct disk_copying {
    const atomic_bool *is_cancelled;
    /* Bytes. The caller adds an estimate to the size, which a copy raises if it finds more. */
    atomic_uint_least64_t copied_size, size;
};

struct copy_sink {
    void *argument;
    /* Announces the extent that the next writes fill. May be NULL. */
    enum status (*begin_extent)(void *argument, struct store_extent extent);
    enum status (*write)(void *argument, enum store_file file, uint64_t offset, struct view data);
};

/* Returns STATUS_IO if the source cannot be read, and otherwise the sink's first failure. */
WARN_UNUSED enum status copy_loop_run(const struct disk_handle *source,
                                      const struct copy_sink *sink, struct disk_copying *copying);
/* Copies into empty files and syncs them. It adds its own estimate. STATUS_FULL, STATUS_IO. */
WARN_UNUSED enum status copy_loop_to_files(const struct disk_handle *source,
                                           const struct disk_handle *target,
                                           struct disk_copying *copying);

/* The `write` of a sink into files. It syncs as it goes, so that no single sync takes long. After
 * STATUS_FULL or STATUS_IO, errno says why. */
struct file_sink {
    const struct disk_handle *files;
    uint64_t unsynced_size;
};
WARN_UNUSED enum status file_sink_write(void *argument, enum store_file file, uint64_t offset,
                                        struct view data);
WARN_UNUSED enum status file_sink_sync(struct file_sink *sink);

#endif
