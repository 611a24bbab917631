/*
 * SANS-IO. The server's side of one NBD connection: fixed newstyle, one export of any name, simple
 * replies; read, write, trim, flush and FUA. The client is QEMU, and may say anything.
 *
 * Unless told otherwise, it carries out requests in the order in which they came. Many are received
 * at once, and their replies are sent together. Its buffers are fixed, so a client that stops
 * anywhere, or does not read, costs its caller no waiting and no memory. It refuses the write that
 * follows a failed read of the same block (failed_reads.h).
 */
#ifndef TCCP_NODEAGENT_DISK_NBD_SESSION_H
#define TCCP_NODEAGENT_DISK_NBD_SESSION_H

#include "lib/disk/store.h"
#include "lib/protocol/disk/disk_layout.h"

/* Offsets and sizes are multiples of `block_size` within `size`; a size is not 0 and at
 * most STORE_WRITE_SIZE_MAX. The client is told STATUS_FULL as ENOSPC, STATUS_DENIED as EPERM, and
 * every other failure as EIO. */
struct nbd_export {
    enum status (*read)(void *argument, uint64_t offset, void *ret_data, size_t size);
    enum status (*write)(void *argument, uint64_t offset, struct view data);
    enum status (*flush)(void *argument);
    void *argument;
    uint64_t size;       /* bytes */
    uint32_t block_size; /* bytes; a power of two from 512 to STORE_BLOCK_SIZE */
    /* May be NULL. That read will come, after those that were foreseen before it. */
    void (*foresee)(void *argument, uint64_t offset, size_t size);
    /* NULL: the client is not offered trim. Here the size is at most DISK_DISCARD_SIZE_MAX. */
    enum status (*discard)(void *argument, uint64_t offset, size_t size);
    /* May be NULL. That read or write will come. This is called for many requests before `foresee`
     * is called for the first of them. */
    void (*announce)(void *argument, uint64_t offset, size_t size, bool is_write);
    /* Both may be NULL. A flush during which other requests are served. Each returns its result, or
     * STATUS_BUSY if `flush_end` is to be called later. */
    enum status (*flush_begin)(void *argument);
    enum status (*flush_end)(void *argument);
    size_t read_ahead_size; /* bytes of requests that `foresee` is told of; 0: the usual */
};

struct nbd_session;

/* Its first output is the greeting. */
WARN_UNUSED enum status nbd_session_new(const struct nbd_export *export,
                                        struct nbd_session **ret_session);
/* NULL is fine. */
void nbd_session_free(struct nbd_session *session);
DEFINE_OWN_POINTER(nbd_session, nbd_session_free)

/* Where the next bytes go, and how many at most. That is 0 only while it has a message. */
uint8_t *nbd_session_room(struct nbd_session *session, size_t *ret_size);
void nbd_session_received(struct nbd_session *session, size_t size);
/* Tells the export of the reads and writes that wait, of each once, also beyond flushes. */
void nbd_session_foresee(struct nbd_session *session);
/* Whether the next request is a read that the export has been told of. */
bool nbd_session_is_at_foreseen_read(const struct nbd_session *session);
/* Puts the small write or the flush that follows the first reads before them, if one has been
 * received whole and foreseen. Returns whether it did. */
bool nbd_session_overtake_reads(struct nbd_session *session);
/* Whether nothing more can be received before a request has been served. */
bool nbd_session_is_full(const struct nbd_session *session);

/* Whether a whole message waits, and may join the batch. The next batch begins when all output has
 * been sent. */
bool nbd_session_can_serve(const struct nbd_session *session);
/* Then: carries it out. The connection is over after STATUS_CLOSED, with which the client said
 * goodbye, and after STATUS_MALFORMED. There is no output in either case. */
WARN_UNUSED enum status nbd_session_serve(struct nbd_session *session);

/* Whether a flush goes on in the background. Later requests may be answered before it. */
bool nbd_session_is_flushing(const struct nbd_session *session);
/* If such a flush has ended, this adds its reply to the output. */
void nbd_session_poll_flush(struct nbd_session *session);

/* The replies of the batch that are still to be sent; may be empty. */
struct view nbd_session_output(const struct nbd_session *session);
void nbd_session_sent(struct nbd_session *session, size_t size);

#endif
