/*
 * Moves a customer's account to another key: VMs, data disks, quota, reserved networks and the user
 * name. The leader verifies that the new key has agreed. Invariants:
 *
 * - The old key asks for it, and the new key is a customer's who has no VM, so that no two VMs'
 *   names collide. A data disk whose name is taken shares it.
 * - The old key no longer administers anything of the account that can have an owner list. So
 *   nothing is left that only the old key can open.
 * - A VM remembers the key that launched it, and its name stays taken under that key too.
 */
#ifndef TCCP_CORE_KEY_REPLACEMENT_H
#define TCCP_CORE_KEY_REPLACEMENT_H

#include "tcd/core/registry.h"

/* Whether the new key can take the account. Refusals: NOT_FOUND, ALREADY_EXISTS. */
WARN_UNUSED enum status key_replacement_check(const struct registry *registry,
                                              const struct digest *old_key,
                                              const struct digest *new_key,
                                              struct refusal *ret_refusal);

/* --- internal to the core --- */

enum refusal_code key_replace(struct registry *registry, const struct command *command);

#endif
