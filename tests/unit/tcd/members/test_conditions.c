#include "tcd/members/conditions.h"

#include "tests/support/base/test.h"

enum { MEMBERS = 3, NOW_MS = 1000000, WALL_S = 1700000000, DAY_S = 86400 };

/* Member 1 leads, and has heard what the others say. */
struct world {
    struct replica_member members[MEMBERS];
    struct peers peers;
    struct peer_report own;
    struct conditions_source source;
};

static struct peer_report report_of(uint64_t raft_id)
{
    return (struct peer_report){
        .raft_id = raft_id,
        .command_level = 2,
        .wall_s = WALL_S,
        .last_index = 10,
        .is_tpm_well = true,
        .can_lead = true,
    };
}

static void world_start(struct world *world)
{
    *world = (struct world){.own = report_of(1)};
    for (unsigned i = 0; i < MEMBERS; i++) {
        world->members[i] = (struct replica_member){.raft_id = i + 1, .role = REPLICA_VOTER};
        if (i > 0) {
            world->peers.peers[world->peers.count++] =
                (struct peer){i + 1, NOW_MS, NOW_MS, report_of(i + 1)};
        }
    }
    world->source = (struct conditions_source){world->members, MEMBERS,        &world->peers,
                                               &world->own,    NOW_MS - 60000, NOW_MS};
}

static struct peer_report *report_at(struct world *world, uint64_t raft_id)
{
    return raft_id == 1 ? &world->own : &world->peers.peers[raft_id - 2].report;
}

static uint64_t successor(struct world *world)
{
    struct conditions conditions = conditions_make(&world->source);

    return conditions_successor(&conditions, false);
}

static bool needs_reserve(struct world *world)
{
    const struct conditions conditions = conditions_make(&world->source);

    return conditions_need_reserve(&conditions);
}

TEST(the_reserve_is_needed_only_without_a_majority_that_has_room)
{
    struct world world;

    world_start(&world);
    report_at(&world, 2)->is_disk_in_reserve = true;
    assert_false(needs_reserve(&world));
    world.members[2].is_behind = true;
    assert_true(needs_reserve(&world));
    world.members[2].is_behind = false;
    report_at(&world, 3)->is_disk_low = true;
    assert_true(needs_reserve(&world));
}

TEST(who_has_no_room_hands_over_to_who_has_or_stays)
{
    struct world world;

    world_start(&world);
    assert_int_equal(successor(&world), 0);
    report_at(&world, 1)->is_disk_low = true;
    report_at(&world, 2)->is_disk_low = true;
    report_at(&world, 2)->last_index = 20; /* Not to who is merely most up to date. */
    assert_int_equal(successor(&world), 3);
    report_at(&world, 3)->is_disk_low = true;
    assert_int_equal(successor(&world), 0);
}

TEST(all_reasons_are_weighed_together)
{
    struct world world;

    world_start(&world);
    report_at(&world, 1)->is_disk_low = true;
    report_at(&world, 2)->is_tpm_well = report_at(&world, 2)->can_lead = false;
    report_at(&world, 3)->wall_s += 40 * DAY_S;
    assert_int_equal(successor(&world), 2);
    /* And that one gives it to nobody. */
    world.own = *report_at(&world, 2);
    world.peers.peers[0] = (struct peer){1, NOW_MS, NOW_MS, report_of(1)};
    world.peers.peers[0].report.is_disk_low = true;
    assert_int_equal(successor(&world), 0);
}

TEST(a_clock_is_wrong_by_the_median_of_a_majority)
{
    static const int64_t offs[] = {40 * DAY_S, 366 * DAY_S, -2 * DAY_S};
    struct conditions conditions;
    struct world world;

    for (unsigned i = 0; i < ARRAY_SIZE(offs); i++) {
        world_start(&world);
        world.own.wall_s = (uint64_t)(WALL_S + offs[i]);
        conditions = conditions_make(&world.source);
        assert_int_equal(conditions.members[0].hindrance, HINDRANCE_CLOCK);
        assert_int_equal(conditions.members[0].clock_ahead_s, offs[i]);
        assert_int_equal(conditions.members[1].hindrance, HINDRANCE_NONE);
        assert_int_not_equal(conditions_successor(&conditions, false), 0);
    }
    world.own.wall_s = WALL_S + CLOCK_OFF_S;
    assert_int_equal(successor(&world), 0);
}

TEST(two_clocks_do_not_tell_which_is_wrong)
{
    struct conditions conditions;
    struct world world;

    world_start(&world);
    world.own.wall_s += 40 * DAY_S;
    world.peers.count = 1; /* Member 3 was never heard. */
    conditions = conditions_make(&world.source);
    assert_true(conditions.clocks_differ);
    assert_false(conditions.members[0].has_clock);
    assert_int_equal(conditions_successor(&conditions, false), 0);
}

TEST(what_was_said_a_moment_ago_has_moved_on)
{
    struct conditions conditions;
    struct world world;

    world_start(&world);
    world.source.now_ms += 2000;
    world.own.wall_s += 2;
    conditions = conditions_make(&world.source);
    assert_int_equal(conditions.members[0].clock_ahead_s, 0);
    assert_int_equal(conditions.members[2].clock_ahead_s, 0);
}

TEST(the_dead_are_seen_and_count_no_more)
{
    struct conditions conditions;
    struct world world;

    world_start(&world);
    conditions = conditions_make(&world.source);
    assert_int_equal(conditions.members[2].contact, CONTACT_ANSWERS);
    world.peers.peers[1].heard_ms = world.peers.peers[1].reported_ms = NOW_MS - PEER_SILENT_MS;
    conditions = conditions_make(&world.source);
    assert_int_equal(conditions.members[2].contact, CONTACT_SILENT);
    assert_int_equal(conditions.members[2].silent_since_ms, NOW_MS - PEER_SILENT_MS);
    /* Who only follows does not know, and who began to ask just now not yet. */
    world.source.attentive_ms = 0;
    conditions = conditions_make(&world.source);
    assert_int_equal(conditions.members[2].contact, CONTACT_UNKNOWN);
    world.source.attentive_ms = NOW_MS - 1;
    conditions = conditions_make(&world.source);
    assert_int_equal(conditions.members[2].contact, CONTACT_UNKNOWN);
}

TEST(members_of_the_first_release_may_lead)
{
    struct conditions conditions;
    struct world world;

    world_start(&world);
    world.peers.peers[0].reported_ms = world.peers.peers[1].reported_ms = 0;
    conditions = conditions_make(&world.source);
    assert_int_equal(conditions_successor(&conditions, false), 0);
    assert_int_not_equal(conditions_successor(&conditions, true), 0);
    world.own.is_disk_low = true;
    assert_int_not_equal(successor(&world), 0);
}
