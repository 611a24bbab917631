/*
 * A store is written, discarded and cut off from its power at random, and is backed up in between.
 * The unpacked increments must open in the same state as the copy from which the last one was made,
 * and read the same. `test_increments_property SEED` replays one run.
 */
#include "lib/disk/store_changes.h"
#include "lib/disk/store_increment.h"
#include "lib/disk/store_part.h"
#include "tests/property/repetitions.h"
#include "tests/support/base/test.h"
#include "tests/support/disk/store_folder.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { USUAL_RUNS = 12, ALL_RUNS = 400, STEPS = 200, AREAS = 3, AREA_BLOCKS = 8 };

/* They lie under different leaves, and under different pages above those. */
static const uint64_t areas[AREAS] = {0, 168, 20000};

struct world {
    uint64_t seed, chance;
    struct store_folder folder, unpacked;
    struct store *store;
    struct disk_state remembered;
    uint64_t since;
    uint64_t backups, dirty_backups;
    bool has_key; /* The backups are authenticated. */
    struct store_part part;
};

static const uint8_t key[STORE_KEY_SIZE] = {1};
static _Alignas(STORE_BLOCK_SIZE) uint8_t buffer[STORE_PART_SIZE_MAX];

#define expect(world, condition)                                                                   \
    do {                                                                                           \
        if (!(condition)) {                                                                        \
            fail_msg("seed %" PRIu64 ": %s", (world)->seed, #condition);                           \
        }                                                                                          \
    } while (0)

static struct store *opened(const struct world *world, struct store_folder *folder,
                            struct disk_state state)
{
    const struct store_config config = {store_folder_files(folder), VIEW_OF_ARRAY(key), state,
                                        UINT64_C(32) * STORE_BLOCK_SIZE};
    struct store *store = NULL;
    struct disk_state found;
    struct refusal refusal;

    expect(world, store_open(&config, &store, &found, &refusal) == STATUS_OK);
    return store;
}

static void boot(struct world *world)
{
    uint8_t salt[STORE_SALT_SIZE] = {0};

    memcpy(salt, &world->chance, sizeof world->chance);
    world->store = opened(world, &world->folder, world->remembered);
    world->remembered = store_state(world->store);
    world->remembered.writer++;
    expect(world, store_begin(world->store, world->remembered.writer, salt) == STATUS_OK);
}

/* --- backups --- */

static enum status on_block(void *argument, enum store_file file, uint64_t block)
{
    struct store_part *part = argument;

    assert_true(part->count < STORE_PART_BLOCKS_MAX);
    part->places[part->count++] = (struct store_place){file, block};
    return STATUS_OK;
}

/* The folder's own read() demands the alignment of direct I/O, which a part's buffer lacks. */
static enum status unaligned_read(void *argument, enum store_file file, uint64_t offset,
                                  void *ret_data, size_t size)
{
    for (size_t at = 0; at < size; at += STORE_BLOCK_SIZE) {
        memcpy((uint8_t *)ret_data + at,
               store_folder_get(argument, file, (offset + at) / STORE_BLOCK_SIZE),
               STORE_BLOCK_SIZE);
    }
    return STATUS_OK;
}

static enum status on_extent(void *argument, enum store_file file, uint64_t offset,
                             struct view data)
{
    for (size_t at = 0; at < data.size; at += STORE_BLOCK_SIZE) {
        store_folder_put(argument, file, (offset + at) / STORE_BLOCK_SIZE, data.data + at);
    }
    return STATUS_OK;
}

static void same_content_check(const struct world *world, struct store *one, struct store *other)
{
    static uint8_t expected[AREA_BLOCKS * STORE_BLOCK_SIZE], seen[sizeof expected];

    expect(world, store_state(one).sequence == store_state(other).sequence);
    for (size_t i = 0; i < AREAS; i++) {
        expect(world,
               store_read(one, areas[i] * STORE_BLOCK_SIZE, expected, sizeof seen) == STATUS_OK);
        expect(world,
               store_read(other, areas[i] * STORE_BLOCK_SIZE, seen, sizeof seen) == STATUS_OK);
        expect(world, memcmp(expected, seen, sizeof seen) == 0);
    }
}

struct packing {
    struct store_folder *snapshot, *unpacked;
    uint64_t read_count, garbled_read; /* The latter counts from 1. */
    size_t block_count;
};

static enum status packing_read(void *argument, enum store_file file, uint64_t offset,
                                void *ret_data, size_t size)
{
    struct packing *packing = argument;

    TRY(unaligned_read(packing->snapshot, file, offset, ret_data, size));
    if (++packing->read_count == packing->garbled_read) {
        for (size_t at = 0; at < size; at += STORE_BLOCK_SIZE) {
            ((uint8_t *)ret_data)[at + 45] ^= 1;
        }
    }
    return STATUS_OK;
}

static enum status on_part(void *argument, struct store_part *part, const struct store_files *files)
{
    struct packing *packing = argument;
    struct store_unpacker unpacker = {.write = on_extent, .argument = packing->unpacked};
    struct view bytes;

    TRY(store_part_pack(part, files, "part", buffer, &bytes));
    assert_int_equal(store_part_unpack(bytes, "another", &unpacker), STATUS_UNTRUSTED);
    assert_int_equal(store_part_unpack(bytes, "part", &unpacker), STATUS_OK);
    packing->block_count += bytes.size / STORE_BLOCK_SIZE;
    return STATUS_OK;
}

static enum status pack_with_key(struct packing *packing, struct disk_state state, uint64_t *since)
{
    const struct store_increment increment = {{.read = packing_read, .argument = packing},
                                              VIEW_OF_ARRAY(key),
                                              state,
                                              *since,
                                              on_part,
                                              packing};
    struct refusal refusal;

    return store_increment_make(&increment, since, &refusal);
}

static enum status pack_without_key(struct world *world, struct packing *packing,
                                    struct disk_state state)
{
    const struct store_files files = {.read = packing_read, .argument = packing};
    struct store_reach reach;

    TRY(store_changes_find(&(struct store_changes){files, world->since, on_block, &world->part},
                           &reach));
    expect(world, reach.sequence >= state.sequence);
    world->since = reach.next_since;
    return on_part(packing, &world->part, &files);
}

/* Returns the number of blocks in the increment. */
static size_t back_up(struct world *world, struct disk_state state)
{
    OWN(store_folder) struct store_folder snapshot = store_folder_copy(&world->folder);
    struct packing packing = {.snapshot = &snapshot, .unpacked = &world->unpacked};
    OWN(store) struct store *original = NULL;
    OWN(store) struct store *restored = NULL;

    /* A restore begins with the last backup that holds all blocks. */
    if (world->since == 0) {
        store_folder_free(&world->unpacked);
        world->unpacked = (struct store_folder){0};
    }
    expect(world, (world->has_key ? pack_with_key(&packing, state, &world->since)
                                  : pack_without_key(world, &packing, state)) == STATUS_OK);
    world->backups++;
    original = opened(world, &snapshot, state);
    restored = opened(world, &world->unpacked, state);
    same_content_check(world, original, restored);
    return packing.block_count;
}

/* As the disk engine takes the snapshot of a running VM. */
static size_t back_up_live(struct world *world)
{
    size_t count;

    expect(world, store_close(world->store) == STATUS_OK);
    count = back_up(world, store_state(world->store));
    store_go_on(world->store);
    return count;
}

/* --- the guest, and the power --- */

static enum status change(struct world *world)
{
    static uint8_t data[AREA_BLOCKS * STORE_BLOCK_SIZE];
    const uint64_t first = chance_below(&world->chance, AREA_BLOCKS);
    const uint64_t count = 1 + chance_below(&world->chance, AREA_BLOCKS - first);
    const uint64_t offset = (areas[chance_below(&world->chance, AREAS)] + first) * STORE_BLOCK_SIZE;

    memset(data, (int)chance_below(&world->chance, 256), sizeof data);
    return chance_below(&world->chance, 8) == 0
               ? store_discard(world->store, offset, count * STORE_BLOCK_SIZE)
               : store_write(world->store, offset, (struct view){data, count * STORE_BLOCK_SIZE});
}

/* The power fails within the next few writes or syncs, which may be those of a head. */
static void crash(struct world *world)
{
    const bool settles = chance_below(&world->chance, 2) == 0;
    struct store_folder left;

    world->folder.cut_at = world->folder.changes + 1 + chance_below(&world->chance, 24);
    while ((settles ? store_settle(world->store) : change(world)) == STATUS_OK &&
           world->folder.changes < world->folder.cut_at) {
    }
    store_free(TAKE(world->store));
    left = store_folder_after_cut(&world->folder, &world->chance);
    store_folder_free(&world->folder);
    world->folder = left;
    world->folder.syncs_in_background = world->seed % 2 == 0;
    if (chance_below(&world->chance, 2) == 0) {
        (void)back_up(world, world->remembered);
        world->dirty_backups++;
    }
    boot(world);
}

static void step(struct world *world)
{
    const uint64_t dice = chance_below(&world->chance, 20);

    if (dice == 0) {
        crash(world);
    } else if (dice <= 2) {
        (void)back_up_live(world);
    } else if (dice == 3) {
        expect(world, store_settle(world->store) == STATUS_OK);
    } else if (dice == 4) {
        expect(world, store_flush(world->store) == STATUS_OK);
        world->remembered = store_state(world->store);
    } else {
        expect(world, change(world) == STATUS_OK);
    }
}

static struct world *world_new(uint64_t seed)
{
    struct world *world = calloc(1, sizeof *world);

    assert_non_null(world);
    world->seed = world->chance = seed;
    world->has_key = seed % 4 < 2;
    return world;
}

static void world_free(struct world *world)
{
    store_free(world->store);
    store_folder_free(&world->folder);
    store_folder_free(&world->unpacked);
    free(world);
}
DEFINE_OWN_POINTER(world, world_free)

TEST(the_increments_restore_every_backup)
{
    const uint64_t only_seed = test_program.only_seed;
    const uint64_t runs = only_seed ? 1 : repetitions(USUAL_RUNS, ALL_RUNS);
    uint64_t backups = 0, dirty_backups = 0;

    for (uint64_t run = 0; run < runs; run++) {
        OWN(world) struct world *world = world_new(only_seed ?: run + 1);

        (void)back_up(world, world->remembered);
        boot(world);
        for (unsigned i = 0; i < STEPS; i++) {
            step(world);
        }
        backups += world->backups;
        dirty_backups += world->dirty_backups;
    }
    assert_true(backups > 10 * runs && (only_seed || dirty_backups > runs));
}

TEST(an_increment_of_a_settled_store_repeats_nothing)
{
    static const uint8_t block[STORE_BLOCK_SIZE] = {7};
    enum { HEADS_AND_LOG_END = 3, PAGES_ABOVE = 5 };
    OWN(world) struct world *world = world_new(1);

    boot(world);
    for (unsigned i = 0; i < STEPS; i++) {
        assert_int_equal(change(world), STATUS_OK);
    }
    assert_int_equal(store_settle(world->store), STATUS_OK);
    assert_true(back_up_live(world) > (size_t)AREAS * AREA_BLOCKS / 2);
    assert_int_equal(back_up_live(world), HEADS_AND_LOG_END);
    assert_int_equal(store_write(world->store, 0, VIEW_OF_ARRAY(block)), STATUS_OK);
    assert_int_equal(store_settle(world->store), STATUS_OK);
    assert_int_equal(back_up_live(world), HEADS_AND_LOG_END + PAGES_ABOVE + 1);
}

TEST(a_changed_page_fails_the_backup)
{
    static const uint8_t block[STORE_BLOCK_SIZE] = {7};
    OWN(world) struct world *world = world_new(1);
    struct store_reach reach;

    boot(world);
    assert_int_equal(store_write(world->store, 0, VIEW_OF_ARRAY(block)), STATUS_OK);
    assert_int_equal(store_settle(world->store), STATUS_OK);
    store_folder_flip(&world->folder, STORE_FILE_LEAVES, 20);
    assert_int_equal(store_changes_find(&(struct store_changes){store_folder_files(&world->folder),
                                                                0, on_block, &world->part},
                                        &reach),
                     STATUS_UNTRUSTED);
}

/* --- an operator who changes the files --- */

static void block_write(struct world *world, size_t area, uint8_t value)
{
    uint8_t block[STORE_BLOCK_SIZE] = {value};

    expect(world, store_write(world->store, areas[area] * STORE_BLOCK_SIZE, VIEW_OF_ARRAY(block)) ==
                      STATUS_OK);
}

struct verdicts {
    unsigned failed, restored;
};

/* Backs these files up in the place of the closed store's own, and leaves the world as it is. */
static void attempt(struct world *world, struct store_folder *files, uint64_t garbled_read,
                    struct verdicts *verdicts)
{
    OWN(store_folder) struct store_folder unpacked = store_folder_copy(&world->unpacked);
    struct packing packing = {
        .snapshot = files, .unpacked = &unpacked, .garbled_read = garbled_read};
    const struct disk_state state = store_state(world->store);
    const enum status status = pack_with_key(&packing, state, &(uint64_t){world->since});
    OWN(store) struct store *restored = NULL;

    if (status == STATUS_REFUSED) {
        verdicts->failed++;
        return;
    }
    expect(world, status == STATUS_OK);
    restored = opened(world, &unpacked, state);
    same_content_check(world, world->store, restored);
    verdicts->restored++;
}

/* Each block in turn gets a flipped bit, a hole, and what it held at the previous backup. */
static void file_garble(struct world *world, enum store_file file,
                        const struct store_folder *earlier, struct verdicts *verdicts)
{
    static const uint8_t hole[STORE_BLOCK_SIZE];

    for (size_t i = 0; i < world->folder.files[file].count * 3; i++) {
        OWN(store_folder) struct store_folder files = store_folder_copy(&world->folder);
        const uint64_t block = world->folder.files[file].blocks[i / 3].index;

        if (i % 3 == 0) {
            store_folder_flip(&files, file, block * STORE_BLOCK_SIZE + 45);
        } else {
            store_folder_put(&files, file, block,
                             i % 3 == 1 ? hole : store_folder_get(earlier, file, block));
        }
        attempt(world, &files, 0, verdicts);
    }
}

TEST(garbled_files_fail_the_backup_or_leave_it_whole)
{
    enum { READS_MAX = 48 };
    struct verdicts by_file[STORE_FILE_COUNT] = {0}, by_read = {0};

    for (uint64_t seed = 1; seed <= repetitions(2, 20); seed++) {
        OWN(world) struct world *world = world_new(seed);
        OWN(store_folder) struct store_folder earlier = {0};

        world->has_key = true;
        boot(world);
        for (unsigned i = 0; i < 40; i++) {
            expect(world, change(world) == STATUS_OK);
            if (i == 30 && seed % 2 == 0) {
                (void)back_up_live(world);
                earlier = store_folder_copy(&world->folder);
            }
        }
        expect(world, store_close(world->store) == STATUS_OK);
        for (enum store_file file = 0; file <= STORE_FILE_LOG; file++) {
            file_garble(world, file, &earlier, &by_file[file]);
        }
        for (uint64_t read = 1; read <= READS_MAX; read++) {
            attempt(world, &world->folder, read, &by_read);
        }
    }
    for (size_t i = 0; i < STORE_FILE_COUNT; i++) {
        assert_true(by_file[i].failed > 0 && by_file[i].restored > 0);
    }
    assert_true(by_read.failed > 0);
}

TEST(the_files_of_an_earlier_or_a_later_snapshot_fail_the_backup)
{
    OWN(world) struct world *world = world_new(1);
    OWN(store_folder) struct store_folder earlier = {0};
    struct packing packing = {.snapshot = &world->folder, .unpacked = &world->unpacked};
    struct verdicts verdicts = {0};
    struct disk_state recorded;

    boot(world);
    block_write(world, 0, 1);
    assert_int_equal(store_close(world->store), STATUS_OK);
    recorded = store_state(world->store);
    earlier = store_folder_copy(&world->folder);
    store_go_on(world->store);
    block_write(world, 0, 2);
    assert_int_equal(store_close(world->store), STATUS_OK);
    attempt(world, &earlier, 0, &verdicts);
    assert_int_equal(verdicts.failed, 1);
    assert_int_equal(pack_with_key(&packing, recorded, &world->since), STATUS_REFUSED);
}

/* The operator puts an older tree under the present log. Two rounds then become one, and leave the
 * leaf in its other place, although nothing was written to it since the last backup. */
TEST(a_chain_survives_rounds_that_are_repeated)
{
    OWN(world) struct world *world = world_new(1);
    OWN(store_folder) struct store_folder earlier = {0};

    boot(world);
    earlier = store_folder_copy(&world->folder);
    for (uint8_t value = 1; value <= 2; value++) {
        block_write(world, 0, value);
        assert_int_equal(store_settle(world->store), STATUS_OK);
    }
    (void)back_up_live(world);
    world->remembered = store_state(world->store);
    store_free(TAKE(world->store));
    store_folder_take_file(&world->folder, STORE_FILE_TREE, &earlier);
    boot(world);
    block_write(world, 1, 3);
    assert_int_equal(store_settle(world->store), STATUS_OK);
    (void)back_up_live(world);
}

TEST(writes_that_a_crash_may_still_undo_are_no_base_for_an_increment)
{
    OWN(world) struct world *world = world_new(1);

    boot(world);
    block_write(world, 0, 1);
    assert_int_equal(store_settle(world->store), STATUS_OK);
    (void)back_up(world, world->remembered);
    assert_int_equal(world->since, 0);
}
