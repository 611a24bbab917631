/*
 * Moves a VM to another node (docs/internals/protocol.md, section 5).
 *
 * Invariant: a migration has a number, so the outcome of another one is never taken for its own.
 */
#ifndef TCCP_CLIENT_VM_MIGRATE_H
#define TCCP_CLIENT_VM_MIGRATE_H

#include "lib/client/vm/vm_goal.h"

struct migration_summary {
    uint64_t number;
    char node[256]; /* the destination; empty if the caller may not see it */
    /* These are meaningful only after a wait. */
    uint64_t generation, duration_s;
    Tccp__MigrationProgress progress; /* the last report, or zeroes; only its numbers are valid */
};

/* If `node` is NULL, the coordinator chooses. A wait succeeds only if the VM was moved. */
enum exit_code client_vm_migrate(struct client_session *session, const struct vm_target *target,
                                 const char *node, struct vm_result *result,
                                 struct migration_summary *ret_summary);

/* Aborts a migration that is waiting for the VM's key share. The VM stays on its node. */
enum exit_code client_vm_migrate_cancel(struct client_session *session,
                                        const struct vm_target *target, struct vm_result *result);

/* `done` is the answer to a migration or a resume. A quiet context gets this warning too. */
void vm_cpu_warn_if_unchecked(const struct client_context *client, const char *name,
                              const Tccp__Done *done);

#endif
