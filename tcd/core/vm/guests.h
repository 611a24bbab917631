/*
 * Internal to the core: what a VM of guest version 2 has beyond the others: its firewall, graceful
 * stops, reboots, last words and a size of its own. None of it changes who may run the VM, nor its
 * generation. For a VM of version 1 the commands are refused, and the other functions do nothing.
 */
#ifndef TCCP_CORE_GUESTS_H
#define TCCP_CORE_GUESTS_H

#include "tcd/core/state.h"

enum refusal_code guest_request_reboot(struct registry *registry, const struct command *command);
enum refusal_code guest_rebooted(struct registry *registry, const struct command *command);
enum refusal_code guest_allow(struct registry *registry, const struct command *command);
void guest_set_allow(struct vm_guest *guest, const struct firewall_text *allow);
enum refusal_code guest_resize(struct registry *registry, const struct command *command);

/* Before the VM has an owner; and into the leaf of its launch. */
void guest_launch(struct registry *registry, struct vm *vm, const struct guest_launch *launch);
void guest_audit(struct registry *registry, const struct vm *vm);
/* Before stop_requested is set. A later request can only make the stop come sooner. */
void guest_request_stop(struct vm *vm, uint64_t grace_ms, bool waits_for_disk);
/* Drops what the state that it has now leaves no room for. */
void guest_follow_state(struct vm *vm);
/* After VM_STOPPED from this node has ended it. */
void guest_stopped(struct registry *registry, struct vm *vm, const struct node *node,
                   const struct command *command);
/* After a recovery: its node may have heard of reboots that the state has lost. */
void guest_doubt(const struct registry *registry, struct vm *vm);

#endif
