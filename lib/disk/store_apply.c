/*
 * Moves blocks from the log to their places, in rounds of small steps (docs/STORE.md, "Writing").
 * Until a round's head is durable its records stay in the log and hide what it has changed in
 * `data`. A step that fails changes nothing that counts, and is repeated.
 */
#include "lib/disk/store_internal.h"

#include <stdlib.h>
#include <string.h>

enum {
    BEGIN_AT_PART = 4,     /* a round begins when this part of the log is used */
    PACE = 2,              /* blocks that are moved for each that is added */
    SHORT_RUN_BLOCKS = 32, /* the longest run for which a short write waits */
};

enum status store_write_head(struct store *store, const struct store_head *head)
{
    store_head_pack(&store->keys, head, store->buffer);
    TRY(store->files.write(store->files.argument, STORE_FILE_TREE,
                           head->number % STORE_HEAD_PLACES * STORE_BLOCK_SIZE, store->buffer,
                           STORE_BLOCK_SIZE));
    return store_sync(store, STORE_FILE_TREE);
}

static int compare_moves(const void *left_move, const void *right_move)
{
    const struct store_move *left = left_move, *right = right_move;

    if (left->block != right->block) {
        return left->block < right->block ? -1 : 1;
    }
    return (left->position > right->position) - (left->position < right->position);
}

static enum status begin_round(struct store *store)
{
    const struct store_log *log = &store->log;
    struct store_round *round = &store->round;
    struct store_move *moves;
    size_t count = 0;

    /* A block may lose its old version only when the new one cannot be lost. */
    TRY(store_flush(store));
    moves = calloc(log->end - log->start, sizeof *moves);
    if (!moves) {
        return STATUS_NO_MEMORY;
    }
    for (uint64_t position = log->start; position < log->end; position++) {
        uint64_t block = store_log_at(log, position)->block;

        if (block != STORE_NO_BLOCK) {
            moves[count++] = (struct store_move){block, position};
        }
    }
    qsort(moves, count, sizeof *moves, compare_moves);
    *round = (struct store_round){.phase = count > 0 ? STORE_ROUND_BLOCKS : STORE_ROUND_PAGES,
                                  .head = {.number = store->head.number + 1,
                                           .log_blocks = log->blocks,
                                           .position = log->end,
                                           .history = log->history},
                                  .moves = moves};
    for (size_t i = 0; i < count; i++) {
        if (i + 1 == count || moves[i + 1].block != moves[i].block) {
            moves[round->move_count++] = moves[i];
        }
    }
    return STATUS_OK;
}

/* How many of the moves one read of so many blocks brings, with no more than headers between. */
static size_t count_near(const struct store_move *moves, size_t count, size_t blocks)
{
    size_t near = 1;

    while (near < count && moves[near].position > moves[near - 1].position &&
           moves[near].position - moves[near - 1].position <= 1 + STORE_HEADER_BLOCKS_MAX &&
           moves[near].position - moves[0].position < blocks) {
        near++;
    }
    return near;
}

/* Neighbours on the disk, in one write. Their tags are checked when the guest reads them. */
static enum status copy_run(struct store *store, const struct store_move *moves, size_t count)
{
    for (size_t at = 0, near; at < count; at += near) {
        uint8_t *part = store->buffer + at * STORE_BLOCK_SIZE;
        uint64_t first = moves[at].position;

        near = count_near(&moves[at], count - at, STORE_BUFFER_BLOCKS - at);
        TRY(store_log_read(&store->log, first, part, moves[at + near - 1].position - first + 1));
        for (size_t i = 1; i < near; i++) {
            memmove(part + i * STORE_BLOCK_SIZE,
                    part + (moves[at + i].position - first) * STORE_BLOCK_SIZE, STORE_BLOCK_SIZE);
        }
    }
    return store->files.write(store->files.argument, STORE_FILE_DATA,
                              moves[0].block * STORE_BLOCK_SIZE, store->buffer,
                              count * STORE_BLOCK_SIZE);
}

/* The next run of neighbours. */
static enum status move_run(struct store *store, size_t count_max)
{
    struct store_round *round = &store->round;
    const struct store_move *moves = round->moves + round->moved;
    size_t left = round->move_count - round->moved, count = 1;

    while (count < left && count < count_max && moves[count].block == moves[0].block + count) {
        count++;
    }
    TRY(copy_run(store, moves, count));
    for (size_t i = 0; i < count; i++) {
        TRY(store_tree_set(store->tree, moves[i].block,
                           &store_log_at(&store->log, moves[i].position)->seal));
        round->moved++;
    }
    if (round->moved == round->move_count) {
        round->phase = STORE_ROUND_PAGES;
    }
    return STATUS_OK;
}

static enum status settle_pages(struct store *store)
{
    TRY(store_tree_finish(store->tree, &store->round.head.root));
    TRY(store_sync(store, STORE_FILE_DATA));
    TRY(store_sync(store, STORE_FILE_LEAVES));
    TRY(store_sync(store, STORE_FILE_TREE));
    store->round.phase = STORE_ROUND_HEAD;
    return STATUS_OK;
}

/* A head whose write failed may be there or not. So both stay good until it has succeeded. */
static enum status end_round(struct store *store)
{
    TRY(store_write_head(store, &store->round.head));
    store->head = store->round.head;
    store->log.start = store->head.position;
    store_tree_switch(store->tree);
    free(store->round.moves);
    store->round = (struct store_round){0};
    return STATUS_OK;
}

/* One phase that syncs, or runs until about so many blocks are moved. */
static enum status step(struct store *store, size_t blocks)
{
    struct store_round *round = &store->round;
    size_t goal = round->moved + blocks;

    switch (round->phase) {
    case STORE_ROUND_NONE:
        return begin_round(store);
    case STORE_ROUND_BLOCKS:
        while (round->phase == STORE_ROUND_BLOCKS && round->moved < goal) {
            TRY(move_run(store,
                         blocks < SHORT_RUN_BLOCKS ? SHORT_RUN_BLOCKS : STORE_WRITE_BLOCKS_MAX));
        }
        break;
    case STORE_ROUND_PAGES:
        return settle_pages(store);
    case STORE_ROUND_HEAD:
        return end_round(store);
    }
    return STATUS_OK;
}

enum status store_make_room(struct store *store, size_t blocks, size_t spare)
{
    const struct store_log *log = &store->log;

    ASSERT(blocks + spare > 0 && blocks + spare <= log->blocks);
    if (blocks > 0 && log->end - log->start >= log->blocks / BEGIN_AT_PART) {
        enum status status = step(store, PACE * blocks);

        if (store->is_broken) {
            return status;
        }
    }
    while (store_log_room(log) < blocks + spare) {
        TRY(step(store, 1));
    }
    return STATUS_OK;
}
