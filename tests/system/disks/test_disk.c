/* tccp-disk as a process, on real files: what it takes, refuses and keeps, whenever it is killed.
 */
#include "tests/support/disk/disk_world.h"

#include "lib/protocol/disk/disk_layout.h"
#include "nodeagent/helpers/disk/disk_files.h"
#include "nodeagent/helpers/disk/disk_layer.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

enum { BLOCK = STORE_BLOCK_SIZE, MIB = 1 << 20, SIZE = 64 * MIB, AT = 2 * MIB };

struct fixture {
    uv_loop_t loop;
    char folder[DISK_FOLDER_SIZE];
    bool is_mounted;
    struct test_store one, other;
};

static const struct disk_state untaken;

static int fixture_open(void **state)
{
    struct fixture *fixture = calloc(1, sizeof *fixture);

    assert_non_null(fixture);
    assert_int_equal(uv_loop_init(&fixture->loop), 0);
    disk_folder_make(fixture->folder);
    test_store_start(&fixture->one, &fixture->loop);
    *state = fixture;
    return 0;
}

static int fixture_close(void **state)
{
    struct fixture *fixture = *state;

    assert_int_equal(test_store_end(&fixture->one), 0);
    assert_int_equal(test_store_end(&fixture->other), 0);
    if (fixture->is_mounted) {
        assert_int_equal(umount(fixture->folder), 0);
    }
    disk_folder_remove(fixture->folder);
    assert_int_equal(uv_loop_close(&fixture->loop), 0);
    free(fixture);
    return 0;
}

TESTS_HAVE(.before_each = fixture_open, .after_each = fixture_close, .needs_root = true);

/* A new disk, and the test as its QEMU under writer 1. */
static struct test_store *begin(struct fixture *fixture)
{
    assert_ok(test_store_setup(&fixture->one, fixture->folder, SIZE, &untaken));
    test_store_greet(&fixture->one);
    assert_ok(test_store_run(&fixture->one, untaken, 1, SIZE));
    return &fixture->one;
}

static enum status reopen(struct fixture *fixture, struct disk_state remembered)
{
    assert_int_equal(test_store_end(&fixture->one), 0);
    test_store_start(&fixture->one, &fixture->loop);
    return test_store_setup(&fixture->one, fixture->folder, SIZE, &remembered);
}

static int fill(struct test_store *store, uint64_t offset, uint32_t size, uint8_t value)
{
    static uint8_t data[MIB];

    memset(data, value, size);
    return test_store_ask(store, NBD_WRITE, offset, data, size);
}

static void assert_block(struct test_store *store, uint64_t offset, uint8_t value)
{
    uint8_t data[BLOCK], wanted[BLOCK];

    memset(wanted, value, sizeof wanted);
    assert_int_equal(test_store_ask(store, NBD_READ, offset, data, sizeof data), 0);
    assert_memory_equal(data, wanted, sizeof data);
}

static void assert_same_writes(const struct disk_state *one, const struct disk_state *other)
{
    assert_int_equal(one->sequence, other->sequence);
    assert_true(digest_equal(&one->chain, &other->chain));
}

static off_t file_size(const struct fixture *fixture, enum store_file file)
{
    const int fd = disk_folder_open(fixture->folder, file);
    const off_t size = lseek(fd, 0, SEEK_END);

    (void)close(fd);
    return size;
}

static void kill_and_collect(struct test_store *store)
{
    assert_int_equal(kill(store->pid, SIGKILL), 0);
    assert_int_equal(test_store_end(store), SIGKILL);
}

TEST(nothing_is_written_before_the_run_or_after_the_release)
{
    struct fixture *fixture = *state;
    struct test_store *store = &fixture->one;
    uint8_t shown[BLOCK], stored[BLOCK];

    assert_status(test_store_run(store, untaken, 1, SIZE), STATUS_NOT_READY);
    assert_ok(test_store_setup(store, fixture->folder, SIZE, &untaken));
    assert_status(test_store_setup(store, fixture->folder, SIZE, &untaken), STATUS_CONFLICT);
    test_store_greet(store);
    assert_int_equal(fill(store, AT, BLOCK, 1), EPERM);
    assert_int_equal(test_store_ask(store, NBD_FLUSH, 0, NULL, 0), 0);
    assert_status(test_store_note(store), STATUS_NOT_READY);
    assert_status(test_store_release(store), STATUS_NOT_READY);
    assert_status(test_store_run(store, untaken, 0, SIZE), STATUS_MALFORMED);
    assert_status(test_store_run(store, untaken, 1, SIZE + 1), STATUS_MALFORMED);
    assert_int_equal(test_store_ask(store, NBD_READ, 0, shown, BLOCK), 0);
    assert_memory_equal(shown, "QFI\xfb", 4);
    for (enum store_file file = 0; (int)file < STORE_FILE_COUNT; file++) {
        assert_int_equal(file_size(fixture, file), 0);
    }

    /* QEMU has read the image of the first size, so that is the one to keep. */
    for (unsigned twice = 0; twice < 2; twice++) {
        assert_ok(test_store_run(store, untaken, 1, 2 * SIZE));
        assert_int_equal(store->state.sequence, 1);
        assert_string_equal(store->problem, "");
    }
    assert_int_equal(test_store_ask(store, NBD_READ, 0, stored, BLOCK), 0);
    assert_memory_equal(stored, shown, BLOCK);
    assert_int_equal(fill(store, AT, BLOCK, 1), 0);
    for (unsigned twice = 0; twice < 2; twice++) {
        assert_ok(test_store_release(store));
        assert_true(store->state.closed && store->state.writer == 1 && store->state.sequence == 2);
        assert_int_equal(fill(store, AT, BLOCK, 2), EPERM);
    }
    assert_block(store, AT, 1);
}

TEST(files_of_another_state_are_refused_by_name)
{
    struct fixture *fixture = *state;
    struct test_store *store = begin(fixture);
    struct disk_state first, last, wrong;

    assert_ok(test_store_release(store));
    first = store->state;
    assert_ok(test_store_run(store, first, 1, SIZE));
    assert_int_equal(fill(store, AT, BLOCK, 1), 0);
    assert_ok(test_store_release(store));
    wrong = last = store->state;
    assert_refused(reopen(fixture, first), store->refusal, REFUSAL_DISK_NEWER);
    assert_same_writes(&store->state, &last);
    wrong.sequence++;
    assert_refused(reopen(fixture, wrong), store->refusal, REFUSAL_DISK_OLDER);

    /* And so is a run at another state than was opened. */
    assert_ok(reopen(fixture, last));
    test_store_greet(store);
    assert_refused(test_store_run(store, wrong, 2, SIZE), store->refusal, REFUSAL_DISK_OLDER);
    assert_refused(test_store_run(store, first, 2, SIZE), store->refusal, REFUSAL_DISK_NEWER);
    wrong.sequence--;
    wrong.chain.bytes[0] ^= 1;
    assert_refused(test_store_run(store, wrong, 2, SIZE), store->refusal, REFUSAL_DISK_CHANGED);
    assert_status(test_store_run(store, last, 1, SIZE), STATUS_CONFLICT);
    assert_int_equal(fill(store, AT, BLOCK, 2), EPERM);
    assert_ok(test_store_run(store, last, 2, SIZE));
    assert_block(store, AT, 1);
}

/* Returns its offset. */
static off_t last_logged_block(const struct fixture *fixture, int log, uint8_t ret_data[BLOCK])
{
    off_t last = file_size(fixture, STORE_FILE_LOG);

    do {
        last -= BLOCK;
        assert_int_equal(pread(log, ret_data, BLOCK, last), BLOCK);
    } while (view_is_zero((struct view){ret_data, BLOCK}));
    return last;
}

TEST(a_changed_block_is_an_error_with_a_cause_and_costs_no_other)
{
    struct fixture *fixture = *state;
    struct test_store *store = begin(fixture);
    const int log = disk_folder_open(fixture->folder, STORE_FILE_LOG);
    uint8_t data[BLOCK], noise[BLOCK] = {1};
    off_t last;

    assert_int_equal(fill(store, AT, BLOCK, 1), 0);
    assert_int_equal(fill(store, AT + BLOCK, BLOCK, 2), 0);
    assert_ok(test_store_note(store));
    last = last_logged_block(fixture, log, data);
    assert_int_equal(pwrite(log, noise, BLOCK, last), BLOCK);
    assert_int_equal(test_store_ask(store, NBD_READ, AT + BLOCK, noise, BLOCK), EIO);
    assert_block(store, AT, 1);
    assert_ok(test_store_note(store));
    assert_non_null(strstr(store->problem, "changed or damaged"));
    assert_int_equal(pwrite(log, data, BLOCK, last), BLOCK);
    assert_block(store, AT + BLOCK, 2);
    assert_ok(test_store_note(store));
    assert_string_equal(store->problem, "");
    (void)close(log);
}

TEST(a_write_beyond_the_limit_finds_no_space_until_the_disk_grows)
{
    struct test_store *store = begin(*state);
    const uint64_t limit = SIZE + SIZE / 16 + 64 * MIB;

    assert_int_equal(fill(store, limit - BLOCK, 2 * BLOCK, 1), ENOSPC);
    assert_int_equal(fill(store, limit - 2 * BLOCK, 2 * BLOCK, 1), 0);
    assert_ok(test_store_note(store));
    assert_non_null(strstr(store->problem, "that its size allows"));
    assert_ok(test_store_run(store, untaken, 1, SIZE + BLOCK));
    assert_int_equal(fill(store, limit, BLOCK, 1), 0);
    assert_ok(test_store_run(store, untaken, 1, SIZE));
    assert_int_equal(fill(store, limit, BLOCK, 2), 0);
    assert_true(DISK_IMAGE_OFFSET + disk_layer_limit(DISK_SIZE_MAX) <= STORE_SIZE_MAX);
}

static void mounts_make_private(void)
{
    assert_int_equal(unshare(CLONE_NEWNS), 0);
    assert_int_equal(mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL), 0);
}

static void folder_resize(struct fixture *fixture, const char *options)
{
    if (!fixture->is_mounted) {
        mounts_make_private();
    }
    assert_int_equal(
        mount("tmpfs", fixture->folder, "tmpfs", fixture->is_mounted ? MS_REMOUNT : 0, options), 0);
    fixture->is_mounted = true;
}

TEST(a_full_folder_costs_only_the_writes_that_meet_it)
{
    struct fixture *fixture = *state;
    struct test_store *store = &fixture->one;
    unsigned count = 0;
    int error;

    folder_resize(fixture, "size=64k");
    assert_ok(test_store_setup(store, fixture->folder, SIZE, &untaken));
    test_store_greet(store);
    assert_status(test_store_run(store, untaken, 1, SIZE), STATUS_FULL);
    assert_int_equal(fill(store, AT, BLOCK, 1), EPERM);
    folder_resize(fixture, "size=4m");
    assert_ok(test_store_run(store, untaken, 1, SIZE));
    while ((error = fill(store, AT + count * MIB, MIB, (uint8_t)(count + 1))) == 0) {
        assert_true(++count < 4);
    }
    assert_int_equal(error, ENOSPC);
    assert_ok(test_store_note(store));
    assert_string_equal(store->problem, "the disk's directory is full");
    assert_block(store, AT + count * MIB, 0);
    folder_resize(fixture, "size=64m");
    assert_int_equal(fill(store, AT + count * MIB, MIB, (uint8_t)(count + 1)), 0);
    assert_ok(test_store_release(store));
    assert_string_equal(store->problem, "");
    assert_ok(reopen(fixture, store->state));
    test_store_greet(store);
    for (unsigned i = 0; i <= count; i++) {
        assert_block(store, AT + i * MIB, (uint8_t)(i + 1));
    }
}

/* A flush with a read right behind it runs in the background. Returns the flush's error. */
static int flush_beside_a_read(struct test_store *store)
{
    uint8_t heads[2][NBD_HEAD_SIZE], reply[16], data[BLOCK];
    int error = -1;

    nbd_head_make(NBD_FLUSH, 0, 0, heads[0]);
    nbd_head_make(NBD_READ, AT, BLOCK, heads[1]);
    if (send(store->nbd_fd, heads, sizeof heads, MSG_NOSIGNAL) != sizeof heads) {
        return -1;
    }
    for (size_t i = 0; i < ARRAY_SIZE(heads); i++) {
        if (recv(store->nbd_fd, reply, sizeof reply, MSG_WAITALL) != sizeof reply) {
            return -1;
        }
        if (memcmp(reply + 8, heads[0] + 8, 8) == 0) {
            error = reply[7];
        } else if (reply[7] == 0 && recv(store->nbd_fd, data, BLOCK, MSG_WAITALL) != BLOCK) {
            return -1;
        }
    }
    return error;
}

TEST(a_flush_in_the_background_is_answered_without_further_requests)
{
    struct test_store *store = begin(*state);

    /* These take several rounds. */
    for (unsigned i = 0; i < 100; i++) {
        assert_int_equal(fill(store, AT, i % 2 ? MIB : BLOCK, 1), 0);
        assert_int_equal(flush_beside_a_read(store), 0);
    }
}

/* As under a quota, the folder seems to have room. Without that much, the write fails itself. */
TEST(a_write_that_fails_behind_its_answer_is_kept_and_holds_up_the_flush)
{
    struct fixture *fixture = *state;
    struct test_store *store = &fixture->one;
    struct rlimit limit = {.rlim_cur = MIB, .rlim_max = RLIM_INFINITY};
    struct disk_state before;
    int error;

    assert_int_equal(test_store_end(store), 0);
    (void)signal(SIGXFSZ, SIG_IGN);
    test_store_start(store, &fixture->loop);
    before = begin(fixture)->state;
    assert_int_equal(prlimit(store->pid, RLIMIT_FSIZE, &limit, NULL), 0);
    error = fill(store, AT, MIB, 1);
    if (error == 0) {
        assert_int_equal(test_store_ask(store, NBD_FLUSH, 0, NULL, 0), ENOSPC);
        assert_int_equal(flush_beside_a_read(store), ENOSPC);
        assert_status(test_store_release(store), STATUS_FULL);
        assert_block(store, AT, 1);
    }
    assert_ok(test_store_note(store));
    assert_same_writes(&store->state, &before);
    assert_string_equal(store->problem, "the disk's directory is full");

    limit.rlim_cur = RLIM_INFINITY;
    assert_int_equal(prlimit(store->pid, RLIMIT_FSIZE, &limit, NULL), 0);
    assert_ok(test_store_release(store));
    assert_ok(reopen(fixture, store->state));
    test_store_greet(store);
    assert_block(store, AT, error == 0 ? 1 : 0);
}

TEST(a_sync_that_fails_ends_the_store)
{
    struct fixture *fixture = *state;
    struct test_store *store = &fixture->one;
    char path[PATH_MAX];
    int error = 0;

    /* It takes writes, and has no sync. The first one of `leaves` ends a round. */
    (void)snprintf(path, sizeof path, "%s/0.leaves", fixture->folder);
    assert_int_equal(symlink("/dev/zero", path), 0);
    (void)begin(fixture);
    for (unsigned i = 0; error == 0; i++) {
        assert_true(i < 1024);
        error = fill(store, AT, MIB, 1);
    }
    loop_wait(store->loop, &store->is_closed, DISK_PATIENCE_MS);
    assert_status(test_store_release(store), STATUS_CLOSED);
    assert_int_equal(test_store_end(store), W_EXITCODE(1, 0));
}

TEST(a_qemu_that_stops_anywhere_or_talks_nonsense_holds_up_no_release)
{
    struct test_store *store = begin(*state);
    static uint8_t data[MIB];
    uint8_t head[NBD_HEAD_SIZE];

    /* Inside a head; inside its data; and with an answer that it does not read. */
    nbd_head_make(NBD_WRITE, AT, 2 * BLOCK, head);
    assert_int_equal(write(store->nbd_fd, head, 10), 10);
    assert_ok(test_store_note(store));
    assert_int_equal(write(store->nbd_fd, head + 10, sizeof head - 10), sizeof head - 10);
    assert_int_equal(write(store->nbd_fd, data, BLOCK), BLOCK);
    assert_ok(test_store_release(store));
    assert_int_equal(write(store->nbd_fd, data, BLOCK), BLOCK);
    assert_int_equal(recv(store->nbd_fd, data, 16, MSG_WAITALL), 16);
    assert_int_equal(data[7], EPERM);
    nbd_head_make(NBD_READ, 0, MIB, head);
    for (unsigned i = 0; i < 4; i++) {
        assert_int_equal(write(store->nbd_fd, head, sizeof head), sizeof head);
    }
    assert_int_equal(recv(store->nbd_fd, data, 16, MSG_WAITALL), 16);
    assert_ok(test_store_release(store));
    for (unsigned i = 0; i < 4; i++) {
        assert_int_equal(recv(store->nbd_fd, data, MIB, MSG_WAITALL), MIB);
    }
    assert_int_equal(recv(store->nbd_fd, data, 3 * 16, MSG_WAITALL), 3 * 16);
    head[0] ^= 1;
    assert_int_equal(write(store->nbd_fd, head, sizeof head), sizeof head);
    assert_int_equal(read(store->nbd_fd, data, 1), 0);
    assert_ok(test_store_release(store));
    assert_int_equal(store->state.sequence, 1);
}

TEST(a_new_agent_overlooks_the_answers_to_the_old_one)
{
    struct test_store *store = begin(*state);

    assert_int_equal(kill(store->pid, SIGSTOP), 0);
    process_wait_state(store->loop, store->pid, "T", DISK_PATIENCE_MS);
    for (unsigned i = 0; i < 5; i++) {
        disk_client_ask(store->client, DISK_REQUEST_NOTE, test_store_on_answer, store);
    }
    test_store_replace_client(store);
    disk_client_ask(store->client, DISK_REQUEST_RELEASE, test_store_on_answer, store);
    assert_int_equal(kill(store->pid, SIGCONT), 0);
    assert_ok(test_store_wait(store));
    assert_true(store->state.closed);
}

TEST(the_disk_key_is_in_no_buffer_of_the_store_which_is_confined)
{
    struct test_store *store = begin(*state);

    assert_true(process_file_has(store->pid, "status", "Seccomp:\t2"));
    assert_true(process_file_has(store->pid, "status", "NoNewPrivs:\t1"));
#ifndef __SANITIZE_ADDRESS__ /* its shadow is terabytes to search */
    assert_int_equal(process_memory_count(store->pid, TEST_DISK_KEY), 0);
#endif
}

TEST(a_disk_is_handed_over_and_back_while_nobody_else_has_written)
{
    struct fixture *fixture = *state;
    struct test_store *source = begin(fixture), *destination = &fixture->other;
    struct disk_state early, handed;

    test_store_start(destination, &fixture->loop);
    assert_ok(test_store_setup(destination, fixture->folder, SIZE, NULL));
    test_store_greet(destination);
    assert_ok(test_store_release(source));
    early = source->state;

    /* The first migration is aborted. */
    assert_ok(test_store_run(source, early, 1, SIZE));
    assert_int_equal(fill(source, AT, BLOCK, 1), 0);
    assert_ok(test_store_release(source));
    handed = source->state;
    assert_refused(test_store_run(destination, early, 2, SIZE), destination->refusal,
                   REFUSAL_DISK_NEWER);
    assert_same_writes(&destination->state, &handed);
    assert_block(destination, AT, 0);
    assert_int_equal(fill(destination, AT, BLOCK, 2), EPERM);

    /* The second is reverted, though the destination had begun. */
    assert_ok(test_store_run(destination, handed, 3, SIZE));
    assert_same_writes(&destination->state, &handed);
    assert_block(destination, AT, 1);
    assert_ok(test_store_release(destination));
    assert_ok(test_store_run(source, handed, 4, SIZE));
    assert_int_equal(fill(source, AT, BLOCK, 4), 0);
    assert_ok(test_store_note(source));
    assert_int_equal(source->state.writer, 4);

    /* Whoever missed that write does not get the disk. */
    assert_refused(test_store_run(destination, handed, 5, SIZE), destination->refusal,
                   REFUSAL_DISK_NEWER);
    assert_int_equal(fill(destination, AT, BLOCK, 5), EPERM);
    assert_ok(reopen(fixture, source->state));
    test_store_greet(source);
    assert_block(source, AT, 4);
}

TEST(qemu_finds_an_empty_qcow2_and_later_what_it_wrote)
{
    struct fixture *fixture = *state;
    struct test_store *store = &fixture->one;
    char line[PATH_MAX];

    assert_ok(test_store_setup(store, fixture->folder, SIZE, &untaken));
    assert_ok(test_store_run(store, untaken, 1, SIZE));
    assert_int_equal(test_store_shell(store, "qemu-io --image-opts $IMAGE -c 'read -qP 0 63M 1M' "
                                             "-c 'write -qP 65 512 3M' -c 'write -qfP 66 1000 7' "
                                             "-c 'truncate 1T' -c 'write -qP 67 1023G 512'"),
                     0);
    /* After QEMU's end. */
    assert_ok(test_store_release(store));
    assert_ok(reopen(fixture, store->state));
    assert_int_equal(test_store_shell(store, "qemu-io --image-opts $IMAGE -c 'read -qP 0 0 512' "
                                             "-c 'read -qP 66 1000 7' -c 'read -qP 65 1007 2M' "
                                             "-c 'read -qP 67 1023G 512'"),
                     0);
    (void)snprintf(line, sizeof line, "! grep -qr AAAAAAAAAAAAAAAA '%s'", fixture->folder);
    assert_int_equal(system(line), 0);
}

TEST(qemu_cannot_write_a_sector_while_the_rest_of_its_block_is_unreadable)
{
    struct fixture *fixture = *state;
    struct test_store *store = &fixture->one;
    const int log = disk_folder_open(fixture->folder, STORE_FILE_LOG);
    uint8_t data[BLOCK], noise[BLOCK] = {1};
    off_t last;
    int written;

    assert_ok(test_store_setup(store, fixture->folder, SIZE, &untaken));
    assert_ok(test_store_run(store, untaken, 1, SIZE));
    assert_int_equal(test_store_shell(store, "qemu-io --image-opts $IMAGE -c 'write -qP 65 0 64k' "
                                             "-c flush -c 'write -qP 66 4k 4k'"),
                     0);
    assert_ok(test_store_release(store));
    last = last_logged_block(fixture, log, data);
    assert_ok(reopen(fixture, store->state));
    assert_ok(test_store_run(store, store->state, 2, SIZE));
    assert_int_equal(pwrite(log, noise, BLOCK, last), BLOCK);
    written = test_store_shell(store, "qemu-io --image-opts $IMAGE -c 'write -qP 67 4k 512' >&2");
    assert_int_equal(pwrite(log, data, BLOCK, last), BLOCK);
    assert_ok(test_store_release(store));
    assert_ok(reopen(fixture, store->state));
    assert_int_equal(test_store_shell(store, "qemu-io --image-opts $IMAGE -c 'read -qP 66 4k 4k'"),
                     0);
    assert_int_not_equal(written, 0);
    (void)close(log);
}

TEST(the_largest_disk_is_served_to_its_end)
{
    struct fixture *fixture = *state;
    struct test_store *store = &fixture->one;

    assert_ok(test_store_setup(store, fixture->folder, DISK_SIZE_MAX, &untaken));
    assert_ok(test_store_run(store, untaken, 1, DISK_SIZE_MAX));
    assert_int_equal(test_store_shell(store,
                                      "qemu-io --image-opts $IMAGE -c 'write -qP 1 16383G 1M' "
                                      "-c 'read -qP 1 16383G 1M' -c 'read -qP 0 16777215M 1M'"),
                     0);
}

/* --- kills --- */

/* Most places begin and end inside a chunk, so that a write goes to both `log` and `data`. */
enum { PLACE_COUNT = 16, PLACE_SIZE = 256 * 1024, PLACE_STEP = PLACE_SIZE + BLOCK };

/* What each place was last filled with. */
struct places {
    uint32_t flushed[PLACE_COUNT], sent[PLACE_COUNT];
    uint32_t last;
};

static void places_check(struct test_store *store, struct places *places)
{
    static uint32_t data[PLACE_SIZE / sizeof(uint32_t)];

    for (unsigned i = 0; i < PLACE_COUNT; i++) {
        assert_int_equal(test_store_ask(store, NBD_READ, AT + i * PLACE_STEP, data, PLACE_SIZE), 0);
        assert_memory_equal(data, data + 1, PLACE_SIZE - sizeof data[0]);
        assert_in_range(data[0], places->flushed[i], places->sent[i]);
        places->flushed[i] = places->sent[i] = data[0];
    }
}

static void places_write_until_the_end(struct test_store *store, struct places *places,
                                       unsigned *seed)
{
    static uint32_t data[PLACE_SIZE / sizeof(uint32_t)];
    int error = 0;

    while (error == 0) {
        const unsigned place = (unsigned)rand_r(seed) % PLACE_COUNT;
        const bool flushes = rand_r(seed) % 8 == 0;
        const uint32_t fua = flushes && rand_r(seed) % 2 ? NBD_FUA : 0;

        places->sent[place] = ++places->last;
        for (size_t i = 0; i < ARRAY_SIZE(data); i++) {
            data[i] = places->last;
        }
        error = test_store_ask(store, NBD_WRITE | fua, AT + place * PLACE_STEP, data, PLACE_SIZE);
        if (error == 0 && flushes && !fua) {
            error = flush_beside_a_read(store);
        }
        if (error == 0 && flushes) {
            memcpy(places->flushed, places->sent, sizeof places->flushed);
        }
    }
    assert_int_equal(error, -1);
}

static pid_t killer_start(pid_t victim, unsigned delay_us)
{
    const pid_t killer = fork();

    if (killer == 0) {
        (void)usleep(delay_us);
        _exit(kill(victim, SIGKILL));
    }
    return killer;
}

static void kills_check(struct fixture *fixture, uint64_t count,
                        void (*after_kill)(struct fixture *fixture))
{
    struct test_store *store = &fixture->one;
    unsigned seed = test_program.only_seed ? (unsigned)test_program.only_seed : (unsigned)count;
    struct disk_state remembered = untaken;
    struct places places = {0};

    for (uint64_t writer = 1; writer <= count; writer++) {
        enum status status;
        pid_t killer;

        assert_ok(reopen(fixture, remembered));
        remembered = store->state;
        remembered.writer = writer;
        test_store_greet(store);
        places_check(store, &places);
        /* Every third time so soon that the run itself may be hit. */
        killer = killer_start(store->pid, (unsigned)rand_r(&seed) % (writer % 3 ? 100000 : 3000));
        status = test_store_run(store, remembered, writer, SIZE);
        assert_true(status == STATUS_OK || status == STATUS_CLOSED);
        places_write_until_the_end(store, &places, &seed);
        assert_int_equal(waitpid(killer, NULL, 0), killer);
        kill_and_collect(store);
        if (after_kill) {
            after_kill(fixture);
        }
    }
}

TEST(what_was_flushed_is_there_whenever_the_store_is_killed)
{
    kills_check(*state, checks_all() ? 300 : 10, NULL);
}

static void shell_in_folder(const struct fixture *fixture, const char *command)
{
    char line[PATH_MAX];

    (void)snprintf(line, sizeof line, "cd '%s' && %s", fixture->folder, command);
    assert_int_equal(system(line), 0);
}

/* Over the folder, in which the file of the file system lies. */
static void image_mount(struct fixture *fixture)
{
    shell_in_folder(fixture, "mount -o loop image \"$PWD\"");
    fixture->is_mounted = true;
}

/* The file system stops without writing its journal, and recovers when it is mounted again. */
static void image_shut_down(const struct fixture *fixture)
{
    const unsigned long shut_down = _IOR('X', 125, uint32_t); /* the same for ext4 and XFS */
    const uint32_t without_flush = 2;
    const int fd = open(fixture->folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    struct stat own, parent;

    assert_true(fstat(fd, &own) == 0 && fstatat(fd, "..", &parent, 0) == 0 &&
                own.st_dev != parent.st_dev);
    assert_int_equal(ioctl(fd, shut_down, &without_flush), 0);
    (void)close(fd);
}

static void image_cut_off(struct fixture *fixture)
{
    image_shut_down(fixture);
    assert_int_equal(umount(fixture->folder), 0);
    fixture->is_mounted = false;
    image_mount(fixture);
}

/* Many short lives, since only new files have blocks whose allocation can be lost. */
static void cuts_check(struct fixture *fixture, const char *make_file_system)
{
    mounts_make_private();
    shell_in_folder(fixture, make_file_system);
    image_mount(fixture);
    for (unsigned disk = 0; disk < 10; disk++) {
        shell_in_folder(fixture, "rm -f 0.* && touch 0.data 0.leaves 0.tree 0.log && sync -f .");
        kills_check(fixture, 6 + disk, image_cut_off);
    }
}

LONG_TEST(no_sync_succeeds_after_one_in_the_background_has_failed)
{
    struct fixture *fixture = *state;
    const int healthy = disk_folder_open(fixture->folder, STORE_FILE_LOG);
    int fds[STORE_FILE_COUNT];
    struct disk_files files;
    struct store_files calls;

    mounts_make_private();
    shell_in_folder(fixture, "truncate -s 64M image && mkfs.ext4 -q image");
    image_mount(fixture);
    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        fds[i] = disk_folder_open(fixture->folder, (enum store_file)i);
    }
    calls = disk_files_take(&files, fds);
    disk_files_overlap(&files);
    image_shut_down(fixture);
    calls.sync_begin(calls.argument, 1U << STORE_FILE_LOG);
    assert_status(calls.sync_end(calls.argument, true), STATUS_IO);

    /* A healthy file stands in for one whose loss the kernel has already reported. */
    assert_int_equal(dup2(healthy, fds[STORE_FILE_LOG]), fds[STORE_FILE_LOG]);
    assert_status(calls.sync(calls.argument, STORE_FILE_LOG), STATUS_IO);
    calls.sync_begin(calls.argument, 1U << STORE_FILE_LOG);
    assert_status(calls.sync_end(calls.argument, true), STATUS_IO);
    disk_files_close(&files);
    (void)close(healthy);
}

LONG_TEST(what_was_flushed_is_there_when_ext4_is_cut_off_after_the_kill)
{
    cuts_check(*state, "truncate -s 512M image && mkfs.ext4 -q -b 4096 image");
}

LONG_TEST(what_was_flushed_is_there_when_xfs_is_cut_off_after_the_kill)
{
    cuts_check(*state, "truncate -s 512M image && mkfs.xfs -q image");
}

/* --- saved memory, with sizes that the coordinator has made up --- */

static const struct digest memory_label = {{7}};

static enum status memory_ask(struct test_store *store, enum disk_request_kind kind, int fd)
{
    const struct disk_request request = {.kind = kind, .number = MIB, .label = memory_label};

    disk_client_memory(store->client, &request, fd, test_store_on_answer, store);
    return test_store_wait(store);
}

/* Returns the state in which the disk is closed. */
static struct disk_state memory_save(struct test_store *store)
{
    int ends[2];

    assert_ok(disk_socket_pair(ends));
    assert_int_equal(write(ends[0], "memory", 6), 6);
    (void)close(ends[0]);
    assert_ok(memory_ask(store, DISK_REQUEST_MEMORY_RESERVE, -1));
    assert_ok(memory_ask(store, DISK_REQUEST_MEMORY_SAVE, ends[1]));
    (void)close(ends[1]);
    do {
        assert_ok(memory_ask(store, DISK_REQUEST_MEMORY_WATCH, -1));
    } while (store->copy.state == DISK_COPY_UNDER_WAY);
    assert_ok(memory_ask(store, DISK_REQUEST_MEMORY_SEAL, -1));
    assert_ok(test_store_release(store));
    return store->state;
}

TEST(too_small_a_size_does_not_put_saved_memory_into_the_image)
{
    struct fixture *fixture = *state;
    struct test_store *store = begin(fixture);
    const uint64_t false_limit = disk_layer_limit(SIZE / 4);
    struct disk_state closed;

    assert_int_equal(fill(store, false_limit, BLOCK, 1), 0);
    assert_ok(test_store_release(store));
    closed = store->state;
    assert_int_equal(test_store_end(store), 0);
    test_store_start(store, &fixture->loop);
    assert_ok(test_store_setup(store, fixture->folder, SIZE / 4, &closed));
    test_store_greet(store);
    assert_ok(test_store_run(store, closed, 2, SIZE / 4));
    (void)memory_save(store);
    assert_block(store, false_limit, 1);
}

TEST(a_run_voids_saved_memory_even_if_no_room_is_reserved_for_any)
{
    struct fixture *fixture = *state;
    struct test_store *store = begin(fixture);
    const struct disk_state saved = memory_save(store);

    assert_ok(reopen(fixture, saved));
    assert_ok(memory_ask(store, DISK_REQUEST_MEMORY_FIND, -1));
    assert_ok(test_store_run(store, saved, 2, SIZE));
    assert_ok(test_store_release(store));
    assert_ok(reopen(fixture, store->state));
    assert_status(memory_ask(store, DISK_REQUEST_MEMORY_FIND, -1), STATUS_NOT_FOUND);
}

TEST(a_new_writer_voids_memory_that_another_has_saved_meanwhile)
{
    struct fixture *fixture = *state;
    struct test_store *store = begin(fixture), *other = &fixture->other;

    assert_ok(test_store_release(store));
    test_store_start(other, &fixture->loop);
    assert_ok(test_store_setup(other, fixture->folder, SIZE, &store->state));
    assert_ok(test_store_run(other, store->state, 2, SIZE));
    assert_ok(test_store_run(store, memory_save(other), 3, SIZE));
    assert_ok(test_store_release(store));
    assert_ok(reopen(fixture, store->state));
    assert_status(memory_ask(store, DISK_REQUEST_MEMORY_FIND, -1), STATUS_NOT_FOUND);
}
