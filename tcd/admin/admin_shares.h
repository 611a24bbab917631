/* What the rest of the admin server needs to know about key shares. */
#ifndef TCCP_TCD_ADMIN_SHARES_H
#define TCCP_TCD_ADMIN_SHARES_H

#include "tcd/admin/admin_call.h"

/* The session's connection has ended. */
void admin_shares_close(struct admin_session *session);
/* Fills in the VM's share. If a node is waiting for that, `detail` says so. */
void admin_shares_fill(const struct admin_session *session, const struct vm *vm,
                       Tccp__VmStatus *item);
/* Whether the VM's wait is worth a warning. */
bool admin_shares_is_overdue(const struct admin *admin, const struct vm *vm);

#endif
