/* One member, in process; what several members do is in tests/fault/test_replica.c. */
#include "tcd/replication/replica.h"

#include "lib/daemon/file.h"
#include "lib/net/connection.h"
#include "tcd/replication/raft_libc.h"
#include "tcd/replication/witness.h"

#include "tests/support/credentials.h"
#include "tests/support/loop.h"
#include "tests/support/test.h"

#include <arpa/inet.h>
#include <dirent.h>
#include <fcntl.h>
#include <ftw.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

enum { WAIT_MS = 10000 };

static struct credentials credentials;

struct answer {
    bool is_done;
    enum status status;
    uint64_t revision; /* when it was applied */
    struct fixture *fixture;
    uint64_t seen_revision; /* when it was answered */
};

struct fixture {
    uv_loop_t loop;
    char folder[64], address[64];
    struct replica_config config;
    struct replica *replica;
    uint64_t revision, applied_with_slot;
    struct digest digest;
    bool leads, is_closed, snapshot_fails, orders_from_apply;
    unsigned snapshots_held;
    enum status add_status, step_down_status;
    unsigned leadership_calls;
    struct answer late;
};

static void on_answer(void *argument, enum status status);

static void machine_apply(void *context, struct view command, void *slot)
{
    struct fixture *fixture = context;
    struct answer *answer = slot;

    fixture->digest = sha256_two(digest_view(&fixture->digest), command);
    fixture->revision++;
    if (answer) {
        answer->revision = fixture->revision;
        fixture->applied_with_slot++;
    }
    if (fixture->orders_from_apply) {
        fixture->orders_from_apply = false;
        fixture->add_status =
            replica_add(fixture->replica, 2, "127.0.0.1:1", on_answer, &fixture->late);
        fixture->step_down_status =
            replica_step_down(fixture->replica, 0, on_answer, &fixture->late);
        assert_ok(replica_propose(fixture->replica, view_string("another"), NULL, on_answer,
                                  &fixture->late));
    }
}

/* A snapshot in two parts, whose bytes are spoilt once it is given back. */
struct kept {
    struct fixture *fixture;
    uint8_t revision[8];
    struct digest digest;
    struct view parts[2];
};

static void kept_release(void *owner)
{
    struct kept *kept = owner;

    kept->fixture->snapshots_held--;
    memset(kept, 0xee, sizeof *kept);
    free(kept);
}

static enum status machine_snapshot(void *context, struct replica_snapshot *ret_snapshot)
{
    struct fixture *fixture = context;
    struct kept *kept;

    if (fixture->snapshot_fails) {
        return STATUS_NO_MEMORY;
    }
    kept = calloc(1, sizeof *kept);
    assert_non_null(kept);
    kept->fixture = fixture;
    for (unsigned i = 0; i < 8; i++) {
        kept->revision[i] = (uint8_t)(fixture->revision >> (8 * (7 - i)));
    }
    kept->digest = fixture->digest;
    kept->parts[0] = VIEW_OF_ARRAY(kept->revision);
    kept->parts[1] = digest_view(&kept->digest);
    *ret_snapshot = (struct replica_snapshot){2, kept->parts, kept, kept_release};
    fixture->snapshots_held++;
    return STATUS_OK;
}

static enum status machine_restore(void *context, struct view snapshot)
{
    struct fixture *fixture = context;
    struct reader reader = reader_of(snapshot);

    fixture->revision = reader_u64(&reader);
    reader_copy(&reader, fixture->digest.bytes, SHA256_SIZE);
    return reader_done(&reader) ? STATUS_OK : STATUS_MALFORMED;
}

static void machine_position(void *context, uint64_t *ret_revision, struct digest *ret_digest)
{
    struct fixture *fixture = context;

    *ret_revision = fixture->revision;
    *ret_digest = fixture->digest;
}

static void on_leadership(void *argument, bool is_leader, uint64_t term)
{
    struct fixture *fixture = argument;

    (void)term;
    fixture->leads = is_leader;
    fixture->leadership_calls++;
}

static void on_fatal(void *argument, const char *reason, const char *detail)
{
    (void)argument;
    (void)fprintf(stderr, "%s: %s\n", reason, detail);
}

static enum status identify(void *argument, struct view certificate, uint64_t *ret_raft_id,
                            struct refusal *ret_refusal)
{
    (void)argument, (void)certificate, (void)ret_raft_id;
    return refuse(ret_refusal, REFUSAL_CERTIFICATE_ROLE, "alone");
}

static unsigned free_port(void)
{
    struct sockaddr_in name = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof name;
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    assert_int_equal(bind(fd, (struct sockaddr *)&name, sizeof name), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&name, &size), 0);
    (void)close(fd);
    return ntohs(name.sin_port);
}

static struct fixture *fixture_new(void)
{
    struct fixture *fixture = calloc(1, sizeof *fixture);

    assert_non_null(fixture);
    assert_int_equal(uv_loop_init(&fixture->loop), 0);
    (void)snprintf(fixture->folder, sizeof fixture->folder, "/tmp/tccp-replica-XXXXXX");
    assert_non_null(mkdtemp(fixture->folder));
    (void)snprintf(fixture->address, sizeof fixture->address, "127.0.0.1:%u", free_port());
    fixture->config = (struct replica_config){
        .loop = &fixture->loop,
        .directory = fixture->folder,
        .raft_id = 1,
        .address = fixture->address,
        .server_tls = credentials_context(&credentials, TLS_SERVER, REPLICA_ALPN, NULL),
        .client_tls = credentials_context(&credentials, TLS_CLIENT, REPLICA_ALPN, NULL),
        .identify = identify,
        .machine = {.context = fixture,
                    .apply = machine_apply,
                    .snapshot = machine_snapshot,
                    .restore = machine_restore,
                    .position = machine_position},
        .callbacks = {on_leadership, on_fatal, fixture},
        .disk_free_min = 1,
    };
    return fixture;
}

static void fixture_start(struct fixture *fixture, bool bootstrap)
{
    char error[REPLICA_ERROR_SIZE] = "";

    if (replica_open(&fixture->config, &fixture->replica, error) != STATUS_OK ||
        (bootstrap && replica_bootstrap(fixture->replica, error) != STATUS_OK) ||
        replica_start(fixture->replica, error) != STATUS_OK) {
        fail_msg("%s", error);
    }
}

static struct fixture *fixture_leading(void)
{
    struct fixture *fixture = fixture_new();

    fixture_start(fixture, true);
    assert_true(loop_until(&fixture->loop, &fixture->leads, WAIT_MS));
    return fixture;
}

static void on_closed(void *argument)
{
    ((struct fixture *)argument)->is_closed = true;
}

static void fixture_stop(struct fixture *fixture)
{
    fixture->is_closed = fixture->leads = false;
    replica_close(fixture->replica, on_closed, fixture);
    assert_true(loop_until(&fixture->loop, &fixture->is_closed, WAIT_MS));
    fixture->replica = NULL;
}

static int remove_one(const char *path, const struct stat *about, int kind, struct FTW *walk)
{
    (void)about, (void)kind, (void)walk;
    return remove(path);
}

static void fixture_free(struct fixture *fixture)
{
    if (fixture->replica) {
        fixture_stop(fixture);
    }
    assert_true(loop_finish(&fixture->loop));
    tls_context_release(fixture->config.server_tls);
    tls_context_release(fixture->config.client_tls);
    (void)nftw(fixture->folder, remove_one, 8, FTW_DEPTH | FTW_PHYS);
    free(fixture);
}

static void on_answer(void *argument, enum status status)
{
    struct answer *answer = argument;

    assert_false(answer->is_done);
    answer->is_done = true;
    answer->status = status;
    answer->seen_revision = answer->fixture ? answer->fixture->revision : 0;
}

static void propose_and_wait(struct fixture *fixture, struct view command)
{
    struct answer answer = {.fixture = fixture};

    assert_ok(replica_propose(fixture->replica, command, &answer, on_answer, &answer));
    assert_false(answer.is_done); /* never inside the call */
    assert_true(loop_until(&fixture->loop, &answer.is_done, WAIT_MS));
    assert_ok(answer.status);
    assert_int_equal(answer.revision, fixture->revision);
}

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
    assert_true(statistics.entries_proposed < 10);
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
    assert_true(digest_equal(&fixture->digest, &digest));
    assert_int_equal(fixture->applied_with_slot, 0);
    fixture_free(fixture);
}

TEST(snapshots_come_by_bytes_and_are_restored)
{
    struct fixture *fixture = fixture_new();
    static const uint8_t command[10000] = {1};
    struct replica_statistics statistics;

    fixture->config.snapshot_bytes = 50000;
    fixture->config.trailing_bytes = 20000;
    fixture_start(fixture, true);
    assert_true(loop_until(&fixture->loop, &fixture->leads, WAIT_MS));
    fixture->snapshot_fails = true;
    for (unsigned i = 0; i < 7; i++) {
        propose_and_wait(fixture, VIEW_OF_ARRAY(command));
    }
    fixture->snapshot_fails = false; /* One that failed is made up for later. */
    for (unsigned i = 0; i < 20; i++) {
        propose_and_wait(fixture, VIEW_OF_ARRAY(command));
    }
    replica_statistics(fixture->replica, &statistics);
    assert_in_range(statistics.snapshots_taken, 2, 5);
    loop_for(&fixture->loop, 50);
    fixture_stop(fixture);
    assert_int_equal(fixture->snapshots_held, 0); /* each was given back */
    fixture->revision = 0;
    fixture->digest = (struct digest){{0}};
    fixture_start(fixture, false);
    assert_true(loop_until(&fixture->loop, &fixture->leads, WAIT_MS));
    assert_int_equal(fixture->revision, 27);
    replica_statistics(fixture->replica, &statistics);
    assert_int_equal(statistics.snapshots_restored, 1);
    propose_and_wait(fixture, view_string("more"));
    fixture_free(fixture);
}

/* Or libraft has stopped calling what tcd/replication/raft_libc.c replaces. */
TEST(libraft_gets_segments_that_were_written_before)
{
    struct fixture *fixture;
    char path[PATH_MAX];
    int fd;

    raft_libc_set_room(2 * SEGMENT_SIZE);
    fixture = fixture_leading();
    (void)snprintf(path, sizeof path, "%s/open-2", fixture->folder);
    fd = open(path, O_RDONLY | O_CLOEXEC);
    assert_int_equal(lseek(fd, 0, SEEK_HOLE), SEGMENT_SIZE);
    assert_int_equal(close(fd), 0);
    fixture_free(fixture);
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

/* --- another member's connection --- */

struct peer {
    struct connection *connection;
    bool is_open, is_closed;
};

static void on_peer_open(struct connection *connection, void *argument,
                         const struct connection_peer *peer)
{
    (void)connection, (void)peer;
    ((struct peer *)argument)->is_open = true;
}

static void on_peer_frame(struct connection *connection, void *argument, struct view frame)
{
    (void)connection, (void)argument, (void)frame;
}

static void on_peer_close(struct connection *connection, void *argument, enum status reason,
                          const char *detail)
{
    (void)connection, (void)reason, (void)detail;
    ((struct peer *)argument)->is_closed = true;
}

static void peer_dial(struct fixture *fixture, struct peer *peer)
{
    assert_ok(connection_dial(
        &(struct dial_config){.loop = &fixture->loop,
                              .address = fixture->address,
                              .tls = fixture->config.client_tls,
                              .callbacks = {on_peer_open, on_peer_frame, NULL, on_peer_close},
                              .argument = peer},
        &peer->connection));
    assert_true(loop_until(&fixture->loop, &peer->is_open, WAIT_MS));
}

static enum status identify_second(void *argument, struct view certificate, uint64_t *ret_raft_id,
                                   struct refusal *ret_refusal)
{
    (void)argument, (void)certificate, (void)ret_refusal;
    *ret_raft_id = 2;
    return STATUS_OK;
}

TEST(silent_strangers_keep_no_member_out)
{
    enum { STRANGERS = 200 };
    struct fixture *fixture = fixture_new();
    struct peer early = {0}, late = {0};
    struct address address;
    int fds[STRANGERS];

    fixture->config.identify = identify_second;
    fixture_start(fixture, true);
    peer_dial(fixture, &early);
    assert_ok(address_parse(fixture->address, &address));
    for (unsigned i = 0; i < STRANGERS; i++) {
        struct sockaddr_in name = {.sin_family = AF_INET,
                                   .sin_addr.s_addr = htonl(INADDR_LOOPBACK),
                                   .sin_port = htons(address.port)};

        fds[i] = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
        assert_int_equal(connect(fds[i], (struct sockaddr *)&name, sizeof name), 0);
    }
    loop_for(&fixture->loop, 50);
    peer_dial(fixture, &late);
    loop_for(&fixture->loop, 50);
    assert_false(early.is_closed || late.is_closed);
    connection_close(early.connection);
    connection_close(late.connection);
    for (unsigned i = 0; i < STRANGERS; i++) {
        (void)close(fds[i]);
    }
    fixture_free(fixture);
}

static int make_credentials(void **state)
{
    (void)state;
    credentials = credentials_make("member1");
    return 0;
}

static int free_credentials(void **state)
{
    (void)state;
    credentials_free(&credentials);
    return 0;
}

TESTS_HAVE(.before_all = make_credentials, .after_all = free_credentials);

/* --- one flipped bit --- */

enum { KEPT_FILES = 64, KEPT_PATH_SIZE = 400, KEPT_ZEROS = 40 };

struct kept_file {
    char name[NAME_MAX + 1];
    struct bytes content;
};

/* A folder as a crash leaves it, without most of the zeros that wait for entries. */
struct kept_folder {
    size_t count;
    struct kept_file files[KEPT_FILES];
};

static void kept_free(struct kept_folder *kept)
{
    for (size_t i = 0; i < kept->count; i++) {
        bytes_free(&kept->files[i].content);
    }
}

/* Changes when a file comes, goes or gets another name. */
static uint64_t names_sum(const char *directory)
{
    DIR *stream = opendir(directory);
    struct dirent *entry;
    uint64_t sum = 0;

    assert_non_null(stream);
    while ((entry = readdir(stream))) {
        struct digest digest = sha256(view_string(entry->d_name));

        sum += raft_number(digest.bytes, 8);
    }
    (void)closedir(stream);
    return sum;
}

/* False: libraft's threads were just renaming files. */
static bool folder_keep(const char *directory, struct kept_folder *ret_kept)
{
    uint64_t names = names_sum(directory);
    DIR *stream = opendir(directory);
    struct dirent *entry;
    bool is_whole = true;

    *ret_kept = (struct kept_folder){0};
    assert_non_null(stream);
    while ((entry = readdir(stream))) {
        struct kept_file *file = &ret_kept->files[ret_kept->count];
        char path[KEPT_PATH_SIZE];
        size_t used;

        (void)snprintf(path, sizeof path, "%s/%s", directory, entry->d_name);
        if (entry->d_type != DT_REG || strncmp(entry->d_name, "tmp-", 4) == 0) {
            continue;
        }
        if (file_read(path, 64 << 20, &file->content) != STATUS_OK) {
            is_whole = false;
            continue;
        }
        for (used = file->content.size; used > 0 && file->content.data[used - 1] == 0; used--) {
        }
        if (used == 0) {
            bytes_free(&file->content);
            continue;
        }
        if (strncmp(entry->d_name, "open-", 5) == 0) {
            file->content.size = (used + 7) / 8 * 8 + KEPT_ZEROS;
        }
        (void)snprintf(file->name, sizeof file->name, "%s", entry->d_name);
        assert_true(++ret_kept->count < KEPT_FILES);
    }
    (void)closedir(stream);
    if (!is_whole || names_sum(directory) != names) {
        kept_free(ret_kept);
        return false;
    }
    return true;
}

static void file_put(const char *directory, const struct kept_file *file)
{
    char path[KEPT_PATH_SIZE];
    int fd;

    (void)snprintf(path, sizeof path, "%s/%s", directory, file->name);
    fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    assert_int_equal(write(fd, file->content.data, file->content.size), file->content.size);
    (void)close(fd);
}

static void folder_put(const char *directory, const struct kept_folder *kept)
{
    (void)nftw(directory, remove_one, 8, FTW_DEPTH | FTW_PHYS);
    assert_int_equal(mkdir(directory, 0700), 0);
    for (size_t i = 0; i < kept->count; i++) {
        file_put(directory, &kept->files[i]);
    }
}

/* The member starts from the folder, and has lost nothing. */
static void assert_harmless(struct fixture *fixture, const struct kept_folder *kept,
                            uint64_t revision, const struct digest *digest, uint64_t term)
{
    folder_put(fixture->folder, kept);
    fixture->revision = 0;
    memset(&fixture->digest, 0, sizeof fixture->digest);
    fixture_start(fixture, false);
    assert_true(loop_until(&fixture->loop, &fixture->leads, WAIT_MS));
    assert_int_equal(fixture->revision, revision);
    assert_true(digest_equal(&fixture->digest, digest));
    assert_true(replica_term(fixture->replica) >= term);
    fixture_stop(fixture);
}

static bool witness_is_current(const struct fixture *fixture)
{
    struct replica_statistics statistics;
    OWN(bytes) struct bytes bytes = {0};
    struct witness witness;
    char path[KEPT_PATH_SIZE];

    replica_statistics(fixture->replica, &statistics);
    (void)snprintf(path, sizeof path, "%s/witness", fixture->folder);
    return file_read(path, WITNESS_SIZE, &bytes) == STATUS_OK &&
           witness_parse(bytes_view(&bytes), &witness) == STATUS_OK &&
           witness.last_index == statistics.last_index;
}

static void folder_make(struct fixture *fixture, struct kept_folder *ret_kept)
{
    struct replica_statistics statistics = {0};

    fixture->config.snapshot_bytes = 500;
    fixture_start(fixture, true);
    assert_true(loop_until(&fixture->loop, &fixture->leads, WAIT_MS));
    while (statistics.snapshots_taken < 2) {
        propose_and_wait(fixture, view_string("before the last snapshot"));
        replica_statistics(fixture->replica, &statistics);
    }
    /* Proposing on would begin another one meanwhile, and another segment with it. */
    while (fixture->snapshots_held > 0) {
        (void)uv_run(&fixture->loop, UV_RUN_ONCE);
    }
    propose_and_wait(fixture, view_string("one"));
    propose_and_wait(fixture, view_string("two"));
    while (!witness_is_current(fixture)) {
        (void)uv_run(&fixture->loop, UV_RUN_ONCE);
    }
    while (!folder_keep(fixture->folder, ret_kept)) {
        (void)uv_run(&fixture->loop, UV_RUN_ONCE);
    }
}

/* Of term and vote each bit, of the others one in each byte at least: the member refuses to start
 * and says why, or nothing is lost. */
TEST(no_flipped_bit_passes_unnoticed)
{
    enum { EVERY = 41, STEP = 7 }; /* of those that are let pass, so many are tried */
    struct fixture *fixture = fixture_new();
    struct kept_folder kept;
    struct digest digest;
    uint64_t revision, term;
    size_t refused = 0, passed = 0;
    char error[REPLICA_ERROR_SIZE];

    folder_make(fixture, &kept);
    revision = fixture->revision;
    digest = fixture->digest;
    term = replica_term(fixture->replica);
    fixture_stop(fixture);
    assert_harmless(fixture, &kept, revision, &digest, term);
    folder_put(fixture->folder, &kept);
    for (size_t i = 0; i < kept.count; i++) {
        struct kept_file *file = &kept.files[i];
        size_t step = file->content.size > RAFT_METADATA_SIZE ? STEP : 1;

        for (size_t bit = 0; bit < 8 * file->content.size; bit += step) {
            enum status status;

            file->content.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
            file_put(fixture->folder, file);
            error[0] = 0;
            status = replica_check_files(fixture->folder, error);
            if (status == STATUS_MALFORMED) {
                assert_non_null(strstr(error, "is damaged"));
                refused++;
            } else {
                assert_ok(status);
                if (passed++ % EVERY == 0) {
                    assert_harmless(fixture, &kept, revision, &digest, term);
                    folder_put(fixture->folder, &kept);
                }
            }
            file->content.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
        }
        file_put(fixture->folder, file);
    }
    kept_free(&kept);
    print_message("# %zu bits refused, %zu harmless\n", refused, passed);
    assert_true(refused > passed);
    fixture_free(fixture);
}

/* libraft writes the first term, and then the log. */
TEST(a_bootstrap_that_was_cut_off_is_done_again)
{
    uint8_t metadata[RAFT_METADATA_SIZE] = {[0] = 1, [8] = 1, [16] = 1};
    struct kept_file file = {"metadata1", {metadata, sizeof metadata}};
    struct fixture *fixture = fixture_new();
    char error[REPLICA_ERROR_SIZE] = "";

    file_put(fixture->folder, &file);
    assert_ok(replica_clear_founding(fixture->folder, error));
    fixture_start(fixture, true);
    assert_true(loop_until(&fixture->loop, &fixture->leads, WAIT_MS));
    fixture_stop(fixture);
    /* What has a log stays. */
    assert_ok(replica_clear_founding(fixture->folder, error));
    fixture->leads = false;
    fixture_start(fixture, false);
    assert_true(loop_until(&fixture->loop, &fixture->leads, WAIT_MS));
    fixture_free(fixture);
}

/* As a crash leaves it while libraft removes entries, file after file. */
TEST(a_log_with_a_gap_is_refused_before_libraft_sees_it)
{
    struct fixture *fixture = fixture_new();
    char path[KEPT_PATH_SIZE], error[REPLICA_ERROR_SIZE] = "";

    for (unsigned i = 0; i < 2; i++) {
        fixture->revision = 0;
        memset(&fixture->digest, 0, sizeof fixture->digest);
        fixture_start(fixture, i == 0);
        assert_true(loop_until(&fixture->loop, &fixture->leads, WAIT_MS));
        propose_and_wait(fixture, view_string("one"));
        fixture_stop(fixture);
    }
    assert_ok(replica_check_files(fixture->folder, error));
    (void)snprintf(path, sizeof path, "%s/%016u-%016u", fixture->folder, 1, 1);
    assert_int_equal(unlink(path), 0);
    assert_status(replica_check_files(fixture->folder, error), STATUS_MALFORMED);
    assert_non_null(strstr(error, "does not follow"));
    fixture_free(fixture);
}
