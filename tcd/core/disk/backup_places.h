/* Where a VM's backups are stored, and which ones are to be removed there (vm_backups.h). */
#ifndef TCCP_CORE_BACKUP_PLACES_H
#define TCCP_CORE_BACKUP_PLACES_H

#include "tcd/core/registry.h"

/* Why an administrator has to choose the destination again, or NULL. */
const char *backup_places_obstacle(const struct vm *vm);

/* --- internal to the core --- */

/* These two are the destination's part of VM_BACKUP_SCHEDULED. */
enum refusal_code backup_places_check(struct registry *registry, const struct vm *vm,
                                      const struct command *command);
void backup_places_set(struct registry *registry, struct vm *vm, const struct command *command);
/* Has the files of an expired or failed backup removed. */
void backup_places_expire(struct vm_backups *backups, const struct kept_backup *backup);

#endif
