/* When a new leader can rule out a rollback, and when a follower's log is intact again. */
#include "tcd/members/rollback.h"
#include "tests/support/base/test.h"

#include <string.h>

enum { TERM = 5, NOW_MS = 1000 };

/* Each letter is a member, and the first leads: 'i' is intact, 'c' has crashed or is of release
 * 0.3, 'b' is intact but lacks this term's entry, 'o' reported in an older term, 's' is an intact
 * standby, and '-' is silent. */
static enum rollback_verdict judge(const char *kinds)
{
    const struct replica_statistics own = {.term = TERM, .is_intact = kinds[0] == 'i'};
    struct replica_member members[REPLICA_MEMBER_MAX];
    struct peers peers = {0};

    for (size_t i = 0; kinds[i]; i++) {
        const struct peer_report report = {
            .raft_id = i + 1,
            .command_level = 1,
            .term = TERM - (kinds[i] == 'o'),
            .acknowledged_term = TERM - (kinds[i] == 'o' || kinds[i] == 'b'),
            .is_log_intact = kinds[i] != 'c',
        };
        OWN(bytes) struct bytes said = {0};

        members[i] = (struct replica_member){
            .raft_id = i + 1,
            .role = kinds[i] == 's' ? REPLICA_STANDBY : REPLICA_VOTER,
            .is_self = i == 0,
        };
        if (i > 0 && kinds[i] != '-') {
            assert_ok(peer_report_pack(&report, &said));
            assert_ok(peers_take_report(&peers, i + 1, bytes_view(&said), NOW_MS));
        }
    }
    return rollback_judge(&own, members, strlen(kinds), &peers, NOW_MS);
}

TEST(a_rollback_is_possible_without_a_majority_of_intact_voters)
{
    assert_int_equal(judge("c"), ROLLBACK_POSSIBLE);
    assert_int_equal(judge("ic"), ROLLBACK_POSSIBLE);
    assert_int_equal(judge("icc"), ROLLBACK_POSSIBLE);
    assert_int_equal(judge("cc-"), ROLLBACK_POSSIBLE);
    assert_int_equal(judge("css"), ROLLBACK_POSSIBLE);
}

TEST(a_voter_counts_only_when_it_has_an_entry_of_the_term)
{
    assert_int_equal(judge("ic-"), ROLLBACK_UNDECIDED);
    assert_int_equal(judge("ico"), ROLLBACK_UNDECIDED);
    assert_int_equal(judge("icb"), ROLLBACK_UNDECIDED);
}

TEST(a_minority_may_crash_and_may_even_lead)
{
    assert_int_equal(judge("i"), ROLLBACK_EXCLUDED);
    assert_int_equal(judge("ii-"), ROLLBACK_EXCLUDED);
    assert_int_equal(judge("cii"), ROLLBACK_EXCLUDED);
    assert_int_equal(judge("ici-i"), ROLLBACK_EXCLUDED);
}

TEST(a_follower_needs_the_whole_log_of_a_leader_that_serves)
{
    struct replica_statistics own = {.term = TERM, .acknowledged_term = TERM, .stored_index = 9};
    const struct peer_report leader = {.term = TERM, .last_index = 9, .is_serving = true};
    struct peer_report others[] = {leader, leader, leader};

    others[0].is_serving = false;
    others[1].term--;
    others[2].last_index++;
    for (size_t i = 0; i < ARRAY_SIZE(others); i++) {
        assert_false(rollback_has_caught_up(&own, &others[i]));
    }
    assert_false(rollback_has_caught_up(&own, NULL));
    assert_true(rollback_has_caught_up(&own, &leader));
    own.acknowledged_term--;
    assert_false(rollback_has_caught_up(&own, &leader));
}
