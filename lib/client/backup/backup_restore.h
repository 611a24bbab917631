/*
 * Verifies an incremental backup, or turns it into a backup that can be imported (backup.h).
 * Failures are reported.
 *
 * Invariants:
 * - The manifests of the whole chain are authenticated before any part is read.
 * - Each disk is opened in the state that its manifest names, and every block is verified.
 * - No plaintext is written, and memory does not depend on the size of the disks.
 */
#ifndef TCCP_CLIENT_BACKUP_RESTORE_H
#define TCCP_CLIENT_BACKUP_RESTORE_H

#include "lib/client/backup/backup.h"
#include "lib/client/backup/backup_catalog.h"

/* It begins as zeroes, and has to be freed in either case. */
struct backup_chain {
    struct backup_catalog *catalog;
    size_t count;
    Tccp__VmBackupManifest *manifests[BACKUP_FULL_EVERY_MAX]; /* the newest first */
    struct vm_spec spec;                                      /* of the VM, when it was backed up */
};
void backup_chain_free(struct backup_chain *chain);
DEFINE_OWN_VALUE(backup_chain, backup_chain_free)

/* Of the backup of that time, or with 0 of the newest. */
enum exit_code backup_chain_open(struct backup_catalog *catalog, uint64_t time_s,
                                 struct backup_chain *chain);

/* Lists what the manifests have of one disk, from the newest back to its full backup. Returns how
 * many those are, or 0 if the chain breaks off. */
size_t backup_chain_follow(const struct backup_chain *chain, struct view id,
                           const Tccp__VmBackupDisk *ret_disks[BACKUP_FULL_EVERY_MAX]);

/* The files are unpacked in a directory beside `scratch`, which must not exist. The states are
 * those of the newest manifest's disks, which after a crash can be later than the manifest says. */
enum exit_code backup_chain_verify(const struct backup_chain *chain, const char *scratch,
                                   struct disk_state ret_states[DISK_SLOT_COUNT]);

struct restore_request {
    const char *out, *key_file; /* as in struct export_request */
    struct digest perimeter_id; /* into which it will be imported */
    const char *const *left_out;
    size_t left_out_count;
};
enum exit_code backup_chain_restore(const struct backup_chain *chain,
                                    const struct restore_request *request,
                                    struct backup_result *ret_result);

#endif
