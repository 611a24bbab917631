/*
 * What one identity has verified of its VMs, in one file of the state directory's verified/.
 *
 * Invariants:
 * - The file holds no secret, and losing it costs only time and the protection shown for VMs that
 *   are not running. So a file that is damaged or cannot be written is no failure.
 * - The file is replaced as a whole, so concurrent programs can at worst lose each other's entries.
 */
#ifndef TCCP_CLIENT_VERIFIED_MEMORY_H
#define TCCP_CLIENT_VERIFIED_MEMORY_H

#include "lib/client/session/session.h"
#include "lib/client/vm/vm_protection.h"

enum { VERIFIED_COUNT_MAX = 16384 };

struct verified_vm {
    struct digest vm;
    /* Digests of all that a result depends on, or zeroes if there is no such result. */
    struct digest settings;          /* Its name, owners and labels were verified. */
    struct digest run;               /* Its proof was verified. */
    struct vm_protection protection; /* from the last proof, if any */
};

struct verified_memory {
    struct verified_vm *vms; /* in the order of their ids */
    size_t count;
};
void verified_memory_free(struct verified_memory *memory);
DEFINE_OWN_VALUE(verified_memory, verified_memory_free)

/* These four are pure. */
WARN_UNUSED enum status verified_memory_parse(struct view bytes,
                                              struct verified_memory *ret_memory);
WARN_UNUSED enum status verified_memory_build(const struct verified_memory *memory,
                                              struct bytes *ret_bytes);
/* Returns an entry without results for an unknown VM. */
struct verified_vm verified_memory_find(const struct verified_memory *memory,
                                        const struct digest *vm);
/* Adds or replaces entries. Beyond VERIFIED_COUNT_MAX, those with the oldest proofs are dropped. */
WARN_UNUSED enum status verified_memory_merge(struct verified_memory *memory,
                                              const struct verified_vm *vms, size_t count);

/* The session has to be trusted. */
struct verified_memory verified_memory_load(const struct client_session *session);
void verified_memory_update(const struct client_session *session, const struct verified_vm *vms,
                            size_t count);

#endif
