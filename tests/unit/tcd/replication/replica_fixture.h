/* A member in the test's own process, with a machine that counts and hashes what it is given. */
#ifndef TCCP_TESTS_REPLICA_FIXTURE_H
#define TCCP_TESTS_REPLICA_FIXTURE_H

#include "tcd/replication/replica.h"

#include "tests/support/base/test.h"
#include "tests/support/transport/credentials.h"
#include "tests/support/transport/loop.h"

#include <arpa/inet.h>
#include <ftw.h>
#include <signal.h>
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
    uint64_t revision, applied_with_slot, applied_own;
    struct digest digest;
    bool leads, is_closed, snapshot_fails, orders_from_apply;
    unsigned snapshots_held;
    enum status add_status, step_down_status;
    unsigned leadership_calls;
    struct answer late;
};

static inline void on_answer(void *argument, enum status status);

static inline void machine_apply(void *context, struct view command, void *slot)
{
    struct fixture *fixture = context;
    struct answer *answer = slot;

    fixture->digest = sha256_two(digest_view(&fixture->digest), command);
    fixture->revision++;
    fixture->applied_own += replica_applies_own_proposal(fixture->replica);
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

static inline void kept_release(void *owner)
{
    struct kept *kept = owner;

    kept->fixture->snapshots_held--;
    memset(kept, 0xee, sizeof *kept);
    free(kept);
}

static inline enum status machine_snapshot(void *context, struct replica_snapshot *ret_snapshot)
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
    *ret_snapshot = (struct replica_snapshot){
        .part_count = 2, .parts = kept->parts, .owner = kept, .release = kept_release};
    fixture->snapshots_held++;
    return STATUS_OK;
}

static inline enum status machine_restore(void *context, struct view snapshot)
{
    struct fixture *fixture = context;
    struct reader reader = reader_of(snapshot);

    fixture->revision = reader_u64(&reader);
    reader_copy(&reader, fixture->digest.bytes, SHA256_SIZE);
    return reader_done(&reader) ? STATUS_OK : STATUS_MALFORMED;
}

static inline void machine_position(void *context, uint64_t *ret_revision,
                                    struct digest *ret_digest)
{
    struct fixture *fixture = context;

    *ret_revision = fixture->revision;
    *ret_digest = fixture->digest;
}

static inline void on_leadership(void *argument, bool is_leader, uint64_t term)
{
    struct fixture *fixture = argument;

    (void)term;
    fixture->leads = is_leader;
    fixture->leadership_calls++;
}

static inline void on_fatal(void *argument, enum replica_fault fault, const char *detail)
{
    (void)argument;
    (void)fprintf(stderr, "%s: %s\n", replica_fault_name(fault), detail);
}

static inline enum status identify(void *argument, struct view certificate, uint64_t *ret_raft_id,
                                   struct refusal *ret_refusal)
{
    (void)argument, (void)certificate, (void)ret_raft_id;
    return refuse(ret_refusal, REFUSAL_CERTIFICATE_ROLE, "alone");
}

static inline unsigned free_port(void)
{
    struct sockaddr_in name = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof name;
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    assert_int_equal(bind(fd, (struct sockaddr *)&name, sizeof name), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&name, &size), 0);
    (void)close(fd);
    return ntohs(name.sin_port);
}

static inline struct fixture *fixture_new(void)
{
    struct fixture *fixture = calloc(1, sizeof *fixture);

    assert_non_null(fixture);
    /* As in tcd: a member may write to one that has just stopped. */
    (void)signal(SIGPIPE, SIG_IGN);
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

static inline void fixture_start(struct fixture *fixture, bool bootstrap)
{
    char error[REPLICA_ERROR_SIZE] = "";

    if (replica_open(&fixture->config, &fixture->replica, error) != STATUS_OK ||
        (bootstrap && replica_bootstrap(fixture->replica, error) != STATUS_OK) ||
        replica_start(fixture->replica, error) != STATUS_OK) {
        fail_msg("%s", error);
    }
}

static inline struct fixture *fixture_leading(void)
{
    struct fixture *fixture = fixture_new();

    fixture_start(fixture, true);
    assert_true(loop_until(fixture->config.loop, &fixture->leads, WAIT_MS));
    return fixture;
}

static inline void on_closed(void *argument)
{
    ((struct fixture *)argument)->is_closed = true;
}

static inline void fixture_stop(struct fixture *fixture)
{
    fixture->is_closed = fixture->leads = false;
    replica_close(fixture->replica, on_closed, fixture);
    assert_true(loop_until(fixture->config.loop, &fixture->is_closed, WAIT_MS));
    fixture->replica = NULL;
}

static inline int remove_one(const char *path, const struct stat *about, int kind, struct FTW *walk)
{
    (void)about, (void)kind, (void)walk;
    return remove(path);
}

static inline void fixture_free(struct fixture *fixture)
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

static inline void on_answer(void *argument, enum status status)
{
    struct answer *answer = argument;

    assert_false(answer->is_done);
    answer->is_done = true;
    answer->status = status;
    answer->seen_revision = answer->fixture ? answer->fixture->revision : 0;
}

static inline void propose_and_wait(struct fixture *fixture, struct view command)
{
    struct answer answer = {.fixture = fixture};

    assert_ok(replica_propose(fixture->replica, command, &answer, on_answer, &answer));
    assert_false(answer.is_done); /* never inside the call */
    assert_true(loop_until(&fixture->loop, &answer.is_done, WAIT_MS));
    assert_ok(answer.status);
    assert_int_equal(answer.revision, fixture->revision);
}

static inline int make_credentials(void **state)
{
    (void)state;
    credentials = credentials_make("member1");
    return 0;
}

static inline int free_credentials(void **state)
{
    (void)state;
    credentials_free(&credentials);
    return 0;
}

TESTS_HAVE(.before_all = make_credentials, .after_all = free_credentials);

#endif
