/*
 * Downloads that nodes are waiting for: the reasons, which owners see, and the nodes' login, which
 * a private image store demands.
 *
 * Invariant: the login goes only to a node in good standing that has or is receiving a VM.
 */
#ifndef TCCP_TCD_DOWNLOAD_WAITS_H
#define TCCP_TCD_DOWNLOAD_WAITS_H

#include "tcd/reconcile/base/context.h"
#include "tcd/reconcile/image/store_logins.h"

struct download_waits *download_waits_new(struct reconcile_context *context,
                                          struct store_logins logins);
/* Handles VM_EVENT_DOWNLOAD_WAITS. vm is NULL if the report names none. */
void download_waits_receive(struct download_waits *waits, const struct vm *vm,
                            const struct node *node, const Tccp__VmReport *report);
/* Returns a sentence for the VM's owner, or NULL if no download holds the VM up. */
const char *download_waits_detail(const struct download_waits *waits, const struct vm *vm);

#endif
