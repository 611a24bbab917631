/* The replicated log on real processes and disks: killed, stopped, cut off, filled up. */
#include "tests/support/cluster/cluster.h"

#include "tests/support/base/test.h"
#include "tests/support/transport/credentials.h"

#include <dirent.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

enum { MEMBERS = 3, WAIT_MS = 20000, FATAL_EXIT = 3 };

static const char *const traced[] = {"trace=1", NULL};

static void assert_consistent(struct cluster *cluster)
{
    const char *wrong;

    if (!cluster_converge(cluster, WAIT_MS)) {
        for (unsigned i = 0; i < cluster->count; i++) {
            print_message("# member %u: revision %llu digest %.16s term %llu\n", i + 1,
                          cluster->members[i].status.revision, cluster->members[i].status.digest,
                          cluster->members[i].status.term);
        }
        fail_msg("the members do not converge");
    }
    wrong = cluster_check(cluster);
    if (wrong) {
        fail_msg("%s", wrong);
    }
}

static int compare_doubles(const void *left, const void *right)
{
    double a = *(const double *)left, b = *(const double *)right;

    return (a > b) - (a < b);
}

TEST(a_killed_leader_costs_no_answered_command)
{
    enum { ROUNDS = 5 };
    struct cluster *cluster = cluster_running(MEMBERS, traced);
    double failover_s[ROUNDS];

    for (unsigned round = 0; round < ROUNDS; round++) {
        unsigned leader = cluster_wait_leader(cluster, MEMBERS, WAIT_MS);
        double killed_s;

        assert_true(leader < MEMBERS);
        cluster_load(cluster, 300);
        killed_s = now_s();
        member_kill(cluster, leader);
        assert_true(cluster_wait_leader(cluster, leader, WAIT_MS) < MEMBERS);
        failover_s[round] = now_s() - killed_s;
        cluster_load(cluster, 300);
        member_start(cluster, leader, NULL);
        assert_true(cluster->members[leader].is_ready);
        cluster_load(cluster, 200);
    }
    assert_consistent(cluster);
    assert_true(cluster_count_ok(cluster, OPERATION_PROPOSE) > 200);
    assert_true(cluster_count_ok(cluster, OPERATION_READ) > 100);
    qsort(failover_s, ROUNDS, sizeof *failover_s, compare_doubles);
    print_message("# failover: median %.0f ms, longest %.0f ms; %zu commands, %zu reads answered\n",
                  failover_s[ROUNDS / 2] * 1e3, failover_s[ROUNDS - 1] * 1e3,
                  cluster_count_ok(cluster, OPERATION_PROPOSE),
                  cluster_count_ok(cluster, OPERATION_READ));
    cluster_free(cluster);
}

TEST(all_members_killed_at_once_come_back_with_everything)
{
    struct cluster *cluster = cluster_running(MEMBERS, traced);

    cluster_load(cluster, 500);
    for (unsigned i = 0; i < MEMBERS; i++) {
        member_signal(cluster, i, SIGKILL);
    }
    for (unsigned i = 0; i < MEMBERS; i++) {
        member_kill(cluster, i);
    }
    for (unsigned i = 0; i < MEMBERS; i++) {
        member_start(cluster, i, NULL);
    }
    assert_true(cluster_wait_leader(cluster, MEMBERS, WAIT_MS) < MEMBERS);
    cluster_load(cluster, 200);
    assert_consistent(cluster);
    for (unsigned i = 0; i < MEMBERS; i++) {
        assert_int_equal(member_quit(cluster, i), 0);
    }
    cluster_free(cluster);
}

TEST(a_leader_that_slept_answers_nothing_stale)
{
    struct cluster *cluster = cluster_running(MEMBERS, traced);

    for (unsigned round = 0; round < 4; round++) {
        unsigned leader = cluster_wait_leader(cluster, MEMBERS, WAIT_MS), successor;

        assert_true(leader < MEMBERS);
        cluster_load(cluster, 200);
        /* Orders that it finds when it wakes, believing that it leads. */
        member_signal(cluster, leader, SIGSTOP);
        for (unsigned i = 0; i < 5; i++) {
            (void)cluster_read(cluster, leader);
            (void)cluster_propose(cluster, leader, 100);
        }
        successor = cluster_wait_leader(cluster, leader, WAIT_MS);
        assert_true(successor < MEMBERS);
        cluster->members[leader].leads = false;
        cluster_load(cluster, 200);
        member_signal(cluster, leader, SIGCONT);
        for (unsigned i = 0; i < 20; i++) {
            (void)cluster_read(cluster, leader);
            (void)cluster_read(cluster, successor);
            (void)cluster_propose(cluster, successor, 100);
            cluster_listen(cluster, 5);
        }
        cluster_load(cluster, 100);
    }
    assert_consistent(cluster);
    cluster_free(cluster);
}

TEST(a_leader_that_is_cut_off_acknowledges_nothing)
{
    struct cluster *cluster = cluster_running(MEMBERS, traced);
    unsigned leader, successor;
    size_t proposed, read;

    for (unsigned round = 0; round < 3; round++) {
        leader = cluster_wait_leader(cluster, MEMBERS, WAIT_MS);
        assert_true(leader < MEMBERS);
        cluster_load(cluster, 200);
        proxy_isolate(cluster->proxy, leader, true);
        proposed = cluster_propose(cluster, leader, 100);
        read = cluster_read(cluster, leader);
        successor = cluster_wait_leader(cluster, leader, WAIT_MS);
        assert_true(successor < MEMBERS);
        cluster_load(cluster, 600);
        assert_true(cluster_wait(cluster, proposed, WAIT_MS) &&
                    cluster_wait(cluster, read, WAIT_MS));
        assert_string_not_equal(cluster->operations[proposed].result, "OK");
        assert_string_equal(cluster->operations[read].result, "NOT_LEADER");
        proxy_isolate(cluster->proxy, leader, false);
        cluster_load(cluster, 300);
    }
    assert_consistent(cluster);
    cluster_free(cluster);
}

TEST(one_way_cuts_end_with_one_leader)
{
    struct cluster *cluster = cluster_running(MEMBERS, traced);
    unsigned leader = cluster_wait_leader(cluster, MEMBERS, WAIT_MS);
    unsigned first = (leader + 1) % MEMBERS, second = (leader + 2) % MEMBERS;

    /* It is heard, and hears nobody. */
    proxy_set_cut(cluster->proxy, first, leader, true);
    proxy_set_cut(cluster->proxy, second, leader, true);
    cluster_load(cluster, 1500);
    assert_true(cluster_wait_leader(cluster, leader, WAIT_MS) < MEMBERS);
    proxy_isolate(cluster->proxy, leader, false);
    cluster_load(cluster, 500);
    /* One follower hears nobody. */
    leader = cluster_wait_leader(cluster, MEMBERS, WAIT_MS);
    first = (leader + 1) % MEMBERS;
    proxy_set_cut(cluster->proxy, leader, first, true);
    proxy_set_cut(cluster->proxy, (leader + 2) % MEMBERS, first, true);
    cluster_load(cluster, 1500);
    proxy_isolate(cluster->proxy, first, false);
    cluster_load(cluster, 300);
    assert_consistent(cluster);
    cluster_free(cluster);
}

/* Only the last member misses a leader after the usual time. The others would replace theirs after
 * any stall of a busy machine, which a test of the term could not tell from a disturbance. */
static struct cluster *cluster_with_one_impatient_member(void)
{
    static const char *const patient[] = {"trace=1", "election_timeout_ms=10000", NULL};
    struct cluster *cluster = cluster_running(MEMBERS, patient);

    member_kill(cluster, MEMBERS - 1);
    cluster->members[MEMBERS - 1].options[1] = NULL;
    member_start(cluster, MEMBERS - 1, NULL);
    cluster_load(cluster, 100);
    assert_consistent(cluster);
    return cluster;
}

TEST(a_follower_that_returns_does_not_disturb)
{
    struct cluster *cluster = cluster_with_one_impatient_member();
    const unsigned leader = 0, follower = MEMBERS - 1;
    unsigned long long term;

    assert_true(member_ask_status(cluster, leader, WAIT_MS));
    term = cluster->members[leader].status.term;
    proxy_isolate(cluster->proxy, follower, true);
    cluster_load(cluster, 1500);
    proxy_isolate(cluster->proxy, follower, false);
    cluster_load(cluster, 1000);
    assert_true(member_ask_status(cluster, leader, WAIT_MS));
    assert_true(cluster->members[leader].status.leads);
    assert_int_equal(cluster->members[leader].status.term, term); /* pre-vote */
    assert_consistent(cluster);
    cluster_free(cluster);
}

/* libraft looks at its timers once a heartbeat: this member never misses a leader by itself. */
static void member_restart_without_timers(struct cluster *cluster, unsigned member)
{
    member_kill(cluster, member);
    member_start(cluster, member, "heartbeat_timeout_ms=3600000");
    cluster_load(cluster, 100);
    assert_consistent(cluster);
}

TEST(the_first_who_misses_the_leader_is_elected)
{
    struct cluster *cluster = cluster_running(MEMBERS, traced);
    unsigned leader;

    member_restart_without_timers(cluster, 2);
    leader = cluster_wait_leader(cluster, 2, WAIT_MS);
    assert_true(leader < 2);
    member_kill(cluster, leader);
    assert_int_equal(cluster_wait_leader(cluster, leader, WAIT_MS), 1 - leader);
    cluster_free(cluster);
}

TEST(a_vote_reaches_a_member_that_has_restarted)
{
    static const char *const patient[] = {"trace=1", "election_timeout_ms=5000", NULL};
    struct cluster *cluster = cluster_running(MEMBERS, patient);

    /* The third has had a connection to the first, and no reason to notice its end. */
    assert_string_equal(member_change(cluster, 0, "step-down", 2, ""), "OK");
    assert_int_equal(cluster_wait_leader(cluster, 0, WAIT_MS), 1);
    member_restart_without_timers(cluster, 0);
    /* The first asks once, and only the third hears it. */
    cluster_listen(cluster, 200);
    proxy_set_cut(cluster->proxy, 0, 1, true);
    /* The second never hears of its successor, so it would answer only after the next election. */
    member_order(cluster, 1, "step-down c 1");
    assert_int_equal(cluster_wait_leader(cluster, 1, WAIT_MS), 0);
    cluster_free(cluster);
}

/* Commits continue during a snapshot, so their number does not determine that of the snapshots. */
static void commit_for_snapshots(struct cluster *cluster, unsigned member, unsigned count)
{
    const double until_s = now_s() + 3 * WAIT_MS / 1e3;
    uint64_t wanted;

    assert_true(member_ask_status(cluster, member, WAIT_MS));
    wanted = cluster->members[member].status.snapshots + count;
    do {
        const unsigned leader = cluster_wait_leader(cluster, MEMBERS, WAIT_MS);

        assert_true(leader < MEMBERS);
        if (now_s() > until_s) {
            fail_msg("member %u has taken %llu snapshots at revision %llu", member + 1,
                     cluster->members[member].status.snapshots,
                     cluster->members[member].status.revision);
        }
        assert_true(cluster_wait(cluster, cluster_propose(cluster, leader, 2000), WAIT_MS));
        assert_true(member_ask_status(cluster, member, WAIT_MS));
    } while (cluster->members[member].status.snapshots < wanted);
}

TEST(a_member_survives_a_snapshot_that_arrives_while_it_takes_its_own)
{
    static const char *const options[] = {"trace=1", "snapshot_bytes=100000", "trailing_bytes=1000",
                                          "election_timeout_ms=2000", NULL};
    struct cluster *cluster = cluster_running(MEMBERS, options);
    const unsigned leader = cluster_wait_leader(cluster, MEMBERS, WAIT_MS);
    const unsigned follower = (leader + 1) % MEMBERS;
    const int gate = open(cluster->members[follower].directory, O_RDONLY | O_CLOEXEC);
    uint64_t restored;

    assert_int_equal(flock(gate, LOCK_EX), 0);
    commit_for_snapshots(cluster, follower, 1);
    restored = cluster->members[follower].status.restored;
    member_signal(cluster, follower, SIGSTOP);
    commit_for_snapshots(cluster, leader, 5);
    member_signal(cluster, follower, SIGCONT);
    /* The leader's snapshot arrives, and must have no effect yet. */
    cluster_listen(cluster, 1000);
    assert_true(member_ask_status(cluster, follower, WAIT_MS));
    assert_int_equal(cluster->members[follower].status.restored, restored);
    /* By the time it has an effect, the leader has newer ones, and must send the latest. */
    commit_for_snapshots(cluster, leader, 2);
    assert_int_equal(close(gate), 0);
    assert_consistent(cluster);
    assert_true(cluster->members[follower].status.restored > restored);
    cluster_free(cluster);
}

TEST(a_member_that_lags_far_behind_gets_a_snapshot)
{
    static const char *const options[] = {"trace=1", "snapshot_bytes=100000", "trailing_bytes=1000",
                                          NULL};
    struct cluster *cluster = cluster_running(MEMBERS, options);
    unsigned leader = cluster_wait_leader(cluster, MEMBERS, WAIT_MS);
    unsigned follower = (leader + 1) % MEMBERS;

    member_kill(cluster, follower);
    commit_for_snapshots(cluster, leader, 5);
    member_start(cluster, follower, NULL);
    cluster_load(cluster, 500);
    assert_consistent(cluster);
    assert_true(cluster->members[follower].status.restored >= 1);
    /* And a restart from snapshot and log. */
    member_kill(cluster, follower);
    member_start(cluster, follower, NULL);
    cluster_load(cluster, 200);
    assert_consistent(cluster);
    cluster_free(cluster);
}

TEST(snapshots_under_load_and_kills_lose_nothing)
{
    static const char *const options[] = {"trace=1", "snapshot_bytes=20000", "trailing_bytes=1000",
                                          NULL};
    struct cluster *cluster = cluster_running(MEMBERS, options);

    for (unsigned round = 0; round < 6; round++) {
        unsigned victim = round % MEMBERS;

        cluster_load(cluster, 300);
        member_kill(cluster, victim);
        (void)cluster_wait_leader(cluster, victim, WAIT_MS);
        cluster_load(cluster, 600);
        member_start(cluster, victim, NULL);
        assert_true(cluster->members[victim].is_ready);
    }
    cluster_load(cluster, 300);
    assert_consistent(cluster);
    cluster_free(cluster);
}

/* A former leader has to drop its last entry, and after a longer absence to take a snapshot. */
LONG_TEST(kills_of_a_former_leader_never_look_like_tampering)
{
    static const char *const options[] = {"trace=1", "snapshot_bytes=20000", "trailing_bytes=1000",
                                          "macs=1", NULL};
    struct cluster *cluster = cluster_running(MEMBERS, options);

    for (unsigned round = 0; round < 4; round++) {
        const unsigned leader = cluster_wait_leader(cluster, MEMBERS, WAIT_MS);

        assert_true(leader < MEMBERS);
        proxy_isolate(cluster->proxy, leader, true);
        (void)cluster_propose(cluster, leader, 100);
        for (unsigned i = 0; i < (round % 2 ? 100u : 1u); i++) {
            const unsigned successor = cluster_wait_leader(cluster, leader, WAIT_MS);

            assert_true(successor < MEMBERS);
            assert_true(cluster_wait(cluster, cluster_propose(cluster, successor, 2000), WAIT_MS));
        }
        proxy_isolate(cluster->proxy, leader, false);
        for (unsigned life_ms = round; life_ms < 300; life_ms += 50) {
            assert_false(cluster->members[leader].is_fatal);
            member_kill(cluster, leader);
            member_start(cluster, leader, NULL);
            if (!cluster->members[leader].is_ready) {
                fail_msg("%s", cluster->members[leader].last_failure);
            }
            cluster_load(cluster, life_ms);
        }
        assert_consistent(cluster);
    }
    cluster_free(cluster);
}

TEST(a_member_that_lost_its_disk_joins_under_a_new_id)
{
    struct cluster *cluster = cluster_running(MEMBERS, traced);
    struct cluster_member *member = &cluster->members[2];
    struct credentials credentials;
    uint64_t connections;
    char rest[80];

    cluster_load(cluster, 300);
    member_kill(cluster, 2);
    assert_true(cluster_wait_leader(cluster, 2, WAIT_MS) == 0);
    cluster_load(cluster, 300); /* It is missed, and dialed again and again. */
    assert_string_equal(member_change(cluster, 0, "remove", 3, ""), "OK");
    member->raft_id = 4;
    (void)snprintf(member->directory, sizeof member->directory, "%s/new", cluster->folder);
    assert_int_equal(mkdir(member->directory, 0700), 0);
    credentials = credentials_make("member4");
    credentials_save(&credentials, member->credentials);
    credentials_free(&credentials);
    member_start(cluster, 2, NULL);
    (void)snprintf(rest, sizeof rest, "%s", member->address);
    assert_string_equal(member_change(cluster, 0, "add", 4, rest), "OK");
    assert_string_equal(member_change(cluster, 0, "assign", 4, "1"), "OK");
    assert_string_equal(member_change(cluster, 0, "assign", 4, "1"), "CONFLICT");
    assert_string_equal(member_change(cluster, 0, "add", 4, rest), "EXISTS");
    assert_string_equal(member_change(cluster, 0, "remove", 1, ""), "DENIED");
    assert_string_equal(member_change(cluster, 0, "remove", 9, ""), "NOT_FOUND");
    assert_string_equal(member_change(cluster, 0, "add", 9, "nonsense"), "MALFORMED");
    /* Nobody looks for its former self at its address. */
    assert_consistent(cluster);
    connections = proxy_traffic(cluster->proxy, 2).connections;
    cluster_load(cluster, 500);
    assert_int_equal(proxy_traffic(cluster->proxy, 2).connections, connections);
    /* The new one votes: it and one other are enough. */
    member_kill(cluster, 1);
    cluster_load(cluster, 300);
    assert_consistent(cluster);
    cluster_free(cluster);
}

/* A large state, and a log that has begun behind it: only a snapshot helps who has nothing. */
TEST(who_joins_is_sent_one_snapshot)
{
    enum { STATE_BYTES = 48 << 20, ROUNDS = 2 };
    static const char *const options[] = {"trace=1", "snapshot_bytes=4000000",
                                          "trailing_bytes=1000", "state_bytes=50331648", NULL};
    struct cluster *cluster = cluster_new(MEMBERS);
    char first_segment[300];

    for (unsigned i = 0; i < MEMBERS; i++) {
        memcpy(cluster->members[i].options, options, sizeof options);
    }
    member_start(cluster, 0, "bootstrap=1");
    assert_int_equal(cluster_wait_leader(cluster, MEMBERS, WAIT_MS), 0);
    (void)snprintf(first_segment, sizeof first_segment, "%s/%016d-%016d",
                   cluster->members[0].directory, 1, 1);
    /* Until a snapshot has taken its place: entries for one, then next to nothing for another. */
    for (unsigned i = 0; access(first_segment, F_OK) == 0; i++) {
        size_t operation = cluster_propose(cluster, 0, i < 110 ? 40000 : 10);

        assert_true(cluster_wait(cluster, operation, WAIT_MS));
    }
    for (unsigned i = 1; i <= ROUNDS; i++) {
        member_start(cluster, i, NULL);
        assert_string_equal(member_change(cluster, 0, "add", i + 1, cluster->members[i].address),
                            "OK");
        assert_string_equal(member_change(cluster, 0, "assign", i + 1, "1"), "OK");
        assert_consistent(cluster);
        assert_int_equal(cluster->members[i].status.restored, 1);
        assert_true(proxy_traffic(cluster->proxy, i).bytes < STATE_BYTES + STATE_BYTES / 4);
    }
    cluster_free(cluster);
}

TEST(a_removed_member_does_not_disturb)
{
    struct cluster *cluster = cluster_with_one_impatient_member();
    unsigned long long term;

    assert_string_equal(member_change(cluster, 0, "remove", 3, ""), "OK");
    assert_true(member_ask_status(cluster, 0, WAIT_MS));
    term = cluster->members[0].status.term;
    cluster_load(cluster, 1500);
    assert_true(member_ask_status(cluster, 0, WAIT_MS));
    assert_true(cluster->members[0].status.leads);
    assert_int_equal(cluster->members[0].status.term, term);
    member_kill(cluster, 2);
    assert_consistent(cluster);
    cluster_free(cluster);
}

TEST(leadership_is_handed_over_without_a_lost_command)
{
    struct cluster *cluster = cluster_running(MEMBERS, traced);

    for (unsigned round = 0; round < 4; round++) {
        unsigned leader = cluster_wait_leader(cluster, MEMBERS, WAIT_MS);
        unsigned next = (leader + 1) % MEMBERS;
        const char *result = "";

        cluster_load(cluster, 150);
        /* On a busy machine the other one may be too slow: then this one leads on. */
        for (unsigned attempt = 0; attempt < 5 && strcmp(result, "OK") != 0; attempt++) {
            result =
                member_change(cluster, leader, "step-down", cluster->members[next].raft_id, "");
        }
        assert_string_equal(result, "OK");
        assert_int_equal(cluster_wait_leader(cluster, leader, WAIT_MS), next);
    }
    assert_consistent(cluster);
    assert_string_equal(member_change(cluster, 0, "step-down", 7, ""),
                        cluster->members[0].leads ? "NOT_FOUND" : "NOT_LEADER");
    cluster_free(cluster);
}

/* --- who may take part --- */

TEST(a_certificate_of_another_role_or_member_is_shut_out)
{
    static const char *const names[] = {"node3", "member2", "operator"};
    struct cluster *cluster = cluster_running(MEMBERS, traced);
    struct cluster_member *member = &cluster->members[2];
    struct credentials credentials;
    unsigned long long revision;

    assert_consistent(cluster);
    revision = member->status.revision;
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        member_kill(cluster, 2);
        credentials = credentials_make(names[i]);
        credentials_save(&credentials, member->credentials);
        credentials_free(&credentials);
        member_start(cluster, 2, NULL);
        assert_true(member->is_ready);
        cluster_load(cluster, 600);
        assert_true(member_ask_status(cluster, 2, WAIT_MS));
        assert_int_equal(member->status.revision, revision); /* Nothing reaches it. */
        assert_int_equal(member->status.leader, 0);
    }
    member_kill(cluster, 2);
    credentials = credentials_make("member3");
    credentials_save(&credentials, member->credentials);
    credentials_free(&credentials);
    member_start(cluster, 2, NULL);
    assert_consistent(cluster);
    cluster_free(cluster);
}

/* --- what must halt --- */

TEST(a_member_whose_state_differs_halts_and_the_others_go_on)
{
    struct cluster *cluster = cluster_running(MEMBERS, traced);
    unsigned leader = cluster_wait_leader(cluster, MEMBERS, WAIT_MS);
    unsigned follower = (leader + 1) % MEMBERS;
    int status;

    cluster_load(cluster, 200);
    member_order(cluster, follower, "corrupt");
    (void)cluster_propose(cluster, leader, 100);
    for (unsigned i = 0; i < 200 && !cluster->members[follower].is_fatal; i++) {
        cluster_listen(cluster, 20);
    }
    assert_true(cluster->members[follower].is_fatal);
    assert_int_equal(strncmp(cluster->members[follower].last_fatal, "state-diverged ", 15), 0);
    assert_int_equal(waitpid(cluster->members[follower].pid, &status, 0),
                     cluster->members[follower].pid);
    cluster->members[follower].pid = 0;
    assert_true(WIFEXITED(status) && WEXITSTATUS(status) == FATAL_EXIT);
    cluster_load(cluster, 300);
    /* Only its memory was wrong: from disk it is right again. */
    member_start(cluster, follower, NULL);
    cluster_load(cluster, 200);
    assert_consistent(cluster);
    cluster_free(cluster);
}

/* Flips a bit in the first entries of the last segment of this kind: closed ones are two numbers.
 */
static void segment_flip(const char *directory, const char *beginning)
{
    char path[600] = "";
    struct dirent *entry;
    uint8_t byte = 0;
    DIR *folder = opendir(directory);
    int fd;

    assert_non_null(folder);
    while ((entry = readdir(folder))) {
        char candidate[600];
        struct stat about;

        (void)snprintf(candidate, sizeof candidate, "%s/%s", directory, entry->d_name);
        fd = open(candidate, O_RDONLY | O_CLOEXEC);
        if (strncmp(entry->d_name, beginning, strlen(beginning)) == 0 && fstat(fd, &about) == 0 &&
            about.st_size > 200 && pread(fd, &byte, 1, 0) == 1 && byte != 0) {
            memcpy(path, candidate, sizeof path);
        }
        (void)close(fd);
    }
    (void)closedir(folder);
    fd = open(path, O_RDWR | O_CLOEXEC);
    assert_true(fd >= 0);
    assert_int_equal(pread(fd, &byte, 1, 100), 1);
    byte ^= 1;
    assert_int_equal(pwrite(fd, &byte, 1, 100), 1);
    (void)close(fd);
}

TEST(damaged_files_are_not_started_from)
{
    static const char *const beginnings[] = {"0", "open-"};
    struct cluster *cluster = cluster_running(MEMBERS, traced);

    for (size_t i = 0; i < ARRAY_SIZE(beginnings); i++) {
        unsigned victim = (cluster_wait_leader(cluster, MEMBERS, WAIT_MS) + 1) % MEMBERS;
        struct cluster_member *member = &cluster->members[victim];
        char kept[400];

        /* Damage to the very last write looks like a crash during it: let more writes follow. */
        for (unsigned round = 0; round < 2; round++) {
            cluster_load(cluster, 150);
            assert_true(cluster_converge(cluster, WAIT_MS));
        }
        /* In order, which closes its segments, or as a crash leaves them. */
        if (i == 0) {
            assert_int_equal(member_quit(cluster, victim), 0);
        } else {
            member_kill(cluster, victim);
        }
        (void)snprintf(kept, sizeof kept, "cp -r %s %s.kept", member->directory, member->directory);
        assert_int_equal(system(kept), 0);
        segment_flip(member->directory, beginnings[i]);
        for (unsigned attempt = 0; attempt < 2; attempt++) {
            member->last_failure[0] = 0;
            member_start(cluster, victim, NULL);
            assert_false(member->is_ready);
            assert_non_null(strstr(member->last_failure, "is damaged"));
            member_kill(cluster, victim);
        }
        cluster_load(cluster, 200);
        (void)snprintf(kept, sizeof kept, "rm -r %s; mv %s.kept %s", member->directory,
                       member->directory, member->directory);
        assert_int_equal(system(kept), 0);
        member_start(cluster, victim, NULL);
        assert_consistent(cluster);
    }
    cluster_free(cluster);
}

/* Writes zeros until the file system has `left` bytes, or none, left. */
static void disk_fill(const char *folder, const char *name, off_t size)
{
    char path[600];
    int fd;

    (void)snprintf(path, sizeof path, "%s/%s", folder, name);
    fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    assert_true(fd >= 0);
    if (size > 0) {
        assert_int_equal(posix_fallocate(fd, 0, size), 0);
    } else {
        static const char zeros[65536];

        while (write(fd, zeros, sizeof zeros) > 0) {
            /* until there is no more space */
        }
    }
    (void)close(fd);
}

TEST(a_leader_with_a_full_disk_can_hand_over_and_nothing_is_lost)
{
    /* Shorter than the disk is full: what waited for room is no broken disk once there is some. */
    static const char *const options[] = {"trace=1", "disk_free_min=20000000",
                                          "disk_timeout_ms=1000", NULL};
    struct cluster *cluster;
    char folder[600], path[700];
    const char *result = "TIMEOUT";
    unsigned successor;

    if (geteuid() != 0) {
        print_message("# needs root\n");
        skip();
    }
    cluster = cluster_new(MEMBERS);
    (void)snprintf(folder, sizeof folder, "%s", cluster->members[0].directory);
    if (mount("tmpfs", folder, "tmpfs", 0, "size=100m") != 0) {
        cluster_free(cluster);
        print_message("# cannot mount a tmpfs\n");
        skip();
    }
    for (unsigned i = 0; i < MEMBERS; i++) {
        memcpy(cluster->members[i].options, options, sizeof options);
        member_start(cluster, i, i == 0 ? "bootstrap=1" : NULL);
    }
    cluster_assemble(cluster);
    cluster_load(cluster, 300);
    (void)snprintf(path, sizeof path, "%s/ballast", folder);
    disk_fill(folder, "ballast", 65 << 20); /* Low, not full. */
    do {
        assert_true(member_ask_status(cluster, 0, WAIT_MS));
    } while (!cluster->members[0].status.is_disk_low);
    /* On a busy machine the successor may be too slow, and then this member still leads. */
    for (unsigned attempt = 0; attempt < 5 && strcmp(result, "TIMEOUT") == 0; attempt++) {
        result = member_change(cluster, 0, "step-down", 2, "");
    }
    assert_string_equal(result, "OK");
    successor = cluster_wait_leader(cluster, 0, WAIT_MS);
    assert_true(successor < MEMBERS);
    cluster_load(cluster, 300);
    assert_true(member_ask_status(cluster, 0, WAIT_MS));
    assert_true(cluster->members[0].status.is_disk_low);
    disk_fill(folder, "rest", 0); /* Full. */
    /* More than the files that it made beforehand. */
    for (unsigned i = 0; i < 100; i++) {
        size_t operation = cluster_propose(cluster, successor, 400000);

        assert_true(cluster_wait(cluster, operation, WAIT_MS));
    }
    cluster_load(cluster, 1500);
    assert_false(cluster->members[0].is_fatal);
    assert_int_equal(unlink(path), 0);
    (void)snprintf(path, sizeof path, "%s/rest", folder);
    assert_int_equal(unlink(path), 0);
    cluster_load(cluster, 300);
    assert_consistent(cluster);
    assert_true(member_ask_status(cluster, 0, WAIT_MS));
    assert_false(cluster->members[0].status.is_disk_low);
    member_kill(cluster, 0);
    assert_int_equal(umount(folder), 0);
    cluster_free(cluster);
}

TEST(a_full_disk_everywhere_refuses_and_recovers)
{
    static const char *const options[] = {"trace=1", "disk_free_min=20000000", NULL};
    struct cluster *cluster;
    size_t operation;
    char path[700];

    if (geteuid() != 0) {
        print_message("# needs root\n");
        skip();
    }
    cluster = cluster_new(1);
    if (mount("tmpfs", cluster->members[0].directory, "tmpfs", 0, "size=100m") != 0) {
        cluster_free(cluster);
        print_message("# cannot mount a tmpfs\n");
        skip();
    }
    cluster->members[0].options[0] = options[0];
    cluster->members[0].options[1] = options[1];
    member_start(cluster, 0, "bootstrap=1");
    assert_int_equal(cluster_wait_leader(cluster, 1, WAIT_MS), 0);
    cluster_load(cluster, 200);
    disk_fill(cluster->members[0].directory, "ballast", 65 << 20);
    cluster_listen(cluster, 800);
    operation = cluster_propose(cluster, 0, 100);
    assert_true(cluster_wait(cluster, operation, WAIT_MS));
    assert_string_equal(cluster->operations[operation].result, "BUSY");
    (void)snprintf(path, sizeof path, "%s/ballast", cluster->members[0].directory);
    assert_int_equal(unlink(path), 0);
    cluster_listen(cluster, 800);
    operation = cluster_propose(cluster, 0, 100);
    assert_true(cluster_wait(cluster, operation, WAIT_MS));
    assert_string_equal(cluster->operations[operation].result, "OK");
    assert_consistent(cluster);
    member_kill(cluster, 0);
    assert_int_equal(umount(cluster->members[0].directory), 0);
    cluster_free(cluster);
}

/* libraft would keep the request, and answer it once more when the leadership is lost. */
TEST(a_change_that_finds_no_room_is_refused_once)
{
    struct cluster *cluster;
    const char *result = "OK";
    unsigned changes;

    if (geteuid() != 0) {
        print_message("# needs root\n");
        skip();
    }
    cluster = cluster_new(MEMBERS);
    for (unsigned i = 0; i < MEMBERS; i++) {
        if (i > 0 && mount("tmpfs", cluster->members[i].directory, "tmpfs", 0, "size=60m") != 0) {
            cluster_free(cluster);
            print_message("# cannot mount a tmpfs\n");
            skip();
        }
        cluster->members[i].options[0] = "trace=1";
        /* A busy machine must not cost the leader its term. */
        cluster->members[i].options[1] = "election_timeout_ms=2000";
        member_start(cluster, i, i == 0 ? "bootstrap=1" : NULL);
    }
    cluster_assemble(cluster);
    assert_string_equal(member_change(cluster, 0, "add", 9, "127.0.0.1:1"), "OK");
    disk_fill(cluster->members[1].directory, "ballast", 0);
    disk_fill(cluster->members[2].directory, "ballast", 0);
    while (strcmp(result, "OK") == 0) {
        size_t operation = cluster_propose(cluster, 0, 400000);

        assert_true(cluster_wait(cluster, operation, WAIT_MS));
        result = cluster->operations[operation].result;
    }
    assert_string_equal(result, "BUSY");
    assert_string_equal(member_change(cluster, 0, "assign", 9, "0"), "BUSY");
    changes = cluster->changes;
    for (unsigned i = 1; i < MEMBERS; i++) {
        member_kill(cluster, i);
        assert_int_equal(umount(cluster->members[i].directory), 0);
    }
    while (cluster->members[0].leads) {
        cluster_listen(cluster, 20);
    }
    assert_true(member_ask_status(cluster, 0, WAIT_MS));
    assert_int_equal(cluster->changes, changes);
    cluster_free(cluster);
}

TEST(a_taken_port_or_a_missing_directory_is_one_clear_line)
{
    struct cluster *cluster = cluster_running(1, traced);
    struct cluster other = *cluster;

    other.members[0].pid = 0;
    other.members[0].input = other.members[0].output = -1;
    (void)snprintf(other.members[0].directory, sizeof other.members[0].directory, "%s/second",
                   cluster->folder);
    member_start(&other, 0, NULL);
    assert_false(other.members[0].is_ready);
    print_message("# %s\n", other.members[0].last_failure);
    assert_non_null(strstr(other.members[0].last_failure, "second"));
    assert_int_equal(waitpid(other.members[0].pid, NULL, 0), other.members[0].pid);
    assert_int_equal(mkdir(other.members[0].directory, 0700), 0);
    member_start(&other, 0, "bootstrap=1");
    assert_false(other.members[0].is_ready);
    print_message("# %s\n", other.members[0].last_failure);
    assert_non_null(strstr(other.members[0].last_failure, "in use"));
    assert_int_equal(waitpid(other.members[0].pid, NULL, 0), other.members[0].pid);
    cluster_free(cluster);
}

/* An argument is a pattern of the tests to run. */
