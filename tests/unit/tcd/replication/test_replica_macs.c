/* An authenticated log in libraft's real files: what an operator or a power cut can do to them. */
#include "tests/unit/tcd/replication/replica_fixture.h"

#include "lib/daemon/file.h"
#include "tcd/replication/replica_internal.h"
#include "tcd/replication/segment.h"

#include <glob.h>
#include <limits.h>

enum { SEGMENTS = 4, NO_ELECTION_MS = 600000, ENTRY_OFFSET = 40, SAVED_MAX = 16 };

/* Stands for the file "number" and the TPM. */
struct closed {
    struct fixture *fixture;
    struct log_anchor latest, stored;
    bool is_tpm_slow;
    void (*kept)(void *argument);
    void *kept_argument;
};

static enum status on_anchor(void *argument, const struct log_anchor *anchor, bool durably)
{
    struct closed *member = argument;

    member->latest = *anchor;
    member->stored = durably ? *anchor : member->stored;
    return STATUS_OK;
}

static bool matters(void *argument, struct view command)
{
    (void)argument;
    return view_equal(command, view_string("revoke"));
}

static void keep(void *argument, void (*done)(void *done_argument), void *done_argument)
{
    struct closed *member = argument;

    member->stored = member->latest;
    member->kept = done;
    member->kept_argument = done_argument;
    if (!member->is_tpm_slow) {
        done(done_argument);
    }
}

static void closed_make(struct closed *member)
{
    *member = (struct closed){.fixture = fixture_new()};
    member->fixture->config.election_timeout_ms = NO_ELECTION_MS;
    member->fixture->config.memory = (struct replica_memory){matters, keep, member};
    member->fixture->config.authentication = (struct replica_authentication){
        .key = view_string(member->fixture->folder), .on_anchor = on_anchor, .argument = member};
}

/* Starts as tcd does. `refusal` is a part of the expected error, or NULL. */
static void start(struct closed *member, const char *refusal)
{
    struct fixture *fixture = member->fixture;
    char error[REPLICA_ERROR_SIZE] = "";
    enum status status = replica_finish_removal(fixture->folder, &member->stored, error);

    fixture->revision = 0;
    fixture->digest = (struct digest){0};
    fixture->config.authentication.anchor = member->stored;
    status = status ?: replica_open(&fixture->config, &fixture->replica, error);
    status = status ?: replica_start(fixture->replica, error);
    if (refusal ? status != STATUS_MALFORMED || !strstr(error, refusal) : status != STATUS_OK) {
        fail_msg("%s: %s", status_text(status), error);
    }
    if (refusal && fixture->replica) {
        fixture_stop(fixture);
    }
}

/* --- files --- */

struct saved {
    glob_t paths;
    struct bytes contents[SAVED_MAX];
};

static void saved_free(struct saved *saved)
{
    for (size_t i = 0; i < saved->paths.gl_pathc; i++) {
        bytes_free(&saved->contents[i]);
    }
    globfree(&saved->paths);
}
DEFINE_OWN_VALUE(saved, saved_free)

static struct saved save(const struct closed *member, const char *pattern)
{
    struct saved saved = {0};
    char path[PATH_MAX];

    (void)snprintf(path, sizeof path, "%s/%s", member->fixture->folder, pattern);
    (void)glob(path, 0, NULL, &saved.paths);
    assert_true(saved.paths.gl_pathc <= SAVED_MAX);
    for (size_t i = 0; i < saved.paths.gl_pathc; i++) {
        assert_ok(file_read(saved.paths.gl_pathv[i], INT_MAX, &saved.contents[i]));
    }
    return saved;
}

static void restore(const struct saved *saved, size_t first)
{
    for (size_t i = first; i < saved->paths.gl_pathc; i++) {
        assert_ok(file_replace(saved->paths.gl_pathv[i], bytes_view(&saved->contents[i])));
    }
}

static void erase(const struct closed *member, const char *pattern)
{
    OWN(saved) struct saved saved = save(member, pattern);

    for (size_t i = 0; i < saved.paths.gl_pathc; i++) {
        assert_int_equal(unlink(saved.paths.gl_pathv[i]), 0);
    }
}

/* --- the only member --- */

static void found(struct closed *member)
{
    closed_make(member);
    fixture_start(member->fixture, true);
    assert_true(loop_until(&member->fixture->loop, &member->fixture->leads, WAIT_MS));
    fixture_stop(member->fixture);
}

static void commit(struct closed *member, const char *command, bool with_snapshot)
{
    struct fixture *fixture = member->fixture;

    fixture->config.snapshot_bytes = with_snapshot ? 1 : 0;
    start(member, NULL);
    assert_true(loop_until(&fixture->loop, &fixture->leads, WAIT_MS));
    do {
        propose_and_wait(fixture, view_string(command));
    } while (with_snapshot && fixture->replica->snapshots_taken == 0);
    while (fixture->snapshots_held > 0) {
        (void)uv_run(&fixture->loop, UV_RUN_ONCE);
    }
    fixture_stop(fixture);
}

TEST(a_configuration_entry_with_correct_checksums_is_refused_if_it_was_changed)
{
    OWN(saved) struct saved log = {0};
    struct closed member;

    found(&member);
    log = save(&member, "0*");
    /* The steps reach the content and both halves of the trailer. */
    for (size_t at = ENTRY_OFFSET; at < log.contents[0].size; at += SHA256_SIZE) {
        const struct view entry = {log.contents[0].data + ENTRY_OFFSET,
                                   log.contents[0].size - ENTRY_OFFSET};
        OWN(bytes) struct bytes forged = {0};

        log.contents[0].data[at] ^= 1;
        assert_ok(segment_of_entry(1, RAFT_CHANGE, entry, &forged));
        log.contents[0].data[at] ^= 1;
        assert_ok(file_replace(log.paths.gl_pathv[0], bytes_view(&forged)));
        start(&member, "an entry is not the one");
    }
    restore(&log, 0);
    start(&member, NULL);
    fixture_free(member.fixture);
}

TEST(a_history_that_was_rolled_back_cannot_replace_a_later_revocation)
{
    for (int with_snapshot = 0; with_snapshot < 2; with_snapshot++) {
        OWN(saved) struct saved common = {0}, fork = {0};
        struct log_anchor anchor;
        struct closed member;

        found(&member);
        common = save(&member, "*");
        anchor = member.stored;
        commit(&member, "launch", with_snapshot);
        fork = save(&member, with_snapshot ? "snapshot*" : "0*");
        erase(&member, "*");
        restore(&common, 0);
        member.stored = anchor;
        commit(&member, "revoke", false);
        erase(&member, "[0w]*");
        restore(&fork, 0);
        start(&member, "acknowledged are missing");
        fixture_free(member.fixture);
    }
}

static void state_flip(const struct saved *snapshots)
{
    enum { STATE_OFFSET = 60 };

    for (size_t i = 0; i < snapshots->paths.gl_pathc; i++) {
        snapshots->contents[i].data[STATE_OFFSET] ^= 1;
    }
    restore(snapshots, 0);
}

TEST(a_snapshot_replaces_the_anchored_entry_unless_it_was_changed)
{
    OWN(saved) struct saved snapshot = {0};
    struct closed member;

    found(&member);
    commit(&member, "launch", true);
    erase(&member, "[0w]*");
    snapshot = save(&member, "snapshot*[0-9]");
    state_flip(&snapshot);
    start(&member, "the snapshot is not one");
    state_flip(&snapshot);
    commit(&member, "revoke", false);
    start(&member, NULL);
    fixture_free(member.fixture);
}

static enum status identify_other(void *argument, struct view certificate, uint64_t *ret_raft_id,
                                  struct refusal *ret_refusal)
{
    (void)certificate, (void)ret_refusal;
    *ret_raft_id = ((struct fixture *)argument)->config.raft_id;
    return STATUS_OK;
}

TEST(an_ordinary_member_gets_snapshot_and_entries_without_trailers)
{
    struct fixture *ordinary = fixture_new(), *leader;
    struct answer added = {0}, assigned = {0};
    struct closed member;

    found(&member);
    commit(&member, "launch", true);
    erase(&member, "[0w]*");
    commit(&member, "revoke", false);
    leader = member.fixture;
    leader->config.identify = ordinary->config.identify = identify_other;
    leader->config.identify_argument = ordinary;
    ordinary->config.identify_argument = leader;
    ordinary->config.raft_id = 2;
    ordinary->config.loop = &leader->loop;
    start(&member, NULL);
    fixture_start(ordinary, false);
    assert_true(loop_until(&leader->loop, &leader->leads, WAIT_MS));
    assert_ok(replica_add(leader->replica, 2, ordinary->address, on_answer, &added));
    assert_true(loop_until(&leader->loop, &added.is_done, WAIT_MS));
    assert_ok(replica_assign(leader->replica, 2, REPLICA_VOTER, on_answer, &assigned));
    assert_true(loop_until(&leader->loop, &assigned.is_done, WAIT_MS));
    while (ordinary->revision < leader->revision) {
        (void)uv_run(&leader->loop, UV_RUN_ONCE);
    }
    assert_true(digest_equal(&ordinary->digest, &leader->digest));
    assert_int_equal(ordinary->replica->snapshots_restored, 1);
    fixture_free(ordinary);
    fixture_free(leader);
}

/* --- a follower, whose leader is the test --- */

static unsigned votes_sent;

static int send_nowhere(struct raft_io *io, struct raft_io_send *request,
                        const struct raft_message *message, raft_io_send_cb done)
{
    (void)io;
    votes_sent += message->type == RAFT_REQUEST_VOTE_RESULT;
    done(request, 0);
    return 0;
}

static void deliver(struct closed *member, struct raft_message message)
{
    message.server_id = 2;
    message.server_address = "leader";
    ASSERT(member->fixture->replica);
    member->fixture->replica->send_other = send_nowhere;
    replica_deliver(member->fixture->replica, &message);
}

static struct raft_configuration both(void)
{
    struct raft_configuration configuration;

    raft_configuration_init(&configuration);
    assert_int_equal(raft_configuration_add(&configuration, 1, "follower", RAFT_VOTER), 0);
    assert_int_equal(raft_configuration_add(&configuration, 2, "leader", RAFT_VOTER), 0);
    return configuration;
}

static void entry_send(struct closed *member, uint64_t index, uint64_t term, uint64_t previous_term)
{
    struct raft_configuration configuration = both();
    struct raft_entry *entry = raft_malloc(sizeof *entry);

    *entry = (struct raft_entry){.term = term, .type = index == 1 ? RAFT_CHANGE : RAFT_BARRIER};
    assert_int_equal(raft_configuration_encode(&configuration, &entry->buf), 0);
    raft_configuration_close(&configuration);
    entry->batch = entry->buf.base;
    deliver(member, (struct raft_message){.type = RAFT_APPEND_ENTRIES,
                                          .append_entries = {.term = term,
                                                             .prev_log_index = index - 1,
                                                             .prev_log_term = previous_term,
                                                             .entries = entry,
                                                             .n_entries = 1}});
}

static void stop_when_written(struct closed *member)
{
    while (member->fixture->replica->appends > 0 || member->stored.installing_index != 0) {
        (void)uv_run(&member->fixture->loop, UV_RUN_ONCE);
    }
    fixture_stop(member->fixture);
}

/* Like a former leader, it has anchored entries that were never committed: two in each segment. */
static struct saved follower_start(struct closed *member, uint64_t segments)
{
    closed_make(member);
    for (uint64_t index = 1; index < 2 * segments; index += 2) {
        start(member, NULL);
        entry_send(member, index, 1, index > 1);
        entry_send(member, index + 1, 1, 1);
        stop_when_written(member);
    }
    start(member, NULL);
    assert_int_equal(member->stored.index, 2 * segments);
    return save(member, "0*");
}

TEST(segments_cannot_be_reordered_and_a_hole_is_not_taken_for_a_truncation)
{
    struct closed member;
    OWN(saved) struct saved log = follower_start(&member, SEGMENTS);

    fixture_stop(member.fixture);
    assert_ok(file_replace(log.paths.gl_pathv[1], bytes_view(&log.contents[2])));
    assert_ok(file_replace(log.paths.gl_pathv[2], bytes_view(&log.contents[1])));
    start(&member, "an entry is not the one");
    erase(&member, "w*");
    erase(&member, "0*4");
    start(&member, "does not follow");
    fixture_free(member.fixture);
}

TEST(a_power_cut_at_each_step_of_a_truncation_is_not_tampering)
{
    struct closed member;
    OWN(saved) struct saved log = follower_start(&member, SEGMENTS);
    OWN(saved) struct saved witness = {0};
    struct log_anchor during;

    replica_mark_intact(member.fixture->replica);
    entry_send(&member, 4, 2, 1);
    during = member.stored;
    assert_false(during.is_intact);
    witness = save(&member, "witness");
    stop_when_written(&member);
    start(&member, NULL);
    assert_int_equal(member.stored.index, 4);
    /* Backwards in time: fewer and fewer segments are gone, and at last the copy is not made. */
    for (size_t first = SEGMENTS + 1; first-- > 0;) {
        fixture_stop(member.fixture);
        erase(&member, first > 0 ? "0*4" : "0*");
        restore(&log, first);
        restore(&witness, 0);
        member.stored = during;
        start(&member, NULL);
        assert_int_equal(member.stored.index, first > 0 ? 3 : 2 * SEGMENTS);
    }
    fixture_free(member.fixture);
}

static void installation_cut(uint64_t index)
{
    /* The fixture's empty state, after the header of replica_machine.c. */
    static const uint8_t state[96] = {[3] = 1, [51] = 40};
    const struct raft_buffer data = {memcpy(raft_malloc(sizeof state), state, sizeof state),
                                     sizeof state};
    struct closed member;
    OWN(saved) struct saved log = follower_start(&member, SEGMENTS);
    OWN(saved) struct saved witness = {0};
    struct log_anchor during;

    replica_mark_intact(member.fixture->replica);
    deliver(&member, (struct raft_message){.type = RAFT_INSTALL_SNAPSHOT,
                                           .install_snapshot = {.term = 2,
                                                                .last_index = index,
                                                                .last_term = 2,
                                                                .conf = both(),
                                                                .conf_index = 1,
                                                                .data = data}});
    during = member.stored;
    assert_false(during.is_intact);
    witness = save(&member, "witness");
    stop_when_written(&member);
    start(&member, NULL);
    for (size_t first = 0; first <= SEGMENTS; first++) {
        fixture_stop(member.fixture);
        erase(&member, "0*");
        restore(&log, first);
        restore(&witness, 0);
        member.stored = during;
        start(&member, NULL);
        entry_send(&member, index + 1, 2, 2);
        stop_when_written(&member);
        start(&member, NULL);
        assert_int_equal(member.stored.index, index + 1);
    }
    /* Only the first of the snapshot's two files was made. */
    fixture_stop(member.fixture);
    erase(&member, "[0s]*[0-9]");
    restore(&log, 0);
    restore(&witness, 0);
    member.stored = during;
    start(&member, NULL);
    assert_int_equal(member.stored.index, 2 * SEGMENTS);
    fixture_free(member.fixture);
}

TEST(a_power_cut_at_each_step_of_a_snapshot_installation_is_not_tampering)
{
    installation_cut(4);
    installation_cut(100);
}

TEST(a_vote_is_sent_only_when_it_can_no_longer_be_forgotten)
{
    struct raft_message request = {
        .type = RAFT_REQUEST_VOTE,
        .request_vote = {.term = 2, .candidate_id = 2, .last_log_index = 2, .last_log_term = 1}};
    struct closed member;
    OWN(saved) struct saved log = follower_start(&member, 1);
    OWN(saved) struct saved before = save(&member, "[mw]*");

    assert_int_equal(log.paths.gl_pathc, 1);
    member.is_tpm_slow = true;
    deliver(&member, request);
    deliver(&member, request);
    assert_int_equal(votes_sent, 0);
    member.kept(member.kept_argument);
    assert_int_equal(votes_sent, 2);
    /* The next vote is still waiting when the member stops. */
    request.request_vote.term++;
    deliver(&member, request);
    fixture_stop(member.fixture);
    member.kept(member.kept_argument);
    assert_int_equal(votes_sent, 2);
    erase(&member, "m*");
    restore(&before, 0);
    start(&member, "term and vote are not the latest");
    fixture_free(member.fixture);
}

/* As if the longest timeout had passed. */
static void timeout_pass(struct replica *replica)
{
    const raft_time before = replica->raft.io->time(replica->raft.io);

    replica->raft.election_timer_start = before - 2 * (raft_time)NO_ELECTION_MS;
    while (replica->raft.election_timer_start < before ||
           replica->raft.election_timer_start > replica->raft.io->time(replica->raft.io)) {
        (void)uv_run(replica->config.loop, UV_RUN_ONCE);
    }
}

TEST(an_election_that_fails_keeps_only_one_vote)
{
    const struct raft_message pre_vote = {.type = RAFT_REQUEST_VOTE,
                                          .request_vote = {.term = 3,
                                                           .candidate_id = 2,
                                                           .last_log_index = 2,
                                                           .last_log_term = 1,
                                                           .pre_vote = true}};
    struct closed member;
    OWN(saved) struct saved log = follower_start(&member, 1);
    struct replica *replica = member.fixture->replica;

    assert_int_equal(log.paths.gl_pathc, 1);
    member.is_tpm_slow = true;
    deliver(&member, (struct raft_message){
                         .type = RAFT_APPEND_ENTRIES,
                         .append_entries = {.term = 1, .prev_log_index = 2, .prev_log_term = 1}});
    deliver(&member, (struct raft_message){
                         .type = RAFT_TIMEOUT_NOW,
                         .timeout_now = {.term = 1, .last_log_index = 2, .last_log_term = 1}});
    /* While the TPM works, it neither supports another election nor gives up its own. */
    votes_sent = 0;
    deliver(&member, pre_vote);
    assert_int_equal(votes_sent, 0);
    timeout_pass(replica);
    assert_false(replica->raft.candidate_state.in_pre_vote);
    TAKE(member.kept)(member.kept_argument);
    deliver(&member, pre_vote);
    assert_int_equal(votes_sent, 1);
    /* Nobody answers. */
    replica->election.patient_until = 0;
    for (unsigned i = 0; i < 3; i++) {
        timeout_pass(replica);
    }
    assert_int_equal(replica_term(replica), 2);
    assert_true(!member.kept);
    votes_sent = 0;
    fixture_free(member.fixture);
}

TEST(a_candidate_does_not_spend_its_timeout_on_its_own_tpm)
{
    struct closed member;
    OWN(saved) struct saved log = follower_start(&member, 1);
    struct raft *raft = &member.fixture->replica->raft;

    assert_int_equal(log.paths.gl_pathc, 1);
    member.is_tpm_slow = true;
    deliver(&member, (struct raft_message){
                         .type = RAFT_APPEND_ENTRIES,
                         .append_entries = {.term = 1, .prev_log_index = 2, .prev_log_term = 1}});
    deliver(&member, (struct raft_message){
                         .type = RAFT_TIMEOUT_NOW,
                         .timeout_now = {.term = 1, .last_log_index = 2, .last_log_term = 1}});
    assert_int_equal(raft->state, RAFT_CANDIDATE);
    raft->election_timer_start -= NO_ELECTION_MS;
    member.kept(member.kept_argument);
    assert_int_equal(raft->election_timer_start, raft->io->time(raft->io));
    fixture_free(member.fixture);
}
