#include "tcd/state/consensus.h"
#include "tcd/core/cluster/rotation.h"

#include "lib/perimeter/era.h"
#include "lib/transport/timer.h"

bool consensus_is_in_its_era(const struct consensus *consensus)
{
    return registry_perimeter(consensus_registry(consensus))->era == era_of(consensus->raft_id);
}

bool consensus_has_handed_over(const struct consensus *consensus)
{
    return registry_is_handed_over(consensus_registry(consensus)) &&
           consensus_is_in_its_era(consensus);
}

/* A member that has followed a peer into a new epoch must not use that seed under the old manifest.
 */
static bool is_behind_its_seed(const struct consensus *consensus)
{
    const uint64_t epoch = registry_perimeter(consensus_registry(consensus))->epoch;

    return consensus->kept && epoch != 0 && epoch < consensus->kept->bundle->manifest->epoch;
}

bool consensus_leads(const struct consensus *consensus)
{
    return consensus->calls->is_leader(consensus) && consensus_is_in_its_era(consensus) &&
           !consensus->starts_again && !is_behind_its_seed(consensus) &&
           !consensus_has_handed_over(consensus) && !consensus->is_checking_rollback;
}

const char *consensus_leader_address(const struct consensus *consensus)
{
    const struct registry *registry = consensus_registry(consensus);
    const uint64_t leader = consensus_leader(consensus);
    const struct member *member = leader ? registry_member(registry, leader) : NULL;
    const struct member_entry *entry =
        member ? registry_member_entry(registry, member->name.text) : NULL;

    return entry && !consensus_has_handed_over(consensus) ? entry->address : "";
}

const struct in_force *consensus_documents(const struct consensus *consensus)
{
    const struct in_force *applied = consensus_in_force(consensus);

    return applied && consensus_leader(consensus) != 0 ? applied : consensus->kept;
}

bool consensus_has_outdated_documents(const struct consensus *consensus, uint64_t now_s)
{
    const struct in_force *documents = consensus_documents(consensus);

    if (!documents || consensus_leader(consensus) == 0) {
        return false;
    }
    if (documents->bundle->has_endorsement && documents->bundle->endorsement.not_after_s < now_s) {
        return true;
    }
    return consensus->kept &&
           documents->bundle->manifest->version < consensus->kept->bundle->manifest->version;
}

struct moment consensus_now(const struct consensus *consensus)
{
    const uint64_t date_s = time_wall_s();

    return (struct moment){date_s, consensus->calls->steady_s(consensus) ?: date_s};
}

/* --- the calls of a real member --- */

static uint64_t call_steady_s(const struct consensus *consensus)
{
    return machine_steady_s(consensus->machine);
}

static const struct registry *call_registry(const struct consensus *consensus)
{
    return machine_registry(consensus->machine);
}

static struct in_force *call_in_force(const struct consensus *consensus)
{
    return machine_in_force(consensus->machine);
}

static bool call_is_leader(const struct consensus *consensus)
{
    return consensus->replica && replica_is_leader(consensus->replica);
}

static uint64_t call_leader(const struct consensus *consensus)
{
    return consensus->replica ? replica_leader(consensus->replica) : 0;
}

static void call_propose(const struct consensus *consensus, struct command *command,
                         proposal_done done, void *argument)
{
    if (consensus->is_checking_rollback) {
        done(argument, STATUS_NOT_LEADER, NULL);
        return;
    }
    command->steady_s = machine_steady_s(consensus->machine);
    propose(consensus->replica, command, done, argument);
}

static enum status call_read(const struct consensus *consensus, replica_done done, void *argument)
{
    return consensus->is_checking_rollback ? STATUS_NOT_LEADER
                                           : replica_read(consensus->replica, done, argument);
}

static enum status call_step_down(const struct consensus *consensus, uint64_t raft_id,
                                  replica_done done, void *argument)
{
    return replica_step_down(consensus->replica, raft_id, done, argument);
}

static size_t call_members(const struct consensus *consensus,
                           struct replica_member ret_members[REPLICA_MEMBER_MAX])
{
    return replica_members(consensus->replica, ret_members);
}

static void call_statistics(const struct consensus *consensus,
                            struct replica_statistics *ret_statistics)
{
    replica_statistics(consensus->replica, ret_statistics);
}

const struct consensus_calls *consensus_raft_calls(void)
{
    static const struct consensus_calls calls = {
        .registry = call_registry,
        .in_force = call_in_force,
        .steady_s = call_steady_s,
        .is_leader = call_is_leader,
        .leader = call_leader,
        .propose = call_propose,
        .read = call_read,
        .step_down = call_step_down,
        .members = call_members,
        .statistics = call_statistics,
    };

    return &calls;
}

enum strict_mode consensus_strict_mode(const struct consensus *consensus)
{
    const struct registry *registry = consensus_registry(consensus);
    const struct in_force *in_force = consensus_in_force(consensus);
    enum strict_mode mode = STRICT_OFF;

    if (!in_force || strict_statement_check(bytes_view(&registry_perimeter(registry)->strict),
                                            in_force->bundle, &mode, NULL) != STATUS_OK) {
        return STRICT_OFF;
    }
    /* A restored epoch may be the one that a rotation had ended because of a lapse. */
    return registry_seed_is_replaced(registry) ? STRICT_LAPSED : mode;
}
