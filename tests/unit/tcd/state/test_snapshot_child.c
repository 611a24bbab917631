/* A member whose snapshots are written by real child processes, which the tests kill or stop. */
#include "tests/unit/tcd/replication/replica_fixture.h"

#include "lib/transport/timer.h"
#include "tcd/core/codec/snapshot.h"
#include "tcd/state/machine_snapshot.h"
#include "tcd/state/state_stream.h"
#include "tests/unit/tcd/state/large_registry.h"

#include <errno.h>
#include <glob.h>
#include <limits.h>
#include <sys/wait.h>

enum { SNAPSHOT_WAIT_MS = 60000 };

static struct story {
    bool fork_fails;
    unsigned kills, forks, failed_children;
    /* The position of the last snapshot that was begun. */
    uint64_t revision;
    struct digest digest;
} story;

pid_t real_fork(void) __asm__("__real_fork");
pid_t watched_fork(void) __asm__("__wrap_fork");

/* Nobody reads the pipe yet, so the child cannot have finished when it is killed. */
pid_t watched_fork(void)
{
    pid_t child;

    story.forks++;
    if (story.fork_fails) {
        errno = EAGAIN;
        return -1;
    }
    child = real_fork();
    if (child > 0 && story.forks <= story.kills) {
        assert_int_equal(kill(child, SIGKILL), 0);
    }
    return child;
}

static enum status large_snapshot(void *context, struct replica_snapshot *ret_snapshot)
{
    machine_position(context, &story.revision, &story.digest);
    return machine_snapshot_take(large_registry(), false, &story.failed_children, ret_snapshot);
}

static enum status large_restore(void *context, struct view snapshot)
{
    OWN(bytes) struct bytes expected = {0};
    struct fixture *fixture = context;

    assert_ok(registry_snapshot(large_registry(), &expected));
    assert_true(view_equal(snapshot, bytes_view(&expected)));
    fixture->revision = story.revision;
    fixture->digest = story.digest;
    return STATUS_OK;
}

static bool has_snapshot_file(const struct fixture *fixture)
{
    char pattern[PATH_MAX];
    glob_t files = {0};
    bool is_found;

    (void)snprintf(pattern, sizeof pattern, "%s/snapshot-*[0-9]", fixture->folder);
    is_found = glob(pattern, 0, NULL, &files) == 0;
    globfree(&files);
    return is_found;
}

/* Only one snapshot falls due. The member must complete it, and be able to start from it. */
static void member_completes_a_snapshot(void)
{
    static const uint8_t command[10000] = {1};
    const uint64_t deadline_ms = time_boot_ms() + SNAPSHOT_WAIT_MS;
    struct fixture *fixture = fixture_new();
    struct replica_statistics statistics;

    assert_non_null(large_registry());
    fixture->config.snapshot_bytes = sizeof command;
    fixture->config.election_timeout_ms = WAIT_MS;
    fixture->config.machine.snapshot = large_snapshot;
    fixture->config.machine.restore = large_restore;
    fixture_start(fixture, true);
    assert_true(loop_until(&fixture->loop, &fixture->leads, WAIT_MS));
    propose_and_wait(fixture, VIEW_OF_ARRAY(command));
    propose_and_wait(fixture, view_string("meanwhile"));
    while (!has_snapshot_file(fixture)) {
        assert_true(time_boot_ms() < deadline_ms);
        (void)uv_run(&fixture->loop, UV_RUN_ONCE);
    }
    propose_and_wait(fixture, view_string("afterwards"));
    fixture_stop(fixture);
    assert_int_equal(waitpid(-1, NULL, WNOHANG), -1);
    assert_int_equal(story.failed_children, 0);

    fixture_start(fixture, false);
    assert_true(loop_until(&fixture->loop, &fixture->leads, WAIT_MS));
    replica_statistics(fixture->replica, &statistics);
    assert_int_equal(statistics.snapshots_restored, 1);
    assert_int_equal(fixture->revision, 3);
    fixture_free(fixture);
}

TEST(a_member_whose_child_is_killed_tries_again)
{
    story = (struct story){.kills = 1};
    member_completes_a_snapshot();
    assert_int_equal(story.forks, 2);
}

TEST(a_member_whose_children_always_die_writes_the_snapshot_itself)
{
    story = (struct story){.kills = UINT_MAX};
    member_completes_a_snapshot();
    assert_int_equal(story.forks, SNAPSHOT_CHILD_FAILURES_MAX);
}

TEST(a_member_that_cannot_fork_writes_the_snapshot_itself)
{
    story = (struct story){.fork_fails = true};
    member_completes_a_snapshot();
    assert_int_equal(story.forks, 1);
}

TEST(a_stopped_child_is_given_up_and_reaped)
{
    static uint8_t buffer[1 << 20];
    struct state_stream stream;
    struct view read;

    story = (struct story){0};
    assert_ok(state_stream_open(large_registry(), false, &stream));
    assert_int_equal(kill(stream.child, SIGSTOP), 0);
    assert_int_equal(waitpid(stream.child, NULL, WUNTRACED), stream.child);
    stream.silence_max_ms = 1;
    assert_status(state_stream_read(&stream, buffer, sizeof buffer, &read), STATUS_TIMEOUT);
    state_stream_close(&stream);
    assert_int_equal(waitpid(-1, NULL, WNOHANG), -1);
}
