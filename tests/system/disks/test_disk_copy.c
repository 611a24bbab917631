/* Copies of a disk by real tccp-disk processes: to files, as thin snapshots, and to another such
 * process. */
#include "tests/support/disk/disk_world.h"

#include "lib/base/descriptor.h"
#include "lib/protocol/disk/disk_layout.h"
#include "nodeagent/helpers/disk/disk_channel.h"
#include "nodeagent/helpers/disk/disk_layer.h"
#include "nodeagent/storage/disk_reader.h"
#include "nodeagent/storage/thin_snapshot.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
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

static enum status ask(struct test_store *store, enum disk_request_kind kind)
{
    disk_client_ask(store->client, kind, test_store_on_answer, store);
    return test_store_wait(store);
}

static enum disk_copy_state look(struct test_store *store)
{
    const struct disk_copy before = store->copy;

    assert_ok(ask(store, DISK_REQUEST_LOOK));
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
    assert_ok(ask(&fixture->source, DISK_REQUEST_CUT));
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
    assert_ok(ask(&fixture->source, DISK_REQUEST_CUT));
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
    assert_int_equal(ask(source, DISK_REQUEST_CUT), STATUS_NOT_READY);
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

    assert_int_equal(ask(source, DISK_REQUEST_CUT), STATUS_NOT_READY);
    assert_int_equal(copy_begin(fixture, OWN_FOLDER), STATUS_EXISTS);
    assert_ok(copy_begin(fixture, COPY_FOLDER));
    assert_int_equal(copy_begin(fixture, SNAPSHOT_FOLDER), STATUS_BUSY);
    assert_ok(ask(source, DISK_REQUEST_CANCEL));
    assert_int_equal(source->copy.state, DISK_COPY_NONE);
    assert_int_equal(ask(source, DISK_REQUEST_CUT), STATUS_NOT_READY);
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

/* --- thin snapshots --- */

enum { THIN_FILE_SIZE_MAX = 96 * MIB };

struct thin_reading {
    int fds[DISK_BACKUP_FD_COUNT];
    struct disk_reader *reader;
    struct disk_state cut;
    struct bytes at_cut[STORE_FILE_COUNT]; /* with zeroes after the file's end */
    atomic_bool is_over;
    enum status status;
};

static void thin_take(struct fixture *fixture, unsigned folder, struct thin_reading *thin)
{
    const int side = open(fixture->folders[folder], O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);

    assert_true(side >= 0);
    disk_client_thin(fixture->source.client, side, test_store_on_answer, &fixture->source);
    assert_ok(test_store_wait(&fixture->source));
    assert_int_equal(fixture->source.copy.state, DISK_COPY_IN_STEP);
    assert_ok(ask(&fixture->source, DISK_REQUEST_CUT));
    thin->cut = fixture->source.state;
    files_open(fixture, OWN_FOLDER, thin->fds);
    thin->fds[STORE_FILE_COUNT] = side;
    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        const size_t size = ((size_t)lseek(thin->fds[i], 0, SEEK_END) / MIB + 2) * MIB;

        assert_true(size <= THIN_FILE_SIZE_MAX);
        assert_ok(bytes_new(size, &thin->at_cut[i]));
        assert_ok(disk_file_read(thin->fds[i], 0, thin->at_cut[i].data, size));
    }
    assert_ok(disk_reader_for_backup(thin->fds, &thin->reader));
}

static void thin_reading_cleanup(struct thin_reading *thin)
{
    disk_reader_free(thin->reader);
    files_close(thin->fds);
    (void)close(thin->fds[STORE_FILE_COUNT]);
    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        bytes_free(&thin->at_cut[i]);
    }
}

/* Reads everything in pieces that fit no blocks. STATUS_UNTRUSTED: it has got other bytes. */
static enum status thin_compare(struct thin_reading *thin)
{
    static uint8_t data[MIB / 3];

    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        for (size_t at = 0; at + sizeof data <= thin->at_cut[i].size; at += sizeof data) {
            TRY(disk_reader_read(thin->reader, (enum store_file)i, at, data, sizeof data));
            TRY(memcmp(data, thin->at_cut[i].data + at, sizeof data) == 0 ? STATUS_OK
                                                                          : STATUS_UNTRUSTED);
        }
    }
    return STATUS_OK;
}

static void *thin_race(void *argument)
{
    struct thin_reading *thin = argument;

    while (!atomic_load(&thin->is_over) && thin->status == STATUS_OK) {
        thin->status = thin_compare(thin);
    }
    return NULL;
}

static uint64_t side_size(const struct thin_reading *thin)
{
    struct stat info;

    assert_int_equal(fstat(thin->fds[STORE_FILE_COUNT], &info), 0);
    return (uint64_t)info.st_blocks * S_BLKSIZE;
}

static void guest_discard(struct fixture *fixture, size_t mib)
{
    assert_int_equal(test_store_ask(&fixture->source, NBD_TRIM, AREA_AT + mib * MIB, NULL, MIB), 0);
    memset(fixture->contents.values + mib * RUN_BLOCKS_MAX, 0, RUN_BLOCKS_MAX);
}

TEST(a_reader_that_races_writes_and_discards_sees_only_the_cut)
{
    struct fixture *fixture = *state;
    OWN(thin_reading) struct thin_reading thin = {0};
    pthread_t thread;

    guest_fill(fixture, 20);
    guest_scribble(fixture, 10);
    thin_take(fixture, COPY_FOLDER, &thin);
    assert_int_equal(pthread_create(&thread, NULL, thin_race, &thin), 0);
    for (unsigned i = 0; i < 6; i++) {
        guest_discard(fixture, (size_t)i * 3);
        /* Another copy is possible meanwhile. Even a refused one has the holes punched. */
        assert_int_equal(copy_begin(fixture, i == 0 ? SNAPSHOT_FOLDER : OWN_FOLDER),
                         i == 0 ? STATUS_OK : STATUS_EXISTS);
        assert_ok(ask(&fixture->source, DISK_REQUEST_CANCEL));
        guest_scribble(fixture, 12);
    }
    atomic_store(&thin.is_over, true);
    assert_int_equal(pthread_join(thread, NULL), 0);
    assert_ok(thin.status);
    assert_contents(&fixture->source, &fixture->contents);
    assert_int_equal(test_store_end(&fixture->source), 0);
    assert_ok(thin_compare(&thin));
}

TEST(a_thin_snapshot_opens_in_its_state_and_takes_only_what_was_overwritten)
{
    struct fixture *fixture = *state;
    OWN(thin_reading) struct thin_reading thin = {0};
    int files[STORE_FILE_COUNT];
    struct contents at_cut;

    guest_fill(fixture, 16);
    at_cut = fixture->contents;
    thin_take(fixture, COPY_FOLDER, &thin);
    guest_write(fixture, AREA_BLOCKS - RUN_BLOCKS_MAX, RUN_BLOCKS_MAX);
    guest_write(fixture, 0, RUN_BLOCKS_MAX);
    assert_in_range(side_size(&thin), BLOCK, MIB / 4);
    assert_ok(thin_compare(&thin));
    files_open(fixture, SNAPSHOT_FOLDER, files);
    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        assert_true(fd_write_all(files[i], bytes_view(&thin.at_cut[i])));
    }
    files_close(files);
    assert_opens(fixture, SNAPSHOT_FOLDER, thin.cut, &at_cut);
}

TEST(a_thin_snapshot_without_room_fails_its_reader_and_not_the_guest)
{
    struct fixture *fixture = *state;
    OWN(thin_reading) struct thin_reading thin = {0};

    folder_make_small(fixture, COPY_FOLDER);
    guest_fill(fixture, 32);
    thin_take(fixture, COPY_FOLDER, &thin);
    guest_fill(fixture, 24);
    assert_status(thin_compare(&thin), STATUS_IO);
    assert_int_equal(side_size(&thin), 0);
    assert_contents(&fixture->source, &fixture->contents);
}

TEST(a_guest_that_lacks_room_gets_that_of_the_thin_snapshot)
{
    struct fixture *fixture = *state;
    const char *folder = fixture->folders[OWN_FOLDER];
    OWN(thin_reading) struct thin_reading thin = {0};
    OWN(fd) int ballast = -1;
    struct statvfs system;

    assert_int_equal(test_store_end(&fixture->source), 0);
    assert_int_equal(mount("none", folder, "tmpfs", 0, "size=64m"), 0);
    fixture->mounted = folder;
    test_store_start(&fixture->source, &fixture->loop);
    assert_ok(test_store_setup(&fixture->source, folder, SIZE, &untaken));
    test_store_greet(&fixture->source);
    assert_ok(test_store_run(&fixture->source, untaken, 1, SIZE));
    guest_fill(fixture, 4);
    thin_take(fixture, OWN_FOLDER, &thin);
    /* The side file gets all that is free, but for a little. */
    assert_int_equal(fallocate(thin.fds[STORE_FILE_COUNT], 0, 0, 40 * MIB), 0);
    assert_int_equal(statvfs(folder, &system), 0);
    ballast = open(folder, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    assert_int_equal(fallocate(ballast, 0, 0, (off_t)(system.f_bavail * system.f_frsize) - MIB), 0);
    guest_fill(fixture, 8);
    assert_status(thin_compare(&thin), STATUS_IO);
    assert_int_equal(test_store_end(&fixture->source), 0);
}

TEST(a_thin_snapshot_that_has_ended_is_maintained_no_more)
{
    struct fixture *fixture = *state;
    OWN(thin_reading) struct thin_reading first = {0}, second = {0};

    guest_fill(fixture, 32);
    thin_take(fixture, COPY_FOLDER, &first);
    thin_take(fixture, COPY_FOLDER, &second);
    assert_status(thin_compare(&first), STATUS_IO);
    assert_ok(thin_compare(&second));
    assert_true(thin_snapshot_end(second.fds[STORE_FILE_COUNT]));
    guest_fill(fixture, 8);
    assert_status(thin_compare(&second), STATUS_IO);
    assert_int_equal(side_size(&first) + side_size(&second), 0);
}

/* --- to another tccp-disk --- */

#define CHANNEL_KEY view_string("a key of this one disk's channel")
enum { SNAPSHOT_NUMBER = 7 };

static void pair_make(int ret_ends[2])
{
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ret_ends), 0);
}

static enum status snapshot_add(struct fixture *fixture, struct test_store *store, unsigned folder,
                                uint64_t number)
{
    int files[STORE_FILE_COUNT];

    files_open(fixture, folder, files);
    disk_client_add(store->client, number, files, test_store_on_answer, store);
    files_close(files);
    return test_store_wait(store);
}

static void destination_start(struct fixture *fixture)
{
    test_store_start(&fixture->destination, &fixture->loop);
    assert_ok(test_store_setup(&fixture->destination, fixture->folders[COPY_FOLDER], SIZE, NULL));
}

/* These two take the descriptor. */
static enum status receive_begin(struct test_store *store, int fd)
{
    disk_client_receive(store->client, fd, CHANNEL_KEY, test_store_on_answer, store);
    (void)close(fd);
    return test_store_wait(store);
}

static void send_begin(struct test_store *store, int fd)
{
    disk_client_send(store->client, fd, CHANNEL_KEY, test_store_on_answer, store);
    (void)close(fd);
    assert_ok(test_store_wait(store));
}

static void move_begin(struct fixture *fixture)
{
    int ends[2];

    pair_make(ends);
    assert_ok(receive_begin(&fixture->destination, ends[0]));
    send_begin(&fixture->source, ends[1]);
}

static void move_until_in_step(struct fixture *fixture)
{
    destination_start(fixture);
    move_begin(fixture);
    assert_int_equal(outlast(&fixture->source, DISK_COPY_UNDER_WAY), DISK_COPY_IN_STEP);
}

static void assert_fails(struct test_store *store, enum status failure)
{
    (void)outlast(store, DISK_COPY_UNDER_WAY);
    assert_int_equal(outlast(store, DISK_COPY_IN_STEP), DISK_COPY_FAILED);
    assert_int_equal(store->copy.failure, failure);
}

static void kill_and_collect(struct test_store *store)
{
    assert_int_equal(kill(store->pid, SIGKILL), 0);
    assert_true(WIFSIGNALED(test_store_end(store)));
}

TEST(a_disk_and_its_snapshot_move_under_writes)
{
    struct fixture *fixture = *state;
    struct test_store *source = &fixture->source, *destination = &fixture->destination;
    struct disk_state snapshot;
    struct contents at_snapshot;
    uint8_t last[BLOCK] = {1};

    guest_fill(fixture, 6);
    snapshot = snapshot_take(fixture, SNAPSHOT_FOLDER);
    at_snapshot = fixture->contents;
    /* So that every file reaches as far as it can. */
    assert_int_equal(test_store_ask(source, NBD_WRITE, disk_layer_limit(SIZE) - BLOCK, last, BLOCK),
                     0);
    guest_fill(fixture, 24);
    destination_start(fixture);
    assert_ok(snapshot_add(fixture, source, SNAPSHOT_FOLDER, SNAPSHOT_NUMBER));
    assert_ok(snapshot_add(fixture, destination, SNAPSHOT_COPY_FOLDER, SNAPSHOT_NUMBER));
    move_begin(fixture);
    scribble_until_in_step(fixture);
    assert_int_equal(ask(source, DISK_REQUEST_CUT), STATUS_NOT_READY);

    assert_ok(test_store_release(source));
    assert_int_equal(source->copy.state, DISK_COPY_ARRIVED);
    test_store_greet(destination);
    assert_ok(test_store_run(destination, source->state, 2, SIZE));
    assert_contents(destination, &fixture->contents);
    assert_opens(fixture, SNAPSHOT_COPY_FOLDER, snapshot, &at_snapshot);
    assert_true(used_size(fixture, COPY_FOLDER) <= used_size(fixture, OWN_FOLDER) + MIB);

    /* As after an abort. */
    assert_ok(test_store_run(source, source->state, 1, SIZE));
    guest_scribble(fixture, 1);
    assert_ok(test_store_release(source));
    assert_int_equal(source->copy.state, DISK_COPY_NONE);
}

TEST(an_ephemeral_disk_does_not_run_without_the_state_from_its_source)
{
    struct fixture *fixture = *state;

    destination_start(fixture);
    assert_int_equal(ask(&fixture->destination, DISK_REQUEST_RUN_EPHEMERAL), STATUS_REFUSED);
}

TEST(an_ephemeral_disk_runs_only_as_its_source_has_left_it)
{
    struct fixture *fixture = *state;
    struct test_store *source = &fixture->source, *destination = &fixture->destination;
    const int log = disk_folder_open(fixture->folders[COPY_FOLDER], STORE_FILE_LOG);
    static uint8_t older[MIB], newer[MIB];

    assert_ok(ask(source, DISK_REQUEST_RUN_EPHEMERAL));
    guest_write(fixture, 0, 1);
    destination_start(fixture);
    move_begin(fixture);
    assert_int_equal(outlast(source, DISK_COPY_UNDER_WAY), DISK_COPY_IN_STEP);
    assert_true(pread(log, older, MIB, 0) > 0);
    guest_write(fixture, 0, 1);
    assert_ok(test_store_release(source));
    assert_int_equal(source->copy.state, DISK_COPY_ARRIVED);

    /* A new agent cancels any copy, and knows no state. */
    test_store_replace_client(destination);
    assert_ok(ask(destination, DISK_REQUEST_CANCEL));
    assert_true(pread(log, newer, MIB, 0) > 0);
    assert_int_equal(pwrite(log, older, MIB, 0), MIB);
    assert_refused(ask(destination, DISK_REQUEST_RUN_EPHEMERAL), destination->refusal,
                   REFUSAL_DISK_OLDER);
    assert_int_equal(pwrite(log, newer, MIB, 0), MIB);
    (void)close(log);
    assert_ok(ask(destination, DISK_REQUEST_RUN_EPHEMERAL));
    test_store_greet(destination);
    assert_contents(destination, &fixture->contents);

    /* After an abort or a revert, the source still has the disk that fits its memory. */
    assert_ok(ask(source, DISK_REQUEST_RUN_EPHEMERAL));
    guest_scribble(fixture, 1);
    assert_contents(source, &fixture->contents);
}

TEST(a_full_destination_says_so)
{
    struct fixture *fixture = *state;
    struct test_store *source = &fixture->source, *destination = &fixture->destination;

    folder_make_small(fixture, COPY_FOLDER);
    guest_fill(fixture, 4);
    destination_start(fixture);
    move_begin(fixture);
    assert_fails(destination, STATUS_FULL);
    assert_fails(source, STATUS_FULL);
    guest_scribble(fixture, 2);
    assert_ok(test_store_release(source));
    assert_int_equal(source->copy.state, DISK_COPY_FAILED);
}

TEST(the_guest_goes_on_when_the_receiver_is_killed)
{
    struct fixture *fixture = *state;

    move_until_in_step(fixture);
    kill_and_collect(&fixture->destination);
    guest_scribble(fixture, 10);
    assert_fails(&fixture->source, STATUS_CLOSED);
    assert_contents(&fixture->source, &fixture->contents);
}

TEST(files_whose_sender_was_killed_are_not_run)
{
    struct fixture *fixture = *state;
    struct test_store *destination = &fixture->destination;
    struct disk_state last;

    guest_scribble(fixture, 4);
    move_until_in_step(fixture);
    assert_ok(test_store_note(&fixture->source));
    last = fixture->source.state;
    kill_and_collect(&fixture->source);
    assert_fails(destination, STATUS_CLOSED);
    assert_ok(ask(destination, DISK_REQUEST_CANCEL));
    assert_int_equal(test_store_run(destination, last, 2, SIZE), STATUS_REFUSED);
    assert_int_equal(destination->refusal.code, REFUSAL_DISK_CHANGED);
}

/* Both at once, since each takes the whole of the sender's patience. */
TEST(a_stalled_destination_holds_up_neither_guest_nor_release_for_long)
{
    struct fixture *fixture = *state;
    struct test_store *other = &fixture->reader;
    int ends[2];

    move_until_in_step(fixture);
    assert_int_equal(kill(fixture->destination.pid, SIGSTOP), 0);
    disk_client_ask(fixture->source.client, DISK_REQUEST_RELEASE, test_store_on_answer,
                    &fixture->source);

    test_store_start(other, &fixture->loop);
    assert_ok(test_store_setup(other, fixture->folders[SNAPSHOT_FOLDER], SIZE, &untaken));
    test_store_greet(other);
    assert_ok(test_store_run(other, untaken, 1, SIZE));
    pair_make(ends);
    send_begin(other, ends[0]);
    for (unsigned i = 0; look(other) != DISK_COPY_FAILED; i++) {
        static uint8_t data[MIB];

        assert_true(i < 8);
        assert_int_equal(test_store_ask(other, NBD_WRITE, AREA_AT, data, MIB), 0);
    }
    assert_int_equal(other->copy.failure, STATUS_TIMEOUT);
    (void)close(ends[1]);

    assert_ok(test_store_wait(&fixture->source));
    assert_true(fixture->source.state.closed);
    assert_int_equal(fixture->source.copy.state, DISK_COPY_FAILED);
    assert_int_equal(fixture->source.copy.failure, STATUS_TIMEOUT);
}

TEST(a_release_before_the_copy_is_in_step_fails_the_copy)
{
    struct fixture *fixture = *state;
    int ends[2];

    pair_make(ends);
    send_begin(&fixture->source, ends[0]);
    assert_ok(test_store_release(&fixture->source));
    assert_int_equal(fixture->source.copy.state, DISK_COPY_FAILED);
    assert_int_equal(fixture->source.copy.failure, STATUS_NOT_READY);
    (void)close(ends[1]);
}

TEST(only_empty_files_of_a_store_that_waits_for_a_migration_are_received_into)
{
    struct fixture *fixture = *state;
    struct test_store *destination = &fixture->destination;
    int ends[2];

    pair_make(ends);
    assert_int_equal(receive_begin(&fixture->source, ends[0]), STATUS_CONFLICT);
    destination_start(fixture);
    assert_int_equal(snapshot_add(fixture, destination, OWN_FOLDER, 0), STATUS_MALFORMED);
    for (uint64_t number = 1; number <= DISK_SNAPSHOT_COUNT_MAX; number++) {
        assert_ok(snapshot_add(fixture, destination, OWN_FOLDER, number));
    }
    assert_int_equal(snapshot_add(fixture, destination, OWN_FOLDER, 99), STATUS_MALFORMED);
    assert_int_equal(receive_begin(destination, ends[1]), STATUS_EXISTS);
}

/* --- the test as the other end --- */

struct sealed {
    uint8_t bytes[2 * BLOCK];
    size_t size;
};

/* Frames of at most one block, as that side would send them one after the other. */
static void frames_seal(enum migration_side side, const struct disk_frame *frames, size_t count,
                        struct sealed *ret_sealed)
{
    static const uint8_t data[BLOCK];
    struct disk_channel *channel;
    int ends[2];

    pair_make(ends);
    assert_ok(disk_channel_new(ends[0], CHANNEL_KEY, side, &channel));
    for (size_t i = 0; i < count; i++) {
        assert_ok(disk_channel_put(channel, &frames[i], data));
        ret_sealed[i].size = disk_channel_queued_size(channel);
        assert_ok(disk_channel_flush(channel));
        assert_int_equal(recv(ends[1], ret_sealed[i].bytes, sizeof ret_sealed[i].bytes, 0),
                         ret_sealed[i].size);
    }
    disk_channel_free(channel);
    (void)close(ends[1]);
}

/* What a new destination makes of these frames, in the order that the digits give. */
static enum status destination_hears(struct fixture *fixture, const struct sealed *frames,
                                     const char *order)
{
    struct test_store *destination = &fixture->destination;
    int files[STORE_FILE_COUNT], ends[2];

    assert_int_equal(test_store_end(destination), 0);
    files_open(fixture, COPY_FOLDER, files);
    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        assert_int_equal(ftruncate(files[i], 0), 0);
    }
    files_close(files);
    destination_start(fixture);
    pair_make(ends);
    for (; *order; order++) {
        const struct sealed *frame = &frames[*order - '0'];

        assert_int_equal(send(ends[0], frame->bytes, frame->size, 0), frame->size);
    }
    assert_ok(receive_begin(destination, ends[1]));
    (void)outlast(destination, DISK_COPY_UNDER_WAY);
    (void)close(ends[0]);
    return destination->copy.failure;
}

TEST(frames_that_are_changed_repeated_reordered_or_left_out_fail_the_copy)
{
    static const struct disk_frame frames[] = {
        {.kind = DISK_FRAME_DATA, .size = BLOCK},
        {.kind = DISK_FRAME_DATA, .size = BLOCK, .offset = BLOCK},
        {.kind = DISK_FRAME_WHOLE},
    };
    struct fixture *fixture = *state;
    struct sealed sealed[ARRAY_SIZE(frames)];

    frames_seal(SIDE_DESTINATION, frames, ARRAY_SIZE(frames), sealed);
    assert_int_equal(destination_hears(fixture, sealed, "012"), STATUS_UNTRUSTED);
    frames_seal(SIDE_SOURCE, frames, ARRAY_SIZE(frames), sealed);
    assert_ok(destination_hears(fixture, sealed, "012"));
    assert_int_equal(destination_hears(fixture, sealed, "0012"), STATUS_UNTRUSTED);
    assert_int_equal(destination_hears(fixture, sealed, "102"), STATUS_UNTRUSTED);
    assert_int_equal(destination_hears(fixture, sealed, "02"), STATUS_UNTRUSTED);
    /* In the head, and in the data. */
    for (size_t at = 4; at < BLOCK; at += BLOCK / 2) {
        sealed[1].bytes[at] ^= 1;
        assert_int_equal(destination_hears(fixture, sealed, "012"), STATUS_UNTRUSTED);
        sealed[1].bytes[at] ^= 1;
    }
}

TEST(a_source_writes_neither_beyond_the_limit_nor_to_other_files)
{
    const struct {
        struct disk_frame frame;
        enum status failure;
    } cases[] = {
        {{DISK_FRAME_DATA, STORE_FILE_DATA, BLOCK, 0,
          DISK_IMAGE_OFFSET + disk_layer_limit(SIZE) + 24 * MIB},
         STATUS_TOO_LARGE},
        {{DISK_FRAME_DATA, STORE_FILE_DATA, BLOCK, 0, -(uint64_t)BLOCK}, STATUS_TOO_LARGE},
        {{DISK_FRAME_DATA, STORE_FILE_LEAVES, BLOCK, 0, SIZE / 32}, STATUS_TOO_LARGE},
        {{DISK_FRAME_DATA, STORE_FILE_TREE, BLOCK, 0, SIZE / 2048}, STATUS_TOO_LARGE},
        {{DISK_FRAME_DATA, STORE_FILE_LOG, BLOCK, 0, 64 * MIB}, STATUS_TOO_LARGE},
        {{DISK_FRAME_DATA, STORE_FILE_DATA, BLOCK, SNAPSHOT_NUMBER, 0}, STATUS_CONFLICT},
        {{.kind = DISK_FRAME_WHOLE, .number = SNAPSHOT_NUMBER}, STATUS_CONFLICT},
        {{.kind = DISK_FRAME_ARRIVED}, STATUS_MALFORMED},
    };
    struct sealed sealed;

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        frames_seal(SIDE_SOURCE, &cases[i].frame, 1, &sealed);
        assert_int_equal(destination_hears(*state, &sealed, "0"), cases[i].failure);
        assert_int_equal(used_size(*state, COPY_FOLDER), 0);
    }
}

TEST(a_destination_confirms_nothing_that_it_was_not_asked)
{
    static const struct disk_frame frames[] = {{.kind = DISK_FRAME_ARRIVED},
                                               {.kind = DISK_FRAME_SYNCED, .offset = SIZE}};
    struct fixture *fixture = *state;

    for (size_t i = 0; i < ARRAY_SIZE(frames); i++) {
        struct sealed sealed;
        int ends[2];

        frames_seal(SIDE_DESTINATION, &frames[i], 1, &sealed);
        pair_make(ends);
        assert_int_equal(send(ends[0], sealed.bytes, sealed.size, 0), sealed.size);
        send_begin(&fixture->source, ends[1]);
        assert_fails(&fixture->source, STATUS_MALFORMED);
        (void)close(ends[0]);
    }
}
