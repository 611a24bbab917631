/*
 * PURE. What two tccp-disk say to each other while a disk moves: the head of a frame, before it is
 * sealed (disk_channel.h). Kind (1 byte), file (1), size (4), number (8), offset (8); big-endian.
 * What a kind does not use is zero.
 */
#ifndef TCCP_NODEAGENT_DISK_FRAME_H
#define TCCP_NODEAGENT_DISK_FRAME_H

#include "lib/disk/store.h"

enum { DISK_FRAME_HEAD_SIZE = 22, DISK_FRAME_DATA_SIZE_MAX = 1 << 20 }; /* bytes */

enum disk_frame_kind {
    /* From the source: */
    DISK_FRAME_DATA = 1, /* `size` bytes follow, for `offset` in `file` of `number`; whole blocks */
    DISK_FRAME_SYNC,     /* asks for DISK_FRAME_SYNCED */
    DISK_FRAME_WHOLE,    /* the files of `number` have had all their data; 0 comes last */
    /* From the destination: */
    DISK_FRAME_SYNCED,  /* the first `offset` bytes of all data are durable */
    DISK_FRAME_ARRIVED, /* all files are whole and durable */
    DISK_FRAME_NO_ROOM, /* its folder is full, and it hangs up */
    /* From the source of an ephemeral disk, before DISK_FRAME_WHOLE: the state in which it has
     * closed the disk. `number` is the writer, `offset` is the sequence, and the chain follows. */
    DISK_FRAME_STATE,
};

struct disk_frame {
    enum disk_frame_kind kind;
    enum store_file file;
    uint32_t size;
    uint64_t number; /* of a snapshot; 0: the disk itself */
    uint64_t offset;
};

/* STATUS_MALFORMED unless disk_frame_pack() writes these bytes. */
WARN_UNUSED enum status disk_frame_parse(struct view head, struct disk_frame *ret_frame);
void disk_frame_pack(const struct disk_frame *frame, uint8_t ret_head[DISK_FRAME_HEAD_SIZE]);

/* Could a store that addresses no more than `limit` bytes have written there? */
bool disk_frame_fits(const struct disk_frame *data, uint64_t limit);

#endif
