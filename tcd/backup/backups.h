/*
 * The file "backup" in a member's state directory. The member replaces it every hour, soon after a
 * change that would be costly to lose, and whenever somebody asks for a newer one.
 *
 * Invariants:
 * - The file is replaced as a whole, and only by a complete backup.
 * - An ordinary member keeps a file that its state does not supersede, as "backup.ID".
 * - None is written while the log replays older documents, whose key holders may have retired.
 * - A failure never stops the member. It is logged, and reported to whoever asks for a backup.
 */
#ifndef TCCP_TCD_BACKUPS_H
#define TCCP_TCD_BACKUPS_H

#include "tcd/audit/audit_log.h"
#include "tcd/keys/keyring.h"
#include "tcd/state/consensus.h"

struct backups;

/* What it points to, including the keyring's authority, must last until backups_close(). */
struct backups_config {
    struct uv_loop_s *loop;
    const struct consensus *consensus;
    const struct keyring *keyring;
    const struct audit_log *audit; /* May be NULL. */
    const char *state_directory, *member;
    bool is_closed, memory_is_locked;
};

WARN_UNUSED enum status backups_open(const struct backups_config *config,
                                     struct backups **ret_backups);
/* Abandons a backup that is being written. */
void backups_close(struct backups *backups);

/* A command of this kind was applied, and not refused. */
void backups_applied(struct backups *backups, enum command_kind kind);
void backups_tick(struct backups *backups, uint64_t now_ms);

struct stored_backup {
    struct digest id;
    uint64_t revision, size;
};

/* Finds a backup of at least this revision. Returns STATUS_BUSY if it has to be written first: ask
 * again. Refuses if it cannot be written. */
WARN_UNUSED enum status backups_demand(struct backups *backups, uint64_t revision,
                                       struct stored_backup *ret_stored,
                                       struct refusal *ret_refusal);
/* Reads a piece of that backup, in the same turn of the loop. Beyond the end, the piece is empty.
 */
WARN_UNUSED enum status backups_read(struct backups *backups, uint64_t offset,
                                     struct bytes *ret_piece);

#endif
