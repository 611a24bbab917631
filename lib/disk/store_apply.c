/*
 * Moves blocks from the log to their places, and seals into the tree, in rounds of small steps
 * (docs/internals/disk-engine.md, "Rounds"). Until a round's head is durable its records stay in
 * the log and hide what it has changed in `data`. A step that fails changes nothing that counts,
 * and is repeated.
 *
 * Three things become durable in turn: the records, the blocks and pages, and the head. Writes may
 * go on during each of these syncs, but the round does nothing until it has ended.
 */
#include "lib/disk/store_internal.h"

#include "lib/base/arithmetic.h"

#include <stdlib.h>
#include <string.h>

enum {
    BEGIN_AT_PART = 4,     /* a round begins when this part of the log's file is used, */
    BEGIN_AT_OTHERS = 2,   /* or this part of its entries or spares, which are not copied */
    PACE = 4,              /* blocks that are moved for each that is added */
    SHORT_RUN_BLOCKS = 32, /* the longest run for which a short write waits */
    LEAVES_AT_ONCE = 32,   /* that are read together */
};

static enum status put_head(struct store *store, const struct store_head *head)
{
    store_head_pack(&store->keys, head, store->buffer);
    return store->files.write(store->files.argument, STORE_FILE_TREE,
                              head->number % STORE_HEAD_PLACES * STORE_BLOCK_SIZE, store->buffer,
                              STORE_BLOCK_SIZE);
}

enum status store_write_head(struct store *store, const struct store_head *head)
{
    TRY(put_head(store, head));
    return store_sync(store, STORE_FILE_TREE);
}

static int compare_moves(const void *left_move, const void *right_move)
{
    const struct store_move *left = left_move, *right = right_move;

    if (left->block != right->block) {
        return left->block < right->block ? -1 : 1;
    }
    return (left->entry > right->entry) - (left->entry < right->entry);
}

static const struct store_version *version_of(const struct store *store,
                                              const struct store_move *move)
{
    return &store_log_at(&store->log, move->entry)->version;
}

static uint64_t position_of(const struct store *store, const struct store_move *move)
{
    return version_of(store, move)->position;
}

/* Of sorted moves. Returns whether one that is left will be copied over a chunk of the round. */
static bool keep_latest(struct store *store, size_t count)
{
    struct store_round *round = &store->round;
    uint64_t place = STORE_NO_PLACE;
    bool covers_chunk = false;

    for (size_t i = 0; i < count; i++) {
        struct store_move move = round->moves[i];
        const struct store_version *version = version_of(store, &move);

        if (version->position == STORE_NO_POSITION) {
            place = version->seal.place;
        }
        if (i + 1 == count || round->moves[i + 1].block != move.block) {
            covers_chunk |= version->position != STORE_NO_POSITION && place != STORE_NO_PLACE;
            move.place = place;
            round->moves[round->move_count++] = move;
            place = STORE_NO_PLACE;
        }
    }
    return covers_chunk;
}

static enum status begin_round(struct store *store)
{
    const struct store_log *log = &store->log;
    struct store_round *round = &store->round;
    size_t count = store_log_used(log).entries;
    struct store_move *moves = calloc(count + 1, sizeof *moves);

    if (!moves) {
        return STATUS_NO_MEMORY;
    }
    for (size_t i = 0; i < count; i++) {
        moves[i].entry = log->start.entries + i;
        moves[i].block = version_of(store, &moves[i])->block;
    }
    qsort(moves, count, sizeof *moves, compare_moves);
    *round = (struct store_round){.phase = STORE_ROUND_RECORDS, .end = log->end, .moves = moves};
    store_log_next_head(log, &round->head);
    round->covers_chunk = keep_latest(store, count);
    /* A block may lose its old version only when the new one cannot be lost. */
    round->sync = store_sync_records(store);
    return STATUS_OK;
}

/* Or an opening would take a chunk that the round has written into for torn, and end the log. */
static enum status vouch(struct store *store)
{
    struct store_head head = store->head;

    head.number++;
    head.vouched = store->round.head.history.link;
    TRY(store_write_head(store, &head));
    store->head = head;
    return STATUS_OK;
}

/* The round's records are durable now. Still, only a flush advances store_state(). */
static enum status accept_records(struct store *store)
{
    struct store_round *round = &store->round;

    if (round->covers_chunk) {
        TRY(vouch(store));
    }
    round->phase = round->move_count > 0 ? STORE_ROUND_BLOCKS : STORE_ROUND_PAGES;
    return STATUS_OK;
}

/* How many of the moves one read of so many blocks brings, with no more than headers between. */
static size_t count_near(const struct store *store, const struct store_move *moves, size_t count,
                         size_t blocks)
{
    uint64_t first = position_of(store, moves), last = first;
    size_t near = 1;

    for (; near < count; near++) {
        uint64_t next = position_of(store, &moves[near]);

        if (next <= last || next - last > 1 + STORE_HEADER_BLOCKS_MAX || next - first >= blocks) {
            break;
        }
        last = next;
    }
    return near;
}

/* Neighbours on the disk, in one write. Their tags are checked when the guest reads them. */
static enum status copy_run(struct store *store, const struct store_move *moves, size_t count)
{
    for (size_t at = 0, near; at < count; at += near) {
        uint8_t *part = store->buffer + at * STORE_BLOCK_SIZE;
        const uint8_t *recent = store_recent_find(&store->recent, &store->log, moves[at].entry);
        uint64_t first = position_of(store, &moves[at]);

        if (recent) {
            memcpy(part, recent, STORE_BLOCK_SIZE);
            near = 1;
            continue;
        }
        near = count_near(store, &moves[at], count - at, STORE_BUFFER_BLOCKS - at);
        TRY(store_log_read(&store->log, first, part,
                           position_of(store, &moves[at + near - 1]) - first + 1));
        for (size_t i = 1; i < near; i++) {
            memmove(part + i * STORE_BLOCK_SIZE,
                    part + (position_of(store, &moves[at + i]) - first) * STORE_BLOCK_SIZE,
                    STORE_BLOCK_SIZE);
        }
    }
    store->round.has_copied = true;
    return store->files.write(store->files.argument, STORE_FILE_DATA,
                              moves[0].place * STORE_BLOCK_SIZE, store->buffer,
                              count * STORE_BLOCK_SIZE);
}

/* How many of the next moves come from the log and have their places side by side. */
static enum status measure_run(struct store *store, size_t count_max, size_t *ret_count)
{
    struct store_round *round = &store->round;
    struct store_move *moves = round->moves + round->moved;
    size_t left = round->move_count - round->moved, count = 0;

    while (count < left && count < count_max && moves[count].block == moves[0].block + count &&
           position_of(store, &moves[count]) != STORE_NO_POSITION) {
        if (moves[count].place == STORE_NO_PLACE) {
            TRY(store_applied_place(store, moves[count].block, &moves[count].place));
        }
        if (moves[count].place != moves[0].place + count) {
            break;
        }
        count++;
    }
    *ret_count = count;
    return STATUS_OK;
}

static enum status seal_next(struct store *store)
{
    struct store_round *round = &store->round;
    const struct store_move *move = &round->moves[round->moved];
    struct store_seal seal = version_of(store, move)->seal;

    seal.place = move->place;
    TRY(store_tree_set(store->tree, move->block, &seal));
    if (++round->moved == round->move_count) {
        round->phase = STORE_ROUND_PAGES;
    }
    return STATUS_OK;
}

/* Brings the leaves of the next moves into the cache. What fails here fails the move, too. */
static void load_leaves(struct store *store)
{
    struct store_round *round = &store->round;
    uint64_t leaves[LEAVES_AT_ONCE];
    size_t count = 0, next = round->moved;

    if (!store->files.foresee || round->moved < round->loaded) {
        return;
    }
    for (; next < round->move_count && count < ARRAY_SIZE(leaves); next++) {
        const uint64_t leaf = round->moves[next].block / STORE_LEAF_SLOTS;

        if (count == 0 || leaves[count - 1] != leaf) {
            store_tree_foresee(store->tree, leaf * STORE_LEAF_SLOTS);
            leaves[count++] = leaf;
        }
    }
    round->loaded = next;
    for (size_t i = 0; i < count; i++) {
        struct store_seal seal;

        (void)!store_tree_get(store->tree, leaves[i] * STORE_LEAF_SLOTS, &seal);
    }
}

/* The next run of neighbours, or the next block that is in its place already. */
static enum status move_run(struct store *store, size_t count_max)
{
    size_t count;

    load_leaves(store);
    TRY(measure_run(store, count_max, &count));
    if (count == 0) {
        return seal_next(store);
    }
    TRY(copy_run(store, store->round.moves + store->round.moved, count));
    while (count-- > 0) {
        TRY(seal_next(store));
    }
    return STATUS_OK;
}

static enum status settle_pages(struct store *store)
{
    TRY(store_tree_finish(store->tree, &store->round.head.root));
    store->round.sync =
        store_sync_begin(store, (store->round.has_copied ? 1U << STORE_FILE_DATA : 0) |
                                    1U << STORE_FILE_LEAVES | 1U << STORE_FILE_TREE);
    store->round.phase = STORE_ROUND_HEAD;
    return STATUS_OK;
}

/* A head that is not synced may be there or not. So both stay good until the round ends. */
static enum status settle_head(struct store *store)
{
    store->round.head.number = store->head.number + 1;
    TRY(put_head(store, &store->round.head));
    store->round.sync = store_sync_begin(store, 1U << STORE_FILE_TREE);
    store->round.phase = STORE_ROUND_END;
    return STATUS_OK;
}

/*
 * The head in force says that these blocks are discarded, so no opening will read them. Nothing
 * else can lie in their places before the next round: a later short write waits in the log, and a
 * place that a later chunk has left is not a spare yet.
 */
static void punch_discarded(struct store *store)
{
    const struct store_move *moves = store->round.moves;

    for (size_t at = 0, end; store->files.punch && at < store->round.move_count; at = end) {
        end = at;
        while (end < store->round.move_count && moves[end].place == moves[at].place + (end - at) &&
               !store_seal_has_data(&version_of(store, &moves[end])->seal)) {
            end++;
        }
        if (end == at) {
            end++;
        } else {
            store->files.punch(store->files.argument, moves[at].place * STORE_BLOCK_SIZE,
                               (end - at) * STORE_BLOCK_SIZE);
        }
    }
}

/* Only now are its records, and the places that their chunks have left, free. */
static void end_round(struct store *store)
{
    store->head = store->round.head;
    punch_discarded(store);
    store->log.start = store->round.end;
    store_tree_switch(store->tree);
    free(store->round.moves);
    store->round = (struct store_round){0};
}

/* One phase, or runs until about so many blocks are moved. */
static enum status advance(struct store *store, size_t blocks)
{
    struct store_round *round = &store->round;
    size_t goal = round->moved + blocks;

    switch (round->phase) {
    case STORE_ROUND_NONE:
        return begin_round(store);
    case STORE_ROUND_RECORDS:
        return accept_records(store);
    case STORE_ROUND_BLOCKS:
        while (round->phase == STORE_ROUND_BLOCKS && round->moved < goal) {
            TRY(move_run(store,
                         blocks < SHORT_RUN_BLOCKS ? SHORT_RUN_BLOCKS : STORE_WRITE_BLOCKS_MAX));
        }
        break;
    case STORE_ROUND_PAGES:
        return settle_pages(store);
    case STORE_ROUND_HEAD:
        return settle_head(store);
    case STORE_ROUND_END:
        end_round(store);
        break;
    }
    return STATUS_OK;
}

static enum status step(struct store *store, size_t blocks, bool may_wait)
{
    TRY(store_sync_end(store, store->round.sync, may_wait));
    return advance(store, blocks);
}

static bool round_is_due(const struct store_log *log)
{
    struct store_rings used = store_log_used(log);

    return used.blocks >= log->size.blocks / BEGIN_AT_PART ||
           used.entries >= log->size.entries / BEGIN_AT_OTHERS ||
           used.spares >= log->size.spares / BEGIN_AT_OTHERS;
}

enum status store_make_room(struct store *store, struct store_rings need, uint64_t reserved_blocks)
{
    const struct store_log *log = &store->log;

    ASSERT(store_log_can_hold(log, need));
    if (need.entries > 0 && round_is_due(log)) {
        enum status status = step(store, PACE * (need.entries + 1), false);

        if (store->is_broken) {
            return status;
        }
    }
    need.blocks = min_u64(need.blocks + reserved_blocks, log->size.blocks);
    need.entries = min_u64(need.entries + reserved_blocks, log->size.entries);
    while (!store_log_has_room(log, need)) {
        TRY(step(store, 1, true));
    }
    return STATUS_OK;
}

bool store_can_reclaim(const struct store *store)
{
    return store->log.discards_end > store->log.start.entries;
}

enum status store_reclaim(struct store *store)
{
    TRY(store_check_writing(store));
    while (store_can_reclaim(store)) {
        TRY(step(store, STORE_WRITE_BLOCKS_MAX, true));
    }
    return STATUS_OK;
}

enum status store_settle(struct store *store)
{
    struct store_head head;

    TRY(store_check_writing(store));
    while (store_log_used(&store->log).blocks > 0) {
        TRY(step(store, STORE_WRITE_BLOCKS_MAX, true));
    }
    head = store->head;
    head.number++;
    TRY(store_write_head(store, &head));
    store->head = head;
    return STATUS_OK;
}
