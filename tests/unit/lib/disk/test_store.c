#include "tests/support/base/test.h"

#include "lib/disk/store_format.h"
#include "tests/support/base/vectors.h"
#include "tests/support/disk/store_folder.h"

#include <malloc.h>
#include <stdlib.h>
#include <string.h>

enum { BLOCK = STORE_BLOCK_SIZE, MIB = 1 << 20, SMALL_LOG = 32 * BLOCK };

[[gnu::nonstring]] static const uint8_t key[STORE_KEY_SIZE] = "the key of a layer, of 32 bytes.";

static struct {
    struct store_folder folder, kept;
    struct store *store;
    uint64_t log_size;
    uint8_t salt[STORE_SALT_SIZE];
    struct disk_state found;
    struct refusal refusal;
    uint8_t data[2 * MIB];
} the;

static int set_up(UNUSED void **state)
{
    the.folder = the.kept = (struct store_folder){0};
    the.log_size = SMALL_LOG;
    return 0;
}

static int tear_down(UNUSED void **state)
{
    store_free(TAKE(the.store));
    store_folder_free(&the.folder);
    store_folder_free(&the.kept);
    return 0;
}

TESTS_HAVE(.before_each = set_up, .after_each = tear_down);

static enum status reopen(struct disk_state remembered)
{
    struct store_config config = {store_folder_files(&the.folder), VIEW_OF_ARRAY(key), remembered,
                                  the.log_size};

    store_free(TAKE(the.store));
    return store_open(&config, &the.store, &the.found, &the.refusal);
}

static enum status begin(uint64_t writer)
{
    the.salt[0]++;
    return store_begin(the.store, writer, the.salt);
}

static void start_empty(void)
{
    assert_ok(reopen((struct disk_state){0}));
    assert_ok(begin(1));
}

static enum status put(uint64_t block, size_t count, uint8_t value)
{
    memset(the.data, value, count * BLOCK);
    return store_write(the.store, block * BLOCK, (struct view){the.data, count * BLOCK});
}

static enum status get(uint64_t block, size_t count)
{
    return store_read(the.store, block * BLOCK, the.data, count * BLOCK);
}

static void assert_holds(uint64_t block, size_t count, uint8_t value)
{
    assert_ok(get(block, count));
    assert_int_equal(the.data[0], value);
    assert_true(memcmp(the.data, the.data + 1, count * BLOCK - 1) == 0);
}

static struct disk_state flushed(void)
{
    assert_ok(store_flush(the.store));
    return store_state(the.store);
}

static struct disk_state closed(void)
{
    assert_ok(store_close(the.store));
    return store_state(the.store);
}

static struct disk_state taken_by(struct disk_state state, uint64_t writer)
{
    state.writer = writer;
    state.closed = false;
    return state;
}

/* Until all that was written before has left a small log. */
static void push_out(void)
{
    for (size_t i = 0; i < SMALL_LOG / BLOCK; i++) {
        assert_ok(put(50, 1, 50));
    }
}

static uint64_t home_of(uint64_t block)
{
    struct store_layout layout = store_layout_of(the.log_size / BLOCK);

    return store_home(&layout, block);
}

static void keep_folder(void)
{
    store_folder_free(&the.kept);
    the.kept = store_folder_copy(&the.folder);
}

static void swap_folders(void)
{
    struct store_folder other = the.kept;

    the.kept = the.folder;
    the.folder = other;
}

/* ... and what was found is taken. */
static void assert_refused_as(struct disk_state remembered, enum refusal_code code)
{
    assert_refused(reopen(remembered), the.refusal, code);
    assert_int_equal(the.found.closed, code != REFUSAL_DISK_CHANGED);
    if (the.found.closed) {
        assert_ok(reopen(the.found));
    }
}

TEST(an_older_folder_is_refused)
{
    struct disk_state remembered;

    start_empty();
    assert_ok(put(0, 1, 1));
    keep_folder();
    assert_ok(put(0, 1, 2));
    remembered = flushed();
    swap_folders();
    assert_refused_as(remembered, REFUSAL_DISK_OLDER);
    assert_holds(0, 1, 1);
}

TEST(empty_files_are_refused_in_the_place_of_written_ones)
{
    struct disk_state remembered;

    start_empty();
    assert_ok(put(0, 1, 1));
    remembered = flushed();
    swap_folders();
    assert_refused_as(remembered, REFUSAL_DISK_OLDER);
    assert_int_equal(store_state(the.store).sequence, 0);
}

TEST(a_write_after_the_closed_state_is_refused)
{
    struct disk_state remembered;

    start_empty();
    assert_ok(put(0, 1, 1));
    remembered = closed();
    store_go_on(the.store);
    assert_ok(put(0, 1, 2));
    assert_refused_as(remembered, REFUSAL_DISK_NEWER);
    assert_holds(0, 1, 2);
}

TEST(the_mark_of_a_later_writer_is_refused)
{
    struct disk_state remembered;

    start_empty();
    assert_ok(put(0, 1, 1));
    remembered = flushed();
    assert_ok(begin(2));
    assert_refused_as(remembered, REFUSAL_DISK_NEWER);
    assert_int_equal(store_state(the.store).writer, 2);
}

TEST(an_earlier_writer_that_wrote_on_is_refused)
{
    struct disk_state remembered;

    start_empty();
    assert_ok(put(0, 1, 1));
    remembered = taken_by(flushed(), 2);
    assert_ok(put(0, 1, 2));
    assert_refused_as(remembered, REFUSAL_DISK_NEWER);
    assert_ok(begin(2));
    assert_ok(put(0, 1, 3));
    assert_refused_as(remembered, REFUSAL_DISK_NEWER);
}

/* A coordinator that was put back names one writer twice. */
TEST(a_twin_of_the_writer_is_refused_even_when_the_remembered_write_has_left_the_log)
{
    struct disk_state remembered;

    start_empty();
    assert_ok(put(0, 1, 1));
    remembered = flushed();
    swap_folders();
    start_empty();
    assert_ok(put(0, 1, 1));
    assert_memory_not_equal(store_folder_get(&the.folder, STORE_FILE_LOG, 2),
                            store_folder_get(&the.kept, STORE_FILE_LOG, 2), 16);
    push_out();
    assert_refused_as(remembered, REFUSAL_DISK_OLDER);
}

TEST(a_write_that_failed_cannot_stand_in_for_the_next)
{
    struct disk_state remembered;

    start_empty();
    the.folder.write_fails = 1;
    assert_status(put(0, 1, 1), STATUS_IO);
    the.folder.write_fails = 0;
    keep_folder();
    assert_ok(put(0, 1, 2));
    remembered = flushed();
    swap_folders();
    assert_refused_as(remembered, REFUSAL_DISK_OLDER);
}

TEST(a_folder_that_lacks_a_file_is_refused)
{
    struct disk_state remembered;

    start_empty();
    assert_ok(put(7, 1, 1));
    push_out();
    assert_ok(put(8, 1, 1));
    remembered = closed();
    keep_folder();
    for (enum store_file file = 0; file <= STORE_FILE_LOG; file++) {
        store_folder_truncate(&the.folder, file, 0);
        assert_refused_as(remembered,
                          file == STORE_FILE_LOG ? REFUSAL_DISK_OLDER : REFUSAL_DISK_CHANGED);
        store_folder_take_file(&the.folder, file, &the.kept);
    }
    assert_ok(reopen(remembered));
}

TEST(a_folder_that_lacks_data_is_refused_before_the_first_round_too)
{
    struct disk_state remembered;

    start_empty();
    assert_ok(put(8, 2, 1));
    remembered = closed();
    store_folder_truncate(&the.folder, STORE_FILE_DATA, 0);
    assert_refused_as(remembered, REFUSAL_DISK_CHANGED);
}

TEST(files_of_another_key_are_not_taken_for_empty)
{
    static const uint8_t other[STORE_KEY_SIZE] = {1};
    struct store_config config = {.files = store_folder_files(&the.folder),
                                  .key = VIEW_OF_ARRAY(other)};

    start_empty();
    store_free(TAKE(the.store));
    assert_refused(store_open(&config, &the.store, &the.found, &the.refusal), the.refusal,
                   REFUSAL_DISK_CHANGED);
}

TEST(a_changed_block_or_leaf_fails_its_own_reads)
{
    start_empty();
    assert_ok(put(0, 3, 1));
    assert_ok(put(STORE_LEAF_SLOTS, 1, 2));
    push_out();
    store_folder_flip(&the.folder, STORE_FILE_DATA, home_of(1) * BLOCK + 9);
    store_folder_flip(&the.folder, STORE_FILE_LEAVES, 3 * BLOCK - 1);
    assert_ok(reopen(closed()));
    assert_status(get(1, 1), STATUS_UNTRUSTED);
    assert_true(view_is_zero((struct view){the.data, BLOCK}));
    assert_status(get(STORE_LEAF_SLOTS, 1), STATUS_UNTRUSTED);
    assert_holds(2, 1, 1);
    assert_ok(begin(2));
    assert_ok(put(1, 1, 3));
    push_out();
    assert_holds(1, 1, 3);
}

TEST(a_changed_block_in_the_log_does_not_end_it_once_it_was_synced)
{
    struct disk_state remembered;

    start_empty();
    assert_ok(put(1, 1, 1));
    remembered = flushed();
    assert_ok(put(2, 1, 2));
    assert_ok(store_flush(the.store));
    assert_ok(put(3, 1, 3));
    store_folder_flip(&the.folder, STORE_FILE_LOG, 4 * BLOCK);
    assert_ok(reopen(remembered));
    assert_status(get(2, 1), STATUS_UNTRUSTED);
    assert_holds(3, 1, 3);
}

/* Of head 0, with one byte changed. */
static void forge_head(size_t place, size_t at, uint8_t value)
{
    struct store_keys keys = {0};
    uint8_t head[BLOCK];
    struct digest mac;

    memcpy(head, store_folder_get(&the.folder, STORE_FILE_TREE, 0), BLOCK);
    head[at] = value;
    assert_ok(store_keys_init(&keys, VIEW_OF_ARRAY(key)));
    mac = store_head_mac(&keys, head);
    store_keys_free(&keys);
    memcpy(head, mac.bytes, SHA256_SIZE);
    store_folder_put(&the.folder, STORE_FILE_TREE, place, head);
}

TEST(a_later_format_is_not_read)
{
    start_empty();
    forge_head(1, SHA256_SIZE + 7, STORE_VERSION_DISCARDS + 1);
    assert_status(reopen(flushed()), STATUS_UNSUPPORTED);
}

TEST(a_spare_beyond_all_places_is_refused_even_with_the_key)
{
    enum { FIRST_SPARE_AT = 272 }; /* docs/internals/disk-engine.md, "Files" */
    struct disk_state remembered;

    start_empty();
    remembered = flushed();
    forge_head(0, FIRST_SPARE_AT + 4, 1);
    assert_ok(reopen(remembered));
    forge_head(0, FIRST_SPARE_AT + 3, 3);
    assert_refused_as(remembered, REFUSAL_DISK_CHANGED);
}

/* The next head would be written over it. */
TEST(a_head_in_the_wrong_place_is_refused)
{
    start_empty();
    store_folder_put(&the.folder, STORE_FILE_TREE, 1,
                     store_folder_get(&the.folder, STORE_FILE_TREE, 0));
    assert_refused_as(flushed(), REFUSAL_DISK_CHANGED);
}

TEST(records_that_no_store_writes_are_refused_even_with_the_key)
{
    const struct store_record records[] = {
        {.kind = STORE_RECORD_MARK, .writer = 1, .salt = VIEW_OF_ARRAY(the.salt)},
        {.kind = STORE_RECORD_WRITE, .sequence = 0, .block_count = 1},
        {.kind = STORE_RECORD_WRITE, .sequence = UINT64_MAX, .block_count = 1},
        {.kind = STORE_RECORD_WRITE, .sequence = 1, .block_count = 1, .synced = 1},
        {.kind = STORE_RECORD_WRITE, .sequence = 1, .block_count = 0},
        {.kind = STORE_RECORD_WRITE, .sequence = 1, .block_count = SMALL_LOG / BLOCK - 1},
        {.kind = STORE_RECORD_WRITE, .sequence = 1, .block_count = 2, .left = {STORE_PLACE_COUNT}},
        {.kind = STORE_RECORD_WRITE, .sequence = 1, .block_count = 2, .first_block = UINT64_MAX},
    };
    const struct store_layout layout = store_layout_of(SMALL_LOG / BLOCK);
    struct store_history before = {0};
    struct store_keys keys = {0};
    uint8_t header[BLOCK];

    start_empty();
    memcpy(before.link.bytes, store_folder_get(&the.folder, STORE_FILE_LOG, 0), SHA256_SIZE);
    assert_ok(store_keys_init(&keys, VIEW_OF_ARRAY(key)));
    for (size_t i = 0; i < ARRAY_SIZE(records); i++) {
        struct store_record record = records[i];

        record.tags = (struct view){the.data, record.block_count * AEAD_TAG_SIZE};
        store_record_divide(&record, &layout);
        store_record_pack(&keys, &before, &record, header);
        store_folder_put(&the.folder, STORE_FILE_LOG, 1, header);
        assert_refused_as((struct disk_state){.writer = 1}, REFUSAL_DISK_CHANGED);
    }
    store_keys_free(&keys);
}

TEST(a_store_does_not_close_over_the_record_of_a_failed_write)
{
    start_empty();
    the.folder.cut_at = the.folder.changes + 1;
    assert_status(put(0, 1, 1), STATUS_IO);
    the.folder.cut_at = 0;
    the.folder.room = FOLDER_TAKES_NOTHING;
    assert_status(store_close(the.store), STATUS_FULL);
    assert_false(store_state(the.store).closed);
    the.folder.room = FOLDER_HAS_ROOM;
    assert_ok(reopen(closed()));
    assert_holds(0, 1, 0);
}

TEST(a_head_that_a_killed_store_left_unsynced_outlives_the_next_power_cut)
{
    struct disk_state remembered;
    uint64_t chance = 1;

    assert_ok(reopen((struct disk_state){0}));
    the.folder.cut_at = the.folder.changes + 1;
    assert_status(begin(1), STATUS_IO);
    the.folder.cut_at = 0;
    start_empty();
    remembered = flushed();
    swap_folders();
    for (size_t i = 0; i < 50; i++) {
        store_folder_free(&the.folder);
        the.folder = store_folder_after_cut(&the.kept, &chance);
        assert_ok(reopen(remembered));
    }
}

TEST(every_read_error_of_an_opening_is_an_error)
{
    struct disk_state remembered;
    uint64_t reads;

    start_empty();
    remembered = flushed();
    push_out();
    assert_ok(put(0, 12, 1));
    the.folder.reads = 0;
    assert_ok(reopen(remembered));
    reads = the.folder.reads;
    for (uint64_t read = 1; read <= reads; read++) {
        the.folder.failing_read = the.folder.reads + read;
        assert_status(reopen(remembered), STATUS_IO);
    }
}

TEST(no_writer_begins_twice_or_after_a_later_one)
{
    assert_ok(reopen((struct disk_state){0}));
    assert_status(begin(0), STATUS_CONFLICT);
    assert_ok(begin(3));
    assert_ok(reopen(flushed()));
    assert_status(begin(3), STATUS_CONFLICT);
    assert_ok(reopen(taken_by(flushed(), 5)));
    assert_status(begin(4), STATUS_CONFLICT);
    assert_ok(begin(5));
}

TEST(only_a_store_that_has_begun_and_is_not_closed_writes)
{
    assert_ok(reopen((struct disk_state){0}));
    assert_status(put(0, 1, 1), STATUS_DENIED);
    assert_true(closed().closed);
    store_go_on(the.store);
    assert_status(put(0, 1, 1), STATUS_DENIED);
    assert_int_equal(the.folder.writes, 0);
    assert_ok(begin(1));
    assert_ok(store_close(the.store));
    assert_status(put(0, 1, 1), STATUS_DENIED);
    store_go_on(the.store);
    assert_ok(put(0, 1, 1));
}

TEST(requests_beyond_the_limits_are_refused)
{
    start_empty();
    assert_status(store_read(the.store, 512, the.data, BLOCK), STATUS_MALFORMED);
    assert_status(store_write(the.store, 0, (struct view){the.data, 512}), STATUS_MALFORMED);
    assert_status(get(STORE_BLOCK_COUNT - 1, 2), STATUS_TOO_LARGE);
    assert_status(put(UINT64_MAX / BLOCK, 2, 1), STATUS_TOO_LARGE);
    assert_status(put(0, SMALL_LOG / BLOCK, 1), STATUS_TOO_LARGE);
    assert_ok(put(0, 0, 1));
    assert_int_equal(flushed().sequence, 0);
    swap_folders();
    the.log_size = 0;
    start_empty();
    assert_status(put(0, STORE_WRITE_BLOCKS_MAX + 1, 1), STATUS_TOO_LARGE);
}

TEST(a_background_flush_advances_the_state_only_to_where_it_began)
{
    enum status status;

    the.folder.syncs_in_background = true;
    start_empty();
    assert_ok(put(0, 1, 1));
    store_flush_begin(the.store);
    assert_ok(put(1, 1, 2));
    do {
        assert_int_equal(store_state(the.store).sequence, 0);
    } while ((status = store_flush_end(the.store)) == STATUS_BUSY);
    assert_ok(status);
    assert_int_equal(store_state(the.store).sequence, 1);

    /* Closing ends it, too. */
    store_flush_begin(the.store);
    assert_int_equal(closed().sequence, 2);
    assert_ok(store_flush_end(the.store));
    assert_true(store_state(the.store).closed);
}

TEST(a_failed_sync_ends_the_store)
{
    start_empty();
    assert_ok(put(0, 1, 1));
    the.folder.sync_fails = 1;
    assert_status(store_flush(the.store), STATUS_IO);
    the.folder.sync_fails = 0;
    assert_true(store_is_broken(the.store));
    assert_status(store_flush(the.store), STATUS_IO);
    assert_status(get(0, 1), STATUS_IO);
    assert_status(put(0, 1, 1), STATUS_IO);
    assert_status(begin(2), STATUS_IO);
    assert_status(store_close(the.store), STATUS_IO);
    assert_int_equal(store_state(the.store).sequence, 0);
    assert_ok(reopen(store_state(the.store)));
}

TEST(a_full_folder_loses_nothing_and_the_store_goes_on_when_there_is_room)
{
    uint8_t count = 0;
    enum status status;

    start_empty();
    push_out();
    the.folder.room = FOLDER_TAKES_NO_NEW_BLOCK;
    while ((status = put(1000 + count, 1, count)) == STATUS_OK) {
        count++;
    }
    assert_status(status, STATUS_FULL);
    assert_ok(reopen(closed()));
    assert_ok(begin(2));
    assert_status(put(0, 1, 1), STATUS_FULL);
    the.folder.room = FOLDER_HAS_ROOM;
    push_out();
    while (count-- > 0) {
        assert_holds(1000 + count, 1, count);
    }
}

TEST(writers_without_a_mark_and_marks_without_writes_are_honest)
{
    struct disk_state remembered;

    start_empty();
    assert_ok(put(0, 1, 1));
    remembered = flushed();
    for (uint64_t writer = 2; writer < 150; writer++) {
        remembered.writer = writer;
        assert_ok(reopen(remembered));
        if (writer % 3 != 0) {
            assert_ok(begin(writer));
        }
    }
    assert_holds(0, 1, 1);
}

TEST(the_blocks_of_more_writers_than_ciphers_are_read)
{
    assert_ok(reopen((struct disk_state){0}));
    for (uint8_t writer = 1; writer <= 2 * STORE_CIPHER_COUNT; writer++) {
        assert_ok(begin(writer));
        assert_ok(put(writer, 1, 7));
    }
    assert_holds(1, 2 * STORE_CIPHER_COUNT, 7);
}

TEST(a_flush_is_one_sync_or_two_after_a_chunk_and_closing_no_more)
{
    start_empty();
    for (size_t i = 0; i < 3; i++) {
        size_t count = 1 + i % 2;

        assert_ok(put(0, count, 1));
        the.folder.changes = 0;
        assert_ok(store_flush(the.store));
        assert_ok(store_close(the.store));
        assert_int_equal(the.folder.changes, count);
        store_go_on(the.store);
    }
}

TEST(large_writes_are_written_once_and_take_no_more_than_the_spares)
{
    enum { BLOCKS = 12 * MIB / BLOCK, LEAD = 3 };

    the.log_size = 8 * MIB;
    start_empty();
    for (uint8_t pass = 1; pass <= 3; pass++) {
        /* The last pass begins and ends each write inside a chunk. */
        size_t first = pass == 3 ? LEAD : 0;

        the.folder.blocks_written = 0;
        for (size_t block = first; block + 256 <= BLOCKS; block += 256) {
            assert_ok(put(block, 256, pass));
        }
        assert_in_range(the.folder.blocks_written, BLOCKS - 256, BLOCKS * 11 / 10);
        assert_in_range(the.folder.files[STORE_FILE_DATA].count, BLOCKS, home_of(BLOCKS));
    }
    assert_ok(reopen(closed()));
    assert_holds(0, LEAD, 2);
    for (size_t block = LEAD; block + 256 <= BLOCKS; block += 256) {
        assert_holds(block, 256, 3);
    }
}

/* Headers have two blocks from 245 blocks on. */
TEST(the_largest_writes_are_torn_as_a_whole_in_the_log_or_in_data)
{
    the.log_size = 2 * MIB;
    for (size_t i = 0; i < 2 * 14; i++) {
        size_t count = STORE_WRITE_BLOCKS_MAX - i / 2;
        enum store_file file = i % 2 ? STORE_FILE_LOG : STORE_FILE_DATA;
        const struct folder_file *blocks = &the.folder.files[file];
        struct disk_state remembered;

        store_folder_free(&the.folder);
        start_empty();
        remembered = flushed();
        assert_ok(put(1, count, 1));
        assert_ok(reopen(remembered));
        assert_holds(1, count, 1);
        store_folder_flip(&the.folder, file, blocks->blocks[blocks->count - 1].index * BLOCK);
        assert_ok(reopen(remembered));
        assert_holds(1, count, 0);
    }
}

static void cut_and_expect_block(void *remembered, UNUSED enum store_file file,
                                 UNUSED struct view data)
{
    struct store_config config = {store_folder_files(&the.kept), VIEW_OF_ARRAY(key),
                                  *(struct disk_state *)remembered, the.log_size};
    uint8_t block[BLOCK];

    for (size_t i = 0; i < 8; i++) {
        OWN(store) struct store *store = NULL;

        store_folder_free(&the.kept);
        the.kept = store_folder_after_cut(&the.folder, &the.folder.chance);
        assert_ok(store_open(&config, &store, &the.found, &the.refusal));
        assert_ok(store_read(store, 0, block, BLOCK));
        assert_int_equal(block[0], 2);
    }
}

/* No record says that these two were flushed, and the round copies the second into the first. */
TEST(a_chunk_that_a_round_writes_into_is_not_taken_for_torn)
{
    struct disk_state remembered;

    start_empty();
    remembered = flushed();
    assert_ok(put(50, 1, 1));
    assert_ok(put(50, 1, 1));
    assert_ok(put(0, 2, 1));
    assert_ok(put(0, 1, 2));
    assert_ok(store_flush(the.store));
    the.folder.watch = cut_and_expect_block;
    the.folder.watch_argument = &remembered;
    push_out();
}

TEST(chunks_that_a_killed_store_left_unsynced_outlive_the_next_power_cut)
{
    struct disk_state remembered;

    start_empty();
    assert_ok(put(0, 2, 2));
    assert_ok(reopen(store_state(the.store)));
    remembered = store_state(the.store);
    cut_and_expect_block(&remembered, STORE_FILE_DATA, (struct view){0});
}

/* The head in force leads to the places that they have left. */
TEST(overwrites_wait_for_spares_while_no_round_can_end)
{
    struct store_layout layout = store_layout_of(4 * SMALL_LOG / BLOCK);
    size_t count = 0;

    the.log_size = 4 * SMALL_LOG;
    start_empty();
    assert_ok(put(0, 2, 1));
    assert_ok(put(STORE_LEAF_SLOTS, 1, 1));
    push_out();
    assert_ok(put(STORE_LEAF_SLOTS, 1, 2));
    assert_ok(reopen(closed()));
    assert_ok(begin(2));
    store_folder_flip(&the.folder, STORE_FILE_LEAVES, 2 * BLOCK);
    store_folder_flip(&the.folder, STORE_FILE_LEAVES, 3 * BLOCK);
    while (put(0, 2, 2) == STATUS_OK) {
        count++;
    }
    assert_int_equal(count, layout.spare_count);
    assert_holds(0, 2, 2);
}

/* Runs of every length, from records of every length, across leaves and the log's end. */
TEST(long_and_short_writes_end_up_in_their_places)
{
    enum { BLOCKS = 700 };
    uint8_t expected[BLOCKS] = {0}, value = 0;
    uint64_t chance = 1;
    size_t next = 0;

    the.log_size = 3 * MIB;
    start_empty();
    for (size_t i = 0; i < 600; i++) {
        size_t count = 1 + chance_below(&chance, i % 20 == 0 ? STORE_WRITE_BLOCKS_MAX : 3);

        if (next + count > BLOCKS || i % 70 == 0) {
            next = chance_below(&chance, BLOCKS - count);
        }
        for (size_t block = 0; block < count; block++) {
            memset(the.data + block * BLOCK, expected[next + block] = ++value, BLOCK);
        }
        assert_ok(store_write(the.store, next * BLOCK, (struct view){the.data, count * BLOCK}));
        next += count;
    }
    assert_ok(reopen(closed()));
    for (size_t first = 0; first < BLOCKS; first += BLOCKS / 2) {
        assert_ok(get(first, BLOCKS / 2));
        for (size_t i = 0; i < BLOCKS / 2; i++) {
            assert_int_equal(the.data[i * BLOCK], expected[first + i]);
        }
    }
}

TEST(no_write_waits_for_much_of_the_log_and_an_opening_reads_little)
{
    uint64_t chance = 1;

    the.log_size = 4 * MIB;
    start_empty();
    for (size_t i = 0; i < 1500; i++) {
        uint64_t before = the.folder.blocks_written + the.folder.blocks_read;

        assert_ok(put(chance_below(&chance, 1 << 20), 1, 1));
        assert_in_range(the.folder.blocks_written + the.folder.blocks_read - before, 2, 32);
    }
    for (size_t i = 0; i < 64; i++) {
        assert_ok(put(i * 16, 16, 1));
    }
    the.folder.blocks_read = 0;
    assert_ok(reopen(closed()));
    assert_in_range(the.folder.blocks_read, 1, 128);
}

TEST(rounds_do_not_read_the_short_writes_that_they_copy)
{
    uint64_t chance = 1;

    the.log_size = 2 * MIB;
    start_empty();
    the.folder.reads = 0;
    for (size_t i = 0; i < 1000; i++) {
        assert_ok(put(chance_below(&chance, STORE_LEAF_SLOTS), 1, 1));
    }
    assert_int_equal(the.folder.reads, 0);
    assert_holds(0, STORE_LEAF_SLOTS, 1);
}

static size_t heap_in_use(void)
{
    struct mallinfo2 heap = mallinfo2();

    return heap.uordblks + heap.hblkhd;
}

/* A sanitizer's heap counts as nothing here. */
TEST(memory_is_small_at_first_and_bounded_however_much_is_read)
{
    enum { LEAVES = 4600 };
    struct disk_state remembered;
    size_t before;

    the.log_size = MIB;
    start_empty();
    for (size_t i = 0; i < LEAVES; i++) {
        assert_ok(put(i * STORE_LEAF_SLOTS, 1, (uint8_t)i));
    }
    remembered = closed();
    store_free(TAKE(the.store));
    before = heap_in_use();
    assert_ok(reopen(remembered));
    assert_true(heap_in_use() <= before + 3 * MIB / 2);
    for (size_t i = 0; i < LEAVES; i++) {
        assert_holds(i * STORE_LEAF_SLOTS, 1, (uint8_t)i);
    }
    assert_true(heap_in_use() <= before + 18 * MIB);
}

/* tests/vectors/store/README.md */
TEST(files_of_version_1_are_opened_and_written_on)
{
    OWN(bytes) struct bytes image = vector_load("store/version-1.bin");
    struct reader reader = reader_of(bytes_view(&image));
    struct disk_state remembered = {.writer = 5, .sequence = 15, .closed = true};

    reader_copy(&reader, remembered.chain.bytes, SHA256_SIZE);
    store_folder_load(&the.folder, reader_rest(&reader));
    assert_ok(reopen(remembered));
    for (uint64_t writer = 6; writer <= 7; writer++) {
        assert_holds(0, 1, 5);
        assert_holds(1, 1, 1);
        assert_holds(2, 99, 0);
        assert_holds(101, 2, 2);
        assert_holds(STORE_BLOCK_COUNT - 1, 1, 3);
        assert_holds(20000, 1, 4);
        assert_holds(199, 3, 6);
        assert_ok(begin(writer));
        for (size_t i = 0; i < 16; i++) {
            assert_ok(put(300, 1 + i % 2, 7));
        }
        assert_ok(reopen(closed()));
    }
}

/* --- discards --- */

enum { CHUNK = STORE_CHUNK_BLOCKS_MAX };

static enum status discard(uint64_t block, size_t count)
{
    return store_discard(the.store, block * BLOCK, count * BLOCK);
}

static size_t blocks_in_data(void)
{
    const struct folder_file *file = &the.folder.files[STORE_FILE_DATA];
    size_t count = 0;

    for (size_t i = 0; i < file->count; i++) {
        const uint8_t *bytes =
            store_folder_get(&the.folder, STORE_FILE_DATA, file->blocks[i].index);

        count += !view_is_zero((struct view){bytes, BLOCK});
    }
    return count;
}

/* The version follows the MAC. */
static unsigned highest_head_version(void)
{
    const uint8_t first = store_folder_get(&the.folder, STORE_FILE_TREE, 0)[SHA256_SIZE + 7];
    const uint8_t second = store_folder_get(&the.folder, STORE_FILE_TREE, 1)[SHA256_SIZE + 7];

    return first > second ? first : second;
}

TEST(a_discard_zeroes_whole_chunks_and_leaves_the_blocks_around_them)
{
    the.log_size = 4 * MIB;
    start_empty();
    assert_ok(put(0, 4 * CHUNK, 1));
    assert_ok(discard(CHUNK - 3, 2 * CHUNK + 6));
    for (int pass = 0; pass < 3; pass++) {
        assert_holds(0, CHUNK, 1);
        assert_holds(CHUNK, 2 * CHUNK, 0);
        assert_holds(3 * CHUNK, CHUNK, 1);
        assert_ok(reopen(closed()));
        assert_ok(begin(2 + pass));
        /* The first opening found the discard in the log, and the second finds it in the tree. */
        assert_ok(pass == 0 ? STATUS_OK : store_reclaim(the.store));
    }
    assert_int_equal(blocks_in_data(), 2 * CHUNK);
}

TEST(space_is_freed_only_under_a_durable_head)
{
    for (uint64_t cut = 1;; cut++) {
        enum status status;

        store_free(TAKE(the.store));
        store_folder_free(&the.folder);
        the.folder = (struct store_folder){0};
        start_empty();
        assert_ok(put(0, 8, 1));
        assert_ok(discard(2, 4));
        (void)flushed();
        the.folder.cut_at = the.folder.changes + cut;
        status = store_reclaim(the.store);
        assert_int_equal(blocks_in_data(), status == STATUS_OK ? 4 : 8);
        if (status == STATUS_OK) {
            assert_true(cut > 1);
            return;
        }
    }
}

TEST(a_hole_that_the_host_punches_is_not_a_discard)
{
    static const uint8_t hole[BLOCK];

    start_empty();
    assert_ok(put(0, 6, 1));
    assert_ok(discard(2, 2));
    assert_ok(store_reclaim(the.store));
    store_folder_put(&the.folder, STORE_FILE_DATA, home_of(4), hole);
    assert_int_equal(get(4, 1), STATUS_UNTRUSTED);
}

TEST(files_from_before_a_remembered_discard_are_refused)
{
    struct disk_state remembered;

    start_empty();
    assert_ok(put(0, 4, 1));
    (void)flushed();
    keep_folder();
    assert_ok(discard(0, 4));
    remembered = flushed();
    swap_folders();
    assert_refused_as(remembered, REFUSAL_DISK_OLDER);
}

/* Overwrites hand the first chunk's home on to other chunks. */
TEST(a_discarded_chunk_does_not_return_to_a_home_that_another_chunk_uses)
{
    const size_t spares = store_layout_of(SMALL_LOG / BLOCK).spare_count;

    start_empty();
    assert_ok(put(0, 2, 1));
    assert_ok(put(0, 2, 2));
    for (size_t i = 1; i <= spares; i++) {
        assert_ok(put(2 * i, 2, 3));
        assert_ok(put(2 * i, 2, 4));
    }
    assert_ok(discard(0, 2));
    assert_ok(store_reclaim(the.store));
    assert_ok(put(1, 1, 5));
    push_out();
    assert_holds(0, 1, 0);
    assert_holds(1, 1, 5);
    assert_ok(discard(0, 2));
    assert_ok(put(0, 2, 6));
    assert_holds(0, 2, 6);
    assert_holds(2, 2 * spares, 4);
}

TEST(files_keep_version_1_until_something_is_discarded)
{
    start_empty();
    assert_ok(put(0, 4, 1));
    assert_ok(discard(1, 2)); /* It covers no whole chunk. */
    push_out();
    assert_int_equal(highest_head_version(), STORE_VERSION);
    assert_ok(discard(0, 2));
    assert_ok(store_reclaim(the.store));
    assert_ok(reopen(closed()));
    assert_ok(begin(2));
    push_out();
    push_out();
    assert_int_equal(highest_head_version(), STORE_VERSION_DISCARDS);
}

TEST(a_store_that_is_not_writing_neither_discards_nor_frees)
{
    start_empty();
    assert_ok(put(0, 4, 1));
    assert_ok(discard(0, 2));
    (void)closed();
    assert_int_equal(discard(2, 2), STATUS_DENIED);
    assert_int_equal(store_reclaim(the.store), STATUS_DENIED);
    assert_int_equal(blocks_in_data(), 4);
}

/* tests/vectors/store/README.md */
TEST(files_of_version_2_are_opened_and_written_on)
{
    OWN(bytes) struct bytes image = vector_load("store/version-2.bin");
    struct reader reader = reader_of(bytes_view(&image));
    struct disk_state remembered = {.writer = 1, .sequence = 4, .closed = true};

    reader_copy(&reader, remembered.chain.bytes, SHA256_SIZE);
    store_folder_load(&the.folder, reader_rest(&reader));
    assert_ok(reopen(remembered));
    for (uint64_t writer = 2; writer <= 3; writer++) {
        assert_holds(0, 2, 1);
        assert_holds(2, 3, 0);
        assert_holds(5, 1, 2);
        assert_holds(6, 2, 0);
        assert_ok(begin(writer));
        assert_ok(store_reclaim(the.store));
        assert_ok(reopen(closed()));
    }
}

static struct {
    struct store *store;
    unsigned fence_count;
} holder;

/* Another writer has the lock, and one more of its writes arrives just before it is fenced. */
static enum status lock_against_holder(UNUSED void *argument, bool fences)
{
    if (!fences) {
        return STATUS_BUSY;
    }
    holder.fence_count++;
    memset(the.data, 3, BLOCK);
    assert_ok(store_write(holder.store, 0, (struct view){the.data, BLOCK}));
    assert_ok(store_flush(holder.store));
    store_free(TAKE(holder.store));
    return STATUS_OK;
}

TEST(an_outdated_order_fences_nobody_and_a_valid_one_reads_again_after_fencing)
{
    struct store_config config = {store_folder_files(&the.folder), VIEW_OF_ARRAY(key),
                                  .log_size = the.log_size};
    struct disk_state current;

    config.files.lock = lock_against_holder;
    start_empty();
    assert_ok(put(0, 1, 1));
    config.remembered = closed();
    assert_ok(reopen(config.remembered));
    assert_ok(begin(2));
    assert_ok(put(0, 1, 2));
    current = flushed();
    holder.store = TAKE(the.store);

    assert_refused(store_open(&config, &the.store, &the.found, &the.refusal), the.refusal,
                   REFUSAL_DISK_NEWER);
    assert_int_equal(holder.fence_count, 0);

    config.remembered = current;
    assert_ok(store_open(&config, &the.store, &the.found, &the.refusal));
    assert_int_equal(holder.fence_count, 1);
    assert_holds(0, 1, 3);
}
