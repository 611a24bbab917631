/* What carries out the requests of a disk_queue, several at a time and in any order: the kernel's
 * asynchronous I/O (disk_aio.h), or tccp-rbd (disk_pool.h). */
#ifndef TCCP_NODEAGENT_DISK_DRIVE_H
#define TCCP_NODEAGENT_DISK_DRIVE_H

#include "lib/disk/store.h"

#include <poll.h>
#include <sys/uio.h>

enum { DRIVE_SLOT_COUNT = 128 }; /* for reads and writes; a sync has this plus its file */

struct drive_request {
    enum { DRIVE_READ, DRIVE_WRITE, DRIVE_SYNC } kind;
    unsigned slot;
    enum store_file file;
    uint64_t offset;
    const struct iovec *pieces; /* in the ring */
    unsigned piece_count;
};

struct drive_event {
    unsigned slot;
    int64_t result; /* no less than the bytes that were transferred, or a negative errno */
};

struct disk_drive {
    void *argument;
    uint8_t *ring;
    size_t ring_size;
    bool needs_syncs; /* Otherwise a write is durable when it ends. */
    /* Returns how many of the requests it has taken, which are the first. */
    size_t (*submit)(void *argument, const struct drive_request *requests, size_t count);
    /* Returns how many requests have ended, at most DRIVE_SLOT_COUNT. If it waits, it returns 0
     * only when it is stalled. */
    size_t (*collect)(void *argument, bool waits, struct drive_event *ret_events);
    /* Whether there is no point in waiting at present. Its requests may still end later. */
    bool (*is_stalled)(void *argument);
    /* What poll() is to wait for until `collect` has something new, and its timeout. Call `rearm`
     * when that has come, before `collect`. */
    int (*watch)(void *argument, struct pollfd *ret_end);
    void (*rearm)(void *argument);
    /* No request uses the ring afterwards. */
    void (*free)(void *argument);
};

#endif
