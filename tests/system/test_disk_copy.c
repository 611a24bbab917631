/* Copies of a disk by real tccp-disk processes: to files, and to another such process. */
#include "tests/support/disk_world.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    BLOCK = STORE_BLOCK_SIZE,
    MIB = 1 << 20,
    /* The guest writes here, clear of the empty qcow2. */
    AREA_AT = 2 * MIB,
    AREA_BLOCKS = 24 * MIB / BLOCK,
    RUN_BLOCKS_MAX = MIB / BLOCK,
};
#define SIZE (UINT64_C(64) << 30)

/* Each block of the area is filled with one byte. */
struct contents {
    uint8_t values[AREA_BLOCKS];
};

enum { OWN_FOLDER, COPY_FOLDER, SNAPSHOT_FOLDER, SNAPSHOT_COPY_FOLDER, FOLDER_COUNT };

struct fixture {
    uv_loop_t loop;
    char folders[FOLDER_COUNT][DISK_FOLDER_SIZE];
    const char *mounted;
    struct test_store source, destination, reader;
    struct contents contents;
    unsigned seed;
};

static const struct disk_state untaken;

static int fixture_open(void **state)
{
    struct fixture *fixture = calloc(1, sizeof *fixture);

    assert_non_null(fixture);
    assert_int_equal(uv_loop_init(&fixture->loop), 0);
    for (unsigned i = 0; i < FOLDER_COUNT; i++) {
        disk_folder_make(fixture->folders[i]);
    }
    fixture->seed = test_program.only_seed ? (unsigned)test_program.only_seed : 1;
    test_store_start(&fixture->source, &fixture->loop);
    assert_ok(test_store_setup(&fixture->source, fixture->folders[OWN_FOLDER], SIZE, &untaken));
    test_store_greet(&fixture->source);
    assert_ok(test_store_run(&fixture->source, untaken, 1, SIZE));
    *state = fixture;
    return 0;
}

static int fixture_close(void **state)
{
    struct fixture *fixture = *state;

    assert_int_equal(test_store_end(&fixture->source), 0);
    assert_int_equal(test_store_end(&fixture->destination), 0);
    assert_int_equal(test_store_end(&fixture->reader), 0);
    if (fixture->mounted) {
        assert_int_equal(umount(fixture->mounted), 0);
    }
    for (unsigned i = 0; i < FOLDER_COUNT; i++) {
        disk_folder_remove(fixture->folders[i]);
    }
    assert_int_equal(uv_loop_close(&fixture->loop), 0);
    free(fixture);
    return 0;
}

TESTS_HAVE(.before_each = fixture_open, .after_each = fixture_close, .needs_root = true);

/* --- the guest --- */

static void guest_write(struct fixture *fixture, size_t block, size_t count)
{
    static uint8_t data[MIB];
    const uint8_t value = (uint8_t)rand_r(&fixture->seed);

    memset(data, value, count * BLOCK);
    assert_int_equal(test_store_ask(&fixture->source, NBD_WRITE, AREA_AT + block * BLOCK, data,
                                    (uint32_t)(count * BLOCK)),
                     0);
    memset(fixture->contents.values + block, value, count);
}

static void guest_fill(struct fixture *fixture, size_t mib)
{
    for (size_t i = 0; i < mib; i++) {
        guest_write(fixture, i * RUN_BLOCKS_MAX % AREA_BLOCKS, RUN_BLOCKS_MAX);
    }
}

static void guest_scribble(struct fixture *fixture, unsigned write_count)
{
    for (unsigned i = 0; i < write_count; i++) {
        const unsigned count_max = rand_r(&fixture->seed) % 2 ? RUN_BLOCKS_MAX : 4;
        const size_t count = 1 + (unsigned)rand_r(&fixture->seed) % count_max;

        guest_write(fixture, (unsigned)rand_r(&fixture->seed) % (AREA_BLOCKS - count), count);
    }
}

static void assert_contents(struct test_store *store, const struct contents *contents)
{
    static uint8_t data[MIB];
    uint8_t wanted[BLOCK];

    for (size_t block = 0; block < AREA_BLOCKS; block++) {
        if (block % RUN_BLOCKS_MAX == 0) {
            assert_int_equal(test_store_ask(store, NBD_READ, AREA_AT + block * BLOCK, data, MIB),
                             0);
        }
        memset(wanted, contents->values[block], sizeof wanted);
        assert_int_equal(memcmp(data + block % RUN_BLOCKS_MAX * BLOCK, wanted, BLOCK), 0);
    }
}

static void assert_opens(struct fixture *fixture, unsigned folder, struct disk_state state,
                         const struct contents *contents)
{
    assert_true(state.closed);
    test_store_start(&fixture->reader, &fixture->loop);
    assert_ok(test_store_setup(&fixture->reader, fixture->folders[folder], SIZE, &state));
    test_store_greet(&fixture->reader);
    assert_contents(&fixture->reader, contents);
    assert_int_equal(test_store_end(&fixture->reader), 0);
}

/* --- the agent --- */

static void files_open(const struct fixture *fixture, unsigned folder, int ret[STORE_FILE_COUNT])
{
    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        ret[i] = disk_folder_open(fixture->folders[folder], (enum store_file)i);
    }
}

static void files_close(const int files[STORE_FILE_COUNT])
{
    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        (void)close(files[i]);
    }
}

static uint64_t used_size(const struct fixture *fixture, unsigned folder)
{
    int files[STORE_FILE_COUNT];
    uint64_t size = 0;

    files_open(fixture, folder, files);
    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        struct stat info;

        assert_int_equal(fstat(files[i], &info), 0);
        size += (uint64_t)info.st_blocks * S_BLKSIZE;
    }
    files_close(files);
    return size;
}

static void folder_make_small(struct fixture *fixture, unsigned folder)
{
    assert_int_equal(mount("none", fixture->folders[folder], "tmpfs", 0, "size=3m"), 0);
    fixture->mounted = fixture->folders[folder];
}

static enum status ask(struct test_store *store,
                       void (*request)(struct disk_client *, disk_on_answer, void *))
{
    request(store->client, test_store_on_answer, store);
    return test_store_wait(store);
}

static enum disk_copy_state look(struct test_store *store)
{
    const struct disk_copy before = store->copy;

    assert_ok(ask(store, disk_client_look));
    assert_true(store->copy.copied_size <= store->copy.size);
    assert_true(store->copy.copied_size >= before.copied_size && store->copy.size >= before.size);
    return store->copy.state;
}

/* Until it is in another state than this. */
static enum disk_copy_state outlast(struct test_store *store, enum disk_copy_state state)
{
    for (unsigned waited_ms = 0; look(store) == state; waited_ms += 5) {
        assert_true(waited_ms < DISK_PATIENCE_MS);
        (void)usleep(5000);
    }
    return store->copy.state;
}

static enum status copy_begin(struct fixture *fixture, unsigned folder)
{
    int files[STORE_FILE_COUNT];

    files_open(fixture, folder, files);
    disk_client_copy(fixture->source.client, files, test_store_on_answer, &fixture->source);
    files_close(files);
    return test_store_wait(&fixture->source);
}

static struct disk_state snapshot_take(struct fixture *fixture, unsigned folder)
{
    assert_ok(copy_begin(fixture, folder));
    assert_int_equal(outlast(&fixture->source, DISK_COPY_UNDER_WAY), DISK_COPY_IN_STEP);
    assert_ok(ask(&fixture->source, disk_client_cut));
    return fixture->source.state;
}

/* The guest writes all the while, also where the files had ended. */
static void scribble_until_in_step(struct fixture *fixture)
{
    while (look(&fixture->source) == DISK_COPY_UNDER_WAY) {
        guest_scribble(fixture, 3);
    }
    assert_int_equal(fixture->source.copy.state, DISK_COPY_IN_STEP);
    assert_int_equal(fixture->source.copy.copied_size, fixture->source.copy.size);
    guest_scribble(fixture, 40);
}

/* --- to files --- */

TEST(a_copy_under_writes_opens_in_the_state_of_its_cut)
{
    struct fixture *fixture = *state;
    struct contents at_cut;
    struct disk_state cut;

    guest_fill(fixture, 16);
    assert_ok(copy_begin(fixture, COPY_FOLDER));
    scribble_until_in_step(fixture);
    assert_ok(ask(&fixture->source, disk_client_cut));
    assert_int_equal(fixture->source.copy.state, DISK_COPY_NONE);
    cut = fixture->source.state;
    at_cut = fixture->contents;
    guest_scribble(fixture, 10);
    assert_opens(fixture, COPY_FOLDER, cut, &at_cut);
    assert_contents(&fixture->source, &fixture->contents);
}

TEST(a_sparse_disk_stays_sparse)
{
    struct fixture *fixture = *state;
    uint8_t block[BLOCK] = {1};

    for (uint64_t offset = SIZE / 64; offset < SIZE; offset += SIZE / 64) {
        assert_int_equal(test_store_ask(&fixture->source, NBD_WRITE, offset, block, BLOCK), 0);
    }
    guest_fill(fixture, 16);
    (void)snapshot_take(fixture, COPY_FOLDER);
    assert_in_range(used_size(fixture, COPY_FOLDER), 16 * MIB,
                    used_size(fixture, OWN_FOLDER) + MIB);
}

TEST(a_copy_without_room_fails_and_costs_the_guest_nothing)
{
    struct fixture *fixture = *state;
    struct test_store *source = &fixture->source;

    folder_make_small(fixture, COPY_FOLDER);
    assert_ok(copy_begin(fixture, COPY_FOLDER));
    assert_int_equal(outlast(source, DISK_COPY_UNDER_WAY), DISK_COPY_IN_STEP);
    guest_fill(fixture, 4);
    assert_int_equal(ask(source, disk_client_cut), STATUS_NOT_READY);
    assert_int_equal(source->copy.state, DISK_COPY_FAILED);
    assert_int_equal(source->copy.failure, STATUS_FULL);
    assert_string_equal(source->problem, "");
    assert_opens(fixture, SNAPSHOT_FOLDER, snapshot_take(fixture, SNAPSHOT_FOLDER),
                 &fixture->contents);
}

TEST(there_is_one_copy_at_a_time_and_only_to_empty_files)
{
    struct fixture *fixture = *state;
    struct test_store *source = &fixture->source;

    assert_int_equal(ask(source, disk_client_cut), STATUS_NOT_READY);
    assert_int_equal(copy_begin(fixture, OWN_FOLDER), STATUS_EXISTS);
    assert_ok(copy_begin(fixture, COPY_FOLDER));
    assert_int_equal(copy_begin(fixture, SNAPSHOT_FOLDER), STATUS_BUSY);
    assert_ok(ask(source, disk_client_cancel));
    assert_int_equal(source->copy.state, DISK_COPY_NONE);
    assert_int_equal(ask(source, disk_client_cut), STATUS_NOT_READY);
}

TEST(a_released_store_does_not_go_on_in_files_that_a_later_writer_has_marked)
{
    struct fixture *fixture = *state;
    struct test_store *source = &fixture->source, *other = &fixture->destination;
    uint8_t block[BLOCK] = {0};
    struct disk_state closed;

    guest_scribble(fixture, 2);
    assert_ok(test_store_release(source));
    assert_ok(test_store_run(source, source->state, 1, SIZE));
    guest_scribble(fixture, 2);
    assert_ok(test_store_release(source));
    closed = source->state;

    test_store_start(other, &fixture->loop);
    assert_ok(test_store_setup(other, fixture->folders[OWN_FOLDER], SIZE, &closed));
    assert_ok(test_store_run(other, closed, 2, SIZE));
    assert_int_equal(test_store_run(source, closed, 1, SIZE), STATUS_REFUSED);
    assert_int_equal(source->refusal.code, REFUSAL_DISK_NEWER);
    assert_int_equal(test_store_ask(source, NBD_WRITE, AREA_AT, block, BLOCK), EPERM);
}
