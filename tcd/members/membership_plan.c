#include "tcd/members/membership_plan.h"

#include "tcd/core/vm/pending.h"

#include <string.h>

const struct replica_member *roster_find(const struct roster *roster, uint64_t raft_id)
{
    for (size_t i = 0; i < roster->count; i++) {
        if (roster->members[i].raft_id == raft_id) {
            return &roster->members[i];
        }
    }
    return NULL;
}

bool roster_replicates(const struct roster *roster, const struct replica_member *member)
{
    return member->is_self || member->confirmed_ms > roster->since_ms;
}

bool membership_is_leaving(const struct registry *registry, uint64_t raft_id)
{
    const struct member *member;
    size_t cursor = 0;

    while ((member = pending_member_removal(registry, &cursor))) {
        if (member->raft_id == raft_id) {
            return true;
        }
    }
    return false;
}

static bool has_majority_without(const struct roster *roster, uint64_t raft_id)
{
    unsigned voters = 0, replicating = 0;

    for (size_t i = 0; i < roster->count; i++) {
        const struct replica_member *member = &roster->members[i];

        if (member->raft_id != raft_id && member->role == REPLICA_VOTER) {
            voters++;
            replicating += roster_replicates(roster, member);
        }
    }
    return 2 * replicating > voters;
}

/* Members that do not replicate go first, because that leaves the most room for failures. */
static struct membership_step plan_removal(const struct registry *registry,
                                           const struct roster *roster)
{
    struct membership_step step = {.action = MEMBERSHIP_WAIT};
    const struct member *member;
    size_t cursor = 0;

    while ((member = pending_member_removal(registry, &cursor))) {
        const struct replica_member *known = roster_find(roster, member->raft_id);

        if (!known) {
            return (struct membership_step){MEMBERSHIP_FORGET, member->raft_id, NULL};
        }
        if (!known->is_self && has_majority_without(roster, member->raft_id) &&
            (step.action == MEMBERSHIP_WAIT || !roster_replicates(roster, known))) {
            step = (struct membership_step){MEMBERSHIP_REMOVE, member->raft_id, NULL};
        }
    }
    return step;
}

/* libraft refuses two members with one address. A member that is leaving is waited for. One that
 * stays was renumbered, and the configuration keeps its old address for good. */
static struct membership_step plan_addition(const struct registry *registry,
                                            const struct roster *roster,
                                            const struct member *member)
{
    const char *address = registry_member_entry(registry, member->name.text)->raft_address;

    for (size_t i = 0; i < roster->count; i++) {
        if (strcmp(roster->members[i].address, address) == 0) {
            const bool waits = membership_is_leaving(registry, roster->members[i].raft_id);

            return (struct membership_step){waits ? MEMBERSHIP_WAIT : MEMBERSHIP_ADD,
                                            member->raft_id, NULL};
        }
    }
    return (struct membership_step){MEMBERSHIP_ADD, member->raft_id, address};
}

static struct membership_step plan_admission(const struct registry *registry,
                                             const struct roster *roster, uint64_t last_promoted)
{
    struct membership_step promotion = {.action = MEMBERSHIP_WAIT};
    const struct member *member;
    size_t cursor = 0;

    /* In the order of joining, which is that of the raft ids. */
    while ((member = registry_member_next(registry, &cursor))) {
        const struct replica_member *known = roster_find(roster, member->raft_id);

        if (membership_is_leaving(registry, member->raft_id)) {
            continue;
        }
        if (!known) {
            const struct membership_step addition = plan_addition(registry, roster, member);

            if (addition.action != MEMBERSHIP_WAIT) {
                return addition;
            }
        } else if (known->role != REPLICA_VOTER &&
                   (promotion.action == MEMBERSHIP_WAIT ||
                    (promotion.raft_id <= last_promoted && member->raft_id > last_promoted))) {
            promotion = (struct membership_step){MEMBERSHIP_PROMOTE, member->raft_id, NULL};
        }
    }
    return promotion;
}

struct membership_step membership_plan(const struct registry *registry, const struct roster *roster,
                                       uint64_t last_promoted)
{
    const struct membership_step removal = plan_removal(registry, roster);

    return removal.action != MEMBERSHIP_WAIT ? removal
                                             : plan_admission(registry, roster, last_promoted);
}
