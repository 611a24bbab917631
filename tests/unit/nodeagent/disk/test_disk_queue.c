/* The queue on real files, beside a picture of them in memory. `test_disk_queue SEED` takes other
 * steps. */
#include "tests/support/disk/disk_world.h"

#include "nodeagent/helpers/disk/disk_aio.h"
#include "nodeagent/helpers/disk/disk_files.h"

#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

enum { BLOCK = STORE_BLOCK_SIZE, BLOCK_COUNT = 2048, RUN_MAX = 256, STEPS = 1500, AHEAD = 4 };

struct run {
    enum store_file file;
    size_t block, count;
};

static struct {
    char folder[DISK_FOLDER_SIZE];
    struct disk_files files;
    struct store_files direct;
    struct disk_queue *queue;
    unsigned seed, direct_reads;
    uint8_t values[STORE_FILE_COUNT][BLOCK_COUNT]; /* each block is filled with one */
    _Alignas(BLOCK) uint8_t data[RUN_MAX][BLOCK];
} world;

static enum status counted_read(void *argument, enum store_file file, uint64_t offset,
                                void *ret_data, size_t size)
{
    world.direct_reads++;
    return world.direct.read(argument, file, offset, ret_data, size);
}

static void files_limit(rlim_t size)
{
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &(struct rlimit){size, RLIM_INFINITY}), 0);
}

static int world_open(UNUSED void **state)
{
    struct store_files counted;
    struct disk_drive drive;
    int fds[STORE_FILE_COUNT];

    memset(&world, 0, sizeof world);
    world.seed = test_program.only_seed ? (unsigned)test_program.only_seed : 1;
    disk_folder_make(world.folder);
    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        fds[i] = disk_folder_open(world.folder, (enum store_file)i);
        assert_int_equal(ftruncate(fds[i], BLOCK_COUNT * BLOCK), 0);
    }
    counted = world.direct = disk_files_take(&world.files, fds);
    counted.read = counted_read;
    assert_ok(disk_aio_new(fds, &drive));
    world.queue = disk_queue_new(&drive, &counted);
    (void)signal(SIGXFSZ, SIG_IGN);
    return 0;
}

static int world_close(UNUSED void **state)
{
    files_limit(RLIM_INFINITY);
    disk_queue_free(world.queue);
    disk_files_close(&world.files);
    disk_folder_remove(world.folder);
    return 0;
}

TESTS_HAVE(.before_each = world_open, .after_each = world_close);

static size_t below(size_t bound)
{
    return (size_t)rand_r(&world.seed) % bound;
}

static struct run run_draw(void)
{
    const size_t count = 1 + below(below(8) == 0 ? RUN_MAX : 4);

    return (struct run){below(2) ? STORE_FILE_DATA : STORE_FILE_LOG,
                        below(below(2) ? 16 : BLOCK_COUNT - count), count};
}

static enum status run_write(struct run run)
{
    uint8_t values[RUN_MAX];

    for (size_t i = 0; i < run.count; i++) {
        values[i] = (uint8_t)below(256);
        memset(world.data[i], values[i], BLOCK);
    }
    TRY(disk_queue_write(world.queue, run.file, run.block * BLOCK,
                         (struct view){(const uint8_t *)world.data, run.count * BLOCK}));
    memcpy(&world.values[run.file][run.block], values, run.count);
    return STATUS_OK;
}

static void run_foresee(struct run run)
{
    disk_queue_foresee(world.queue, run.file, run.block * BLOCK, run.count * BLOCK);
}

static void assert_reads(struct run run)
{
    assert_ok(
        disk_queue_read(world.queue, run.file, run.block * BLOCK, world.data, run.count * BLOCK));
    for (size_t i = 0; i < run.count; i++) {
        assert_int_equal(world.data[i][0], world.values[run.file][run.block + i]);
        assert_int_equal(memcmp(world.data[i], world.data[i] + 1, BLOCK - 1), 0);
    }
}

/* A queue that is drained holds nothing, so these reads are of the files. */
static void assert_drains(void)
{
    assert_ok(disk_queue_drain(world.queue));
    for (size_t block = 0; block < BLOCK_COUNT; block += RUN_MAX) {
        assert_reads((struct run){STORE_FILE_DATA, block, RUN_MAX});
        assert_reads((struct run){STORE_FILE_LOG, block, RUN_MAX});
    }
}

TEST(reads_see_every_write_that_was_taken_whatever_is_foreseen_or_fails)
{
    struct run foreseen[AHEAD] = {run_draw(), run_draw(), run_draw(), run_draw()};
    bool is_limited = false;

    for (unsigned step = 0; step < STEPS; step++) {
        const size_t choice = below(40);

        if (choice < 20) {
            const enum status status = run_write(run_draw());

            assert_true(status == STATUS_OK || (is_limited && status == STATUS_FULL));
        } else if (choice < 35) {
            struct run *run = &foreseen[below(AHEAD)];

            assert_reads(*run);
            *run = run_draw();
            run_foresee(*run);
        } else if (choice < 39) {
            disk_queue_submit(world.queue);
        } else {
            is_limited = !is_limited;
            files_limit(is_limited ? BLOCK_COUNT / 2 * BLOCK : RLIM_INFINITY);
        }
    }
    files_limit(RLIM_INFINITY);
    assert_drains();
}

TEST(a_write_that_fails_is_kept_until_it_succeeds)
{
    const struct run beyond = {STORE_FILE_DATA, BLOCK_COUNT - 2, 2};

    files_limit((BLOCK_COUNT - 1) * BLOCK);
    assert_ok(run_write(beyond));
    for (unsigned i = 0; i < 2; i++) {
        assert_status(disk_queue_drain(world.queue), STATUS_FULL);
        assert_status(run_write(beyond), STATUS_FULL);
        run_foresee(beyond);
        assert_reads(beyond);
    }
    files_limit(RLIM_INFINITY);
    assert_drains();
}

TEST(what_was_foreseen_is_read_once_and_forgotten_at_a_drain)
{
    const struct run one = {STORE_FILE_DATA, 0, RUN_MAX}, other = {STORE_FILE_DATA, RUN_MAX, 1};

    for (unsigned i = 0; i < 2 * DISK_AIO_RING_SIZE / sizeof world.data; i++) {
        run_foresee(one);
        run_foresee(other);
        assert_reads(one);
        assert_reads(other);
    }
    assert_int_equal(world.direct_reads, 0);
    run_foresee(other);
    assert_ok(disk_queue_drain(world.queue));
    assert_reads(other);
    assert_int_equal(world.direct_reads, 1);
}

TEST(leaves_are_read_in_any_order_and_cost_no_other_read_its_turn)
{
    const struct run runs[] = {
        {STORE_FILE_LEAVES, 0, 1}, {STORE_FILE_DATA, 0, 1}, {STORE_FILE_LEAVES, 2, 1}};

    for (size_t i = 0; i < ARRAY_SIZE(runs); i++) {
        run_foresee(runs[i]);
    }
    for (size_t i = ARRAY_SIZE(runs); i-- > 0;) {
        assert_reads(runs[i]);
    }
    assert_int_equal(world.direct_reads, 0);
}

TEST(neighbours_that_are_written_together_fail_one_by_one)
{
    files_limit(3 * BLOCK);
    for (size_t block = 0; block < 6; block += 2) {
        assert_ok(run_write((struct run){STORE_FILE_LOG, block, 2}));
        assert_ok(run_write((struct run){STORE_FILE_DATA, block / 2, 1}));
    }
    assert_status(disk_queue_drain(world.queue), STATUS_FULL);
    files_limit(RLIM_INFINITY);
    assert_drains();
}

TEST(a_background_sync_waits_for_the_writes_before_it_and_for_no_others)
{
    files_limit(BLOCK);
    assert_ok(run_write((struct run){STORE_FILE_DATA, 1, 1}));
    disk_queue_sync_begin(world.queue, 1U << STORE_FILE_DATA);
    assert_ok(run_write((struct run){STORE_FILE_DATA, 3, 1}));
    assert_status(disk_queue_sync_end(world.queue, false), STATUS_BUSY);
    assert_status(disk_queue_sync_end(world.queue, true), STATUS_FULL);
    files_limit(2 * BLOCK);
    assert_ok(disk_queue_sync_end(world.queue, true));
    assert_status(disk_queue_drain(world.queue), STATUS_FULL);
}
