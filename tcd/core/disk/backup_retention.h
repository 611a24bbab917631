/* Which of a VM's backups are kept, and which expire (vm_backups.h). */
#ifndef TCCP_CORE_BACKUP_RETENTION_H
#define TCCP_CORE_BACKUP_RETENTION_H

#include "tcd/core/registry.h"

/* Lists the backup of the attempt under way, gives it its times, and applies the retention. */
void backup_retention_add(const struct registry *registry, struct vm_backups *backups,
                          struct kept_backup made);
/* Moves the backups that nothing retains to the list of expired ones. */
void backup_retention_apply(const struct registry *registry, struct vm_backups *backups);

#endif
