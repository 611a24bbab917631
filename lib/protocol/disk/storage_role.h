/* The directories of a node that need a mark (docs/operate/storage.md, "Mark the storage"). */
#ifndef TCCP_PROTOCOL_STORAGE_ROLE_H
#define TCCP_PROTOCOL_STORAGE_ROLE_H

#include <stdbool.h>

/* The numbers are bits in HostReport.unmarked and in the replicated state. */
enum storage_role { STORAGE_SHARED, STORAGE_LOCAL, STORAGE_EXPORTS, STORAGE_ROLE_COUNT };

enum { STORAGE_ROLES_ALL = (1U << STORAGE_ROLE_COUNT) - 1 };

/* Its key in nodeagent.conf. */
static inline const char *storage_role_key(enum storage_role role)
{
    static const char *const keys[STORAGE_ROLE_COUNT] = {[STORAGE_SHARED] = "shared-directory",
                                                         [STORAGE_LOCAL] = "disk-directory",
                                                         [STORAGE_EXPORTS] = "export-directory"};

    return keys[role];
}

/* A Ceph pool has the role of the shared directory, under this key. */
#define STORAGE_POOL_KEY "ceph-pool"

static inline const char *storage_key(enum storage_role role, bool has_pool)
{
    return role == STORAGE_SHARED && has_pool ? STORAGE_POOL_KEY : storage_role_key(role);
}

#endif
