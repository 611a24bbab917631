#include "tcd/core/disk/backup_retention.h"

#include "tcd/core/disk/backup_places.h"

#include <stdlib.h>
#include <string.h>

/* The leader removes the last entry first, so the rest of a chain stays usable meanwhile. */
void backup_retention_apply(UNUSED const struct registry *registry, struct vm_backups *backups)
{
    unsigned first = 0;

    for (unsigned i = 1; i + backups->plan.keep <= backups->kept_count; i++) {
        first = backups->kept[i].is_full ? i : first;
    }
    if (first == 0) {
        return;
    }
    for (unsigned i = 0; i < first; i++) {
        backup_places_expire(backups, &backups->kept[i]);
    }
    backups->kept_count -= first;
    memmove(backups->kept, backups->kept + first, backups->kept_count * sizeof *backups->kept);
}

void backup_retention_add(const struct registry *registry, struct vm_backups *backups,
                          struct kept_backup made)
{
    backups->kept = reallocarray(backups->kept, backups->kept_count + 1, sizeof *backups->kept);
    ASSERT(backups->kept);
    backups->kept[backups->kept_count++] = made;
    backup_retention_apply(registry, backups);
}
