/*
 * Saves a VM's memory to its boot disk, and loads it again (docs/internals/disk-protocol.md).
 *
 *     save   stop - settle - stream - release the data disks - seal - end the VM
 *     load   stream - freeze - report the disks as opened, and wait for the grant
 *     run    mark the disks with the new writer - use the memory up - cont
 *
 * Invariants:
 * - The launcher has voided the grant before any memory is saved. Whatever fails afterwards, the
 *   guest runs again only under a newer grant, and that makes the saved memory worthless.
 * - The label binds the memory to that voided grant, the machine and the data disks' contents.
 * - A start does not report its disks as opened, and so gets no grant, until the memory is loaded
 *   or is known not to be there.
 * - Loaded memory is reported as unused only by the agent that loaded it, and only if that agent
 *   has never asked QEMU to run the guest.
 *
 * All functions do nothing for a VM that cannot be suspended.
 */
#ifndef TCCP_NODEAGENT_VM_SUSPEND_H
#define TCCP_NODEAGENT_VM_SUSPEND_H

#include "nodeagent/vm/vms_internal.h"

/* Accepts each launch order, after the entry's disks have. It may end the VM. */
void entry_suspend_ordered(struct vm_entry *entry, const struct launch_order *order,
                           const struct launch_policy *policy);
/* Called before QEMU's monitor is closed. */
void entry_suspend_close(struct vm_entry *entry);

/* --- saving --- */

/* Begins, unless the VM is busy or does not run under the grant of this generation. */
void entry_suspend(struct vm_entry *entry, uint64_t generation);
/* The same at the host's shutdown, if the VM's policy allows it. */
void entry_suspend_for_shutdown(struct vm_entry *entry);
/* Whether it is being saved, or is saved and not over yet. */
bool entry_is_suspending(const struct vm_entry *entry);
/* Gives up a save. The guest then waits for a newer grant. */
void entry_suspend_abort(struct vm_entry *entry, const char *reason);
/* Reports a save that has failed, unless a newer grant has come. */
void entry_suspend_report_failure(struct vm_entry *entry);

/* --- starting --- */

/* Whether QEMU has to wait for saved memory instead of booting. */
bool entry_resumes(const struct vm_entry *entry);
bool entry_awaits_memory(const struct vm_entry *entry);
/* Called when a store has opened. A resume begins to allocate its memory. Any other start ends if
 * its disk holds memory that was not expected. */
void entry_prepare_memory(struct vm_entry *entry);
/* Called when the QEMU of a VM that resumes has its disks. */
void entry_load_memory(struct vm_entry *entry);
/* Whether its memory is loaded and its guest has not run, so that its end leaves it suspended. */
bool entry_has_unused_memory(const struct vm_entry *entry);
/* Called before QEMU is asked to run the guest. */
void entry_use_memory(struct vm_entry *entry);

#endif
