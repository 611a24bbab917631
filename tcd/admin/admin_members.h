/* The coordinator's members in answers: in the list of them, and in the status. */
#ifndef TCCP_TCD_ADMIN_MEMBERS_H
#define TCCP_TCD_ADMIN_MEMBERS_H

#include "tcd/admin/admin_list.h"

/* All that the manifest names, as this member knows them. The reply lives on the list and on the
 * state. False when memory ran out: the call is answered then. */
bool admin_members_fill(struct admin_call *call, struct admin_list *ret_list,
                        Tccp__MembersReply *reply);

#endif
