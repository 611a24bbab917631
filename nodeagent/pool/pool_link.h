/*
 * The client's end of one tccp-rbd: a socket and shared memory. It is for one thread, and uses only
 * system calls that the filters of tccp-disk and tccp-fetch allow. A link is passed between
 * processes in the place of a disk's files: first its socket, and then its memory three times.
 *
 * Invariants:
 * - Every request has a deadline, because Ceph waits forever. While any request is overdue, no call
 *   waits at all.
 * - An overdue request still owns its slot and its memory, because it may yet be carried out.
 * - A link that is lost stays lost. That happens when tccp-rbd ends, was fenced, or sends a reply
 *   that nobody waits for.
 */
#ifndef TCCP_NODEAGENT_POOL_LINK_H
#define TCCP_NODEAGENT_POOL_LINK_H

#include "nodeagent/pool/pool_message.h"

enum { POOL_PATIENCE_MS = 10000, POOL_LOCK_PATIENCE_MS = 60000 };

struct pool_link;

/* The descriptors stay the caller's, and have to outlive the link. STATUS_NO_MEMORY. */
WARN_UNUSED enum status pool_link_new(int socket, int memory, struct pool_link **ret_link);
/* Accepts NULL. */
void pool_link_free(struct pool_link *link);
DEFINE_OWN_POINTER(pool_link, pool_link_free)
/* `lasts` is asked several times a second during a wait, and false loses the link. It may be NULL.
 */
void pool_link_set_interest(struct pool_link *link, bool (*lasts)(void *argument), void *argument);

/* POOL_RING_SIZE and POOL_CALL_SIZE bytes. */
uint8_t *pool_link_ring(const struct pool_link *link);
uint8_t *pool_link_data(const struct pool_link *link);

bool pool_link_is_lost(const struct pool_link *link);
bool pool_link_is_overdue(const struct pool_link *link);
/* Whether a reply has been received and not taken. poll() does not show those. */
bool pool_link_has_reply(const struct pool_link *link, unsigned slot_count);

/* The request's slot has to be free. Returns false if the link is lost. */
bool pool_link_send(struct pool_link *link, const struct pool_request *request,
                    uint64_t patience_ms);
/* Receives the replies that have come. If it waits, it returns false if the link is overdue or lost
 * before there is one. */
bool pool_link_receive(struct pool_link *link, bool waits);
/* Frees the slot if its reply has been received. */
bool pool_link_take(struct pool_link *link, unsigned slot, struct pool_reply *ret_reply);

/*
 * These return 0 or an errno, which is ETIMEDOUT if the link is overdue and ESHUTDOWN if it is
 * lost.
 */

/* Waits for the slot's reply, and takes it. A free slot has a reply of zeroes. */
int pool_link_wait(struct pool_link *link, unsigned slot, struct pool_reply *ret_reply);
/* Sends a request in POOL_SLOT_CALL with `data`, which may be empty, and waits. ret_reply may be
 * NULL. */
int pool_link_call(struct pool_link *link, struct pool_request *request, struct view data,
                   uint64_t patience_ms, struct pool_reply *ret_reply);
int pool_link_read(struct pool_link *link, enum store_file file, uint64_t offset, void *ret_data,
                   size_t size);
int pool_link_write(struct pool_link *link, enum store_file file, uint64_t offset,
                    struct view data);

#endif
