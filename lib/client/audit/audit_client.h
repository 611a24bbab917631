/*
 * Asks the coordinator about the audit log. Failures are reported.
 *
 * Invariant: every head that is returned extends the one in ~/.local/state/tccp/PERIMETER.audit, or
 * comes with the ETE's recovery order. It then replaces that one.
 */
#ifndef TCCP_CLIENT_AUDIT_CLIENT_H
#define TCCP_CLIENT_AUDIT_CLIENT_H

#include "lib/client/session/session.h"
#include "lib/protocol/audit/audit_head.h"

/* It starts as zeroes. */
struct signed_head {
    struct bytes bytes;
    struct audit_head head;
    struct bytes last_prune; /* The slice that came with it, if any. It is not verified yet. */
};
void signed_head_free(struct signed_head *signed_head);
DEFINE_OWN_VALUE(signed_head, signed_head_free)
/* Verifies the bytes against the pinned perimeter id, and fills in the head. */
enum exit_code signed_head_verify(struct signed_head *signed_head,
                                  const struct client_context *client,
                                  const struct digest *perimeter_id, const char *origin);

struct audit_vm {
    struct digest id;
    uint64_t purge; /* Its "vm-purged" entry, or 0 while the registry has it. */
};
/* The message borrows the id. */
Tccp__AuditVm audit_vm_message(const struct audit_vm *vm);

/* Like session_ask(), but it waits while the member fetches entries. The timeout applies to each
 * call separately. */
enum exit_code audit_ask(struct client_session *session, Tccp__AdminRequest *request,
                         Tccp__AdminResponse **ret_response);
/* For an answer that no honest member gives. */
enum exit_code audit_report_unexpected(const struct client_context *client);

/* `vm` is NULL for the whole log. The head must also extend `since`, if there is one. */
enum exit_code audit_head_ask(struct client_session *session, const struct digest *perimeter_id,
                              const struct audit_vm *vm, const struct signed_head *since,
                              struct signed_head *ret_head);

#endif
