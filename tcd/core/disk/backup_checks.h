/*
 * What makes a backup one that would restore (docs/internals/disk-protocol.md, "Incremental
 * backups").
 *
 * Invariants:
 * - A node gets the keys that authenticate a backup only after a commit that names its
 *   registration, and only if it runs the VM or could be given it.
 * - A chain is authenticated as a whole or not at all (lib/disk/store_increment.h).
 * - A chain ends when a disk has lost writes that it holds, because their numbers will repeat.
 */
#ifndef TCCP_CORE_BACKUP_CHECKS_H
#define TCCP_CORE_BACKUP_CHECKS_H

#include "tcd/core/registry.h"

/* Whether the VM runs, but on another node. */
bool backup_checks_is_elsewhere(const struct vm *vm, const struct node *node);
/* Why this node must not get the keys of the VM's disks, or NULL. */
const char *backup_checks_key_obstacle(const struct registry *registry, const struct vm *vm,
                                       const struct node *node);
/* Whether the next backup can be of this kind without beginning a new chain. */
bool backup_checks_fit_chain(const struct vm_backups *backups, bool is_authenticated);

/* --- internal to the core --- */

enum refusal_code backup_checks_release_keys(struct registry *registry,
                                             const struct command *command);
/* Marks the backup of that time in the present chain, and the increments that need it. */
void backup_checks_note_damage(struct vm_backups *backups, uint64_t time_s);
/* Call it when the disk's state has become the one in which it was opened. */
void backup_checks_note_opening(const struct registry *registry, const struct disk *disk);

#endif
