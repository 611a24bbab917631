/*
 * The roles of a VM's or a data disk's owners, and the state's part in changing them
 * (lib/protocol/vm/owner_list.h). The leader verifies the signatures. A VM's owners are kept with
 * its boot disk. Invariants:
 *
 * - Once there is a table, it alone gives rights. The keys of the launch give none.
 * - The table's number only rises. The table is ahead of the list only if a recovery has lost the
 *   list, and the audit log has brought back its table.
 * - Without a user, a list is taken only if it was made before the last recovery.
 */
#ifndef TCCP_CORE_OWNER_LISTS_H
#define TCCP_CORE_OWNER_LISTS_H

#include "tcd/core/registry.h"

/* Until when the record of a disk that was deleted at this time decides who gets its kept files, or
 * knows its VM's former owners. 0 if it is needed for neither. */
uint64_t disk_owners_needed_until_s(const struct disk *disk, uint64_t deleted_at_s);
/* The table in force, which is number 0 if there is no list. */
struct owner_table disk_owner_table(const struct disk *disk);
enum owner_role disk_role_of(const struct disk *disk, const struct digest *key_id);
enum owner_role vm_role_of(const struct vm *vm, const struct digest *key_id);
/* The number of the signed list that the state has, or 0. */
uint64_t disk_owner_list_number(const struct disk *disk);
/* The next list should have a higher number than this, so that it outranks any that was lost. */
uint64_t owner_number_floor(const struct registry *registry, const struct disk *disk);
/* Whether the coordinator may restore a list of this number by itself. `registration` is that of
 * the agent which enforces the list, or 0. The disk may be NULL. */
bool owner_number_may_be_lost(const struct registry *registry, const struct disk *disk,
                              uint64_t number, uint64_t registration);
/* Refuses with NOT_AUTHORIZED, and names both roles. */
WARN_UNUSED enum status vm_check_role(const struct vm *vm, const struct digest *key_id,
                                      enum owner_role needed, struct refusal *ret_refusal);

/* The key that launched the VM. Its tokens name that key, whatever account it now belongs to. */
static inline const struct digest *vm_launch_key(const struct vm *vm)
{
    return digest_is_zero(&vm->launch_key) ? &vm->customer : &vm->launch_key;
}

/* --- internal to the core --- */

enum refusal_code owners_change(struct registry *registry, const struct command *command);
/* Whether the bytes are empty, or are a list of that VM or disk. */
bool owner_list_fits(struct view list, const struct digest *subject);
/* The owners of a new disk record. The list must fit, and may be empty. */
struct disk_owners disk_owners_of(struct view list);
/* Adds the table to the audit entry that is being made, if there is one. */
void owners_audit(struct registry *registry, const struct disk *disk);
/* Puts a later table in force, whose list a recovery has lost. */
void owners_recall(struct registry *registry, struct disk *disk, const struct owner_table *table);
bool owners_are_consistent(const struct disk *disk);
void disk_owners_free(struct disk_owners *owners);

#endif
