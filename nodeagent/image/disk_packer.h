/*
 * Has `tccp-disk --pack` authenticate a disk that nobody writes, and pack it into the parts of a
 * backup (pack_call.h). Blocks: for a worker's thread.
 *
 * Invariants:
 * - Only the packer gets the key and the disk, and it cannot open a file or a connection.
 * - The uploader gets only ciphertext. The result is the packer's word, and never the uploader's.
 */
#ifndef TCCP_NODEAGENT_DISK_PACKER_H
#define TCCP_NODEAGENT_DISK_PACKER_H

#include "nodeagent/image/image_source.h"
#include "nodeagent/image/pack_call.h"
#include "nodeagent/storage/storage.h"

struct packer_job {
    const char *program; /* tccp-disk */
    struct disk_place place;
    uint64_t number; /* of the snapshot */
    struct pack_order order;
    struct image_interest interest;
    /* Gets the interest's argument, and takes both descriptors over. It returns when the socket has
     * been closed at the other end. NULL if the order names no archive. */
    enum status (*upload)(void *argument, int parts_fd, int memory_fd, struct refusal *ret_refusal);
};

/* Wipes the order's key. It refuses with DISK_CHANGED, DISK_OLDER or DISK_NEWER if the files are
 * not those of the order's state, and otherwise fails as the storage or upload() does. */
WARN_UNUSED enum status disk_packer_run(struct packer_job *packing, struct pack_result *ret_result,
                                        struct refusal *ret_refusal);

#endif
