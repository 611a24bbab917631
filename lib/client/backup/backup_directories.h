/*
 * The directories that hold the backups of a VM and of its predecessors, and the connection to one
 * of their destinations. Failures are reported.
 *
 * Invariant: a destination that refuses or is gone hides nothing that the coordinator has recorded.
 */
#ifndef TCCP_CLIENT_BACKUP_DIRECTORIES_H
#define TCCP_CLIENT_BACKUP_DIRECTORIES_H

#include "lib/client/backup/backup_location.h"
#include "lib/protocol/disk/backup_lineage.h"

struct backup_query {
    const struct client_context *client;
    const char *word;                  /* the VM's name or id; "" matches all */
    const struct bucket_options *from; /* NULL: the VM's destination, or else the image store */
    struct client_session *session;    /* may be NULL with `from` */
    const struct private_key *identity;
    struct digest launched_by; /* a key id, or zero */
    bool trusts_launcher;      /* Without that, the user is not asked. */
    bool is_for_one;           /* Only the backup of time_s is needed, or with 0 the newest. */
    uint64_t time_s;
};

struct backup_directory {
    struct object_path path;
    struct digest id;        /* of the destination, as `place` in a plan */
    struct view destination; /* sealed; empty: the image store, or the query's `from` */
    bool is_recorded;        /* by the coordinator */
    bool is_unlisted;        /* Its destination has refused. */
    bool is_foreign;         /* It has turned out to be another VM's. */
};

struct backup_entry {
    uint64_t time_s;
    size_t place;                      /* the index of its directory */
    const Tccp__VmBackupEntry *record; /* the coordinator's, or NULL */
    bool is_missing;                   /* The destination does not list it. */
    bool is_whole; /* for the caller to set: it and all that it continues are there */
};

/* It begins as zeroes but for the query, and must not be moved once it is open. */
struct backup_directories {
    const struct backup_query *query;
    struct backup_lineage lineage; /* While it is empty, the query's word selects directories. */
    size_t count;
    struct backup_directory *at; /* The first is the present one, if the VM has a plan. */

    /* These belong to the directory that was entered last. */
    struct backup_location location;
    struct object_path path;
    struct view destination;
};
void backup_directories_free(struct backup_directories *directories);
DEFINE_OWN_VALUE(backup_directories, backup_directories_free)

/* A directory that is in the list already keeps its index. */
enum exit_code backup_directories_add(struct backup_directories *directories,
                                      const struct backup_directory *directory, size_t *ret_index);
/* Adds those at the open destination. With none open, it opens `from` or else the image store. */
enum exit_code backup_directories_search(struct backup_directories *directories);
/* Reports that the search has found no VM, or several. */
enum exit_code backup_directories_fail(const struct backup_directories *directories);

enum exit_code backup_directories_enter(struct backup_directories *directories, size_t index);
/* Enters a directory and lists it, or sets is_unlisted with a warning. */
enum exit_code backup_directories_list(struct backup_directories *directories, size_t index,
                                       bool is_impatient, struct object_list *list);
/* Enters a directory, and reads which backup was last uploaded to it, or 0 if it does not say. */
enum exit_code backup_directories_latest(struct backup_directories *directories, size_t index,
                                         uint64_t *ret_time_s);
/* Warns if the store has failed a read in the present directory, which may hide a later backup. */
void backup_directories_warn_if_unread(const struct backup_directories *directories, size_t index,
                                       enum status status, const struct refusal *refusal);
/* Whether the directory that was entered has the manifest and all parts of a backup, by their
 * sizes. A destination that refuses the listing counts as having them. */
bool backup_directories_hold(struct backup_directories *directories, uint64_t time_s,
                             uint64_t stored_size);
/* In the image store, only the owner whose directory it is may list it or delete from it. */
bool backup_directories_is_others(const struct backup_directories *directories, size_t index);
/* The path of a file in the directory that was entered. `name` may be empty. */
struct phrase backup_directories_path(const struct backup_directories *directories,
                                      const char *directory, const char *name);

#endif
