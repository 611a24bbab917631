/*
 * Corrects how a follower of libraft 0.22.1 tracks configuration entries, and when it votes.
 *
 * Invariants, which libraft keeps on a leader and after a restart, but not on a follower:
 * - `configuration_uncommitted_index` is 0 or the index of the latest configuration entry. libraft
 *   takes the index of the first new entry in the message instead, and then never notices the
 *   commit. Once that member leads, it refuses every change of the configuration.
 * - `configuration_committed` is the configuration before that entry. libraft skips one if the next
 *   arrives together with the news of its commit.
 *
 * Snapshots store the committed configuration, and a truncation of the log returns to it. A stale
 * one would make this member count the wrong majority.
 */
#include "tcd/replication/raft_inbox.h"

#include "lib/base/status.h"

/* The linker sends libraft's calls of this function here (see raft_wrap.h). */
int configuration_appended(
    struct raft *raft, raft_index index,
    const struct raft_entry *entry) __asm__("__wrap_membershipUncommittedChange");
int raft_own_configuration_appended(
    struct raft *raft, raft_index index,
    const struct raft_entry *entry) __asm__("__real_membershipUncommittedChange");
void vote_requested(struct raft *raft, const struct raft_request_vote *request,
                    bool *ret_granted) __asm__("__wrap_electionVote");
void raft_own_vote_requested(struct raft *raft, const struct raft_request_vote *request,
                             bool *ret_granted) __asm__("__real_electionVote");

/*
 * The candidate's configuration decides whose vote counts (Ongaro's thesis, section 4.1). libraft
 * also consults the voter's. A member that has not yet received its promotion would then refuse a
 * vote without which no leader can send it that promotion. A member that is missing from its own
 * configuration still refuses, because it may have lost its log.
 */
void vote_requested(struct raft *raft, const struct raft_request_vote *request, bool *ret_granted)
{
    *ret_granted = false;
    for (unsigned i = 0; i < raft->configuration.n; i++) {
        struct raft_server *server = &raft->configuration.servers[i];
        const int role = server->role;

        if (server->id == raft->id) {
            server->role = RAFT_VOTER;
            raft_own_vote_requested(raft, request, ret_granted);
            server->role = role;
        }
    }
}

/*
 * Raft has a follower refuse votes for the shortest election timeout after it heard its leader.
 * libraft has it refuse until its own, random timeout: the last of a majority would decide when
 * there is an election, instead of the first. A standby restarts that timer without forgetting its
 * leader, and would refuse for ever.
 */
static bool leader_is_overdue(const struct raft *raft)
{
    const struct raft_inbox *inbox = raft->data;

    return raft->state == RAFT_FOLLOWER &&
           raft->io->time(raft->io) - inbox->leader_heard_at >= raft->election_timeout;
}

void raft_inbox_deliver(struct raft *raft, struct raft_message *message, bool is_awake)
{
    struct raft_inbox *inbox = raft->data;

    if (message->type == RAFT_REQUEST_VOTE && is_awake && leader_is_overdue(raft)) {
        message->request_vote.disrupt_leader = true;
    }
    if ((message->type == RAFT_APPEND_ENTRIES &&
         message->append_entries.term >= raft->current_term) ||
        (message->type == RAFT_INSTALL_SNAPSHOT &&
         message->install_snapshot.term >= raft->current_term)) {
        inbox->leader_heard_at = raft->io->time(raft->io);
    }
    inbox->delivered = message;
    inbox->on_message(raft->io, message);
    inbox->delivered = NULL;
}

static int configuration_commit(struct raft *raft)
{
    struct raft_configuration copy;

    raft_configuration_init(&copy);
    for (unsigned i = 0; i < raft->configuration.n; i++) {
        const struct raft_server *server = &raft->configuration.servers[i];

        if (raft_configuration_add(&copy, server->id, server->address, server->role) != 0) {
            raft_configuration_close(&copy);
            return RAFT_NOMEM;
        }
    }
    raft_configuration_close(&raft->configuration_committed);
    raft->configuration_committed = copy;
    raft->configuration_committed_index = TAKE(raft->configuration_uncommitted_index);
    return 0;
}

static raft_index index_in(const struct raft_message *message, const struct raft_entry *entry)
{
    const struct raft_append_entries *append;

    ASSERT(message && message->type == RAFT_APPEND_ENTRIES);
    append = &message->append_entries;
    ASSERT(entry >= append->entries && entry < append->entries + append->n_entries);
    return append->prev_log_index + 1 + (raft_index)(entry - append->entries);
}

int configuration_appended(struct raft *raft, raft_index index, const struct raft_entry *entry)
{
    const struct raft_inbox *inbox = raft->data;
    int error = 0;

    if (raft->state == RAFT_LEADER) {
        return raft_own_configuration_appended(raft, index, entry);
    }
    index = index_in(inbox->delivered, entry);
    /* A leader appends a configuration only after the previous one has been committed. */
    if (raft->configuration_uncommitted_index != 0) {
        error = configuration_commit(raft);
    }
    error = error ?: raft_own_configuration_appended(raft, index, entry);
    /* libraft would do this a few steps later, and might take a snapshot in between. */
    if (error == 0 && index <= raft->commit_index) {
        error = configuration_commit(raft);
    }
    return error;
}
