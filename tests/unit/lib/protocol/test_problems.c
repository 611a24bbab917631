#include "lib/protocol/cluster/problems.h"

#include "tests/support/base/test.h"

#include <stdio.h>
#include <string.h>

enum { MEMBERS = 3, DAY_S = 86400 };
static const uint64_t now_s = UINT64_C(1800000000);

/* Three members that answer, documents that last: nothing to do. */
struct world {
    Tccp__StatusReply status;
    Tccp__MembersReply members;
    Tccp__MemberStatus items[MEMBERS], *pointers[MEMBERS];
    char found[512]; /* "CODE:SUBJECT " of each */
};

static void world_start(struct world *world)
{
    static const char *const names[MEMBERS] = {"tc1", "tc2", "tc3"};

    memset(world, 0, sizeof *world);
    tccp__status_reply__init(&world->status);
    tccp__members_reply__init(&world->members);
    world->status.leader = (char *)(uintptr_t) "tc1";
    world->status.now_s = now_s;
    world->status.manifest_not_after_s = world->status.endorsement_not_after_s = now_s + 15 * DAY_S;
    for (unsigned i = 0; i < MEMBERS; i++) {
        world->pointers[i] = &world->items[i];
        tccp__member_status__init(&world->items[i]);
        world->items[i].name = (char *)(uintptr_t)names[i];
        world->items[i].role = (char *)(uintptr_t) "voter";
        world->items[i].contact = (char *)(uintptr_t) "answers";
        world->items[i].reported = world->items[i].tpm_well = true;
    }
    world->members.n_members = MEMBERS;
    world->members.members = world->pointers;
}

static void on_problem(void *argument, const struct problem *problem)
{
    struct world *world = argument;
    size_t length = strlen(world->found);

    /* Nobody is left alone with one. */
    assert_true(problem->text[0] && problem->next[0]);
    (void)snprintf(world->found + length, sizeof world->found - length, "%s:%s ", problem->code,
                   problem->subject);
}

static const char *found(struct world *world)
{
    world->found[0] = 0;
    problems_find(&world->status, &world->members, on_problem, world);
    return world->found;
}

TEST(who_is_well_has_no_problem)
{
    struct world world;

    world_start(&world);
    assert_string_equal(found(&world), "");
    assert_int_equal(quorum_of(&world.members).tolerance, 1);
    assert_int_equal(quorum_of(NULL).voters, 0);
}

TEST(a_member_is_named_if_it_lacks_audit_entries_that_another_has)
{
    struct world world;

    world_start(&world);
    world.items[0].audit_missing = world.items[1].audit_missing = 7;
    world.items[2].reported = false;
    assert_string_equal(found(&world), "");
    world.items[1].audit_missing++;
    assert_string_equal(found(&world), "member-audit-behind:tc2 ");
}

TEST(a_dead_member_is_named_and_counts_no_more)
{
    struct world world;

    world_start(&world);
    world.items[1].contact = (char *)(uintptr_t) "silent";
    world.items[1].silent_since_s = now_s - 60;
    assert_string_equal(found(&world), "member-silent:tc2 no-failure-tolerated: ");
    assert_int_equal(quorum_of(&world.members).answering, 2);
    assert_int_equal(quorum_of(&world.members).tolerance, 0);
}

TEST(disks_clocks_and_tpms_are_told_of_each_member)
{
    struct world world;

    world_start(&world);
    world.items[0].disk_low = true;
    world.items[1].clock_wrong = true;
    world.items[1].clock_ahead_s = INT64_MIN;
    world.items[2].tpm_well = false;
    assert_string_equal(found(&world), "disk-low:tc1 clock-wrong:tc2 tpm-unavailable:tc3 ");
    /* A member of the first release says nothing, which is no problem. */
    world_start(&world);
    world.items[2].reported = world.items[2].tpm_well = false;
    world.items[2].contact = (char *)(uintptr_t) "";
    assert_string_equal(found(&world), "");
}

TEST(documents_are_told_of_fourteen_days_before_their_end)
{
    struct world world;

    world_start(&world);
    world.status.manifest_not_after_s = world.status.endorsement_not_after_s = now_s + 13 * DAY_S;
    assert_string_equal(found(&world), "manifest-ends: endorsement-ends: ");
    world.status.manifest_expired = true;
    world.status.endorsement_not_after_s = now_s - 1;
    assert_string_equal(found(&world), "manifest-expired: endorsement-ended: ");
}

TEST(nodes_and_vms_are_counted)
{
    struct world world;

    world_start(&world);
    world.status.nodes_untrusted = world.status.nodes_expired = world.status.nodes_revoked =
        world.status.vms_lost = 1;
    assert_string_equal(found(&world), "nodes-untrusted: nodes-expired: nodes-revoked: vms-lost: ");
}

TEST(disks_that_need_somebody_are_named)
{
    struct world world;

    world_start(&world);
    world.status.vms_disk_refused = world.status.vms_waiting_for_node = 1;
    assert_string_equal(found(&world), "vms-disk-refused: vms-waiting-for-node: ");
    world_start(&world);
    world.status.vms_disk_waiting = world.status.vms_not_erased = 1;
    assert_string_equal(found(&world), "vms-disk-waiting: vms-not-erased: ");
    world_start(&world);
    world.status.second_disks_not_erased = 1;
    assert_string_equal(found(&world), "disks-not-erased: ");
    world_start(&world);
    world.status.snapshots_failed = 1;
    assert_string_equal(found(&world), "snapshots-failed: ");
}

TEST(guests_and_networks_that_need_somebody_are_named)
{
    char *names[] = {(char *)(uintptr_t) "lan", (char *)(uintptr_t) "dmz"};
    struct world world;

    world_start(&world);
    world.status.vms_panicked = world.status.vms_network_problem = 1;
    world.status.networks_without_node = &names[0];
    world.status.networks_nearly_full = &names[1];
    world.status.n_networks_without_node = world.status.n_networks_nearly_full = 1;
    assert_string_equal(found(&world), "vms-panicked: vms-network-problem: "
                                       "network-without-node:lan network-nearly-full:dmz ");
}
