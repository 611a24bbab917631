/*
 * Which of a VM's backups are kept, and which expire (ADR 205). A backup is usable if neither it
 * nor one that it continues is damaged, and good if all of those are also authenticated.
 *
 * Invariants:
 * - The newest backup and the newest good one never expire.
 * - A kept increment keeps what it continues.
 * - Only usable backups displace others.
 * - No backup expires sooner than it would have if the date had kept pace with the steady clock.
 *   Only an owner's request counts at once.
 * - What a change of the plan drops stays for a day, unless the owner has confirmed the deletion.
 * - The list has room for one more backup.
 */
#ifndef TCCP_CORE_BACKUP_RETENTION_H
#define TCCP_CORE_BACKUP_RETENTION_H

#include "tcd/core/registry.h"

enum { BACKUP_SPARED_S = 86400 };

/* Bits of enum backup_reason for each kept backup. One without any is to expire. */
struct backup_reasons {
    uint8_t of[CORE_BACKUP_COUNT_MAX];
};
/* Pure. With a steady_s of 0, the ages of the backups are ignored, as below LEVEL_STEADY_CLOCK. */
struct backup_reasons backup_retention_decide(const struct vm_backups *backups,
                                              const struct backup_plan *plan, uint64_t steady_s);

/* A backup from below LEVEL_STEADY_CLOCK has only its name. */
static inline struct moment backup_began(const struct kept_backup *backup)
{
    return backup->began.steady_s != 0 ? backup->began
                                       : (struct moment){backup->time_s, backup->time_s};
}
/* When each kept backup was taken. The steady clock replaces a date that cannot have been right. */
void backup_dates_find(const struct vm_backups *backups, struct moment now,
                       uint64_t ret_dates_s[CORE_BACKUP_COUNT_MAX]);

/* --- internal to the core --- */

/* Pure. Whether a backup that begins now has to be a full one. */
bool backup_retention_ends_chain(const struct vm_backups *backups, struct moment now);
/* Lists the backup of the attempt under way, gives it its times, and applies the retention. */
void backup_retention_add(const struct registry *registry, struct vm_backups *backups,
                          struct kept_backup made);
/* Moves the backups that nothing retains to the list of expired ones. */
void backup_retention_apply(const struct registry *registry, struct vm_backups *backups);
/* Replaces the plan, and applies it. */
void backup_retention_change(const struct registry *registry, struct vm_backups *backups,
                             const struct backup_plan *plan, bool deletes_at_once);

#endif
