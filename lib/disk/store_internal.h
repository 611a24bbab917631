/* What the files of the store share. Not for use outside lib/disk. */
#ifndef TCCP_DISK_STORE_INTERNAL_H
#define TCCP_DISK_STORE_INTERNAL_H

#include "lib/disk/store_recent.h"
#include "lib/disk/store_tree.h"

enum { STORE_BUFFER_BLOCKS = STORE_HEADER_BLOCKS_MAX + STORE_WRITE_BLOCKS_MAX };

/* The applying of the records that the log had when it began (store_apply.c). */
struct store_round {
    enum {
        STORE_ROUND_NONE,
        STORE_ROUND_RECORDS,
        STORE_ROUND_BLOCKS,
        STORE_ROUND_PAGES,
        STORE_ROUND_HEAD,
        STORE_ROUND_END
    } phase;
    uint64_t sync;          /* the ticket of the sync that has to end before that phase */
    struct store_head head; /* the next; its number and root are known in the last phase */
    struct store_rings end; /* of its records */
    struct store_move {
        uint64_t block, entry;
        uint64_t place; /* STORE_NO_PLACE: the tree has not been asked yet */
    } * moves;          /* the latest version of each block, in the order of the blocks */
    size_t move_count, moved;
    size_t loaded;     /* the moves whose leaves have been read ahead */
    bool covers_chunk; /* a move is copied into a chunk that its records wrote */
    bool has_copied;   /* to `data` */
};

struct store {
    struct store_files files;
    struct store_keys keys;
    struct store_head head; /* in force */
    struct store_log log;
    struct store_recent recent;
    struct store_tree *tree;
    struct store_round round;
    uint8_t *buffer;           /* STORE_BUFFER_BLOCKS, aligned; holds nothing between calls */
    struct disk_state durable; /* what store_state() says */
    uint64_t spent;            /* the last sequence under which anything was encrypted */
    uint64_t reserved_blocks;  /* of the log, which writes leave free */
    bool has_head;             /* the files are not empty */
    bool has_begun, is_broken;
    bool is_unsynced;         /* the log has records that no flush has covered */
    bool has_unsynced_chunks; /* some of these have chunks in `data` */
    bool end_is_unsure;       /* a write failed there, and may have left its record all the same */
    /* Background syncs all end together. A ticket is the value of `syncs_ended` after that. */
    unsigned syncing_files;
    uint64_t syncs_ended;
    /* From store_flush_begin() until that flush has succeeded: */
    bool is_flushing;
    uint64_t flush_sync;
    struct disk_state flush_state;
};

/* --- store.c --- */

/* Drains first. A failure of the sync itself breaks the store. */
WARN_UNUSED enum status store_sync(struct store *store, enum store_file file);
/* Begins a background sync of these files, a bit for each, and returns its ticket. */
uint64_t store_sync_begin(struct store *store, unsigned files);
/* The same for all records so far, and their chunks. */
uint64_t store_sync_records(struct store *store);
/* STATUS_BUSY: it goes on, and the caller may not wait. Otherwise as store_sync(). */
WARN_UNUSED enum status store_sync_end(struct store *store, uint64_t ticket, bool may_wait);
/* Whether a read or write of these bytes can be tried at all. */
WARN_UNUSED enum status store_check_request(const struct store *store, uint64_t offset,
                                            size_t size);
/* STATUS_DENIED unless the store is writing. */
WARN_UNUSED enum status store_check_writing(const struct store *store);
/* The buffer holds what follows the record in the log, after room for its header. */
WARN_UNUSED enum status store_append(struct store *store, struct store_record *record);

/* --- store_read.c --- */

/* A block's latest version. If it has none, the sequence is 0. */
WARN_UNUSED enum status store_locate(struct store *store, uint64_t block,
                                     struct store_version *ret_version);
/* A block's place under the head in force, whether it was written or not. */
WARN_UNUSED enum status store_applied_place(struct store *store, uint64_t block,
                                            uint64_t *ret_place);
/* At most STORE_WRITE_BLOCKS_MAX. ret_data may be the store's buffer. */
WARN_UNUSED enum status store_read_versions(struct store *store,
                                            const struct store_version *versions, size_t count,
                                            uint8_t *ret_data);

/* --- store_apply.c --- */

/* Writes and syncs it. */
WARN_UNUSED enum status store_write_head(struct store *store, const struct store_head *head);
/* Applies a part of the log that is in proportion to the entries that are needed, and more only if
 * that leaves no room for them and the reserve. Fails only if there is none, or the store breaks.
 */
WARN_UNUSED enum status store_make_room(struct store *store, struct store_rings need,
                                        uint64_t reserved_blocks);

#endif
