/*
 * A guest that writes faster than the link carries, between two real QEMUs. It is emulated and yet
 * copied while it runs, which no agent would do (docs/adr/0037). So these tests say nothing about
 * the memory that arrives: tests/hosts/busy_migration.bats checks that under KVM.
 */
#include "tests/support/vm/node_pair.h"

#include "lib/protocol/migration/migration_failure.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum {
    ROUND_ADDRESS = 0x7d00 + sizeof "busy: round",
    SLOW_LINK = 2000000,
    SLOWER_LINK = 1000000 /* bytes a second */
};

static void guest_start(struct pair *pair, struct side *side, uint64_t generation)
{
    struct launcher_request request = {
        .kind = LAUNCHER_START,
        .vm = pair_vm_id,
        .generation = generation,
        .prepare_ms = GUEST_PATIENCE_MS,
        .is_incoming = side == &pair->destination,
        .machine = {.memory_mib = 32, .vcpus = 1},
    };

    assert_ok(node_request(&side->node, &request, NULL));
    node_vm_open(&side->vm, &side->node, &pair_vm_id, side->node.reply_fds, QMP_FRESH);
    side->has_vm = true;
    assert_ok(node_vm_attach(&side->vm, &request.machine, &pair->files));
}

static unsigned long round_of(const struct side *side)
{
    char digits[8] = "";

    assert_int_equal(pread(side->vm.fds[VM_FD_MEMORY], digits, 7, ROUND_ADDRESS), 7);
    return strtoul(digits, NULL, 10);
}

/* Returns the rounds of the first second in which the guest makes more than `least`. */
static unsigned long speed_await(struct pair *pair, const struct side *side, unsigned long least)
{
    for (unsigned second = 0; second < GUEST_PATIENCE_MS / 1000; second++) {
        const unsigned long before = round_of(side);

        loop_run_for(&pair->loop, 1000);
        if (before > 0 && round_of(side) > before + least) {
            return round_of(side) - before;
        }
    }
    fail_msg("the guest makes no more than %lu rounds a second", least);
    return 0;
}

static int busy_pair_open(void **state)
{
    struct pair *pair = *state;
    char disk[128], command[1200];

    (void)snprintf(disk, sizeof disk, "%s/busy.raw", pair->files.folder);
    (void)snprintf(command, sizeof command, "%s/tests/guest/build-busy-guest %s",
                   getenv("TOP_SRCDIR"), disk);
    assert_int_equal(system(command), 0);
    guest_files_seal(&pair->files, disk);
    assert_int_equal(unlink(disk), 0);
    guest_files_renew_overlay(&pair->files);
    (void)pair_open_nodes(state);
    pair->lifetime_ms = GUEST_PATIENCE_MS;
    guest_start(pair, &pair->source, 1);
    assert_ok(side_grant(&pair->source, 1));
    assert_ok(node_vm_run(&pair->source.vm, NULL));
    guest_start(pair, &pair->destination, 2);
    return 0;
}

TESTS_HAVE(.before_all = pair_group_open, .after_all = pair_group_close,
           .before_each = busy_pair_open, .after_each = pair_close, .needs_root = true);

/* The kernel paces a TCP connection on loopback to this rate. */
static void migration_begin(struct pair *pair, unsigned bytes_per_s, uint32_t max_pause_ms)
{
    struct sockaddr_in name = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t size = sizeof name;
    const int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    const int sender = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    int receiver;

    assert_int_equal(bind(listener, (struct sockaddr *)&name, size), 0);
    assert_int_equal(listen(listener, 1), 0);
    assert_int_equal(getsockname(listener, (struct sockaddr *)&name, &size), 0);
    assert_int_equal(
        setsockopt(sender, SOL_SOCKET, SO_MAX_PACING_RATE, &bytes_per_s, sizeof bytes_per_s), 0);
    assert_int_equal(setsockopt(sender, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)), 0);
    assert_int_equal(connect(sender, (struct sockaddr *)&name, size), 0);
    receiver = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
    pair->max_pause_ms = max_pause_ms;
    pair_side_begin(pair, &pair->destination, SIDE_DESTINATION, receiver, pair_key);
    pair_side_begin(pair, &pair->source, SIDE_SOURCE, sender, pair_key);
    (void)close(listener);
    (void)close(sender);
    (void)close(receiver);
}

TEST(a_busy_guest_is_throttled_until_the_rest_fits_into_its_pause)
{
    struct pair *pair = *state;
    const struct convergence *progress = &pair->source.progress;

    (void)speed_await(pair, &pair->source, 0);
    /* The first steps allow only a short pause, however long the last one may be. */
    migration_begin(pair, SLOW_LINK, 20000);
    loop_wait(&pair->loop, &pair->source.finished, GUEST_PATIENCE_MS);
    assert_string_equal(pair->source.reason, "");
    assert_true(pair->source.is_complete && pair->source.is_throttled && pair->source.is_paused);
    assert_in_range(progress->bytes_per_s, 1, 2 * SLOW_LINK);
    pair_wait(pair, &pair->destination);
    assert_ok(side_grant(&pair->destination, 3));
    assert_ok(node_vm_run(&pair->destination.vm, &pair->files.keys));
    (void)speed_await(pair, &pair->destination, 0);
}

LONG_TEST(a_guest_that_is_too_busy_for_its_bound_is_never_paused_and_regains_its_speed)
{
    struct pair *pair = *state;
    const unsigned long speed = speed_await(pair, &pair->source, 0);

    migration_begin(pair, SLOWER_LINK, 50);
    loop_wait(&pair->loop, &pair->source.finished, GUEST_PATIENCE_MS);
    assert_non_null(strstr(pair->source.reason, MIGRATION_TOO_BUSY));
    assert_true(pair->source.gave_up && !pair->source.is_paused);
    assert_int_equal(pair->source.progress.sample.throttle_percent, 83);
    assert_int_equal(pair->source.outcome, MIGRATION_RUNS_ON);
    (void)speed_await(pair, &pair->source, speed / 2);
}

/* Returns the speed that the guest had before. */
static unsigned long throttle_hard(struct pair *pair)
{
    const unsigned long speed = speed_await(pair, &pair->source, 0);

    migration_begin(pair, SLOWER_LINK, 50);
    while (pair->source.progress.sample.throttle_percent < 80) {
        assert_false(pair->source.finished);
        (void)uv_run(&pair->loop, UV_RUN_ONCE);
    }
    return speed;
}

LONG_TEST(the_throttle_ends_when_the_destination_dies)
{
    struct pair *pair = *state;
    const unsigned long speed = throttle_hard(pair);

    assert_int_equal(kill(pair->destination.vm.qemu, SIGKILL), 0);
    pair_wait(pair, &pair->source);
    assert_int_equal(pair->source.outcome, MIGRATION_RUNS_ON);
    (void)speed_await(pair, &pair->source, speed / 2);
}

LONG_TEST(the_throttle_ends_without_any_command_when_the_agent_leaves)
{
    struct pair *pair = *state;
    const unsigned long speed = throttle_hard(pair);

    migration_free(TAKE(pair->source.migration));
    (void)speed_await(pair, &pair->source, speed / 2);
}
