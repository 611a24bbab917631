/* Inside the admin server: what the requests about VMs, networks and quotas share. */
#ifndef TCCP_TCD_ADMIN_VMS_H
#define TCCP_TCD_ADMIN_VMS_H

#include "tcd/admin/admin_call.h"
#include "tcd/core/vm/placement.h"

/* The one answer to a customer who names a node that does not get the VM. Reasons would tell which
 * names exist, how each node is, and where the VM runs now. */
#define ADMIN_NAMED_NODE_OBJECTION                                                                 \
    "the node that you named cannot take the VM, has it already, or does not exist: leave out "    \
    "--node to let the coordinator choose"

/* The node that an outside scheduler asks for (`wanted`, or "") is appraised like any other.
 * besides: where the VM is (node id), or 0. NULL: none takes it. */
const struct node *admin_place(const struct admin_session *session, const char *wanted,
                               const struct placement_demand *demand, uint64_t besides,
                               struct refusal *ret_refusal);

/* Customers know of the VMs that they own, who runs the cloud knows of all. */
bool admin_may_see(const struct admin_session *session, const struct vm *vm);

/* The VM that is named, if the caller may know of it. NULL: the call was answered. */
const struct vm *admin_find_vm(struct admin_call *call, ProtobufCBinaryData name);
/* admin_propose(), of a command about this VM as it is now. */
void admin_change_vm(struct admin_call *call, const struct vm *vm, struct command *command);

/* Refuses if a VM that has its memory and CPUs now would not get them again after a stop. */
WARN_UNUSED enum status admin_foresee_start(const struct admin_session *session,
                                            const struct vm *vm, struct refusal *ret_refusal);

/* The id of a second disk in a request; zeroes where there is none, which means the VM's first.
 * False: the call was answered. */
bool admin_disk_id(struct admin_call *call, ProtobufCBinaryData bytes, struct digest *ret_id);
/* For what changes nothing: that disk of that VM, if the caller may act on it. NULL: the call was
 * answered. */
const struct disk *admin_find_disk(struct admin_call *call, ProtobufCBinaryData vm_id,
                                   ProtobufCBinaryData disk_id);

/* Puts the second disks of a VmLaunch into its command, whose customer and traits are there.
 * Refusals: LEVEL, MALFORMED, BAD_SIGNATURE, NOT_AUTHORIZED. */
struct image_manifest;
WARN_UNUSED enum status admin_launch_disks(const struct admin_call *call,
                                           const struct image_manifest *manifest,
                                           struct command *launch, struct refusal *ret_refusal);

/* Does this word of a list mean what has that name and id? An empty one means all. */
bool admin_word_means(const char *word, const char *name, const struct digest *id);

/* The key that a customer has now. REFUSAL_NOT_FOUND for other names, and other users. */
WARN_UNUSED enum status admin_find_customer(const struct registry *registry, const char *name,
                                            struct digest *ret_key_id, struct refusal *ret_refusal);

/* This member leads, at that level or later. False: the call was answered. `what`: "networks". */
bool admin_has_level(struct admin_call *call, uint32_t needed, const char *what);
/* The same of LEVEL_GUESTS. */
bool admin_has_guests(struct admin_call *call, const char *what);

#endif
