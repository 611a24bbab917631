/*
 * Finds the incremental backups of one VM, and its key. Failures are reported.
 *
 * Invariants:
 * - A backup counts if the coordinator or the destination knows it. So neither a destination that
 *   hides the newest one nor a coordinator that has forgotten it leads to an older one unnoticed.
 * - Anyone can name the caller as an owner of a VM, and write its backups into a bucket. Without
 *   the coordinator, a VM is therefore accepted only if the caller has launched it, or has named or
 *   confirmed the key that did.
 * - All directories of a VM and of its predecessors form one history. Unless the coordinator names
 *   a predecessor's directory, the key that is claimed for it has to open a backup there.
 * - A name that could mean several histories is refused.
 * - The backups of a VM that exists are deleted only by its present name or its id.
 */
#ifndef TCCP_CLIENT_BACKUP_CATALOG_H
#define TCCP_CLIENT_BACKUP_CATALOG_H

#include "lib/client/backup/backup_location.h"
#include "lib/client/vm/vm_owner.h"
#include "lib/protocol/disk/backup_lineage.h"

struct backup_query {
    const char *word;                  /* the VM's name or id */
    const struct bucket_options *from; /* NULL: the VM's destination, or else the image store */
    struct client_session *session;    /* may be NULL with `from` */
    const struct private_key *identity;
    struct digest launched_by; /* a key id, or zero */
    bool trusts_launcher;      /* Without that, the user is not asked. */
    /* Only the backup of that time is needed, or with 0 the newest. Earlier destinations, which may
     * be gone, are then listed only if the coordinator does not know it. */
    bool is_for_one;
    uint64_t time_s;
};

/* One directory of the history. */
struct catalog_place {
    struct object_path directory;
    struct digest id;        /* of the destination, as `place` in a plan */
    struct view destination; /* sealed; empty: the image store, or the query's `from` */
    bool is_recorded;        /* by the coordinator */
    bool is_foreign;         /* It has turned out to be another VM's. */
};

struct backup_entry {
    uint64_t time_s;
    uint64_t stored_size;
    bool is_full;
    bool is_recorded; /* by the coordinator; otherwise size and kind come with the manifest */
    bool is_missing;  /* The destination does not list it. */
    bool is_whole;    /* for the caller to set: it and all that it continues are there */
    size_t place;     /* an index */
    const Tccp__VmBackupEntry *record; /* NULL unless it is recorded */
};

/* It begins as zeroes, must not be moved once it is open, and has to be freed in either case. */
struct backup_catalog {
    const struct client_context *client;
    const struct backup_query *query;
    struct owned_vm vm;
    struct bytes keys_file; /* `vm` points into it, unless the coordinator knows the VM */
    size_t count;
    struct backup_entry *entries; /* the oldest first */
    size_t place_count;
    struct catalog_place *places; /* The first is the present one, if the VM has a plan. */

    /* These three belong to the manifest that was loaded last. A chain has the same throughout. */
    struct backup_location location;
    struct object_path directory;
    const struct owned_vm *maker; /* `vm`, or one of its predecessors */

    /* The rest is internal. */
    Tccp__AdminResponse *status;
    struct backup_lineage lineage;
    struct phrase newest_name; /* of the VM, in its newest manifest */
    struct view opened;        /* the destination of `location` */
    struct owned_vm predecessor;
    struct bytes manifest_file; /* `predecessor` points into it */
};
void backup_catalog_free(struct backup_catalog *catalog);
DEFINE_OWN_VALUE(backup_catalog, backup_catalog_free)

/* The query has to outlive the catalog. */
enum exit_code backup_catalog_open(const struct client_context *client,
                                   const struct backup_query *query,
                                   struct backup_catalog *catalog);
/* Instead, finds only the places of all VMs that match the word, which may be empty. */
enum exit_code backup_catalog_list_vms(const struct client_context *client,
                                       const struct backup_query *query,
                                       struct backup_catalog *catalog);
/* Points `location` and `directory` at one of the places. */
enum exit_code backup_catalog_enter(struct backup_catalog *catalog, size_t place);

/* The path of a file in the VM's directory. */
struct phrase backup_catalog_path(const struct backup_catalog *catalog, const char *directory,
                                  const char *name);
/* Loads and authenticates a manifest, which the caller frees. It reports nothing. */
WARN_UNUSED enum status backup_catalog_try(struct backup_catalog *catalog, uint64_t time_s,
                                           Tccp__VmBackupManifest **ret_manifest,
                                           struct refusal *ret_refusal);
/* The same with a report. The time 0 means the newest backup. */
enum exit_code backup_catalog_load(struct backup_catalog *catalog, uint64_t time_s,
                                   Tccp__VmBackupManifest **ret_manifest);

/* Removes all of them, and what the coordinator records of them. The query needs a session. */
enum exit_code backup_catalog_delete(struct backup_catalog *catalog);

#endif
