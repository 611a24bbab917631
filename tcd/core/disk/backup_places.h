/*
 * Where a VM's backups are stored, and which ones are to be removed there (vm_backups.h). A place
 * is one directory at one destination. New backups go to the present place, and the earlier ones
 * stay listed for as long as they hold a backup.
 *
 * Invariants, from LEVEL_BACKUP_PLACES on:
 * - A chain lies in one place.
 * - After an administrator has left, or a recovery may have forgotten that one has, no attempt
 *   continues or begins in a directory that this administrator knew. The next one brings a salt
 *   from the leader, which only administrators can read and the audit log does not have.
 * - A directory of the image store is used only with the consent of the key that it belongs to.
 * - A place that refuses removals holds up no other.
 * - No change fails because the list is full. It then forgets a place, whose files stay.
 */
#ifndef TCCP_CORE_BACKUP_PLACES_H
#define TCCP_CORE_BACKUP_PLACES_H

#include "lib/owners/owner_table.h"
#include "tcd/core/registry.h"

/* The place with this number, which may be the present one. The result owns nothing. */
struct backup_place backup_place_get(const struct vm *vm, uint32_t number);
/* Why an administrator has to choose the destination again, or NULL. */
const char *backup_places_obstacle(const struct vm *vm);
/* The expired backup whose files are to be removed next, or NULL. */
const struct expired_backup *backup_places_next_removal(const struct vm *vm);

/* --- internal to the core --- */

/* These three are the destination's part of VM_BACKUP_SCHEDULED. */
enum refusal_code backup_places_check(struct registry *registry, const struct vm *vm,
                                      const struct command *command);
void backup_places_set(struct registry *registry, struct vm *vm, const struct command *command);
void backup_places_forget(struct registry *registry, struct vm *vm, const struct digest *id);
/* Its part of VM_BACKUP_BEGUN, before the attempt exists. */
enum refusal_code backup_places_begin(struct registry *registry, struct vm *vm,
                                      const struct command *command);
/* Has the files of an expired or failed backup removed. */
void backup_places_expire(struct vm_backups *backups, const struct kept_backup *backup);

/* Call it after the VM's owners have changed. The actor may be zero. */
void backup_places_note_owners(const struct registry *registry, struct vm *vm,
                               const struct owner_table *before, const struct digest *actor);
/* Resumes the backups that went to the old key's directory of the image store, in the new one's. */
void backup_places_replace_key(struct registry *registry, const struct digest *old_key,
                               const struct digest *new_key);
/* Moves the plan, the places and the backups to a VM that replaces the old one, or refuses without
 * any change. The heritage is from backup_heritage_make(). The caller updates both digests. */
enum refusal_code backup_places_inherit(struct registry *registry, struct vm *successor,
                                        struct vm *old, struct view heritage);

void backup_places_free(struct vm_backups *backups);
bool backup_places_are_consistent(const struct vm *vm);

#endif
