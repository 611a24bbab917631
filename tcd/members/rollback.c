#include "tcd/members/rollback.h"

enum rollback_verdict rollback_judge(const struct replica_statistics *own,
                                     const struct replica_member *members, size_t count,
                                     const struct peers *peers, uint64_t now_ms)
{
    size_t voters = 0, intact = 0, awaited = 0;

    for (size_t i = 0; i < count; i++) {
        const struct peer_report *report =
            peer_report(peers_find(peers, members[i].raft_id), now_ms);

        if (members[i].role != REPLICA_VOTER) {
            continue;
        }
        voters++;
        if (members[i].is_self) {
            intact += own->is_intact;
        } else if (!report || report->term != own->term) {
            awaited++;
        } else if (report->is_log_intact) {
            /* Until it has an entry of this term, it may have entries that the leader lacks. */
            intact += report->acknowledged_term == own->term;
            awaited += report->acknowledged_term != own->term;
        }
    }
    if (2 * intact > voters) {
        return ROLLBACK_EXCLUDED;
    }
    return 2 * (intact + awaited) > voters ? ROLLBACK_UNDECIDED : ROLLBACK_POSSIBLE;
}

/* Reports arrive on this process's own connections, so the leader's last index covers everything
 * that an earlier process of this member has acknowledged. */
bool rollback_has_caught_up(const struct replica_statistics *own, const struct peer_report *leader)
{
    return leader && leader->is_serving && leader->term == own->term &&
           own->acknowledged_term == own->term && own->stored_index >= leader->last_index;
}
