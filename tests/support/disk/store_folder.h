/*
 * The four files of a store in memory, on a file system that loses power, fills up and fails. It
 * aborts on I/O that O_DIRECT would refuse. All chance comes from its seed.
 */
#ifndef TCCP_TESTS_SUPPORT_STORE_FOLDER_H
#define TCCP_TESTS_SUPPORT_STORE_FOLDER_H

#include "lib/disk/store.h"

struct folder_content;

struct folder_block {
    uint64_t index;
    struct folder_content *content; /* with all versions since the last sync */
};

struct folder_file {
    struct folder_block *blocks; /* in the order of their indexes */
    size_t count;
};

struct store_folder {
    struct folder_file files[STORE_FILE_COUNT];
    uint64_t chance;

    /* One in so many fails; 0: none. A write that fails is done in some part, or wholly. */
    unsigned read_fails, write_fails, sync_fails;
    unsigned drain_fails; /* likewise, of those that have a write to wait for */
    bool is_undrained;    /* it aborts at a sync then */
    enum { FOLDER_HAS_ROOM, FOLDER_TAKES_NO_NEW_BLOCK, FOLDER_TAKES_NOTHING } room;
    /* If not 0, the write or sync at which the power fails: from then on all does. */
    uint64_t cut_at;
    uint64_t failing_read; /* if not 0, the one that fails */

    /* Whether it offers background syncs. These take a while, and cover no later write. */
    bool syncs_in_background;
    unsigned syncing_files;
    uint64_t syncing_since[STORE_FILE_COUNT]; /* in `changes` */

    /* Called after each write, whatever became of it. Called without data before each sync and
     * after each punch. */
    void (*watch)(void *argument, enum store_file file, struct view data);
    void *watch_argument;

    uint64_t changes; /* writes and syncs */
    uint64_t reads, writes, syncs, blocks_read, blocks_written, blocks_punched;
    uint64_t overtaken_syncs; /* background syncs during which something was written */
};

/* From 0 to below the bound. */
uint64_t chance_below(uint64_t *chance, uint64_t bound);

/* A folder that is all zeroes is empty. */
struct store_files store_folder_files(struct store_folder *folder);
void store_folder_free(struct store_folder *folder);
DEFINE_OWN_VALUE(store_folder, store_folder_free)

/* The files as they read now, without any fault. Cheap. */
struct store_folder store_folder_copy(const struct store_folder *folder);
/* ... as a power cut might leave them: each sector in any of its versions since the last sync. */
struct store_folder store_folder_after_cut(const struct store_folder *folder, uint64_t *chance);

/* What anybody can do to the files. A block that is not there is zeroes. */
const uint8_t *store_folder_get(const struct store_folder *folder, enum store_file file,
                                uint64_t index);
void store_folder_put(struct store_folder *folder, enum store_file file, uint64_t index,
                      const uint8_t *bytes);
void store_folder_flip(struct store_folder *folder, enum store_file file, uint64_t offset);
void store_folder_truncate(struct store_folder *folder, enum store_file file, uint64_t blocks);
void store_folder_take_file(struct store_folder *folder, enum store_file file,
                            const struct store_folder *from);

/* Adds the blocks of an image: each is a byte for its file, 8 for its index, 2 for its size without
 * the zeroes at its end, and so many bytes. Any bytes are taken, as far as they make sense. */
void store_folder_load(struct store_folder *folder, struct view image);
struct bytes store_folder_image(const struct store_folder *folder);

#endif
