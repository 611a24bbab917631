/*
 * A store's files, by descriptors, and past the page cache where the file system allows it: the
 * cache forgets pages whose writing failed, and on a shared folder it would write those of a fenced
 * store when another node has the disk. The descriptors may also be a link to a Ceph pool, whose
 * files disk_pool.h then serves. No other part of the engine tells the two apart.
 */
#ifndef TCCP_NODEAGENT_DISK_FILES_H
#define TCCP_NODEAGENT_DISK_FILES_H

#include "nodeagent/helpers/disk/disk_pool.h"

struct disk_files {
    int fds[STORE_FILE_COUNT];
    struct disk_pool *pool; /* NULL: the descriptors are files */
    bool is_direct;         /* all of them have O_DIRECT */
    /* Of the last call that failed; 0 once somebody has told of it. */
    int error;
    enum store_file failed_file;
    /* Since disk_files_settle(): */
    uint64_t unsynced_size; /* bytes */
    bool is_written[STORE_FILE_COUNT];
    /* After disk_files_overlap(): */
    struct disk_queue *queue;
    bool has_room;                         /* the folder had plenty */
    uint64_t room_until_ms;                /* until when that is believed */
    uint64_t known_ends[STORE_FILE_COUNT]; /* bytes; the files are no shorter */
};

/* Bytes of a file, in whole blocks. */
struct disk_range {
    uint64_t from, to;
};

/* Takes the descriptors, and neither reads nor writes. The result refers to `files`. */
struct store_files disk_files_take(struct disk_files *files, const int fds[STORE_FILE_COUNT]);
/* Follows disk_files_take() for a disk's own files, and connects to the pool if they are a link. */
WARN_UNUSED enum status disk_files_connect(struct disk_files *files);
/* That result again. */
struct store_files disk_files_calls(struct disk_files *files);
/*
 * From now on reads may be ahead of their calls; and writes behind theirs while the folder has so
 * much room that they should not fail. Where the kernel cannot do that, this changes nothing.
 */
void disk_files_overlap(struct disk_files *files);
/* Allocates the space of the whole log if the file system can, so that short writes still succeed
 * when it is full. Neither the contents nor the length of the file change. */
void disk_files_allocate_log(struct disk_files *files);
/* As disk_queue_submit(). */
void disk_files_submit(struct disk_files *files);
/* Frees all but the descriptors. */
void disk_files_disconnect(struct disk_files *files);
void disk_files_close(struct disk_files *files);

/* --- what only some storage has --- */

/* Whether nothing can be read or written any more. */
bool disk_files_are_lost(const struct disk_files *files);
/* A descriptor that becomes readable when that may have happened, or -1. */
int disk_files_lifeline(const struct disk_files *files);
/* The storage's own explanation of the last failure, for the disk's owner, or NULL. */
const char *disk_files_problem(const struct disk_files *files);
/* Whether the storage itself can cut a snapshot of the writes that were drained. */
bool disk_files_can_cut(const struct disk_files *files);
WARN_UNUSED enum status disk_files_cut_begin(struct disk_files *files, uint64_t number);
WARN_UNUSED enum status disk_files_cut_end(struct disk_files *files);

/* --- for copies --- */

/* Syncs those that were written. After a failure nobody knows what they hold. */
WARN_UNUSED enum status disk_files_settle(struct disk_files *files);
/* STATUS_EXISTS. */
WARN_UNUSED enum status disk_files_check_empty(struct disk_files *files);
/* The file's length, up to whole blocks. */
WARN_UNUSED enum status disk_files_end(struct disk_files *files, enum store_file file,
                                       uint64_t *ret_end);
/* The first run in `within` that is no hole; where there is none, an empty one at its end. */
WARN_UNUSED enum status disk_files_next_data(struct disk_files *files, enum store_file file,
                                             struct disk_range within, struct disk_range *ret_data);
/* About how many bytes of data they hold. */
uint64_t disk_files_used_size(const struct disk_files *files);

#endif
