/* One member alone; what several members do is in tests/fault/test_replica.c. */
#include "tests/unit/tcd/replication/replica_fixture.h"

#include "tcd/replication/raft_wrap.h"
#include "tcd/replication/replica_internal.h"

#include <fcntl.h>
#include <limits.h>
#include <malloc.h>
#include <semaphore.h>

TEST(a_member_of_no_cluster_takes_nothing)
{
    struct fixture *fixture = fixture_new();
    struct answer answer = {0};

    fixture_start(fixture, false);
    loop_for(&fixture->loop, 700); /* more than an election would take */
    assert_false(fixture->leads);
    assert_int_equal(replica_leader(fixture->replica), 0);
    assert_status(replica_propose(fixture->replica, view_string("x"), NULL, on_answer, &answer),
                  STATUS_NOT_LEADER);
    assert_status(replica_read(fixture->replica, on_answer, &answer), STATUS_NOT_LEADER);
    assert_status(replica_add(fixture->replica, 2, "127.0.0.1:1", on_answer, &answer),
                  STATUS_NOT_LEADER);
    assert_status(replica_step_down(fixture->replica, 0, on_answer, &answer), STATUS_NOT_LEADER);
    assert_false(answer.is_done);
    fixture_free(fixture);
}

TEST(nothing_is_taken_before_all_is_applied)
{
    struct fixture *fixture = fixture_new();
    struct answer answer = {0};

    fixture_start(fixture, true);
    /* It elected itself, but has committed nothing in its term. */
    assert_status(replica_propose(fixture->replica, view_string("x"), NULL, on_answer, &answer),
                  STATUS_NOT_READY);
    assert_status(replica_read(fixture->replica, on_answer, &answer), STATUS_NOT_READY);
    while (!fixture->leads) {
        assert_false(replica_is_leader(fixture->replica));
        assert_status(replica_propose(fixture->replica, view_string("x"), NULL, on_answer, &answer),
                      STATUS_NOT_READY);
        (void)uv_run(&fixture->loop, UV_RUN_NOWAIT);
    }
    assert_true(loop_until(&fixture->loop, &fixture->leads, WAIT_MS));
    assert_true(replica_is_leader(fixture->replica));
    propose_and_wait(fixture, view_string("x"));
    fixture_free(fixture);
}

TEST(a_command_above_the_limit_is_refused_and_one_at_the_limit_is_not)
{
    struct fixture *fixture = fixture_leading();
    struct view command = {calloc(1, REPLICA_COMMAND_SIZE_MAX + 1), REPLICA_COMMAND_SIZE_MAX + 1};
    struct answer answer = {0};

    assert_non_null(command.data);
    assert_status(replica_propose(fixture->replica, command, NULL, on_answer, &answer),
                  STATUS_TOO_LARGE);
    command.size--;
    propose_and_wait(fixture, command);
    free((void *)(uintptr_t)command.data);
    fixture_free(fixture);
}

TEST(the_queue_has_an_end)
{
    struct fixture *fixture = fixture_new();
    static struct answer answers[11];

    fixture->config.queue_max = 10;
    fixture_start(fixture, true);
    assert_true(loop_until(&fixture->loop, &fixture->leads, WAIT_MS));
    memset(answers, 0, sizeof answers);
    for (size_t i = 0; i < 10; i++) {
        assert_ok(replica_propose(fixture->replica, view_string("x"), &answers[i], on_answer,
                                  &answers[i]));
    }
    assert_status(
        replica_propose(fixture->replica, view_string("x"), NULL, on_answer, &answers[10]),
        STATUS_BUSY);
    assert_true(loop_until(&fixture->loop, &answers[9].is_done, WAIT_MS));
    assert_false(answers[10].is_done);
    fixture_free(fixture);
}

TEST(commands_are_grouped_and_keep_their_order)
{
    enum { COUNT = 1000 };
    struct fixture *fixture = fixture_leading();
    static struct answer answers[COUNT];
    struct replica_statistics statistics;

    memset(answers, 0, sizeof answers);
    for (size_t i = 0; i < COUNT; i++) {
        assert_ok(replica_propose(fixture->replica, view_string("command"), &answers[i], on_answer,
                                  &answers[i]));
    }
    assert_true(loop_until(&fixture->loop, &answers[COUNT - 1].is_done, WAIT_MS));
    for (size_t i = 0; i < COUNT; i++) {
        assert_true(answers[i].is_done);
        assert_ok(answers[i].status);
        assert_int_equal(answers[i].revision, i + 1);
    }
    replica_statistics(fixture->replica, &statistics);
    assert_int_equal(statistics.commands_proposed, COUNT);
    assert_in_range(statistics.entries_proposed, COUNT / 256, 9);
    assert_int_equal(fixture->applied_with_slot, COUNT);
    fixture_free(fixture);
}

TEST(a_read_sees_what_was_proposed_before_it)
{
    struct fixture *fixture = fixture_leading();
    struct answer command = {0}, read = {.fixture = fixture};

    assert_ok(replica_propose(fixture->replica, view_string("x"), &command, on_answer, &command));
    assert_ok(replica_read(fixture->replica, on_answer, &read));
    assert_true(loop_until(&fixture->loop, &read.is_done, WAIT_MS));
    assert_ok(read.status);
    assert_int_equal(read.seen_revision, 1);
    read = (struct answer){.fixture = fixture};
    assert_ok(replica_read(fixture->replica, on_answer, &read)); /* with nothing to ride on */
    assert_false(read.is_done);
    assert_true(loop_until(&fixture->loop, &read.is_done, WAIT_MS));
    assert_ok(read.status);
    fixture_free(fixture);
}

TEST(who_waits_at_the_close_is_told_the_truth)
{
    struct fixture *fixture = fixture_leading();
    struct answer in_flight = {0}, waiting = {0}, read = {0};

    assert_ok(
        replica_propose(fixture->replica, view_string("a"), &in_flight, on_answer, &in_flight));
    (void)uv_run(&fixture->loop, UV_RUN_NOWAIT); /* It is being written now. */
    if (!in_flight.is_done) {
        assert_ok(
            replica_propose(fixture->replica, view_string("b"), &waiting, on_answer, &waiting));
        assert_ok(replica_read(fixture->replica, on_answer, &read));
        fixture_stop(fixture);
        assert_true(in_flight.is_done && waiting.is_done && read.is_done);
        assert_status(in_flight.status, STATUS_UNKNOWN);
        assert_status(waiting.status, STATUS_CLOSED);
        assert_status(read.status, STATUS_CLOSED);
    }
    fixture_free(fixture);
}

/* Whoever keeps what matters, and takes his time. */
struct keeper {
    bool is_asked;
    void (*done)(void *argument);
    void *argument;
};

static bool matters(void *argument, struct view command)
{
    (void)argument;
    return view_equal(command, view_string("revoke"));
}

static void keep(void *argument, void (*done)(void *done_argument), void *done_argument)
{
    struct keeper *keeper = argument;

    assert_false(keeper->is_asked);
    *keeper = (struct keeper){true, done, done_argument};
}

TEST(what_matters_is_acknowledged_when_it_is_kept_and_the_rest_waits_behind_it)
{
    struct fixture *fixture = fixture_new();
    struct keeper keeper = {0};
    struct answer before = {0}, revoke = {0}, again = {0};

    fixture->config.memory = (struct replica_memory){matters, keep, &keeper};
    fixture_start(fixture, true);
    assert_true(loop_until(&fixture->loop, &fixture->leads, WAIT_MS));
    assert_ok(replica_propose(fixture->replica, view_string("x"), NULL, on_answer, &before));
    assert_true(loop_until(&fixture->loop, &before.is_done, WAIT_MS));
    assert_false(keeper.is_asked);
    assert_ok(replica_propose(fixture->replica, view_string("revoke"), NULL, on_answer, &revoke));
    assert_true(loop_until(&fixture->loop, &keeper.is_asked, WAIT_MS));
    for (unsigned i = 0; i < 10; i++) {
        (void)uv_run(&fixture->loop, UV_RUN_NOWAIT);
    }
    assert_false(revoke.is_done);
    keeper.is_asked = false;
    keeper.done(keeper.argument);
    assert_true(loop_until(&fixture->loop, &revoke.is_done, WAIT_MS));
    assert_ok(revoke.status);
    /* One that closes meanwhile may be told later. */
    assert_ok(replica_propose(fixture->replica, view_string("revoke"), NULL, on_answer, &again));
    assert_true(loop_until(&fixture->loop, &keeper.is_asked, WAIT_MS));
    fixture_stop(fixture);
    assert_true(again.is_done);
    assert_status(again.status, STATUS_UNKNOWN);
    keeper.done(keeper.argument);
    fixture_free(fixture);
}

TEST(a_restart_brings_everything_back_and_acts_on_nothing)
{
    struct fixture *fixture = fixture_leading();
    struct digest digest;

    for (unsigned i = 0; i < 20; i++) {
        propose_and_wait(fixture, view_string("command"));
    }
    digest = fixture->digest;
    fixture_stop(fixture);
    fixture->revision = fixture->applied_with_slot = 0;
    fixture->digest = (struct digest){{0}};
    fixture_start(fixture, false);
    assert_true(loop_until(&fixture->loop, &fixture->leads, WAIT_MS));
    assert_int_equal(fixture->revision, 20);
    assert_int_equal(fixture->applied_own, 20); /* The replay has added none. */
    assert_true(digest_equal(&fixture->digest, &digest));
    assert_int_equal(fixture->applied_with_slot, 0);
    fixture_free(fixture);
}

TEST(snapshots_come_by_bytes_and_are_restored)
{
    struct fixture *fixture = fixture_new();
    static const uint8_t command[10000] = {1};
    struct replica_statistics statistics;
    unsigned count = 7;

    fixture->config.snapshot_bytes = 50000;
    fixture->config.trailing_bytes = 20000;
    fixture_start(fixture, true);
    assert_true(loop_until(&fixture->loop, &fixture->leads, WAIT_MS));
    fixture->snapshot_fails = true;
    for (unsigned i = 0; i < 7; i++) {
        propose_and_wait(fixture, VIEW_OF_ARRAY(command));
    }
    fixture->snapshot_fails = false; /* One that failed is made up for later. */
    /* Commits continue while a snapshot is written, however long that takes. */
    do {
        propose_and_wait(fixture, VIEW_OF_ARRAY(command));
        replica_statistics(fixture->replica, &statistics);
        count++;
    } while (count < 27 || (statistics.snapshots_taken < 2 && count < 2000));
    assert_in_range(statistics.snapshots_taken, 2, count / 5);
    loop_for(&fixture->loop, 50);
    fixture_stop(fixture);
    assert_int_equal(fixture->snapshots_held, 0); /* each was given back */
    fixture->revision = 0;
    fixture->digest = (struct digest){{0}};
    fixture_start(fixture, false);
    assert_true(loop_until(&fixture->loop, &fixture->leads, WAIT_MS));
    assert_int_equal(fixture->revision, count);
    replica_statistics(fixture->replica, &statistics);
    assert_int_equal(statistics.snapshots_restored, 1);
    propose_and_wait(fixture, view_string("more"));
    fixture_free(fixture);
}

static sem_t gate;

static enum status gated_wait(void *owner, struct view *ret_state)
{
    const struct kept *kept = owner;

    (void)TEMP_FAILURE_RETRY(sem_wait(&gate));
    *ret_state = (struct view){(const uint8_t *)kept + offsetof(struct kept, revision),
                               sizeof kept->revision + sizeof kept->digest};
    return STATUS_OK;
}

static void gate_open(UNUSED void *owner)
{
    assert_int_equal(sem_post(&gate), 0);
}

static enum status gated_snapshot(void *context, struct replica_snapshot *ret_snapshot)
{
    TRY(machine_snapshot(context, ret_snapshot));
    ret_snapshot->part_count = 0;
    ret_snapshot->wait = gated_wait;
    ret_snapshot->cancel = gate_open;
    return STATUS_OK;
}

TEST(commits_continue_during_a_slow_snapshot_and_closing_abandons_it)
{
    static const uint8_t command[10000] = {1};

    for (unsigned completes = 0; completes <= 1; completes++) {
        struct fixture *fixture = fixture_new();
        struct replica_statistics statistics;

        assert_int_equal(sem_init(&gate, 0, 0), 0);
        fixture->config.snapshot_bytes = 5 * sizeof command;
        fixture->config.machine.snapshot = gated_snapshot;
        fixture_start(fixture, true);
        assert_true(loop_until(&fixture->loop, &fixture->leads, WAIT_MS));
        for (unsigned i = 0; i < 9; i++) {
            propose_and_wait(fixture, VIEW_OF_ARRAY(command));
        }
        assert_int_equal(fixture->snapshots_held, 1);
        if (completes) {
            gate_open(NULL);
        }
        while (completes && fixture->snapshots_held > 0) {
            (void)uv_run(&fixture->loop, UV_RUN_ONCE);
        }
        fixture_stop(fixture);
        assert_int_equal(fixture->snapshots_held, 0);
        fixture->revision = 0;
        fixture->digest = (struct digest){{0}};
        fixture_start(fixture, false);
        assert_true(loop_until(&fixture->loop, &fixture->leads, WAIT_MS));
        assert_int_equal(fixture->revision, 9);
        replica_statistics(fixture->replica, &statistics);
        assert_int_equal(statistics.snapshots_restored, completes);
        fixture_free(fixture);
    }
}

/* Or libraft has stopped calling what tcd/replication/raft_wrap.c replaces. */
TEST(libraft_gets_segments_that_were_written_before)
{
    struct fixture *fixture;
    char path[PATH_MAX];
    int fd;

    raft_wrap_set_room(2 * SEGMENT_SIZE);
    fixture = fixture_leading();
    (void)snprintf(path, sizeof path, "%s/open-2", fixture->folder);
    fd = open(path, O_RDONLY | O_CLOEXEC);
    assert_int_equal(lseek(fd, 0, SEEK_HOLE), SEGMENT_SIZE);
    assert_int_equal(close(fd), 0);
    fixture_free(fixture);
}

static struct raft_io unwatched;
static unsigned barriers, dirty_barriers;

static int append_watched(struct raft_io *io, struct raft_io_append *request,
                          const struct raft_entry entries[], unsigned count, raft_io_append_cb done)
{
    for (unsigned i = 0; i < count; i++) {
        if (entries[i].type == RAFT_BARRIER) {
            barriers++;
            dirty_barriers += !view_is_zero((struct view){entries[i].buf.base, entries[i].buf.len});
        }
    }
    return unwatched.append(io, request, entries, count, done);
}

TEST(a_barrier_carries_nothing_from_the_heap)
{
    struct fixture *fixture = fixture_new();

    /* Otherwise a block that was never used would be zero by chance. */
    (void)mallopt(M_PERTURB, 0x5a);
    fixture_start(fixture, true);
    unwatched = fixture->replica->io;
    fixture->replica->io.append = append_watched;
    assert_true(loop_until(&fixture->loop, &fixture->leads, WAIT_MS));
    (void)mallopt(M_PERTURB, 0);
    fixture_free(fixture);
    assert_int_not_equal(barriers, 0);
    assert_int_equal(dirty_barriers, 0);
}

TEST(a_second_bootstrap_is_refused)
{
    struct fixture *fixture = fixture_leading();
    char error[REPLICA_ERROR_SIZE] = "";

    fixture_stop(fixture);
    assert_ok(replica_open(&fixture->config, &fixture->replica, error));
    assert_status(replica_bootstrap(fixture->replica, error), STATUS_EXISTS);
    assert_true(strlen(error) > 0);
    fixture_free(fixture);
}

TEST(a_start_that_fails_can_be_closed)
{
    struct fixture *first = fixture_leading(), *second = fixture_new();
    char error[REPLICA_ERROR_SIZE] = "";

    second->config.address = first->address;
    assert_ok(replica_open(&second->config, &second->replica, error));
    assert_status(replica_start(second->replica, error), STATUS_EXISTS);
    assert_non_null(strstr(error, first->address));
    fixture_free(second);
    fixture_free(first);

    second = fixture_new();
    second->config.directory = "/nonexistent";
    assert_status(replica_open(&second->config, &second->replica, error), STATUS_NOT_FOUND);
    assert_non_null(strstr(error, "/nonexistent"));
    second->replica = NULL;
    fixture_free(second);
}

TEST(nobody_to_hand_over_to_is_told)
{
    struct fixture *fixture = fixture_leading();
    struct answer answer = {0};
    struct replica_member members[REPLICA_MEMBER_MAX];

    assert_status(replica_step_down(fixture->replica, 0, on_answer, &answer), STATUS_NOT_FOUND);
    assert_int_equal(replica_members(fixture->replica, members), 1);
    assert_int_equal(members[0].raft_id, 1);
    assert_int_equal(members[0].role, REPLICA_VOTER);
    assert_string_equal(members[0].address, fixture->address);
    assert_int_equal(replica_leader(fixture->replica), 1);
    propose_and_wait(fixture, view_string("x"));
    fixture_free(fixture);
}

TEST(a_leader_that_slept_reports_its_commands_as_unknown)
{
    struct fixture *fixture = fixture_leading();
    struct answer answer = {0}, read = {0};

    assert_ok(replica_propose(fixture->replica, view_string("x"), &answer, on_answer, &answer));
    (void)uv_run(&fixture->loop, UV_RUN_NOWAIT);
    if (!answer.is_done && fixture->revision == 0) {
        (void)usleep(600 * 1000); /* as SIGSTOP would, with the write already on its way */
        assert_true(loop_until(&fixture->loop, &answer.is_done, WAIT_MS));
        assert_status(answer.status, STATUS_UNKNOWN);
        assert_int_equal(answer.revision, 0); /* applied without its slot */
        assert_int_equal(fixture->revision, 1);
    }
    /* It is the only voter and leads on. */
    while (replica_read(fixture->replica, on_answer, &read) != STATUS_OK) {
        loop_for(&fixture->loop, 10);
    }
    assert_true(loop_until(&fixture->loop, &read.is_done, WAIT_MS));
    propose_and_wait(fixture, view_string("y"));
    fixture_free(fixture);
}

TEST(what_is_applied_may_propose_and_change_no_members)
{
    struct fixture *fixture = fixture_leading();
    struct answer answer = {0};

    fixture->orders_from_apply = true;
    assert_ok(replica_propose(fixture->replica, view_string("x"), NULL, on_answer, &answer));
    assert_true(loop_until(&fixture->loop, &answer.is_done, WAIT_MS));
    assert_status(fixture->add_status, STATUS_BUSY);
    assert_status(fixture->step_down_status, STATUS_BUSY);
    assert_true(loop_until(&fixture->loop, &fixture->late.is_done, WAIT_MS));
    assert_ok(fixture->late.status);
    assert_int_equal(fixture->revision, 2);
    fixture_free(fixture);
}
