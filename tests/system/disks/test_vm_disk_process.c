/* The launcher's part in a disk that lasts: whom tccp-disk runs as, and when it stops and ends. */
#include "tests/support/disk/disk_world.h"
#include "tests/support/vm/node_guest.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

enum { SIZE = 1 << 20, POLL_MS = 300, DISK_UID_FIRST = WORLD_UID_FIRST + 1024 };

static const struct disk_state untaken;
static const struct digest other_vm = {{0xbb}};
static char folder[DISK_FOLDER_SIZE];
static struct test_store store;

static int each_open(void **state)
{
    /* No guest runs here, so it needs no files. */
    static struct world world = {.vm_id = {{0xaa}}};

    *state = &world;
    disk_folder_make(folder);
    return world_open(state);
}

static int each_close(void **state)
{
    struct world *world = *state;

    /* The launcher's end would wait for a guest that has a grant to shut down. */
    (void)node_ask(&world->node, LAUNCHER_DESTROY, &world->vm_id);
    (void)test_store_end(&store);
    disk_folder_remove(folder);
    return world_close(state);
}

TESTS_HAVE(.before_each = each_open, .after_each = each_close, .needs_root = true);

static void start_ask(struct world *world, const struct digest *vm, uint64_t generation,
                      bool has_disk, enum guest_firmware firmware)
{
    const struct guest_plan plan = {.platform.firmware = firmware, .boots_from_disk = true};
    int fds[LAUNCHER_FDS_MAX], volume;
    struct launcher_request request = node_guest_request(NULL, &plan, fds, &volume);

    request.vm = *vm;
    request.generation = generation;
    request.has_disk = has_disk;
    assert_ok(node_request(&world->node, &request, fds));
    (void)close(volume);
}

/* A QEMU whose guest never runs. Returns its VM_FD_DISK. */
static int start_bare(struct world *world, const struct digest *vm, uint64_t generation,
                      bool has_disk)
{
    start_ask(world, vm, generation, has_disk, FIRMWARE_BIOS);
    for (unsigned i = 0; i < VM_FD_DISK; i++) {
        (void)close(world->node.reply_fds[i]);
    }
    return world->node.reply_fds[VM_FD_DISK];
}

/* The world's VM, with a store that writes, and without a grant yet. */
static pid_t start(struct world *world)
{
    pid_t pid;

    test_store_adopt(&store, &world->loop, start_bare(world, &world->vm_id, 1, true));
    assert_ok(test_store_setup(&store, folder, SIZE, &untaken));
    assert_ok(test_store_run(&store, untaken, 1, SIZE));
    pid = process_child_named(world->node.launcher, "(tccp-disk)");
    assert_true(pid > 0);
    return pid;
}

static void expect_state(struct world *world, pid_t pid, const char *states)
{
    process_wait_state(&world->loop, pid, states, NODE_PATIENCE_MS);
}

static bool has_user(pid_t pid, unsigned uid)
{
    char line[128];

    (void)snprintf(line, sizeof line, "Uid:\t%u\t%u\t%u\t%u\n", uid, uid, uid, uid);
    return process_file_has(pid, "status", line);
}

TEST(a_store_has_its_own_user_and_namespaces_and_no_capability)
{
    static const char *const spaces[] = {"net", "mnt", "pid", "ipc"};
    struct world *world = *state;
    const pid_t pid = start(world);
    struct stat its, ours;
    char path[64];

    assert_true(has_user(pid, DISK_UID_FIRST));
    assert_true(process_file_has(pid, "status", "CapPrm:\t0000000000000000"));
    assert_true(process_file_has(pid, "status", "CapBnd:\t0000000000000000"));
    for (unsigned i = 0; i < ARRAY_SIZE(spaces); i++) {
        (void)snprintf(path, sizeof path, "/proc/%d/ns/%s", (int)pid, spaces[i]);
        assert_int_equal(stat(path, &its), 0);
        (void)snprintf(path, sizeof path, "/proc/%d/ns/%s", (int)world->node.launcher, spaces[i]);
        assert_int_equal(stat(path, &ours), 0);
        assert_int_not_equal(its.st_ino, ours.st_ino);
    }
    (void)snprintf(path, sizeof path, "/proc/%d/root%.40s", (int)pid, folder);
    assert_int_equal(stat(path, &its), -1);
    /* Those of a process that cannot be dumped are root's. */
    (void)snprintf(path, sizeof path, "/proc/%d/mem", (int)pid);
    assert_true(stat(path, &its) == 0 && its.st_uid == 0);
    assert_int_equal(start_bare(world, &other_vm, 1, false), -1);
}

TEST(a_store_stops_with_its_grant_and_goes_on_with_the_next)
{
    struct world *world = *state;
    const pid_t pid = start(world);

    (void)world_grant_shortly(world, 1, ON_LOST_LEASE_PAUSE);
    expect_state(world, pid, "T");
    disk_client_ask(store.client, DISK_REQUEST_NOTE, test_store_on_answer, &store);
    assert_ok(world_grant(world, 2, WORLD_LONG_MS));
    assert_ok(test_store_wait(&store));
}

TEST(a_store_that_was_stopped_is_killed_with_its_qemu_and_answers_nothing)
{
    struct world *world = *state;
    const pid_t pid = start(world);

    (void)world_grant_shortly(world, 1, ON_LOST_LEASE_PAUSE);
    expect_state(world, pid, "T");
    disk_client_ask(store.client, DISK_REQUEST_RELEASE, test_store_on_answer, &store);
    assert_ok(node_ask(&world->node, LAUNCHER_DESTROY, &world->vm_id));
    assert_ok(node_lease(&world->node, NODE_REGISTRATION));
    assert_status(test_store_wait(&store), STATUS_CLOSED);
    expect_state(world, pid, "-");
}

TEST(the_fence_kills_both)
{
    struct world *world = *state;
    const pid_t pid = start(world);

    (void)world_grant_shortly(world, 1, ON_LOST_LEASE_STOP);
    node_expect_gone(&world->node);
    expect_state(world, pid, "-");
}

TEST(a_frozen_vm_has_its_store_for_the_next_agent_too)
{
    struct world *world = *state;
    struct node *node = &world->node;

    (void)start(world);
    assert_ok(world_grant(world, 1, WORLD_LONG_MS));
    assert_ok(node_ask(node, LAUNCHER_SETTLE, &world->vm_id));
    assert_ok(node_ask(node, LAUNCHER_FREEZE, &world->vm_id));
    (void)test_store_end(&store);
    assert_int_equal(kill(process_child_named(node->launcher, "agent_stub"), SIGKILL), 0);
    node_accept_agent(node);
    assert_ok(node_ask(node, LAUNCHER_LIST, NULL));
    for (unsigned i = 0; i < VM_FD_DISK; i++) {
        (void)close(node->inventory_fds[0][i]);
    }
    test_store_adopt(&store, &world->loop, node->inventory_fds[0][VM_FD_DISK]);
    assert_ok(test_store_release(&store));
    assert_true(store.state.closed);
}

TEST(a_store_outlives_its_qemu_with_its_user_until_the_agent_lets_go)
{
    struct world *world = *state;
    const pid_t pid = start(world);
    int other;

    assert_ok(world_grant(world, 1, WORLD_LONG_MS));
    assert_ok(node_ask(&world->node, LAUNCHER_DESTROY, &world->vm_id));
    node_expect_gone(&world->node);
    other = start_bare(world, &other_vm, 1, true);
    assert_ok(test_store_release(&store));
    (void)test_store_end(&store);
    expect_state(world, pid, "-");
    test_store_adopt(&store, &world->loop, other);
    assert_status(test_store_note(&store), STATUS_NOT_READY);
    assert_true(
        has_user(process_child_named(world->node.launcher, "(tccp-disk)"), DISK_UID_FIRST + 1));
}

TEST(a_new_start_of_the_vm_kills_its_old_store)
{
    struct world *world = *state;
    const pid_t pid = start(world);

    assert_ok(world_grant(world, 1, WORLD_LONG_MS));
    assert_ok(node_ask(&world->node, LAUNCHER_DESTROY, &world->vm_id));
    node_expect_gone(&world->node);
    (void)close(start_bare(world, &world->vm_id, 2, true));
    assert_status(test_store_note(&store), STATUS_CLOSED);
    expect_state(world, pid, "-");
}

TEST(the_agent_hears_of_a_store_that_dies_and_one_dies_with_the_launcher)
{
    struct world *world = *state;
    pid_t pid = start(world);

    assert_int_equal(kill(pid, SIGKILL), 0);
    loop_wait(&world->loop, &store.is_closed, NODE_PATIENCE_MS);
    expect_state(world, pid, "-");
    (void)test_store_end(&store);
    test_store_adopt(&store, &world->loop, start_bare(world, &other_vm, 1, true));
    assert_status(test_store_note(&store), STATUS_NOT_READY);
    assert_int_equal(kill(world->node.launcher, SIGKILL), 0);
    loop_wait(&world->loop, &store.is_closed, NODE_PATIENCE_MS);
}

TEST(ovmf_finds_its_variables_at_the_store_and_writes_them_there)
{
    struct world *world = *state;
    int *fds = world->node.reply_fds;
    uint64_t sequence;

    start_ask(world, &world->vm_id, 1, true, FIRMWARE_UEFI);
    test_store_adopt(&store, &world->loop, fds[VM_FD_DISK]);
    fds[VM_FD_DISK] = -1;
    assert_ok(test_store_setup(&store, folder, SIZE, &untaken));
    node_vm_open(&world->vm, &world->node, &world->vm_id, fds, QMP_FRESH);
    world->has_vm = true;
    assert_ok(world_grant(world, 1, WORLD_LONG_MS));
    assert_ok(test_store_run(&store, untaken, 1, SIZE));
    assert_ok(test_store_note(&store));
    sequence = store.state.sequence;
    /* It has no disk, so nothing else writes. */
    assert_ok(node_vm_run(&world->vm, NULL));
    for (unsigned waited_ms = 0; store.state.sequence == sequence; waited_ms += POLL_MS) {
        assert_true(waited_ms < GUEST_PATIENCE_MS);
        loop_run_for(&world->loop, POLL_MS);
        assert_ok(test_store_note(&store));
    }
}

TEST(a_qemu_that_waits_for_its_variables_ends_with_its_store)
{
    struct world *world = *state;

    start_ask(world, &world->vm_id, 1, true, FIRMWARE_UEFI);
    for (unsigned i = 0; i < VM_FD_DISK; i++) {
        (void)close(world->node.reply_fds[i]);
    }
    test_store_adopt(&store, &world->loop, world->node.reply_fds[VM_FD_DISK]);
    assert_status(test_store_note(&store), STATUS_NOT_READY);
    assert_int_equal(kill(process_child_named(world->node.launcher, "(tccp-disk)"), SIGKILL), 0);
    node_expect_gone(&world->node);
}
