/*
 * Between libraft and the network, so that the first member who misses the leader can win the
 * election. Who may vote for whom stays libraft's decision.
 *
 * Invariants (ADR 210). A closed member's vote costs a write to its TPM, which is slow and wears.
 * - Nobody hears of a vote before it is kept.
 * - Each new term needs a new pre-vote, so a member without a majority writes nothing.
 * - While its vote is being kept, a member neither starts another election nor supports one.
 * - Each vote that brings no leader makes the member wait longer for the result of the next.
 */
#include "tcd/replication/replica_internal.h"

#include <stdlib.h>
#include <sys/param.h>

enum { PATIENCE_DOUBLINGS_MAX = 5 };

void replica_deliver(struct replica *replica, struct raft_message *message)
{
    if (replica->held_vote && message->type == RAFT_REQUEST_VOTE &&
        message->request_vote.pre_vote) {
        return;
    }
    raft_inbox_deliver(&replica->raft, message, replica_is_awake(replica));
}

static void on_message(struct raft_io *io, struct raft_message *message)
{
    struct replica *replica = replica_of(io);
    const uint64_t sender = message->server_id;
    const bool acknowledges =
        message->type == RAFT_APPEND_ENTRIES_RESULT && message->append_entries_result.rejected == 0;

    if (replica_writer_defer(replica, message)) {
        return;
    }
    replica_deliver(replica, message);
    if (acknowledges) {
        replica_note_acknowledgement(replica, sender);
    }
}

static void on_tick(struct raft_io *io)
{
    struct replica *replica = replica_of(io);
    struct election *election = &replica->election;
    struct raft *raft = &replica->raft;
    const raft_time now = io->time(io);

    if (raft->state == RAFT_LEADER || replica->inbox.leader_heard_at > election->voted_at) {
        *election = (struct election){0};
    } else if (replica->held_vote || now < election->patient_until) {
        raft->election_timer_start = now;
    }
    /* libraft holds a pre-vote only before a candidate's first term. */
    if (raft->state == RAFT_CANDIDATE &&
        now >= raft->election_timer_start + raft->candidate_state.randomized_election_timeout) {
        raft->candidate_state.in_pre_vote = true;
        raft->candidate_state.disrupt_leader = false;
    }
    replica->raft_tick(io);
}

static int start_watch(struct raft_io *io, unsigned tick_ms, raft_io_tick_cb raft_tick,
                       raft_io_recv_cb on_received)
{
    struct replica *replica = replica_of(io);

    replica->raft_tick = raft_tick;
    replica->inbox.on_message = on_received;
    return replica->inner.start(io, tick_ms, on_tick, on_message);
}

/*
 * Followers say nothing to each other between elections, and libraft notices that a connection has
 * ended only when it writes. So the first message to a member that has restarted is lost, and with
 * it an election: it is sent once more, on the next connection.
 */
struct ballot {
    struct ballot *next; /* while it is held */
    struct raft_io_send request;
    struct replica *replica;
    struct raft_message message;
    struct raft_io_send *outer;
    raft_io_send_cb done;
    bool is_repeated;
};

static void on_sent(struct raft_io_send *request, int error)
{
    struct ballot *ballot = request->data;
    struct replica *replica = ballot->replica;
    struct raft_io_send *outer = ballot->outer;
    raft_io_send_cb done = ballot->done;

    if (error == RAFT_IOERR && !ballot->is_repeated && !replica->is_closing) {
        ballot->is_repeated = true;
        if (replica->send_other(&replica->io, request, &ballot->message, on_sent) == 0) {
            return;
        }
    }
    free(ballot);
    done(outer, error);
}

/* A vote, for another member or for itself, that nobody may hear of until it is kept. */
struct held_vote {
    struct replica *replica; /* NULL: the vote was dropped */
    uint64_t term;
    struct ballot *ballots;
};

/* The term of the vote that a message announces, or 0. */
static uint64_t vote_term(const struct raft_message *message)
{
    const struct raft_request_vote_result *result = &message->request_vote_result;

    if (message->type == RAFT_REQUEST_VOTE) {
        return message->request_vote.pre_vote ? 0 : message->request_vote.term;
    }
    return result->vote_granted && !result->pre_vote ? result->term : 0;
}

static void ballots_release(struct ballot *ballots, bool may_send)
{
    for (struct ballot *each = ballots, *next; each; each = next) {
        struct replica *replica = each->replica;

        next = each->next;
        if (!may_send ||
            replica->send_other(&replica->io, &each->request, &each->message, on_sent) != 0) {
            on_sent(&each->request, RAFT_CANCELED);
        }
    }
}

/* The others' TPMs may be slower than this one, or busy. libraft's own timeout comes on top. */
static void patience_begin(struct replica *replica)
{
    struct election *election = &replica->election;
    const raft_time now = replica->io.time(&replica->io), timeout = replica->raft.election_timeout;
    const raft_time backoff = (timeout << MIN(election->votes, PATIENCE_DOUBLINGS_MAX)) - timeout;

    if (election->voted_at == 0) {
        return; /* There is a leader already. */
    }
    election->votes++;
    election->patient_until =
        now + MIN(2 * (now - election->voted_at) + backoff, timeout << PATIENCE_DOUBLINGS_MAX);
    replica->raft.election_timer_start = now;
}

static void on_vote_kept(void *argument)
{
    struct held_vote *vote = argument;

    if (vote->replica) {
        vote->replica->held_vote = NULL;
        vote->replica->kept_vote_term = vote->term;
        patience_begin(vote->replica);
        ballots_release(vote->ballots, true);
    }
    free(vote);
}

void replica_drop_held_vote(struct replica *replica)
{
    struct held_vote *vote = TAKE(replica->held_vote);

    if (vote) {
        vote->replica = NULL;
        ballots_release(TAKE(vote->ballots), false);
    }
}

static void ballot_hold(struct replica *replica, struct ballot *ballot)
{
    const uint64_t term = vote_term(&ballot->message);
    struct held_vote *vote = replica->held_vote;

    if (vote && vote->term == term) {
        ballot->next = vote->ballots;
        vote->ballots = ballot;
        return;
    }
    replica_drop_held_vote(replica); /* That election is over. */
    vote = malloc(sizeof *vote);
    if (!vote) {
        replica_fatal(replica, REPLICA_FAULT_LOG, "out of memory");
    }
    *vote = (struct held_vote){.replica = replica, .term = term, .ballots = ballot};
    replica->held_vote = vote;
    replica->election.voted_at = replica->io.time(&replica->io);
    replica->config.memory.keep(replica->config.memory.argument, on_vote_kept, vote);
}

static int send_watch(struct raft_io *io, struct raft_io_send *outer,
                      const struct raft_message *message, raft_io_send_cb done)
{
    struct replica *replica = replica_of(io);
    struct ballot *ballot;
    int error;

    if (message->type != RAFT_REQUEST_VOTE && message->type != RAFT_REQUEST_VOTE_RESULT) {
        return replica->send_other(io, outer, message, done);
    }
    ballot = malloc(sizeof *ballot);
    if (!ballot) {
        return RAFT_NOMEM;
    }
    *ballot =
        (struct ballot){.replica = replica, .message = *message, .outer = outer, .done = done};
    ballot->request.data = ballot;
    if (replica_is_authenticated(replica) && vote_term(message) > replica->kept_vote_term) {
        ballot_hold(replica, ballot);
        return 0;
    }
    error = replica->send_other(io, &ballot->request, &ballot->message, on_sent);
    if (error != 0) {
        free(ballot);
    }
    return error;
}

void replica_watch_elections(struct replica *replica)
{
    replica->send_other = replica->io.send;
    replica->io.send = send_watch;
    replica->io.start = start_watch;
}
