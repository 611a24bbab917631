/*
 * What a VM's owners are guaranteed against operators.
 *
 * Invariants, from LEVEL_OWNER_RIGHTS on:
 * - An operator deletes a VM or a data disk only if none of its administrators is a customer.
 * - A VM's record says who last started, stopped, rebooted, migrated and deleted it, and when.
 * - The record of a VM that somebody other than its first owner deleted is kept for
 *   DELETION_NOTICE_S, so that the first owner can find out what became of it.
 */
#ifndef TCCP_CORE_OWNERSHIP_H
#define TCCP_CORE_OWNERSHIP_H

#include "tcd/core/registry.h"

enum { DELETION_NOTICE_S = 30 * 24 * 3600 };

/*
 * Refuses with NOT_AUTHORIZED if `actor` is an operator and one of the administrators
 * is still a customer. Other actors pass: their rights are checked with
 * every command. It does not depend on the level, so a leader can apply it during an upgrade.
 */
WARN_UNUSED enum status ownership_check_deletion(const struct registry *registry,
                                                 const struct digest *actor,
                                                 struct owner_table owners,
                                                 struct refusal *ret_refusal);

/* --- internal to the core --- */

/* Notes the command that is being applied as the VM's last action of this kind. */
void ownership_note_action(const struct registry *registry, struct vm *vm,
                           enum vm_action_kind kind);
/* Whether the record has at most one action of each kind. */
bool ownership_actions_are_consistent(const struct vm *vm);
/* Until when the record of a deleted VM is kept for its first owner to see; 0: it need not be. */
uint64_t ownership_notice_until_s(const struct vm *vm);

#endif
