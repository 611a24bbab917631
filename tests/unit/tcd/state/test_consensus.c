/* Which documents a follower must not show while it catches up. */
#include "tcd/state/consensus.h"

#include "tests/support/base/test.h"

enum { NOW_S = 1000, LEADER = 7 };

struct documents {
    struct manifest manifest;
    struct bundle bundle;
    struct in_force in_force;
};

static struct {
    struct documents applied, kept;
    uint64_t leader;
} member;

static struct in_force *call_in_force(UNUSED const struct consensus *consensus)
{
    return &member.applied.in_force;
}

static uint64_t call_leader(UNUSED const struct consensus *consensus)
{
    return member.leader;
}

static void documents_set(struct documents *documents, uint64_t version, uint64_t not_after_s)
{
    documents->manifest.version = version;
    documents->bundle = (struct bundle){.manifest = &documents->manifest,
                                        .has_endorsement = true,
                                        .endorsement.not_after_s = not_after_s};
    documents->in_force.bundle = &documents->bundle;
}

/* The member's file has the manifest 2, and a valid endorsement. */
static bool is_outdated(uint64_t leader, uint64_t applied_version, uint64_t applied_not_after_s)
{
    const struct consensus_calls calls = {.in_force = call_in_force, .leader = call_leader};
    const struct consensus consensus = {.calls = &calls, .kept = &member.kept.in_force};

    member.leader = leader;
    documents_set(&member.kept, 2, NOW_S);
    documents_set(&member.applied, applied_version, applied_not_after_s);
    return consensus_has_outdated_documents(&consensus, NOW_S);
}

TEST(an_expired_endorsement_and_an_earlier_manifest_are_outdated)
{
    assert_true(is_outdated(LEADER, 2, NOW_S - 1));
    assert_true(is_outdated(LEADER, 1, NOW_S));
}

TEST(a_follower_that_has_caught_up_shows_its_documents)
{
    assert_false(is_outdated(LEADER, 2, NOW_S));
    assert_false(is_outdated(LEADER, 3, NOW_S));
}

TEST(a_member_without_a_leader_shows_those_of_its_file)
{
    assert_false(is_outdated(0, 1, NOW_S - 1));
}
