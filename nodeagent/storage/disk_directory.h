/*
 * The directory of one disk or export, for the directory driver and export_directory.h. It is named
 * by the disk's id, and holds `0.data` and so on, the snapshots' files under their numbers, the
 * records, and an empty file `moved.<generation>` for each move in which it took part. A thin
 * snapshot has only the file `<number>.thin`.
 *
 * Invariants:
 * - Others may be able to write there, so no link is followed, and only regular files are opened.
 * - Only names that we would write in exactly that way are ours. No other file is removed.
 * - A snapshot's tree gets its name last, so a snapshot that has a tree is finished.
 */
#ifndef TCCP_NODEAGENT_DISK_DIRECTORY_H
#define TCCP_NODEAGENT_DISK_DIRECTORY_H

#include "lib/base/text.h"
#include "lib/protocol/disk/disk_export.h"
#include "nodeagent/storage/storage.h"

#define DISK_INCOMING_DIRECTORY "incoming"
#define DISK_UNFINISHED_SUFFIX ".new"

/* --- names --- */

struct disk_file_name {
    char text[40];
};
/* `number` is that of a snapshot, or 0 for the disk itself. */
struct disk_file_name disk_file_name(uint64_t number, enum store_file file);
/* Returns false unless a file of the disk or of a snapshot has this name. */
bool disk_file_number(const char *name, uint64_t *ret_number);
/* Returns false unless this is the tree of the disk or of a finished snapshot. */
bool disk_tree_number(const char *name, uint64_t *ret_number);
struct disk_file_name disk_thin_name(uint64_t number);
struct disk_file_name disk_record_name(enum disk_record record, const char *suffix);
struct disk_file_name disk_move_mark_name(uint64_t generation);
bool disk_move_mark_generation(const char *name, uint64_t *ret_generation);

/* --- open directories --- */

/* Opens the directory of all disks. Refusals: STORAGE_UNAVAILABLE. */
WARN_UNUSED enum status disk_root_open(const struct storage *storage, int *ret_fd,
                                       struct refusal *ret_refusal);
/* Follows no link, and creates durably. Returns -1 after an error, or if `parent` is -1. */
int disk_subdirectory_open(int parent, const char *name, bool may_create);
/* Reads a record in an open directory, as `read_record` in storage.h does. */
WARN_UNUSED enum status disk_record_read(int directory, enum disk_record record,
                                         struct bytes *ret_content, struct refusal *ret_refusal);
/* Refuses with errno's text: as STORAGE_UNAVAILABLE if space has run out, else as DISK_MISSING. */
enum status disk_refuse_errno(const char *what, struct refusal *ret_refusal);

/* --- one disk's directory --- */

struct disk_directory {
    const char *root; /* the path of the directory of all disks or exports */
    struct digest disk;
    enum { DIRECTORY_OF_DISK, DIRECTORY_OF_INCOMING_DISK, DIRECTORY_OF_EXPORT } kind;
    char name[HEX_SIZE(SHA256_SIZE) + sizeof DISK_EXPORT_SUFFIX];
    int parent, own; /* -1: not open */
};

/* These two open nothing yet. */
struct disk_directory disk_directory_of(const struct disk_place *place);
struct disk_directory disk_directory_of_export(const char *exports, const struct digest *disk);
void disk_directory_close(struct disk_directory *directory);
DEFINE_OWN_VALUE(disk_directory, disk_directory_close)

WARN_UNUSED enum status disk_directory_open(struct disk_directory *directory, bool may_create,
                                            struct refusal *ret_refusal);
/* The same, but if the directory does not exist, this succeeds and leaves `own` at -1. */
WARN_UNUSED enum status disk_directory_find(struct disk_directory *directory,
                                            struct refusal *ret_refusal);

/* The rest needs an open directory. This makes its names durable, and its own. */
WARN_UNUSED enum status disk_directory_sync(const struct disk_directory *directory,
                                            struct refusal *ret_refusal);
bool disk_directory_has(const struct disk_directory *directory, struct disk_file_name name);
/* `flags` are those of open(). */
WARN_UNUSED enum status disk_directory_open_files(const struct disk_directory *directory,
                                                  uint64_t number, int flags,
                                                  struct disk_handle *ret_handle,
                                                  struct refusal *ret_refusal);
/* Replaces the files with this number by a copy of the source, durably. */
WARN_UNUSED enum status disk_directory_fill(const struct disk_directory *directory, uint64_t number,
                                            const struct disk_handle *source,
                                            struct disk_copying *copying,
                                            struct refusal *ret_refusal);
/* Durably removes the files from `first` to `last`, except for the snapshots of `kept`, which may
 * be NULL. */
WARN_UNUSED enum status disk_directory_remove_files(const struct disk_directory *directory,
                                                    uint64_t first, uint64_t last,
                                                    const struct disk_order *kept,
                                                    struct refusal *ret_refusal);
/* Ends and removes all thin snapshots. */
WARN_UNUSED enum status disk_directory_remove_thin(const struct disk_directory *directory,
                                                   struct refusal *ret_refusal);
/* Removes the records, and then the directory itself if it is empty. */
void disk_directory_remove(const struct disk_directory *directory);

#endif
