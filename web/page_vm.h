/*
 * Renders the page of one VM. Pure.
 *
 * Invariants:
 * - The page is green only if the VM is protected and no check has failed.
 * - The releases of the key are called complete only if nothing casts doubt on that.
 */
#ifndef TCCP_WEB_PAGE_VM_H
#define TCCP_WEB_PAGE_VM_H

#include "web/detail.h"

/* `listed` is NULL if the snapshot has no such VM, and `detail` while it is being fetched. */
void page_vm_write(struct writer *out, const struct web_snapshot *snapshot,
                   const Tccp__VmStatus *listed, const struct web_detail *detail);

#endif
