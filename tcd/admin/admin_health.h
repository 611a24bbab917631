/* The health of VMs in lists and in the status: what all who may see a VM learn of it. */
#ifndef TCCP_TCD_ADMIN_HEALTH_H
#define TCCP_TCD_ADMIN_HEALTH_H

#include "tcd/admin/admin_call.h"

void admin_health_fill(const struct vm *vm, struct moment now, Tccp__VmStatus *item);
void admin_health_count(const struct vm *vm, Tccp__StatusReply *reply);
/* REFUSAL_LEVEL while some member may not know the property. */
WARN_UNUSED enum status admin_health_check_level(const struct registry *registry,
                                                 enum health_property property,
                                                 struct refusal *ret_refusal);

#endif
