/* The health of VMs in lists and in the status: what all who may see a VM learn of it. */
#ifndef TCCP_TCD_ADMIN_HEALTH_H
#define TCCP_TCD_ADMIN_HEALTH_H

#include "tcd/admin/admin_call.h"

void admin_health_fill(const struct vm *vm, Tccp__VmStatus *item);
void admin_health_count(const struct vm *vm, Tccp__StatusReply *reply);

#endif
