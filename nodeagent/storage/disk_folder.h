/*
 * The files of a disk that lasts: `<64 hexadecimal digits of the disk's id>/0.data` and so on, and
 * those of its snapshots under their numbers, in the node's own folder of disks or in the shared
 * one. Others may be able to write there, so nothing is followed and nothing but a regular file is
 * taken; what is in the files is the store's to judge. Blocks: for a worker's thread.
 *
 * Besides the refusals that they name, all functions refuse with STORAGE_UNAVAILABLE if the
 * directory of all disks cannot be opened (storage_mark.h).
 */
#ifndef TCCP_NODEAGENT_DISK_FOLDER_H
#define TCCP_NODEAGENT_DISK_FOLDER_H

#include "lib/disk/store.h"

#include <stdatomic.h>
#include <time.h>

struct ceph_pool;

struct disk_place {
    const char *folder;     /* its marked path, if it needs a mark */
    struct digest disk;     /* its id; that of a VM's first disk is the VM's */
    struct ceph_pool *pool; /* instead of a folder; see disk_storage.h */
};

static inline bool disk_place_is_reached(const struct disk_place *place)
{
    return place->folder || place->pool;
}

struct disk_file_name {
    char text[40];
};
/* number: of a snapshot, or 0 for the disk itself. */
struct disk_file_name disk_file_name(uint64_t number, enum store_file file);
/* Returns false unless a file of the disk or of a snapshot has this name. */
bool disk_file_number(const char *name, uint64_t *ret_number);

/* The empty file `moved.<generation>` says that the directory took part in that move. */
struct disk_file_name disk_move_mark_name(uint64_t generation);
bool disk_move_mark_generation(const char *name, uint64_t *ret_generation);
bool disk_move_mark_create(int directory, uint64_t generation);

/* Follows no link, and creates durably. Returns -1 after an error, or if `parent` is -1. */
int disk_subdirectory_open(int parent, const char *name, bool may_create);
/* Opens the directory of all disks and the disk's own, which is -1 if it does not exist.
 * Refusals: DISK_MISSING. */
WARN_UNUSED enum status disk_folder_find(const struct disk_place *place, int *ret_all, int *ret_own,
                                         struct refusal *ret_refusal);

/* What is made has its name for good when the call returns. */
enum disk_opening {
    DISK_FILES_EXISTING,
    DISK_FILES_ANY, /* what is missing is made */
    DISK_FILES_NEW, /* none is there yet */
};

/* To read and write. number: of a snapshot; 0: the disk itself. Refusals: DISK_MISSING. */
WARN_UNUSED enum status disk_folder_open(const struct disk_place *place, uint64_t number,
                                         enum disk_opening opening, int ret_files[STORE_FILE_COUNT],
                                         struct refusal *ret_refusal);

/* Opens existing files for a helper that talks to a server. The caller closes them in any case. */
WARN_UNUSED enum status disk_folder_open_read_only(const struct disk_place *place, uint64_t number,
                                                   int ret_files[STORE_FILE_COUNT],
                                                   struct refusal *ret_refusal);

/* Fine where nothing is there. Files that are not the disk's stay, and their folder with them.
 * Only disk_disposal.h decides on this. Refusals: DISK_MISSING. */
WARN_UNUSED enum status disk_folder_erase(const struct disk_place *place,
                                          struct refusal *ret_refusal);
/* Likewise, of the snapshots below `bound` that are not those of `kept`. */
WARN_UNUSED enum status disk_folder_tidy(const struct disk_place *place, uint64_t bound,
                                         const struct disk_order *kept,
                                         struct refusal *ret_refusal);

/* Between the thread that copies and another. */
struct disk_copying {
    const atomic_bool *is_cancelled;
    atomic_uint_least64_t copied_size, size; /* bytes; zero at first */
};

/*
 * Copies the files of a disk that nobody writes to, durably. A snapshot that is whole already is
 * left as it is: the disk may have gone on since. STATUS_CLOSED: cancelled; STATUS_FULL, STATUS_IO.
 * Refusals: DISK_MISSING.
 */
WARN_UNUSED enum status disk_folder_snapshot(const struct disk_place *place, uint64_t number,
                                             struct disk_copying *copying,
                                             struct refusal *ret_refusal);
/* The same, the other way and in any case. The disk's files stay if the snapshot's are missing. */
WARN_UNUSED enum status disk_folder_restore(const struct disk_place *place, uint64_t number,
                                            struct disk_copying *copying,
                                            struct refusal *ret_refusal);

/* The same of a snapshot, to the folder `exports` (lib/protocol/disk/disk_export.h), in the place
 * of any other of that disk. One that is whole there is left as it is; one that fails leaves
 * nothing. */
WARN_UNUSED enum status disk_folder_export(const struct disk_place *place, uint64_t number,
                                           const char *exports, struct disk_copying *copying,
                                           struct refusal *ret_refusal);
/* The same of a snapshot's files that are open, and may be a link to a pool. */
WARN_UNUSED enum status disk_folder_export_files(const int files[STORE_FILE_COUNT], uint64_t number,
                                                 const struct disk_place *exports,
                                                 struct disk_copying *copying,
                                                 struct refusal *ret_refusal);
/* Removes the disk's export if its number is from `first` to `last`, and no snapshot's of `kept`,
 * which may be NULL. Refusals: DISK_MISSING. */
WARN_UNUSED enum status disk_folder_unexport(const struct disk_place *exports, uint64_t first,
                                             uint64_t last, const struct disk_order *kept,
                                             struct refusal *ret_refusal);
/* Removes, as far as it can, those of all disks that were last asked for before that time. */
void disk_folder_sweep_exports(const char *exports, time_t before_s);

#endif
