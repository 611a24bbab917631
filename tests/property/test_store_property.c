/*
 * A store, its guest and the coordinator live through crashes, failing I/O and full folders. At
 * every write and sync the power is also cut in a copy of the folder, which is opened and read. An
 * enemy keeps such copies, and mixes them. `test_store_property SEED` replays one run.
 */
#include "lib/base/table.h"
#include "lib/disk/store_format.h"
#include "tests/property/repetitions.h"
#include "tests/support/base/test.h"
#include "tests/support/disk/store_folder.h"

#include <inttypes.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    USUAL_CUTS = 3000,
    ALL_CUTS = 1000000,
    STEPS = 150, /* of a run */
    AREAS = 3,
    AREA_BLOCKS = 4,
    BLOCKS = AREAS * AREA_BLOCKS,
    WRITES_IN_FLUSH_MAX = 3,
    VERSIONS_MAX = WRITES_IN_FLUSH_MAX * STEPS + 1,
    KEPT_MAX = 32,
    PREFIX_SIZE = 16, /* bytes that all plaintexts share */
};
#define UNREADABLE UINT32_MAX

/* Which write each block holds; 0: none, or it was discarded. */
struct version {
    uint32_t blocks[BLOCKS];
    uint64_t writer;
    size_t origin; /* its own index, or that of the version which was closed as this one */
};

struct memory {
    struct disk_state state;
    size_t version;
    uint64_t generation;
    bool is_base; /* it has no write of its writer yet */
};

struct counts {
    uint64_t runs, cuts, begun, rounds, failed_writes, put_back, newer, older, changed;
    uint64_t mixed, mixed_taken, failed_reads, nonces;
    uint64_t placed, copied; /* blocks that came to `data` at once, and from the log */
    uint64_t discards, reclaims, punched;
    uint64_t overtaken_syncs, overtaken_flushes;
    uint64_t first_writes, moves; /* writes with whole chunks, all new or all written before */
};

struct world {
    uint64_t seed, chance, log_size, areas[AREAS];
    uint64_t long_writes; /* so many in four are of a whole area, and use up the spares */
    uint64_t discards;    /* so many changes in eight are discards */
    struct counts *counts;
    struct store_folder folder;
    struct store *store; /* NULL: off */
    enum { OPENED, COMMITTED, RUNS, CLOSED } phase;

    /* All that the disk ever was or might have become. An honest one is any from `flushed` on. */
    struct version versions[VERSIONS_MAX];
    size_t version_count, flushed, current;
    uint32_t writes;
    uint64_t marked; /* the last writer that has begun */

    struct memory known, earlier[2 * STEPS];
    size_t earlier_count;
    bool was_put_back;

    struct store_folder kept[KEPT_MAX];
    size_t kept_count;
    struct table streams;
};

#define expect(world, condition)                                                                   \
    do {                                                                                           \
        if (!(condition)) {                                                                        \
            fail_msg("seed %" PRIu64 ": %s", (world)->seed, #condition);                           \
        }                                                                                          \
    } while (0)

static uint64_t below(struct world *world, uint64_t bound)
{
    return chance_below(&world->chance, bound);
}

static uint64_t offset_of(const struct world *world, size_t block)
{
    return (world->areas[block / AREA_BLOCKS] + block % AREA_BLOCKS) * STORE_BLOCK_SIZE;
}

static void fill(uint8_t *bytes, size_t block, uint32_t write)
{
    uint32_t word[2] = {write, write ? (uint32_t)block : 0};

    memset(bytes, 0, PREFIX_SIZE);
    memset(bytes + PREFIX_SIZE, (uint8_t)write, STORE_BLOCK_SIZE - PREFIX_SIZE);
    memcpy(bytes + PREFIX_SIZE, word, sizeof word);
}

static enum status open_store(struct world *world, struct store_folder *folder,
                              struct disk_state remembered, struct store **ret_store,
                              struct disk_state *ret_found, struct refusal *ret_refusal)
{
    static const uint8_t key[STORE_KEY_SIZE] = {1};
    struct store_config config = {store_folder_files(folder), VIEW_OF_ARRAY(key), remembered,
                                  world->log_size};
    uint64_t writes = folder->writes;
    enum status status = store_open(&config, ret_store, ret_found, ret_refusal);

    expect(world, folder->writes == writes);
    return status;
}

static enum status begin(struct world *world, struct store *store, uint64_t writer)
{
    uint64_t halves[2] = {below(world, UINT64_MAX), below(world, UINT64_MAX)};

    return store_begin(store, writer, (const uint8_t *)halves);
}

static enum status read_blocks(struct world *world, struct store *store, size_t first, size_t count,
                               struct version *seen)
{
    uint8_t data[AREA_BLOCKS][STORE_BLOCK_SIZE], expected[STORE_BLOCK_SIZE];

    TRY(store_read(store, offset_of(world, first), data, count * STORE_BLOCK_SIZE));
    for (size_t i = 0; i < count; i++) {
        memcpy(&seen->blocks[first + i], data[i] + PREFIX_SIZE, sizeof seen->blocks[0]);
        fill(expected, first + i, seen->blocks[first + i]);
        expect(world, memcmp(data[i], expected, sizeof expected) == 0);
    }
    return STATUS_OK;
}

/* Three or four blocks, so that there is a whole chunk among them. Only such become zeroes. */
static enum status discard_blocks(struct world *world, struct store *store, struct version *version)
{
    const size_t count = AREA_BLOCKS - below(world, 2), area = below(world, AREAS);
    const size_t first = area * AREA_BLOCKS + below(world, AREA_BLOCKS - count + 1);
    const uint64_t chunk_size = STORE_CHUNK_BLOCKS_MIN * STORE_BLOCK_SIZE;
    const uint64_t from = offset_of(world, first), to = from + count * STORE_BLOCK_SIZE;

    for (size_t block = first; block < first + count; block++) {
        const uint64_t chunk_at = offset_of(world, block) / chunk_size * chunk_size;

        if (chunk_at >= from && chunk_at + chunk_size <= to) {
            world->counts->discards += version->blocks[block] != 0;
            version->blocks[block] = 0;
        }
    }
    return store_discard(store, from, to - from);
}

/* A write or a discard. Also in the version, whatever becomes of it. */
static enum status write_blocks(struct world *world, struct store *store, struct version *version)
{
    bool is_long = below(world, 4) < world->long_writes;
    size_t first = is_long ? below(world, AREAS) * AREA_BLOCKS : below(world, BLOCKS);
    size_t count = is_long ? AREA_BLOCKS : 1 + below(world, AREA_BLOCKS - first % AREA_BLOCKS);
    uint8_t data[AREA_BLOCKS][STORE_BLOCK_SIZE];

    if (below(world, 8) < world->discards) {
        return discard_blocks(world, store, version);
    }
    world->writes++;
    for (size_t i = 0; i < count; i++) {
        version->blocks[first + i] = world->writes;
        fill(data[i], first + i, world->writes);
    }
    return store_write(store, offset_of(world, first),
                       (struct view){(const uint8_t *)data, count * STORE_BLOCK_SIZE});
}

static struct version read_whole(struct world *world, struct store *store)
{
    struct version seen = {0};

    for (size_t first = 0; first < BLOCKS; first += AREA_BLOCKS) {
        expect(world, read_blocks(world, store, first, AREA_BLOCKS, &seen) == STATUS_OK);
    }
    return seen;
}

static struct version read_what_is_left(struct world *world, struct store *store)
{
    struct version seen = {0};

    for (size_t block = 0; block < BLOCKS; block++) {
        enum status status = read_blocks(world, store, block, 1, &seen);

        if (status != STATUS_OK) {
            expect(world, status == STATUS_UNTRUSTED);
            seen.blocks[block] = UNREADABLE;
            world->counts->failed_reads++;
        }
    }
    return seen;
}

static bool shows(const struct version *seen, const struct version *version)
{
    for (size_t i = 0; i < BLOCKS; i++) {
        if (seen->blocks[i] != UNREADABLE && seen->blocks[i] != version->blocks[i]) {
            return false;
        }
    }
    return true;
}

static const struct version *version_from(const struct world *world, size_t first,
                                          const struct version *seen)
{
    for (size_t i = first; i < world->version_count; i++) {
        if (shows(seen, &world->versions[i])) {
            return &world->versions[i];
        }
    }
    return NULL;
}

/* What the coordinator's memory lets pass, whoever holds the files. If it was put back it may name
 * a writer twice, and only a remembered write tells the two apart. */
static bool is_allowed(const struct world *world, const struct version *seen)
{
    const struct memory *known = &world->known;
    size_t first = known->is_base ? 0 : world->versions[known->version].origin + 1;

    for (size_t i = first; i < world->version_count && !known->state.closed; i++) {
        if (world->versions[i].writer == known->state.writer && shows(seen, &world->versions[i])) {
            return true;
        }
    }
    return shows(seen, &world->versions[known->version]);
}

static size_t add_version(struct world *world, struct version version)
{
    ASSERT(world->version_count < VERSIONS_MAX);
    version.origin = world->version_count;
    world->versions[world->version_count] = version;
    return world->version_count++;
}

static bool same_place(const struct disk_state *left, const struct disk_state *right)
{
    return left->sequence == right->sequence && digest_equal(&left->chain, &right->chain);
}

/* As the owner does after a refusal; the store is NULL after DISK_CHANGED. */
static struct store *open_or_accept(struct world *world, struct store_folder *folder,
                                    enum refusal_code *ret_code, struct disk_state *ret_found)
{
    struct store *store = NULL;
    struct refusal refusal;
    struct disk_state none, taken;
    enum status status = open_store(world, folder, world->known.state, &store, ret_found, &refusal);

    *ret_code = REFUSAL_CODE_COUNT;
    if (status == STATUS_OK) {
        /* What the coordinator checks. */
        taken = store_state(store);
        expect(world,
               same_place(&taken, &world->known.state) ||
                   (!world->known.state.closed && taken.sequence > world->known.state.sequence));
        return store;
    }
    expect(world, status == STATUS_REFUSED);
    *ret_code = refusal.code;
    if (refusal.code == REFUSAL_DISK_CHANGED) {
        world->counts->changed++;
        return NULL;
    }
    expect(world, refusal.code == REFUSAL_DISK_OLDER || refusal.code == REFUSAL_DISK_NEWER);
    ++*(refusal.code == REFUSAL_DISK_OLDER ? &world->counts->older : &world->counts->newer);
    expect(world, ret_found->closed);
    expect(world, open_store(world, folder, *ret_found, &store, &none, &refusal) == STATUS_OK);
    taken = store_state(store);
    expect(world, same_place(&taken, ret_found));
    return store;
}

/* The rule: no honest disk is refused while the coordinator remembers, and nothing that was flushed
 * is lost in silence even if it does not. *ret_found is closed if the owner had to accept it. */
static struct store *open_honest(struct world *world, struct store_folder *folder,
                                 struct version *ret_version, struct disk_state *ret_found)
{
    enum refusal_code code;
    struct store *store = open_or_accept(world, folder, &code, ret_found);
    const struct version *version;
    struct version seen;

    expect(world,
           code == REFUSAL_CODE_COUNT || (world->was_put_back && code == REFUSAL_DISK_NEWER));
    expect(world, world->marked <= world->known.state.writer || code == REFUSAL_DISK_NEWER);
    seen = read_whole(world, store);
    version = version_from(world, world->flushed, &seen);
    expect(world, version != NULL);
    expect(world, code != REFUSAL_CODE_COUNT || is_allowed(world, &seen));
    *ret_version = version ? *version : seen;
    return store;
}

static void keep(struct world *world, struct store_folder folder)
{
    size_t at = world->kept_count < KEPT_MAX ? world->kept_count++ : below(world, KEPT_MAX);

    store_folder_free(&world->kept[at]);
    world->kept[at] = folder;
}

static void cut_a_copy(struct world *world)
{
    OWN(store_folder)
    struct store_folder copy = store_folder_after_cut(&world->folder, &world->chance);
    struct disk_state found;
    struct version version;

    store_free(open_honest(world, &copy, &version, &found));
    world->counts->cuts++;
    if (below(world, 4) == 0) {
        keep(world, TAKE(copy));
    }
}

/* Plaintexts begin alike; ciphertexts do only under one key and nonce, and headers never. */
static void note_stream(struct world *world, enum store_file file, struct view block)
{
    const uint8_t *known = table_find(&world->streams, block.data);
    struct bytes copy;

    if (known) {
        expect(world, file == STORE_FILE_DATA && memcmp(known, block.data, block.size) == 0);
        world->counts->copied++;
        return;
    }
    assert_ok(bytes_copy(block, &copy));
    table_insert(&world->streams, copy.data);
    world->counts->nonces++;
    world->counts->placed += file == STORE_FILE_DATA;
}

static void watch(void *argument, enum store_file file, struct view data)
{
    struct world *world = argument;
    struct store_layout layout = store_layout_of(world->log_size / STORE_BLOCK_SIZE);

    for (size_t at = 0; at < data.size; at += STORE_BLOCK_SIZE) {
        struct view block = {data.data + at, STORE_BLOCK_SIZE};

        if ((file == STORE_FILE_LOG || file == STORE_FILE_DATA) && !view_is_zero(block)) {
            note_stream(world, file, block);
        }
    }
    expect(world, world->folder.files[STORE_FILE_DATA].count <= store_home(&layout, BLOCKS));
    world->counts->rounds += file == STORE_FILE_LEAVES && data.size == 0;
    cut_a_copy(world);
}

static void switch_off(struct world *world, struct store_folder folder)
{
    store_free(TAKE(world->store));
    world->counts->punched += world->folder.blocks_punched;
    world->counts->overtaken_syncs += world->folder.overtaken_syncs;
    store_folder_free(&world->folder);
    world->folder = folder;
    world->folder.chance = below(world, UINT64_MAX);
    world->folder.syncs_in_background = world->seed % 5 != 0;
    world->folder.watch = watch;
    world->folder.watch_argument = world;
}

static void cut_power(struct world *world)
{
    switch_off(world, store_folder_after_cut(&world->folder, &world->chance));
}

static void remember(struct world *world, struct disk_state state)
{
    ASSERT(world->earlier_count < ARRAY_SIZE(world->earlier));
    world->earlier[world->earlier_count++] = world->known;
    world->known.is_base = world->known.is_base && same_place(&state, &world->known.state) &&
                           state.writer == world->known.state.writer;
    world->known.state = state;
    world->known.version = world->flushed;
    if (world->known.generation < state.writer) {
        world->known.generation = state.writer;
    }
}

static void mend_folder(struct store_folder *folder)
{
    folder->read_fails = folder->write_fails = folder->sync_fails = folder->drain_fails = 0;
    folder->room = FOLDER_HAS_ROOM;
    folder->cut_at = 0;
}

static void start(struct world *world)
{
    struct disk_state found;
    struct version version;

    if (below(world, 4) == 0) {
        OWN(store) struct store *store = NULL;
        struct refusal refusal;
        enum status status;

        world->folder.failing_read = world->folder.reads + 1 + below(world, 8);
        status = open_store(world, &world->folder, world->known.state, &store, &found, &refusal);
        expect(world, status == STATUS_IO || world->folder.reads < world->folder.failing_read);
        world->folder.failing_read = 0;
        return;
    }
    mend_folder(&world->folder);
    world->store = open_honest(world, &world->folder, &version, &found);
    world->current = world->flushed = add_version(world, version);
    if (found.closed) {
        remember(world, found);
    }
    world->was_put_back = false;
    world->known.generation++;
    world->phase = OPENED;
    cut_a_copy(world);
}

static void commit(struct world *world)
{
    struct disk_state state = store_state(world->store);

    state.writer = world->known.generation;
    state.closed = false;
    remember(world, state);
    world->known.is_base = true;
    world->phase = COMMITTED;
}

static bool folder_is_well(const struct store_folder *folder)
{
    return !folder->read_fails && !folder->write_fails && !folder->sync_fails &&
           !folder->drain_fails && !folder->cut_at && folder->room == FOLDER_HAS_ROOM;
}

/* Nothing fails without a cause, whatever has failed before. */
static bool went_well(struct world *world, enum status status)
{
    expect(world, status == STATUS_OK || ((status == STATUS_IO || status == STATUS_FULL) &&
                                          !folder_is_well(&world->folder)));
    return status == STATUS_OK;
}

/* Writes that failed since the last good one may still turn up. */
static void note_flush(struct world *world)
{
    world->flushed = world->current;
}

static void count_chunks(struct world *world, const struct version *next)
{
    const struct version *before = &world->versions[world->current];
    bool has_new = false, has_old = false;

    for (size_t i = 0; i < BLOCKS; i++) {
        has_new |= next->blocks[i] != before->blocks[i] && before->blocks[i] == 0;
        has_old |= next->blocks[i] != before->blocks[i] && before->blocks[i] != 0;
    }
    world->counts->first_writes += !has_old;
    world->counts->moves += !has_new;
}

static void guest_writes(struct world *world)
{
    uint64_t durable = store_state(world->store).sequence, placed = world->counts->placed;
    size_t next = add_version(world, world->versions[world->current]);
    enum status status;

    world->versions[next].writer = world->marked;
    status = write_blocks(world, world->store, &world->versions[next]);
    if (store_state(world->store).sequence != durable) {
        note_flush(world);
    }
    if (went_well(world, status)) {
        if (world->counts->placed > placed) {
            count_chunks(world, &world->versions[next]);
        }
        world->current = next;
    } else {
        world->counts->failed_writes++;
    }
}

static void reclaim(struct world *world)
{
    const uint64_t durable = store_state(world->store).sequence;

    world->counts->reclaims++;
    if (went_well(world, store_reclaim(world->store))) {
        expect(world, !store_can_reclaim(world->store));
    }
    if (store_state(world->store).sequence != durable) {
        note_flush(world);
    }
}

static void guest_reads(struct world *world)
{
    struct version seen = world->versions[world->current];

    if (went_well(world, read_blocks(world, world->store, below(world, AREAS) * AREA_BLOCKS,
                                     AREA_BLOCKS, &seen))) {
        expect(world, shows(&seen, &world->versions[world->current]));
    }
}

/* The guest writes on, and the power may fail, while the flush is under way. */
static void guest_flushes_in_background(struct world *world)
{
    const size_t covered = world->current;
    enum status status;

    store_flush_begin(world->store);
    for (uint64_t left = below(world, WRITES_IN_FLUSH_MAX + 1); left > 0; left--) {
        guest_writes(world);
    }
    do {
        status = store_flush_end(world->store);
    } while (status == STATUS_BUSY);
    if (went_well(world, status)) {
        world->flushed = covered;
        world->counts->overtaken_flushes += world->current != covered;
        cut_a_copy(world);
    } else if (!store_is_broken(world->store)) {
        mend_folder(&world->folder);
        expect(world, store_flush(world->store) == STATUS_OK);
        note_flush(world);
    }
}

static void run_guest(struct world *world)
{
    uint64_t choice = below(world, 20);

    if (store_can_reclaim(world->store) && below(world, 8) == 0) {
        reclaim(world);
    } else if (choice < 12) {
        guest_writes(world);
    } else if (choice < 15) {
        guest_reads(world);
    } else if (choice < 16 && world->folder.syncs_in_background) {
        guest_flushes_in_background(world);
    } else if (choice < 17) {
        if (went_well(world, store_flush(world->store))) {
            note_flush(world);
        }
    } else if (choice < 19) {
        remember(world, store_state(world->store));
    } else if (went_well(world, store_close(world->store))) {
        /* If it goes on, a copy from before can still bring the writes that failed since. */
        size_t origin = world->versions[world->current].origin;

        world->current = world->flushed = add_version(world, world->versions[world->current]);
        world->versions[world->current].origin = origin;
        world->phase = CLOSED;
        expect(world, !world->folder.is_undrained);
        if (below(world, 4) != 0) {
            remember(world, store_state(world->store));
        }
        cut_a_copy(world);
    }
}

/* It stops, or its migration is aborted or reverted. */
static void after_closing(struct world *world)
{
    uint64_t choice = below(world, 4);

    if (choice == 0) {
        world->known.state.closed = false;
        store_go_on(world->store);
        world->phase = RUNS;
    } else if (choice == 1) {
        world->known.generation++;
        commit(world);
    } else {
        store_free(TAKE(world->store));
    }
}

static void change_weather(struct world *world)
{
    struct store_folder *folder = &world->folder;
    uint64_t choice = below(world, 12);

    mend_folder(folder);
    folder->read_fails = choice == 0 ? 3 : 0;
    folder->write_fails = choice == 1 || choice == 2 ? 3 : 0;
    folder->sync_fails = choice == 3 ? 4 : 0;
    folder->drain_fails = choice == 2 || choice == 8 ? 2 : 0;
    folder->room = choice == 4   ? FOLDER_TAKES_NO_NEW_BLOCK
                   : choice == 5 ? FOLDER_TAKES_NOTHING
                                 : FOLDER_HAS_ROOM;
    folder->cut_at = choice == 6 || choice == 7 ? folder->changes + 1 + below(world, 12) : 0;
}

static void tamper(struct world *world, struct store_folder *folder)
{
    const struct store_folder *from = &world->kept[below(world, world->kept_count)];
    enum store_file file = below(world, STORE_FILE_COUNT);
    const struct folder_file *blocks = &folder->files[file];
    uint64_t choice = below(world, 6), index, other;

    if (choice == 0 || blocks->count == 0) {
        store_folder_take_file(folder, file, from);
        return;
    }
    index = blocks->blocks[below(world, blocks->count)].index;
    other = blocks->blocks[below(world, blocks->count)].index;
    if (choice == 1) {
        store_folder_truncate(folder, file, index);
    } else if (choice == 2) {
        store_folder_flip(folder, file,
                          index * STORE_BLOCK_SIZE +
                              below(world, below(world, 2) ? 256 : STORE_BLOCK_SIZE));
    } else {
        store_folder_put(folder, file, index,
                         store_folder_get(from, file, choice == 3 ? other : index));
    }
}

/* Applying the log must not turn what was changed into something that passes. */
static void write_on(struct world *world, struct store *store, struct version version)
{
    struct version seen;
    enum status status = begin(world, store, store_state(store).writer + 1);

    for (unsigned i = 0; i < 12 && status == STATUS_OK; i++) {
        struct version next = version;

        status = write_blocks(world, store, &next);
        version = status == STATUS_OK ? next : version;
    }
    expect(world, status == STATUS_OK || status == STATUS_UNTRUSTED);
    seen = read_what_is_left(world, store);
    expect(world, shows(&seen, &version));
}

static void enemy_mixes(struct world *world)
{
    OWN(store_folder)
    struct store_folder mixed = store_folder_copy(
        below(world, 2) ? &world->folder : &world->kept[below(world, world->kept_count)]);
    OWN(store) struct store *store = NULL;
    struct disk_state found;
    enum refusal_code code;
    struct version seen;

    for (uint64_t left = below(world, 4); left > 0; left--) {
        tamper(world, &mixed);
    }
    world->counts->mixed++;
    store = open_or_accept(world, &mixed, &code, &found);
    if (!store) {
        return;
    }
    seen = read_what_is_left(world, store);
    expect(world, version_from(world, 0, &seen) != NULL);
    expect(world, code != REFUSAL_CODE_COUNT || is_allowed(world, &seen));
    world->counts->mixed_taken += code == REFUSAL_CODE_COUNT;
    if (below(world, 4) == 0) {
        write_on(world, store, seen);
    }
}

static bool has_unreadable(const struct version *seen)
{
    for (size_t i = 0; i < BLOCKS; i++) {
        if (seen->blocks[i] == UNREADABLE) {
            return true;
        }
    }
    return false;
}

/* Where the files end if nothing is remembered of them. */
static uint64_t sequence_unaided(struct world *world, struct store_folder *folder)
{
    OWN(store) struct store *store = NULL;
    struct disk_state found;

    expect(world, open_store(world, folder, (struct disk_state){0}, &store, &found, NULL) ==
                      STATUS_REFUSED);
    return found.sequence;
}

/* An older folder comes back for good, and the owner accepts it if asked: the history forks. */
static void enemy_puts_back(struct world *world)
{
    struct store_folder older = store_folder_copy(&world->kept[below(world, world->kept_count)]);
    struct disk_state found;
    enum refusal_code code;
    OWN(store) struct store *store = open_or_accept(world, &older, &code, &found);
    struct version seen = {0};

    if (store) {
        seen = read_what_is_left(world, store);
        expect(world, version_from(world, 0, &seen) != NULL);
        expect(world, found.closed || is_allowed(world, &seen));
    }
    if (!store || has_unreadable(&seen)) {
        /* Only of a write that is torn in this copy, and was remembered once it was whole. */
        expect(world, sequence_unaided(world, &older) < world->known.state.sequence);
        store_folder_free(&older);
        return;
    }
    seen.writer = world->known.state.writer;
    world->flushed = add_version(world, seen);
    if (found.closed) {
        remember(world, found);
    }
    world->earlier_count = 0;
    world->marked = 0;
    switch_off(world, older);
}

static void while_off(struct world *world)
{
    uint64_t choice = below(world, 12);

    if (choice == 0 && world->earlier_count > 0) {
        world->earlier_count = below(world, world->earlier_count);
        world->known = world->earlier[world->earlier_count];
        world->was_put_back = true;
        world->counts->put_back++;
    } else if (choice == 1 && world->kept_count > 0) {
        enemy_puts_back(world);
    } else {
        start(world);
    }
}

static void while_on(struct world *world)
{
    switch (world->phase) {
    case OPENED:
        commit(world);
        break;
    case COMMITTED:
        if (went_well(world, begin(world, world->store, world->known.generation))) {
            world->marked = world->known.generation;
            world->phase = RUNS;
            world->counts->begun++;
        }
        break;
    case RUNS:
        run_guest(world);
        break;
    case CLOSED:
        after_closing(world);
        break;
    }
}

static void step(struct world *world)
{
    uint64_t crash = below(world, world->phase == RUNS ? 60 : 12);

    if (below(world, world->phase == COMMITTED ? 2 : 8) == 0) {
        change_weather(world);
    }
    if (world->kept_count > 0 && below(world, 6) == 0) {
        enemy_mixes(world);
    }
    if (crash == 0) {
        cut_power(world);
    } else if (crash == 1) {
        store_free(TAKE(world->store)); /* killed: what it wrote stays unsynced */
    } else if (world->store) {
        while_on(world);
    } else {
        while_off(world);
    }
    if (world->folder.cut_at != 0 && world->folder.changes >= world->folder.cut_at) {
        cut_power(world);
    } else if (world->store && store_is_broken(world->store)) {
        store_free(TAKE(world->store));
    }
}

static void run(uint64_t seed, struct counts *counts)
{
    /* Each but the first lies across two pages of some level of the tree, or at the very end. */
    static const uint64_t areas[] = {4,
                                     STORE_LEAF_SLOTS - 2,
                                     2 * STORE_LEAF_SLOTS - 2,
                                     STORE_LEAF_SLOTS * STORE_PAGE_SLOTS - 2,
                                     STORE_LEAF_SLOTS * STORE_PAGE_SLOTS * STORE_PAGE_SLOTS - 1,
                                     STORE_SIZE_MAX / STORE_BLOCK_SIZE - AREA_BLOCKS};
    struct world *world = calloc(1, sizeof *world);
    size_t second;

    ASSERT(world);
    world->seed = world->chance = seed;
    world->counts = counts;
    world->log_size = (16 + below(world, 24)) * STORE_BLOCK_SIZE;
    world->long_writes = seed % 2 * (2 + below(world, 3));
    world->discards = seed % 3;
    second = below(world, 2);
    world->areas[0] = 0;
    world->areas[1] = areas[second];
    world->areas[2] = areas[second + 1 + below(world, ARRAY_SIZE(areas) - second - 1)];
    world->version_count = 1;
    table_init(&world->streams, PREFIX_SIZE, 0);
    cut_power(world);
    for (unsigned i = 0; i < STEPS; i++) {
        step(world);
    }
    switch_off(world, (struct store_folder){0});
    for (size_t i = 0; i < KEPT_MAX; i++) {
        store_folder_free(&world->kept[i]);
    }
    for (void *prefix; (prefix = table_first(&world->streams));) {
        free(table_remove(&world->streams, prefix));
    }
    table_free(&world->streams);
    free(world);
    counts->runs++;
}

TEST(what_was_flushed_is_there_and_what_is_there_was_written)
{
    struct counts counts = {0};

    /* Else a quarter of the time goes into mapping each opening's buffer. */
    (void)mallopt(M_MMAP_THRESHOLD, 16 << 20);
    (void)mallopt(M_TRIM_THRESHOLD, 64 << 20);
    if (test_program.only_seed != 0) {
        run(test_program.only_seed, &counts);
        return;
    }
    while (counts.cuts < repetitions(USUAL_CUTS, ALL_CUTS)) {
        run(counts.runs + 1, &counts);
    }
    printf("# %" PRIu64 " runs, %" PRIu64 " cuts, %" PRIu64 " rounds, %" PRIu64
           " failed writes, %" PRIu64 " coordinators put back, %" PRIu64 " mixed folders\n",
           counts.runs, counts.cuts, counts.rounds, counts.failed_writes, counts.put_back,
           counts.mixed);
    printf("# %" PRIu64 " first writes and %" PRIu64 " overwrites of chunks, %" PRIu64
           " blocks written once, %" PRIu64 " copied from the log\n",
           counts.first_writes, counts.moves, counts.placed, counts.copied);
    printf("# %" PRIu64 " blocks discarded, %" PRIu64 " reclaims, %" PRIu64 " blocks punched\n",
           counts.discards, counts.reclaims, counts.punched);
    /* The histories are worth something. */
    assert_true(counts.begun > counts.runs && counts.rounds > counts.runs);
    assert_true(counts.failed_writes > 0 && counts.put_back > 0 && counts.nonces > 0);
    assert_true(counts.first_writes > counts.runs && counts.moves > counts.rounds);
    assert_true(counts.copied > counts.rounds && counts.overtaken_syncs > counts.runs);
    assert_true(counts.discards > counts.runs && counts.reclaims > 0 && counts.punched > 0);
    assert_true(counts.overtaken_flushes > 0);
    assert_true(counts.older > 0 && counts.newer > 0 && counts.changed > 0);
    assert_true(counts.mixed_taken > 0 && counts.failed_reads > 0);
}
