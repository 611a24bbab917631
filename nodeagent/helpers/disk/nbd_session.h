/*
 * SANS-IO. The server's side of one NBD connection: fixed newstyle, one export of any name, simple
 * replies; read, write, trim, flush and FUA. The client is QEMU, and may say anything.
 *
 * It is at one message at a time: either it has output, or it has room for input. So a client that
 * stops anywhere, or does not read, costs its caller no waiting and no memory.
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
};

struct nbd_session;

/* Its first output is the greeting. */
WARN_UNUSED enum status nbd_session_new(const struct nbd_export *export,
                                        struct nbd_session **ret_session);
/* NULL is fine. */
void nbd_session_free(struct nbd_session *session);
DEFINE_OWN_POINTER(nbd_session, nbd_session_free)

/* What has to be sent before anything more is received; may be empty. */
struct view nbd_session_output(const struct nbd_session *session);
void nbd_session_sent(struct nbd_session *session, size_t size);

enum {
    NBD_FORESEEN_INPUT_SIZE = 16 * 28, /* bytes; QEMU has 16 requests under way */
    NBD_FORESEEN_SIZE_MAX = 3 << 20,   /* bytes of reads that are foreseen and not carried out */
};
/* The next byte begins a request, and the export would like to know of reads. */
bool nbd_session_may_foresee(const struct nbd_session *session);
/* Then: the input that has come, and is still to be received. Tells the export of the reads at its
 * beginning, of each once. */
void nbd_session_foresee(struct nbd_session *session, struct view input);

/* Where the next bytes go, and how many at most; never 0. Only while there is no output. */
uint8_t *nbd_session_room(struct nbd_session *session, size_t *ret_size);
/* Carries out the request that these bytes complete. The connection is over after STATUS_CLOSED,
 * with which the client said goodbye, and after STATUS_MALFORMED. */
WARN_UNUSED enum status nbd_session_received(struct nbd_session *session, size_t size);

#endif
