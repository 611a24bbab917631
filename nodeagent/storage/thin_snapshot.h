/*
 * A thin snapshot, from which a backup reads: the disk's own files, and one sparse side file with
 * the blocks that have been overwritten since the cut (ADR 204). The writer and the readers are
 * different processes of one host, and take no locks.
 *
 * Invariants:
 * - The writer copies a block, then marks it, and only then changes it. A reader reads the disk,
 *   then the marks, and then the header. So it never returns bytes from after the cut.
 * - Whoever is about to change the disk without preserving its blocks first ends the snapshot.
 * - Nothing is synced, so the snapshot ends with the host's boot.
 * - The header's numbers are used only as offsets. A forged one yields wrong blocks, as a forged
 *   disk does.
 */
#ifndef TCCP_NODEAGENT_THIN_SNAPSHOT_H
#define TCCP_NODEAGENT_THIN_SNAPSHOT_H

#include "nodeagent/storage/disk_handle.h"

enum { THIN_BOOT_ID_SIZE = 40 }; /* bytes */

/* The side file begins with this. A tccp-disk of another release may have written it. */
struct thin_header {
    char boot_id[THIN_BOOT_ID_SIZE];
    uint64_t magic;                          /* 0 before the cut */
    uint64_t block_counts[STORE_FILE_COUNT]; /* the files' lengths at the cut */
};

/* One that is all zero is closed. */
struct thin_snapshot {
    struct disk_handle disk;
    int side_fd;
    struct thin_header header;
};

void thin_snapshot_close(struct thin_snapshot *thin);
DEFINE_OWN_VALUE(thin_snapshot, thin_snapshot_close)

/* --- the agent --- */

/* Ties a new side file to this boot of this host. Sets errno if it fails. */
WARN_UNUSED bool thin_snapshot_prepare(const struct thin_snapshot *thin);
/* Whether the snapshot was cut during this boot, and has not ended. */
bool thin_snapshot_is_current(struct thin_snapshot *thin);
/* Makes all its readers fail, has its writer stop, and frees its space. */
WARN_UNUSED bool thin_snapshot_end(int side_fd);

/* --- the writer --- */

/* The snapshot shows the files as they are now. No write may be on its way to them. */
WARN_UNUSED enum status thin_snapshot_cut(struct thin_snapshot *thin);
/* Call it before these bytes are changed. After a failure, end the snapshot instead.
 * STATUS_CLOSED: it has ended already. */
WARN_UNUSED enum status thin_snapshot_preserve(const struct thin_snapshot *thin,
                                               enum store_file file, uint64_t offset, size_t size);

/* --- a reader: both return STATUS_IO if the snapshot has ended --- */

WARN_UNUSED enum status thin_snapshot_load(struct thin_snapshot *thin);
WARN_UNUSED enum status thin_snapshot_read(const struct thin_snapshot *thin, enum store_file file,
                                           uint64_t offset, uint8_t *ret_data, size_t size);

#endif
