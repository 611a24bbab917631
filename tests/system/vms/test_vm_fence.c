/* Grants, fences and deaths on a real launcher and real QEMU. */
#include "tests/support/tools/launcher_plain.h"
#include "tests/support/vm/node_world.h"

#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static int group_open(void **state)
{
    assert_int_equal(world_group_open(state), 0);
    guest_files_use_small(&((struct world *)*state)->files, "writer");
    return 0;
}

TESTS_HAVE(.before_all = group_open, .after_all = world_group_close, .before_each = world_open,
           .after_each = world_close, .needs_root = true);

/* --- fences --- */

TEST(a_vm_whose_grant_expires_is_stopped_and_then_killed)
{
    struct world *world = *state;
    unsigned duration_ms;

    world_start_and_run(world);
    duration_ms = world_grant_shortly(world, 2, ON_LOST_LEASE_STOP);
    process_wait_state(&world->loop, world->vm.qemu, "T", duration_ms + 2500);
    node_expect_state(&world->node, GUEST_STOPPED);
    process_wait_state(&world->loop, world->vm.qemu, "-Z", PLAIN_FENCE_MS + 3000);
    node_expect_gone(&world->node);
    assert_true(world->node.last_notice.was_killed);
}

TEST(neither_a_stopped_agent_nor_a_stopped_qemu_holds_up_the_fence)
{
    struct world *world = *state;
    pid_t stub = process_child_named(world->node.launcher, "agent_stub");
    unsigned patience_ms;

    world_start_and_run(world);
    patience_ms = world_grant_shortly(world, 2, ON_LOST_LEASE_STOP) + PLAIN_FENCE_MS + 3000;
    assert_int_equal(kill(stub, SIGSTOP), 0);
    assert_int_equal(kill(world->vm.qemu, SIGSTOP), 0);
    /* The test, being the agent, does not run its loop either. */
    for (unsigned waited_ms = 0; waited_ms < patience_ms && process_state(world->vm.qemu) &&
                                 process_state(world->vm.qemu) != 'Z';
         waited_ms += 100) {
        (void)usleep(100000);
    }
    assert_true(process_state(world->vm.qemu) == 0 || process_state(world->vm.qemu) == 'Z');
    assert_int_equal(kill(stub, SIGCONT), 0);
}

TEST(a_renewed_grant_lets_a_stopped_vm_go_on)
{
    struct world *world = *state;
    unsigned count;

    world_start_and_run(world);
    count = node_vm_wait_count(&world->vm, 1);
    (void)world_grant_shortly(world, 2, ON_LOST_LEASE_STOP);
    process_wait_state(&world->loop, world->vm.qemu, "T", NODE_PATIENCE_MS);
    assert_ok(world_grant(world, 2, WORLD_LONG_MS));
    (void)node_vm_wait_count(&world->vm, count);
    assert_refused(world_grant(world, 1, WORLD_LONG_MS), world->node.refusal, REFUSAL_GENERATION);
}

TEST(a_vm_whose_policy_says_pause_waits_for_the_lease_and_goes_on_with_it)
{
    struct world *world = *state;
    struct node *node = &world->node;
    unsigned count, duration_ms;

    world_start_and_run(world);
    count = node_vm_wait_count(&world->vm, 1);
    duration_ms = world_grant_shortly(world, 2, ON_LOST_LEASE_PAUSE);
    process_wait_state(&world->loop, world->vm.qemu, "T", NODE_PATIENCE_MS);
    loop_run_for(&world->loop, PLAIN_FENCE_MS + 800);
    assert_int_equal(process_state(world->vm.qemu), 'T');
    /* No new grant: the renewal of the lease is enough, again and again. */
    for (unsigned in_time = 0, attempts = 0; in_time < 4; attempts++) {
        const uint64_t begun_ns = uv_hrtime();
        char seen;

        assert_true(attempts < 100);
        assert_ok(node_lease(node, NODE_REGISTRATION));
        loop_run_for(&world->loop, 200);
        seen = process_state(world->vm.qemu);
        /* If this process was late, the VM is rightly stopped again. */
        if ((uv_hrtime() - begun_ns) / 1000000 + 10 < duration_ms) {
            assert_true(seen != 'T');
            in_time++;
        }
    }
    assert_ok(world_grant(world, 3, WORLD_LONG_MS));
    (void)node_vm_wait_count(&world->vm, count);
}

TEST(a_frozen_vm_goes_on_only_under_a_newer_grant)
{
    struct world *world = *state;
    unsigned count;

    world_start_and_run(world);
    count = node_vm_wait_count(&world->vm, 1);
    assert_ok(node_ask(&world->node, LAUNCHER_FREEZE, &world->vm_id));
    process_wait_state(&world->loop, world->vm.qemu, "T", NODE_PATIENCE_MS);
    assert_refused(world_grant(world, 1, WORLD_LONG_MS), world->node.refusal, REFUSAL_GENERATION);
    assert_int_equal(process_state(world->vm.qemu), 'T');
    assert_ok(world_grant(world, 2, WORLD_LONG_MS));
    (void)node_vm_wait_count(&world->vm, count);
}

TEST(a_settled_guest_that_is_resumed_is_stopped)
{
    struct world *world = *state;

    world_start_and_run(world);
    world->vm.done = false;
    qmp_execute(vm_qmp(world->vm.vm), "stop", NULL, -1, 5000, NULL, NULL);
    assert_ok(node_ask(&world->node, LAUNCHER_SETTLE, &world->vm_id));
    assert_string_equal(node_vm_state(&world->vm), "paused");
    qmp_execute(vm_qmp(world->vm.vm), "cont", NULL, -1, 5000, NULL, NULL);
    process_wait_state(&world->loop, world->vm.qemu, "T", NODE_AT_ONCE_MS);
    assert_refused(world_grant(world, 1, WORLD_LONG_MS), world->node.refusal, REFUSAL_GENERATION);
    assert_ok(world_grant(world, 2, WORLD_LONG_MS));
    process_wait_state(&world->loop, world->vm.qemu, "SR", NODE_PATIENCE_MS);
}

/* Another launcher, whose log goes to a pipe. Unlike the real one it waits for a reader. */
static void world_log_to(void **state, int ret_pipe[2])
{
    const int own = fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, 3);
    const bool is_verbose = getenv("TCCP_TEST_VERBOSE") != NULL;

    assert_int_equal(world_close(state), 0);
    assert_int_equal(pipe2(ret_pipe, O_CLOEXEC), 0);
    assert_int_equal(dup2(ret_pipe[1], STDERR_FILENO), STDERR_FILENO);
    assert_int_equal(setenv("TCCP_TEST_VERBOSE", "1", 0), 0);
    assert_int_equal(world_open(state), 0);
    assert_int_equal(dup2(own, STDERR_FILENO), STDERR_FILENO);
    (void)close(own);
    if (!is_verbose) {
        assert_int_equal(unsetenv("TCCP_TEST_VERBOSE"), 0);
    }
}

/* Without a disk, which it might wait for. Its descriptors are in node->reply_fds. */
static void start_bare(struct node *node, const struct digest *vm)
{
    struct launcher_request request = {.kind = LAUNCHER_START,
                                       .vm = *vm,
                                       .generation = 1,
                                       .prepare_ms = 60000,
                                       .machine = {.memory_mib = 64, .vcpus = 1}};

    assert_ok(node_request(node, &request, NULL));
}

static void world_start_bare(struct world *world)
{
    start_bare(&world->node, &world->vm_id);
    node_vm_open(&world->vm, &world->node, &world->vm_id, world->node.reply_fds, QMP_FRESH);
    world->has_vm = true;
}

TEST(the_time_to_prepare_is_set_anew_within_the_launcher_s_limit)
{
    struct world *world = *state;
    struct launcher_request request = {
        .kind = LAUNCHER_PROLONG, .vm = world->vm_id, .prepare_ms = 1};

    assert_int_equal(node_request(&world->node, &request, NULL), STATUS_REFUSED);
    world_start_bare(world);
    request.prepare_ms = UINT32_MAX;
    assert_int_equal(node_request(&world->node, &request, NULL), STATUS_REFUSED);
    request.prepare_ms = 1;
    assert_ok(node_request(&world->node, &request, NULL));
    node_expect_gone(&world->node);
}

TEST(no_vm_runs_on_while_the_end_of_another_is_logged)
{
    static const struct digest other = {{1}};
    static const char filler[PIPE_BUF];
    struct world *world = *state;
    struct node *node = &world->node;
    struct pollfd room = {.events = POLLOUT};
    bool is_stopped = false;
    int log[2];

    world_log_to(state, log);
    world_start_bare(world);
    /* The one that was started last is the first to be looked at. */
    start_bare(node, &other);
    for (unsigned i = 0; i < VM_FD_COUNT; i++) {
        (void)close(node->reply_fds[i]);
    }
    assert_ok(node_lease(node, NODE_REGISTRATION));
    assert_ok(node_grant(node, &other, 1, NODE_REGISTRATION, 3000, ON_LOST_LEASE_PAUSE));
    assert_ok(node_grant(node, &world->vm_id, 1, NODE_REGISTRATION, 3000, ON_LOST_LEASE_PAUSE));
    room.fd = log[1];
    while (poll(&room, 1, 0) == 1) {
        assert_int_equal(write(log[1], filler, sizeof filler), sizeof filler);
    }
    for (unsigned i = 0; i < 100 && !is_stopped; i++) {
        loop_run_for(&world->loop, 100);
        is_stopped = process_state(world->vm.qemu) == 'T';
    }
    (void)close(log[0]);
    (void)close(log[1]);
    assert_true(is_stopped);
}

/* --- deaths --- */

TEST(a_launcher_that_is_stopped_ends_its_vms_before_it_waits_for_the_agent)
{
    struct world *world = *state;
    pid_t stub = process_child_named(world->node.launcher, "agent_stub");

    world_start_bare(world);
    assert_int_equal(kill(stub, SIGSTOP), 0);
    process_wait_state(&world->loop, stub, "T", NODE_PATIENCE_MS);
    assert_int_equal(kill(world->node.launcher, SIGTERM), 0);
    process_wait_state(&world->loop, world->vm.qemu, "-Z", NODE_PATIENCE_MS);
    assert_int_equal(process_state(stub), 'T');
    assert_int_equal(kill(stub, SIGCONT), 0);
}

TEST(killing_the_launcher_kills_its_vms)
{
    struct world *world = *state;

    world_start_and_run(world);
    assert_int_equal(kill(world->node.launcher, SIGKILL), 0);
    process_wait_state(&world->loop, world->vm.qemu, "-Z", NODE_PATIENCE_MS);
    loop_wait(&world->loop, &world->node.closed, NODE_PATIENCE_MS);
}

TEST(a_qemu_that_dies_is_reported_with_the_reason)
{
    struct world *world = *state;

    world_start_and_run(world);
    assert_int_equal(kill(world->vm.qemu, SIGKILL), 0);
    node_expect_gone(&world->node);
    assert_false(world->node.last_notice.was_killed);
    assert_non_null(strstr(world->node.last_notice.detail, "signal 9"));
    assert_true(world->vm.closed);
}

TEST(a_new_agent_finds_the_vm_running_and_speaks_to_it)
{
    struct world *world = *state;
    struct node *node = &world->node;
    pid_t stub = process_child_named(node->launcher, "agent_stub");
    pid_t qemu;
    unsigned count;
    int copy;

    world_start_and_run(world);
    qemu = world->vm.qemu;
    count = node_vm_wait_count(&world->vm, 1);
    /* The old agent dies in the middle of a command, and without reading the answer to another. */
    copy = fcntl(world->vm.fds[VM_FD_QMP], F_DUPFD_CLOEXEC, 100);
    assert_int_equal(write(copy, "{\"execute\": \"query-status\", \"id\": 5}{\"exec", 43), 43);
    (void)close(copy);
    node_vm_close(&world->vm);
    world->has_vm = false;
    assert_int_equal(kill(stub, SIGKILL), 0);
    node_accept_agent(node);
    assert_int_equal(process_state(qemu) == 'T', 0);
    assert_ok(node_lease(node, NODE_REGISTRATION + 1));
    assert_ok(node_ask(node, LAUNCHER_LIST, NULL));
    assert_int_equal(node->inventory_count, 1);
    assert_int_equal(node->inventory[0].state, GUEST_RUNNING);
    assert_int_equal(node->inventory[0].generation, 1);
    assert_int_equal(node->inventory[0].registration, NODE_REGISTRATION);
    assert_true(node->inventory[0].has_run);
    node_vm_open(&world->vm, node, &world->vm_id, node->inventory_fds[0], QMP_RESUMED);
    world->has_vm = true;
    assert_int_equal(world->vm.qemu, qemu);
    assert_string_equal(node_vm_state(&world->vm), "running");
    (void)node_vm_wait_count(&world->vm, count);
    /* Grants for the old registration are worth nothing any more. */
    assert_refused(
        node_grant(node, &world->vm_id, 2, NODE_REGISTRATION, WORLD_LONG_MS, ON_LOST_LEASE_STOP),
        node->refusal, REFUSAL_REGISTRATION);
    assert_ok(node_grant(node, &world->vm_id, 2, NODE_REGISTRATION + 1, WORLD_LONG_MS,
                         ON_LOST_LEASE_STOP));
}
