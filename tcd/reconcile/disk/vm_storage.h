/*
 * A node whose directory has no mark is sent the names of some files that the coordinator knows to
 * be there. It marks the directory if it finds one of them (nodeagent/storage/storage_mark.h).
 */
#ifndef TCCP_TCD_VM_STORAGE_H
#define TCCP_TCD_VM_STORAGE_H

#include "tcd/reconcile/base/context.h"

void vm_storage_name_files(struct reconcile_context *context, const struct node *node,
                           const Tccp__HostReport *report);

#endif
