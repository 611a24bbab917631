/* Several disks in one real tccp-disk: that they come and go, move, and know nothing of another. */
#include "tests/support/disk/disk_world.h"

#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

enum { BLOCK = STORE_BLOCK_SIZE, MIB = 1 << 20, SIZE = 64 * MIB, AT = 2 * MIB };
enum { DISK_COUNT = 1 + DISK_SECOND_STORES_MAX, MOVED_COUNT = 3 };

/* One process. Disk 0 is the first, and the last is one too many. */
struct node {
    struct test_store stores[DISK_COUNT + 1];
    char folders[DISK_COUNT + 1][DISK_FOLDER_SIZE];
};

struct fixture {
    uv_loop_t loop;
    struct node here, there;
};

static const struct disk_state untaken;

static struct digest id_of(unsigned disk)
{
    return (struct digest){.bytes[SHA256_SIZE - 1] = (uint8_t)disk};
}

static struct view key_of(unsigned number)
{
    static const char keys[] = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";

    return (struct view){(const uint8_t *)keys + number, DISK_KEY_SIZE};
}

static int node_end(struct node *node)
{
    for (unsigned disk = 1; disk <= DISK_COUNT; disk++) {
        (void)test_store_end(&node->stores[disk]);
    }
    return test_store_end(&node->stores[0]);
}

static void node_remove(struct node *node)
{
    assert_int_equal(node_end(node), 0);
    for (unsigned disk = 0; disk <= DISK_COUNT; disk++) {
        if (node->folders[disk][0]) {
            disk_folder_remove(node->folders[disk]);
        }
    }
}

static int fixture_open(void **state)
{
    struct fixture *fixture = calloc(1, sizeof *fixture);

    assert_non_null(fixture);
    assert_int_equal(uv_loop_init(&fixture->loop), 0);
    test_store_start(&fixture->here.stores[0], &fixture->loop);
    *state = fixture;
    return 0;
}

static int fixture_close(void **state)
{
    struct fixture *fixture = *state;

    node_remove(&fixture->here);
    node_remove(&fixture->there);
    assert_int_equal(uv_loop_close(&fixture->loop), 0);
    free(fixture);
    return 0;
}

TESTS_HAVE(.before_each = fixture_open, .after_each = fixture_close, .needs_root = true);

static const char *folder_of(struct node *node, unsigned disk)
{
    if (!node->folders[disk][0]) {
        disk_folder_make(node->folders[disk]);
    }
    return node->folders[disk];
}

static struct test_store *store_of(struct node *node, unsigned disk)
{
    const struct digest id = id_of(disk);

    if (!node->stores[disk].client) {
        test_store_join(&node->stores[disk], &node->stores[0], &id);
    }
    return &node->stores[disk];
}

static enum status setup(struct node *node, unsigned disk, const struct disk_state *remembered)
{
    struct test_store *store = store_of(node, disk);

    store->key = key_of(disk);
    TRY(test_store_setup(store, folder_of(node, disk), SIZE, remembered));
    test_store_greet(store);
    return STATUS_OK;
}

static int fill(struct test_store *store, uint32_t size, unsigned value)
{
    static uint8_t data[MIB];

    memset(data, (int)value, size);
    return test_store_ask(store, NBD_WRITE, AT, data, size);
}

static void assert_block(struct test_store *store, unsigned value)
{
    uint8_t data[BLOCK], wanted[BLOCK];

    memset(wanted, (int)value, sizeof wanted);
    assert_int_equal(test_store_ask(store, NBD_READ, AT, data, sizeof data), 0);
    assert_memory_equal(data, wanted, sizeof data);
}

/* New disks from 0 on, each under a writer of its own, and with its number + 1 in a block. */
static struct test_store *begin(struct node *node, unsigned count)
{
    for (unsigned disk = 0; disk < count; disk++) {
        assert_ok(setup(node, disk, &untaken));
        assert_ok(test_store_run(&node->stores[disk], untaken, disk + 1, SIZE));
        assert_int_equal(fill(&node->stores[disk], BLOCK, disk + 1), 0);
    }
    return node->stores;
}

static enum status ask(struct test_store *store, enum disk_request_kind kind)
{
    disk_client_ask(store->client, kind, test_store_on_answer, store);
    return test_store_wait(store);
}

static void copy_wait(struct test_store *store, enum disk_copy_state wanted)
{
    for (unsigned waited_ms = 0; store->copy.state != wanted; waited_ms += 5) {
        assert_true(waited_ms < DISK_PATIENCE_MS && store->copy.state != DISK_COPY_FAILED);
        (void)usleep(5000);
        assert_ok(ask(store, DISK_REQUEST_LOOK));
    }
}

TEST(eight_disks_are_served_and_a_ninth_only_in_the_place_of_one)
{
    struct node *node = &((struct fixture *)*state)->here;
    struct test_store *stores = begin(node, DISK_COUNT);

    assert_status(setup(node, DISK_COUNT, &untaken), STATUS_REFUSED);
    assert_int_equal(stores[DISK_COUNT].refusal.code, REFUSAL_LIMIT);
    assert_status(setup(node, 3, &untaken), STATUS_CONFLICT);
    assert_status(ask(&stores[0], DISK_REQUEST_DROP), STATUS_MALFORMED);
    for (unsigned disk = 0; disk < DISK_COUNT; disk++) {
        assert_block(&stores[disk], disk + 1);
    }
    assert_ok(ask(&stores[3], DISK_REQUEST_DROP));
    assert_ok(ask(&stores[3], DISK_REQUEST_DROP));
    assert_int_equal(fill(&stores[3], BLOCK, 0), -1);
    assert_status(test_store_note(&stores[3]), STATUS_NOT_READY);
    assert_ok(setup(node, DISK_COUNT, &untaken));
    assert_block(&stores[DISK_COUNT], 0);
}

TEST(a_run_a_release_and_a_refusal_concern_one_disk)
{
    struct node *node = &((struct fixture *)*state)->here;
    struct test_store *stores = begin(node, 2);
    struct disk_state closed;

    assert_ok(setup(node, 2, &untaken));
    assert_int_equal(fill(&stores[2], BLOCK, 9), EPERM);
    assert_ok(test_store_release(&stores[1]));
    closed = stores[1].state;
    assert_int_equal(closed.writer, 2);
    assert_int_equal(fill(&stores[1], BLOCK, 9), EPERM);
    assert_int_equal(fill(&stores[0], BLOCK, 9), 0);
    assert_ok(test_store_note(&stores[0]));
    assert_true(stores[0].state.writer == 1 && !stores[0].state.closed);
    assert_string_equal(stores[0].problem, "");

    assert_ok(ask(&stores[1], DISK_REQUEST_DROP));
    (void)test_store_end(&stores[1]);
    store_of(node, 1)->key = key_of(0);
    assert_status(test_store_setup(&stores[1], node->folders[1], SIZE, &closed), STATUS_REFUSED);
    assert_int_equal(stores[1].refusal.code, REFUSAL_DISK_CHANGED);
    assert_block(&stores[0], 9);
    assert_ok(setup(node, 1, &closed));
    assert_block(&stores[1], 2);
}

static void copy_begin(struct test_store *store, const char *folder)
{
    int files[STORE_FILE_COUNT];

    for (unsigned file = 0; file < STORE_FILE_COUNT; file++) {
        files[file] = disk_folder_open(folder, (enum store_file)file);
    }
    disk_client_copy(store->client, files, test_store_on_answer, store);
    assert_ok(test_store_wait(store));
    for (unsigned file = 0; file < STORE_FILE_COUNT; file++) {
        (void)close(files[file]);
    }
    copy_wait(store, DISK_COPY_IN_STEP);
}

TEST(copies_that_are_cut_off_together_have_no_later_write)
{
    struct fixture *fixture = *state;
    struct test_store *stores = begin(&fixture->here, 4);

    test_store_start(&fixture->there.stores[0], &fixture->loop);
    for (unsigned disk = 0; disk < 3; disk++) {
        copy_begin(&stores[disk], folder_of(&fixture->there, disk));
        assert_int_equal(fill(&stores[disk], BLOCK, 10 + disk), 0);
    }
    assert_ok(ask(&stores[1], DISK_REQUEST_CUT_ALL));
    for (unsigned disk = 0; disk < 2; disk++) {
        assert_int_equal(fill(&stores[disk], BLOCK, 20), 0);
        assert_ok(ask(&stores[disk], DISK_REQUEST_CUT));
        assert_ok(setup(&fixture->there, disk, &stores[disk].state));
        assert_block(&fixture->there.stores[disk], 10 + disk);
    }
    /* One that was given up, and one that had no copy. */
    assert_ok(ask(&stores[2], DISK_REQUEST_CANCEL));
    assert_status(ask(&stores[2], DISK_REQUEST_CUT), STATUS_NOT_READY);
    assert_status(ask(&stores[3], DISK_REQUEST_CUT), STATUS_NOT_READY);
}

TEST(a_new_agent_finds_the_second_disks)
{
    struct node *node = &((struct fixture *)*state)->here;
    struct test_store *stores = node->stores;
    const struct digest id = id_of(2);

    assert_ok(ask(&stores[0], DISK_REQUEST_LIST));
    assert_int_equal(stores[0].seconds.count, 0);
    (void)begin(node, 3);
    disk_client_ask(stores[1].client, DISK_REQUEST_DROP, NULL, NULL);
    disk_client_close(TAKE(stores[2].client));
    (void)test_store_end(&stores[1]);
    test_store_replace_client(&stores[0]);

    assert_ok(ask(&stores[0], DISK_REQUEST_LIST));
    assert_int_equal(stores[0].seconds.count, 1);
    assert_true(digest_equal(&stores[0].seconds.ids[0], &id));
    assert_ok(disk_client_open_second(stores[0].client, &id, &stores[2].client));
    assert_block(&stores[2], 3);
    assert_ok(test_store_release(&stores[2]));
    assert_int_equal(stores[2].state.writer, 3);
}

TEST(a_sync_that_fails_in_a_second_disk_ends_the_process)
{
    struct node *node = &((struct fixture *)*state)->here;
    char path[PATH_MAX];

    /* It takes writes, and has no sync. The first one of `leaves` ends a round. */
    (void)snprintf(path, sizeof path, "%s/0.leaves", folder_of(node, 1));
    assert_int_equal(symlink("/dev/zero", path), 0);
    (void)begin(node, 2);
    for (unsigned i = 0; fill(&node->stores[1], MIB, 1) == 0; i++) {
        assert_true(i < 1024);
    }
    loop_wait(node->stores[0].loop, &node->stores[0].is_closed, DISK_PATIENCE_MS);
    assert_status(test_store_note(&node->stores[1]), STATUS_CLOSED);
    assert_int_equal(node_end(node), W_EXITCODE(1, 0));
}

/* The receivers are in one process, but for that of disk 0, which has one of its own. */
static void moves_begin(struct fixture *fixture, struct test_store *first_receiver)
{
    for (unsigned disk = 0; disk < MOVED_COUNT; disk++) {
        struct test_store *source = &fixture->here.stores[disk];
        struct test_store *receiver = disk == 0 ? first_receiver : store_of(&fixture->there, disk);
        const struct view key = key_of(DISK_COUNT + disk);
        int ends[2];

        receiver->key = key_of(disk);
        assert_ok(test_store_setup(receiver, folder_of(&fixture->there, disk), SIZE, NULL));
        test_store_greet(receiver);
        assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends), 0);
        disk_client_receive(receiver->client, ends[0], key, NULL, NULL);
        disk_client_send(source->client, ends[1], key, NULL, NULL);
        (void)close(ends[0]);
        (void)close(ends[1]);
    }
    for (unsigned disk = 0; disk < MOVED_COUNT; disk++) {
        assert_int_equal(fill(&fixture->here.stores[disk], MIB, 10 + disk), 0);
        copy_wait(&fixture->here.stores[disk], DISK_COPY_IN_STEP);
    }
}

TEST(disks_move_side_by_side_and_their_releases_are_answered_in_order)
{
    struct fixture *fixture = *state;
    struct test_store *sources = begin(&fixture->here, MOVED_COUNT),
                      *arrived = fixture->there.stores;
    struct test_store slow;

    test_store_start(&arrived[0], &fixture->loop);
    test_store_start(&slow, &fixture->loop);
    moves_begin(fixture, &slow);
    assert_int_equal(kill(slow.pid, SIGSTOP), 0);
    process_wait_state(&fixture->loop, slow.pid, "T", DISK_PATIENCE_MS);
    for (unsigned disk = 0; disk < MOVED_COUNT; disk++) {
        disk_client_ask(sources[disk].client, DISK_REQUEST_RELEASE, test_store_on_answer,
                        &sources[disk]);
    }
    /* Neither may be carried out before the release of disk 0 is answered. */
    disk_client_ask(sources[0].client, DISK_REQUEST_RELEASE, NULL, NULL);
    disk_client_ask(sources[0].client, DISK_REQUEST_CANCEL, NULL, NULL);
    for (unsigned disk = 1; disk < MOVED_COUNT; disk++) {
        copy_wait(&arrived[disk], DISK_COPY_ARRIVED);
        assert_false(sources[disk].is_answered);
    }
    assert_int_equal(kill(slow.pid, SIGCONT), 0);

    for (unsigned disk = 0; disk < MOVED_COUNT; disk++) {
        struct test_store *receiver = disk == 0 ? &slow : &arrived[disk];

        assert_ok(test_store_wait(&sources[disk]));
        assert_int_equal(sources[disk].copy.state, DISK_COPY_ARRIVED);
        assert_ok(test_store_run(receiver, sources[disk].state, 9, SIZE));
        assert_block(receiver, 10 + disk);
    }
    assert_int_equal(test_store_end(&slow), 0);
}
