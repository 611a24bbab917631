/*
 * The saved memory of a suspended VM: QEMU's migration stream, kept in the store of the boot disk
 * beyond the end of the qcow2 image (docs/internals/disk-engine.md). A head block says where the
 * stream lies, and holds a label that the agent has chosen.
 *
 * Invariants:
 * - The head has a label only while the whole stream is in the store.
 * - Memory that was loaded stays until the agent drops it, so a resume can be attempted any number
 *   of times until the guest runs. The agent drops it before it lets the image grow.
 * - The head covers every block of the stream until that block is discarded. The image never grows
 *   into a range that the head covers, so erasing the stream cannot harm the guest's data.
 * - The sizes of the disk and of the memory are the coordinator's word, so the rules above hold
 *   whatever they are.
 * - A failure does not close QEMU's socket. QEMU could otherwise exit before the agent has learned
 *   the cause.
 */
#ifndef TCCP_NODEAGENT_DISK_MEMORY_H
#define TCCP_NODEAGENT_DISK_MEMORY_H

#include "nodeagent/helpers/disk/disk_layer.h"

struct pollfd;

struct memory_head {
    uint64_t offset, size; /* bytes in the store; a size of 0 means that there is no stream */
    struct digest label;   /* zeroes: the stream is incomplete or used up */
};

/* Pure. STATUS_MALFORMED unless the head is empty, or names a range that a stream can have. */
WARN_UNUSED enum status memory_head_parse(struct view block, struct memory_head *ret_head);

struct disk_memory {
    struct disk_layer *layer;
    int file_fd;       /* one of the store's files, borrowed to ask for free space */
    uint64_t capacity; /* bytes that a stream may have; 0: none can be saved */
    struct memory_head head;
    uint64_t head_writer; /* under which it was read; a new writer may have opened other files */
    bool knows_head, is_erasing, is_saving;
    uint64_t erase_at_ms;

    int socket_fd; /* -1 unless a transfer is under way */
    struct disk_copy transfer;
    struct bytes buffer;
    size_t filled_size, sent_size; /* of the buffer */
};

struct disk_memory disk_memory_of(struct disk_layer *layer, int file_fd);
/* Gives up a transfer, and frees all that the object holds. */
void disk_memory_cancel(struct disk_memory *memory);
/* Where the store ends, including the range that a stream has or once had. */
uint64_t disk_memory_store_limit(const struct disk_memory *memory);

/* Handles the DISK_REQUEST_MEMORY_ requests. Takes the descriptor when it succeeds. */
WARN_UNUSED enum status disk_memory_do(struct disk_memory *memory,
                                       const struct disk_request *request, const int *fds,
                                       struct disk_reply *reply);
/* Called at each run. Unless the memory was just loaded, removes its label and begins to erase it.
 */
WARN_UNUSED enum status disk_memory_run(struct disk_memory *memory, struct refusal *ret_refusal);
/* Completes that erasure now. */
WARN_UNUSED enum status disk_memory_erase(struct disk_memory *memory);

/* Fills in what poll() is to wait for. Returns `timeout_ms`, or less if work is due earlier. */
int disk_memory_watch(const struct disk_memory *memory, int timeout_ms, struct pollfd *ret_end);
/* Does a bounded part of its work. */
void disk_memory_step(struct disk_memory *memory);

#endif
