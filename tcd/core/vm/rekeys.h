/*
 * The state's part in replacing a VM by a copy with new keys (lib/protocol/vm/rekey.h). Invariants:
 *
 * - Only one of the two VMs has the NICs. The old VM never starts during a rekey, and the successor
 *   starts only after the handover.
 * - The old VM's disks and settings do not change during a rekey. A successor is launched only from
 *   the generation that was exported, and every new beginning raises that generation.
 * - The successor takes over only with the same owners, and never with a weaker protection.
 * - The old VM and its data disks are deleted only after the successor has run with all its disks.
 * - Nodes keep the files of a deleted successor, so that they can be rescued.
 */
#ifndef TCCP_CORE_REKEYS_H
#define TCCP_CORE_REKEYS_H

#include "tcd/core/registry.h"

/* --- internal to the core --- */

enum refusal_code rekey_apply(struct registry *registry, const struct command *command);
/* Refuses the commands that an unfinished rekey excludes. */
enum refusal_code rekey_check_command(struct registry *registry, const struct vm *vm,
                                      enum command_kind kind);

/* After the handover, only the successor's administrators decide about the old VM, which may be
 * NULL. */
enum refusal_code rekey_check_authority(struct registry *registry, const struct vm *vm);

/* The VM that a launch replaces, if both count for the same customer. Otherwise NULL. */
const struct vm *rekey_own_predecessor(const struct registry *registry,
                                       const struct command *launch);
/* For a launch that names a predecessor, this takes the place of the check of its NICs. */
WARN_UNUSED enum status rekey_check_launch(const struct registry *registry,
                                           const struct command *launch,
                                           struct refusal *ret_refusal);
/* Links a new VM to the predecessor that its launch names, if any. */
void rekey_launch(struct registry *registry, struct vm *vm, const struct command *launch);
/* Unlinks a VM that is being deleted. A successor gives the NICs back. */
void rekey_forget(struct registry *registry, struct vm *vm);
/* Whether all VMs of a restored state agree with their peers. */
bool rekeys_are_consistent(const struct registry *registry);

#endif
