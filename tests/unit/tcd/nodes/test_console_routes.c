/* Who gets which console, by records that are edited by hand. */
#include "tcd/nodes/console_routes.h"

#include "lib/protocol/types/guest_platform.h"

#include "tests/support/base/test.h"
#include "tests/support/cluster/leader_fixture.h"
#include "tests/support/vm/guest_fixture.h"

enum {
    CUSTOMER = FIXTURE_ALICE,
    DEPUTY = FIXTURE_BOB,
    STRANGER = FIXTURE_CAROL,
    UNENROLLED = 4000
};

static struct {
    struct leader leader;
    struct fixture core;
    struct console_routes routes;
    struct vm *vm;
    struct node *node;

    struct console_relay *relay;
    struct console_user asker;
    struct console_frame heard;
    unsigned sent_count; /* to the node */
    struct refusal refusal;
    uint64_t now_ms;
} world;

static enum status on_send(uint64_t registration_id, UNUSED Tccp__NodeMessageKind kind,
                           UNUSED struct view payload)
{
    assert_int_equal(registration_id, world.node->registration.id);
    world.sent_count++;
    return STATUS_OK;
}

static void hear(UNUSED void *argument, const struct console_frame *frame)
{
    world.heard = *frame;
}

static int begin(UNUSED void **state)
{
    struct command launch;

    world = (__typeof__(world)){.asker.send = hear};
    fixture_start_guests(&world.core, 1);
    launch = fixture_guest_launch(&world.core, 1, 0);
    launch.launch_authorized.guest.traits.second_key = fixture_key_id(DEPUTY);
    fixture_must(&world.core, launch);
    fixture_bring_up(&world.core, 1);
    world.vm = editable(fixture_vm(&world.core, 1));
    world.node = editable(fixture_node(&world.core, 0));
    leader_start(&world.leader, &world.core, (struct leader_hooks){.send = on_send});
    world.routes = (struct console_routes){&world.leader.consensus, world.leader.nodes};
    assert_ok(console_routes_open(&world.routes, &world.relay));
    return 0;
}

static int end(UNUSED void **state)
{
    console_relay_user_gone(world.relay, &world.asker);
    console_relay_free(world.relay);
    leader_stop(&world.leader);
    return 0;
}

TESTS_HAVE(.before_each = begin, .after_each = end);

static enum status ask(uint64_t key)
{
    world.asker.key_id = fixture_key_id(key);
    world.now_ms += CONSOLE_OPEN_INTERVAL_MS;
    return console_relay_from_user(
        world.relay, &world.asker,
        &(struct console_frame){.kind = CONSOLE_OPEN, .channel = 1, .vm = world.vm->id},
        world.now_ms, &world.refusal);
}

static void assert_no_node_is_asked(enum console_close_reason reason)
{
    assert_ok(ask(CUSTOMER));
    assert_int_equal(world.heard.kind, CONSOLE_CLOSE);
    assert_int_equal(world.heard.reason, reason);
    assert_int_equal(world.sent_count, 0);
}

TEST(only_an_owner_who_is_an_enrolled_customer_is_relayed)
{
    assert_refused(ask(STRANGER), world.refusal, REFUSAL_NOT_FOUND);
    world.vm->guest.traits.second_key = fixture_key_id(FIXTURE_OPERATOR);
    assert_refused(ask(FIXTURE_OPERATOR), world.refusal, REFUSAL_NOT_FOUND);
    world.vm->guest.traits.second_key = fixture_key_id(DEPUTY);
    world.vm->customer = fixture_key_id(UNENROLLED);
    assert_refused(ask(UNENROLLED), world.refusal, REFUSAL_NOT_FOUND);
    assert_int_equal(world.sent_count, 0);
    assert_ok(ask(DEPUTY));
    assert_int_equal(world.heard.kind, CONSOLE_OPENED);
}

TEST(a_deleted_vm_and_one_of_the_first_version_have_no_console)
{
    world.vm->guest_version = GUEST_VERSION_FIRST;
    assert_refused(ask(CUSTOMER), world.refusal, REFUSAL_NO_CONSOLE);
    world.vm->state = VM_DELETED;
    assert_refused(ask(CUSTOMER), world.refusal, REFUSAL_NOT_FOUND);
}

TEST(nothing_goes_to_a_node_that_is_busy_away_old_bad_or_without_a_lease)
{
    world.leader.queued_size = 512 * 1024;
    assert_no_node_is_asked(CONSOLE_BUSY);
    world.leader.nodes_are_away = true;
    assert_no_node_is_asked(CONSOLE_NODE_AWAY);
    world.node->host.guest_version = 0;
    assert_no_node_is_asked(CONSOLE_ABSENT);
    world.node->standing = NODE_QUARANTINED;
    assert_no_node_is_asked(CONSOLE_NODE_OUT);
    world.node->standing = NODE_GOOD;
    world.node->registration.live = false;
    assert_no_node_is_asked(CONSOLE_NODE_OUT);
}

TEST(a_member_that_leads_no_more_relays_no_more)
{
    assert_ok(ask(CUSTOMER));
    world.leader.follows = true;
    console_relay_review(world.relay);
    assert_int_equal(world.heard.kind, CONSOLE_CLOSE);
}

TEST(a_vm_that_has_ended_is_looked_for_where_it_was)
{
    world.vm->state = VM_LOST;
    assert_ok(ask(CUSTOMER));
    assert_int_equal(world.heard.kind, CONSOLE_OPENED);
    assert_true(world.heard.has_ended);
}
