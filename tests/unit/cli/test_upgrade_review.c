/* What stands in the way of a rolling restart. */
#include "cli/cluster/upgrade_review.h"

#include "lib/base/protobuf.h"

#include "tests/support/base/test.h"

#include <string.h>

enum { FRESH = 100, CODES_SIZE = 256 };

struct world {
    Tccp__StatusReply status;
    Tccp__MemberStatus member[5], *member_pointers[5];
    Tccp__NodeStatus node[2], *node_pointers[2];
    Tccp__VmStatus vm, *vm_pointer;
    Tccp__MembersReply members;
    Tccp__NodesReply nodes;
    Tccp__VmsReply vms;
    struct upgrade_facts facts;
};

/* Three healthy members, and two nodes that have exactly enough room for each other's VMs. */
static void world_init(struct world *w)
{
    static const char *const names[] = {"a", "b", "c", "d", "e"};

    *w = (struct world){
        .vm = TCCP__VM_STATUS__INIT,
        .vm_pointer = &w->vm,
        .members = {.n_members = 3, .members = w->member_pointers},
        .nodes = {.n_nodes = 2, .nodes = w->node_pointers},
        .vms = {.n_vms = 1, .vms = &w->vm_pointer},
        .facts = {&w->status, &w->members, FRESH, NULL, &w->nodes, &w->vms, false},
    };
    for (size_t i = 0; i < ARRAY_SIZE(w->member); i++) {
        w->member[i] = (Tccp__MemberStatus){.name = protobuf_string(names[i]),
                                            .role = protobuf_string("voter"),
                                            .contact = protobuf_string("answers"),
                                            .last_index = FRESH,
                                            .level_held = i == 0};
        w->member_pointers[i] = &w->member[i];
    }
    for (size_t i = 0; i < ARRAY_SIZE(w->node); i++) {
        w->node[i] = (Tccp__NodeStatus){.name = protobuf_string(names[i]),
                                        .state = protobuf_string("live"),
                                        .verdict = protobuf_string("good"),
                                        .memory_size = 1024,
                                        .memory_taken = 512};
        w->node_pointers[i] = &w->node[i];
    }
    w->vm.name = protobuf_string("web");
    w->vm.state = protobuf_string("running");
    w->vm.mobility = TCCP__MOBILITY__MOBILITY_MOVABLE;
}

static void codes_expect(struct value *findings, const char *expected)
{
    char codes[CODES_SIZE] = "";

    for (size_t i = 0; i < value_count(findings); i++) {
        const size_t used = strlen(codes);

        (void)snprintf(codes + used, sizeof codes - used, "%s%s:%s", i ? " " : "",
                       value_string_at(value_at(findings, i), "code"),
                       value_string_at(value_at(findings, i), "subject"));
    }
    value_free(findings);
    assert_string_equal(codes, expected);
}

static void review_expect(const struct world *w, const char *obstacles, const char *warnings)
{
    const struct upgrade_findings findings = upgrade_review(&w->facts);

    codes_expect(findings.obstacles, obstacles);
    codes_expect(findings.warnings, warnings);
}

TEST(a_member_without_the_fresh_entry_blocks_every_restart_but_its_own)
{
    struct world w;

    world_init(&w);
    review_expect(&w, "", "");
    w.member[2].last_index = FRESH - 1;
    review_expect(&w, "member-missing:c", "");
    w.facts.member = "a";
    review_expect(&w, "member-missing:c", "");
    w.facts.member = "c";
    review_expect(&w, "", "member-missing:c");
}

TEST(a_member_that_does_not_vote_yet_is_no_help)
{
    struct world w;

    world_init(&w);
    w.member[1].role = protobuf_string("standby");
    w.facts.may_stop_vms = true;
    review_expect(&w, "member-missing:b", "");
}

TEST(five_members_can_spare_a_second_one_but_not_a_third)
{
    struct world w;

    world_init(&w);
    w.members.n_members = 5;
    w.member[4].contact = protobuf_string("silent");
    review_expect(&w, "", "member-missing:e");
    w.member[3].contact = protobuf_string("behind");
    review_expect(&w, "member-missing:d member-missing:e", "");
}

TEST(only_live_uncordoned_nodes_offer_room)
{
    struct world w;

    world_init(&w);
    w.node[0].memory_taken++;
    review_expect(&w, "no-room:a no-room:b", "");
    world_init(&w);
    w.node[1].cordoned = true;
    review_expect(&w, "no-room:a", "");
    world_init(&w);
    w.node[1].state = protobuf_string("expired");
    review_expect(&w, "no-room:a", "node-not-live:b");
}

TEST(a_vm_that_cannot_move_blocks_unless_it_may_be_stopped_or_has_ended)
{
    struct world w;

    world_init(&w);
    w.vm.state = protobuf_string("paused");
    review_expect(&w, "vm-paused:web", "");
    w.vm.mobility = TCCP__MOBILITY__MOBILITY_NO_DESTINATION;
    review_expect(&w, "vm-has-no-destination:web", "");
    w.vm.mobility = TCCP__MOBILITY__MOBILITY_NO_SHARE_SERVICE;
    review_expect(&w, "vm-share-unavailable:web", "");
    w.vm.mobility = TCCP__MOBILITY__MOBILITY_FORBIDDEN;
    review_expect(&w, "vm-may-not-migrate:web", "");
    w.facts.may_stop_vms = true;
    review_expect(&w, "", "vm-may-not-migrate:web");
    w.vm.state = protobuf_string("stopped");
    review_expect(&w, "", "");
}

TEST(an_expired_manifest_blocks)
{
    struct world w;

    world_init(&w);
    w.status.manifest_expired = true;
    review_expect(&w, "manifest-expired:", "");
}

TEST(a_single_member_of_an_older_release_gets_only_warnings)
{
    struct world w;

    world_init(&w);
    w.members.n_members = 1;
    w.member[0].level_held = false;
    w.vm.mobility = TCCP__MOBILITY__MOBILITY_UNKNOWN;
    review_expect(&w, "", "few-members: level-not-held: mobility-unknown:");
}
