/*
 * Boots a rescue image in the place of a VM's boot disk (docs/internals/protocol.md, "Rescue
 * boots"). The VM's own disks are opened, committed and closed as in any other run.
 *
 *     fetch the rescue image - fetch the VM's files - start QEMU - open the VM's disks -
 *     open a scratch disk above the rescue image - plug the disks
 *
 * Invariants:
 * - The image boots only at the generation for which an owner has asked, so a readoption that finds
 *   the start incomplete does not boot it a second time.
 * - What the guest writes to the rescue image is authenticated, and ends with the VM's run.
 *
 * entry->rescue is NULL for any other start, which only entry_rescue_fetch() does not accept.
 */
#ifndef TCCP_NODEAGENT_VM_RESCUE_H
#define TCCP_NODEAGENT_VM_RESCUE_H

#include "nodeagent/vm/vms_internal.h"

/* Accepts the order that begins a VM, if that has a rescue boot. `key` is K_VM. */
WARN_UNUSED enum status entry_rescue_ordered(struct vm_entry *entry,
                                             const struct launch_order *order, struct view key,
                                             struct refusal *ret_refusal);
/* Fetches the rescue image as entry->fetch, and then calls entry_fetch(). */
WARN_UNUSED enum status entry_rescue_fetch(struct vm_entry *entry);
/* The files that hold the kernel and the initrd to boot: the rescue image's, or else the VM's. */
const struct image_set *entry_boot_images(const struct vm_entry *entry);
/* Returns true if QEMU has opened the rescue image, and for any other start. Otherwise it begins
 * that, and calls entry_try_attach() afterwards. */
bool entry_rescue_open(struct vm_entry *entry);
/* Frees what the start needed. Must not be called while there is a fetch, nor while QEMU's monitor
 * may still answer. */
void entry_rescue_close(struct vm_entry *entry);

#endif
