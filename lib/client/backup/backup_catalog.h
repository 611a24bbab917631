/*
 * The incremental backups of one VM and of its predecessors, and their keys. Failures are reported.
 *
 * Invariants:
 * - A backup counts if the coordinator or the destination knows it. So neither a destination that
 *   hides the newest one nor a coordinator that has forgotten it leads to an older one unnoticed.
 * - Unless the coordinator names a predecessor's directory, the key that is claimed for it has to
 *   open a backup there. A name that could mean several histories is refused.
 * - Former administrators have the predecessors' keys. So a backup under such a key never hides one
 *   of the VM's own, and a chain never leaves its directory.
 */
#ifndef TCCP_CLIENT_BACKUP_CATALOG_H
#define TCCP_CLIENT_BACKUP_CATALOG_H

#include "lib/client/backup/backup_key_search.h"

/* It begins as zeroes, must not be moved once it is open, and has to be freed in either case. */
struct backup_catalog {
    const struct client_context *client;
    const struct backup_query *query;
    struct owned_vm vm;
    struct backup_directories directories;
    size_t count;
    struct backup_entry *entries; /* the oldest first */
    const struct owned_vm *maker; /* of the manifest that was read last: `vm` or `predecessor` */
    struct disk_keys keys;        /* of that manifest; they are not authenticated */
    struct phrase newest_name;    /* of the VM, in its newest manifest */
    Tccp__AdminResponse *status;  /* of its backups; NULL if it does not exist */

    /* The rest is internal. */
    struct owned_vm predecessor;
    struct bytes keys_file, manifest_file; /* `vm` and `predecessor` may point into them. */
};
void backup_catalog_free(struct backup_catalog *catalog);

/* The query has to outlive the catalog. */
enum exit_code backup_catalog_open(const struct backup_query *query,
                                   struct backup_catalog *catalog);
/* Whether a directory is the VM's own, and not a predecessor's. */
bool backup_catalog_is_own(const struct backup_catalog *catalog, size_t place);

/* Authenticates a manifest in the directory that was entered, and reports nothing. The caller frees
 * it. */
WARN_UNUSED enum status backup_catalog_read(struct backup_catalog *catalog, uint64_t time_s,
                                            Tccp__VmBackupManifest **ret_manifest,
                                            struct refusal *ret_refusal);
/* The same with a report. */
enum exit_code backup_catalog_load(struct backup_catalog *catalog, uint64_t time_s,
                                   Tccp__VmBackupManifest **ret_manifest);
/* Makes sure that `maker` has its K_VM, which the disks need and the manifests do not. */
enum exit_code backup_catalog_unlock(struct backup_catalog *catalog);
/* Enters the directory of a backup, or with 0 of the newest, and loads its manifest. */
enum exit_code backup_catalog_select(struct backup_catalog *catalog, uint64_t time_s,
                                     Tccp__VmBackupManifest **ret_manifest);

#endif
