/* What the files of the store share. Not for use outside lib/disk. */
#ifndef TCCP_DISK_STORE_INTERNAL_H
#define TCCP_DISK_STORE_INTERNAL_H

#include "lib/disk/store_log.h"
#include "lib/disk/store_tree.h"

enum { STORE_BUFFER_BLOCKS = STORE_HEADER_BLOCKS_MAX + STORE_WRITE_BLOCKS_MAX };

/* The applying of the records that the log had when it began (store_apply.c). */
struct store_round {
    enum { STORE_ROUND_NONE, STORE_ROUND_BLOCKS, STORE_ROUND_PAGES, STORE_ROUND_HEAD } phase;
    struct store_head head; /* the next; its root is known in the last phase */
    struct store_move {
        uint64_t block, position;
    } * moves; /* the latest version of each block, in the order of the blocks */
    size_t move_count, moved;
};

struct store {
    struct store_files files;
    struct store_keys keys;
    struct store_head head; /* in force */
    struct store_log log;
    struct store_tree *tree;
    struct store_round round;
    uint8_t *buffer;           /* STORE_BUFFER_BLOCKS, aligned; holds nothing between calls */
    struct disk_state durable; /* what store_state() says */
    uint64_t spent;            /* the last sequence under which anything was encrypted */
    bool has_head;             /* the files are not empty */
    bool has_begun, is_broken;
    bool is_unsynced;   /* the log has records that are not durable */
    bool end_is_unsure; /* a write failed there, and may have left its record all the same */
};

/* One that fails breaks the store. */
WARN_UNUSED enum status store_sync(struct store *store, enum store_file file);

/* Writes and syncs it. */
WARN_UNUSED enum status store_write_head(struct store *store, const struct store_head *head);
/* Applies a part of the log that is in proportion to the blocks of a record, and more only if that
 * leaves no room for them and for `spare` others. Fails only if there is none, or the store breaks.
 */
WARN_UNUSED enum status store_make_room(struct store *store, size_t blocks, size_t spare);

#endif
