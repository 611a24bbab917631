/* Live migration between two launchers with real QEMUs, one host, one shared overlay. */
#include "tests/support/vm/node_pair.h"

#include "lib/base/descriptor.h"

#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

static int open_with_linux(void **state)
{
    guest_files_use_linux(&((struct pair *)*state)->files);
    return pair_open(state);
}

static int open_with_small_guest(void **state)
{
    guest_files_use_small(&((struct pair *)*state)->files, "filler");
    return pair_open(state);
}

TESTS_HAVE(.before_all = pair_group_open, .after_all = pair_group_close,
           .before_each = open_with_small_guest, .after_each = pair_close, .needs_root = true);

TEST_WITH(a_guest_goes_on_counting_where_it_was_migrated_to, open_with_linux, pair_close)
{
    struct pair *pair = *state;
    unsigned before, after;

    pair_destination_start(pair, 2);
    pair_migrate(pair, pair_key, pair_key);
    pair_wait(pair, &pair->source);
    pair_wait(pair, &pair->destination);
    assert_int_equal(pair->source.outcome, MIGRATION_FROZEN);
    assert_true(pair->source.is_complete);
    assert_string_equal(pair->source.reason, "");
    assert_int_equal(pair->destination.outcome, MIGRATION_LOADED);
    assert_true(side_key_is_gone(&pair->source) && side_key_is_gone(&pair->destination));
    /* Without it QEMU looks for a prime while the guest waits. */
    assert_int_equal(faccessat(pair->destination.vm.fds[VM_FD_SECRETS], "dh-params.pem", F_OK, 0),
                     0);
    assert_int_equal(process_memory_count(pair->destination.vm.qemu, "a key that both sides"), 0);

    /* Both are frozen, and stay so without the coordinator's word. */
    process_wait_state(&pair->loop, pair->source.vm.qemu, "T", NODE_PATIENCE_MS);
    process_wait_state(&pair->loop, pair->destination.vm.qemu, "T", NODE_PATIENCE_MS);
    loop_run_for(&pair->loop, 500);
    assert_int_equal(process_state(pair->source.vm.qemu), 'T');
    assert_int_equal(process_state(pair->destination.vm.qemu), 'T');
    assert_refused(side_grant(&pair->source, 1), pair->source.node.refusal, REFUSAL_GENERATION);
    assert_refused(side_grant(&pair->destination, 1), pair->destination.node.refusal,
                   REFUSAL_GENERATION);

    /* The coordinator commits; the destination is granted the next generation. */
    before = node_vm_printed_count(&pair->source.vm);
    assert_ok(side_grant(&pair->destination, 3));
    assert_ok(node_vm_run(&pair->destination.vm, &pair->files.keys));
    after = node_vm_wait_count(&pair->destination.vm, before);
    /* It did not begin anew, and missed nothing. */
    assert_null(strstr(pair->destination.vm.console, "ready"));
    assert_true(node_vm_first_count(&pair->destination.vm) <= before + 40);
    assert_true(after > before);
    assert_int_equal(
        process_memory_count(pair->destination.vm.qemu, (const char *)pair->files.keys.base.data),
        0);
    assert_int_equal(process_memory_count(pair->destination.vm.qemu,
                                          (const char *)pair->files.keys.overlay.data),
                     0);
    assert_int_equal(
        process_memfd_count(pair->destination.vm.qemu, (const char *)pair->files.keys.base.data),
        0);
    assert_int_equal(process_state(pair->source.vm.qemu), 'T');

    /* Resumed is committed: the source's copy goes. */
    assert_ok(node_ask(&pair->source.node, LAUNCHER_DESTROY, &pair_vm_id));
    process_wait_state(&pair->loop, pair->source.vm.qemu, "-Z", NODE_PATIENCE_MS);
    (void)node_vm_wait_count(&pair->destination.vm, after);
}

TEST(an_aborted_source_goes_on_only_under_a_newer_grant)
{
    struct pair *pair = *state;
    unsigned count;

    pair_destination_start(pair, 2);
    pair_migrate(pair, pair_key, pair_key);
    pair_wait(pair, &pair->source);
    pair_wait(pair, &pair->destination);
    assert_int_equal(pair->source.outcome, MIGRATION_FROZEN);
    count = node_vm_printed_count(&pair->source.vm);
    /* The coordinator aborts: the source is granted, the destination destroyed. */
    assert_ok(node_ask(&pair->destination.node, LAUNCHER_DESTROY, &pair_vm_id));
    /* A stop reaches QEMU's threads a moment after it was sent. */
    process_wait_state(&pair->loop, pair->source.vm.qemu, "T", NODE_PATIENCE_MS);
    assert_refused(side_grant(&pair->source, 1), pair->source.node.refusal, REFUSAL_GENERATION);
    assert_int_equal(process_state(pair->source.vm.qemu), 'T');
    assert_ok(side_grant(&pair->source, 3));
    assert_ok(node_vm_run(&pair->source.vm, &pair->files.keys));
    (void)node_vm_wait_count(&pair->source.vm, count);
    assert_int_equal(
        process_memory_count(pair->source.vm.qemu, (const char *)pair->files.keys.overlay.data), 0);
}

static void on_nodes_listed(void *argument, const struct qmp_reply *reply)
{
    struct node_vm *vm = argument;

    vm->status = reply->status;
    vm->done = true;
}

/* The guest counts even if its disk fails. QEMU refuses to list an image that it could not reopen.
 */
static bool images_are_open(struct pair *pair)
{
    struct node_vm *vm = &pair->source.vm;

    vm->done = false;
    qmp_execute(vm_qmp(vm->vm), "query-named-block-nodes", NULL, -1, NODE_PATIENCE_MS,
                on_nodes_listed, vm);
    loop_wait(&pair->loop, &vm->done, NODE_PATIENCE_MS);
    return vm->status == STATUS_OK;
}

/* Never returns. It passes on the memory, but after the first MiB none of the destination's
 * answers. */
static void relay_without_answers(int source, int destination)
{
    static uint8_t buffer[1 << 16];
    struct pollfd ends[] = {{.fd = source, .events = POLLIN},
                            {.fd = destination, .events = POLLIN}};
    size_t total = 0;

    while (poll(ends, total < 1 << 20 ? 2 : 1, NODE_PATIENCE_MS) > 0) {
        const unsigned from = ends[0].revents ? 0 : 1;
        const ssize_t size = read(ends[from].fd, buffer, sizeof buffer);

        if (size <= 0 || !fd_write_all(ends[!from].fd, (struct view){buffer, (size_t)size})) {
            break;
        }
        total += (size_t)size;
    }
    _exit(0);
}

TEST(a_link_that_breaks_in_the_last_step_leaves_the_source_its_disk)
{
    struct pair *pair = *state;
    struct node_vm *vm = &pair->source.vm;
    int near[2], far[2];
    pid_t relay;

    pair_destination_start(pair, 2);
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, near), 0);
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, far), 0);
    relay = fork();
    assert_true(relay >= 0);
    if (relay == 0) {
        relay_without_answers(near[1], far[1]);
    }
    pair_side_begin(pair, &pair->destination, SIDE_DESTINATION, far[0], pair_key);
    pair_side_begin(pair, &pair->source, SIDE_SOURCE, near[0], pair_key);
    fd_close_all(near, 2);
    fd_close_all(far, 2);
    pair_wait(pair, &pair->destination);
    assert_int_equal(kill(relay, SIGKILL), 0);
    assert_int_equal(waitpid(relay, NULL, 0), relay);
    pair_wait(pair, &pair->source);
    assert_int_equal(pair->destination.outcome, MIGRATION_LOADED);
    assert_int_equal(pair->source.outcome, MIGRATION_FROZEN);
    assert_false(pair->source.is_complete);

    assert_ok(side_grant(&pair->source, 3));
    assert_ok(node_vm_run(vm, &pair->files.keys));
    (void)node_vm_wait_count(vm, node_vm_printed_count(vm) + 1);
    assert_true(images_are_open(pair));
    assert_int_equal(process_memory_count(vm->qemu, (const char *)pair->files.keys.base.data), 0);
}

TEST(a_cancelled_migration_leaves_the_source_running)
{
    struct pair *pair = *state;
    unsigned count;

    pair_destination_start(pair, 2);
    pair_migrate(pair, pair_key, pair_key);
    migration_stop(pair->source.migration, "the operator thought better of it");
    pair_wait(pair, &pair->source);
    assert_int_equal(pair->source.outcome, MIGRATION_RUNS_ON);
    assert_non_null(strstr(pair->source.reason, "thought better"));
    pair_wait(pair, &pair->destination);
    assert_int_equal(pair->destination.outcome, MIGRATION_LOST);
    count = side_last_count(&pair->source);
    (void)node_vm_wait_count(&pair->source.vm, count);
    assert_int_equal(
        process_memory_count(pair->source.vm.qemu, (const char *)pair->files.keys.base.data), 0);
}
