/*
 * The agent's access to its Ceph pool. A session is one tccp-rbd with its own connection to Ceph.
 * All functions block, and any thread may call them.
 *
 * Invariants:
 * - No session is handed out for a pool without the mark of this storage name. In a wrong pool,
 *   every disk would look as if it had been erased.
 * - tccp-rbd gets its two descriptors and the Ceph login, and nothing else of the agent's.
 * - tccp-rbd ends with its socket and not with the agent, so a VM keeps its disk during an upgrade.
 */
#ifndef TCCP_NODEAGENT_CEPH_POOL_H
#define TCCP_NODEAGENT_CEPH_POOL_H

#include "lib/protocol/disk/storage_space.h"
#include "nodeagent/pool/pool_link.h"
#include "nodeagent/pool/pool_settings.h"

#define POOL_MARK_PREFIX "tccp-storage." /* an object's name, before the storage name */

struct ceph_pool;

/* The arguments have to outlive the result. It connects only when it is used. */
struct ceph_pool *ceph_pool_new(const struct pool_settings *settings, const char *storage_name,
                                const char *program);
/* Makes all waiting and later calls fail soon. Accepts NULL. */
void ceph_pool_stop(struct ceph_pool *pool);
/* No session may be in use. Accepts NULL. */
void ceph_pool_free(struct ceph_pool *pool);
const char *ceph_pool_name(const struct ceph_pool *pool);

/* Looks for the mark. After a failure, sessions are refused at once until this succeeds again, so
 * that an outage does not occupy the threads that local disks need too. One thread calls this.
 * Refusals: STORAGE_UNAVAILABLE. */
WARN_UNUSED enum status ceph_pool_check(struct ceph_pool *pool, struct directory_space *ret_space,
                                        struct refusal *ret_refusal);

struct pool_session;

/* Refusals: STORAGE_UNAVAILABLE. */
WARN_UNUSED enum status pool_session_begin(struct ceph_pool *pool,
                                           struct pool_session **ret_session,
                                           struct refusal *ret_refusal);
/* Closes its image, and keeps the session for another caller if it is sound. */
void pool_session_end(struct pool_session *session);
DEFINE_OWN_POINTER(pool_session, pool_session_end)

/* Has waits end when `lasts` returns false, until the session ends. */
void pool_session_set_interest(struct pool_session *session, bool (*lasts)(void *argument),
                               void *argument);

struct pool_call {
    enum pool_request_kind kind;
    const char *name; /* may be NULL */
    uint64_t number;
    struct view data;
};
/* Returns 0 or an errno, as pool_link_call(). */
int pool_session_call(struct pool_session *session, struct pool_call call);
/* A value of the last call's reply. */
uint64_t pool_session_value(const struct pool_session *session, unsigned index);
/* Copies the beginning of the call's data. */
void pool_session_copy(const struct pool_session *session, size_t offset, void *ret_data,
                       size_t size);
/* For reading the open image. It is valid until the session ends. */
struct pool_link *pool_session_link(const struct pool_session *session);
/* Restricts the session to its open image, and gives it up as a passed link. It still has to be
 * ended. Returns 0 or an errno. */
int pool_session_pass(struct pool_session *session, int ret_fds[STORE_FILE_COUNT]);

/* Turns an errno into STATUS_OK, STATUS_FULL or a refusal whose text begins with `what`. Refusals:
 * DISK_MISSING for ENOENT, otherwise STORAGE_UNAVAILABLE. */
WARN_UNUSED enum status pool_outcome(int error, const char *what, struct refusal *ret_refusal);

#endif
