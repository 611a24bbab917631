/* Who gets which console, by records that are made by hand. */
#include "tcd/nodes/console_routes.h"

#include "lib/protocol/vm/guest_platform.h"
#include "tcd/nodes/node_session.h"
#include "tests/support/base/test.h"

enum { CUSTOMER = 1, DEPUTY, STRANGER };

static struct {
    struct tcd tcd;
    struct perimeter perimeter;
    struct user user;
    struct vm vm;
    struct node node;
    struct node_session session;
    bool is_enrolled, is_reached, leads;
    size_t queued_size;

    struct console_relay *relay;
    struct console_user asker;
    struct console_frame heard;
    unsigned sent_count; /* to the node */
    struct refusal refusal;
    uint64_t now_ms;
} world;

const struct registry *machine_registry(UNUSED const struct machine *machine)
{
    return NULL;
}

bool replica_is_leader(UNUSED const struct replica *replica)
{
    return world.leads;
}

const struct perimeter *registry_perimeter(UNUSED const struct registry *registry)
{
    return &world.perimeter;
}

const struct user *registry_user_by_key(UNUSED const struct registry *registry,
                                        UNUSED const struct digest *key_id)
{
    return world.is_enrolled ? &world.user : NULL;
}

const struct vm *registry_vm(UNUSED const struct registry *registry, UNUSED const struct digest *id)
{
    return &world.vm;
}

const struct node *registry_node(UNUSED const struct registry *registry, UNUSED uint64_t id)
{
    return &world.node;
}

bool node_server_reaches(UNUSED const struct node_server *server, UNUSED uint64_t registration_id)
{
    return world.is_reached;
}

struct node_session *node_session_find(UNUSED const struct node_server *server,
                                       UNUSED uint64_t registration_id)
{
    return &world.session;
}

size_t connection_queued_size(UNUSED const struct connection *connection)
{
    return world.queued_size;
}

enum status node_server_send(UNUSED struct node_server *server, uint64_t registration_id,
                             UNUSED Tccp__NodeMessageKind kind, UNUSED struct view payload)
{
    assert_int_equal(registration_id, world.node.registration.id);
    world.sent_count++;
    return STATUS_OK;
}

static void hear(UNUSED void *argument, const struct console_frame *frame)
{
    world.heard = *frame;
}

static int begin(UNUSED void **state)
{
    world = (__typeof__(world)){
        .tcd.replica = (struct replica *)&world,
        .perimeter.era = era_of(0),
        .user.role = USER_CUSTOMER,
        .vm = {.state = VM_RUNNING,
               .customer = {{CUSTOMER}},
               .guest.traits.second_key = {{DEPUTY}},
               .guest_version = GUEST_VERSION_SETUP},
        .node = {.registration = {.id = 9, .live = true},
                 .host.guest_version = GUEST_VERSION_SETUP},
        .is_enrolled = true,
        .is_reached = true,
        .leads = true,
        .asker.send = hear,
    };
    assert_ok(console_routes_open(&world.tcd, &world.relay));
    return 0;
}

static int end(UNUSED void **state)
{
    console_relay_user_gone(world.relay, &world.asker);
    console_relay_free(world.relay);
    return 0;
}

TESTS_HAVE(.before_each = begin, .after_each = end);

static enum status ask(uint8_t key)
{
    world.asker.key_id = (struct digest){{key}};
    world.now_ms += CONSOLE_OPEN_INTERVAL_MS;
    return console_relay_from_user(world.relay, &world.asker,
                                   &(struct console_frame){.kind = CONSOLE_OPEN, .channel = 1},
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
    world.user.role = USER_OPERATOR;
    assert_refused(ask(DEPUTY), world.refusal, REFUSAL_NOT_FOUND);
    world.user.role = USER_CUSTOMER;
    world.is_enrolled = false;
    assert_refused(ask(CUSTOMER), world.refusal, REFUSAL_NOT_FOUND);
    assert_int_equal(world.sent_count, 0);
    world.is_enrolled = true;
    assert_ok(ask(DEPUTY));
    assert_int_equal(world.heard.kind, CONSOLE_OPENED);
}

TEST(a_deleted_vm_and_one_of_the_first_version_have_no_console)
{
    world.vm.guest_version = GUEST_VERSION_FIRST;
    assert_refused(ask(CUSTOMER), world.refusal, REFUSAL_NO_CONSOLE);
    world.vm.state = VM_DELETED;
    assert_refused(ask(CUSTOMER), world.refusal, REFUSAL_NOT_FOUND);
}

TEST(nothing_goes_to_a_node_that_is_busy_away_old_bad_or_without_a_lease)
{
    world.queued_size = 512 * 1024;
    assert_no_node_is_asked(CONSOLE_BUSY);
    world.is_reached = false;
    assert_no_node_is_asked(CONSOLE_NODE_AWAY);
    world.node.host.guest_version = 0;
    assert_no_node_is_asked(CONSOLE_ABSENT);
    world.node.standing = NODE_QUARANTINED;
    assert_no_node_is_asked(CONSOLE_NODE_OUT);
    world.node.standing = NODE_GOOD;
    world.node.registration.live = false;
    assert_no_node_is_asked(CONSOLE_NODE_OUT);
}

TEST(a_member_that_leads_no_more_relays_no_more)
{
    assert_ok(ask(CUSTOMER));
    world.leads = false;
    console_relay_review(world.relay);
    assert_int_equal(world.heard.kind, CONSOLE_CLOSE);
}

TEST(a_vm_that_has_ended_is_looked_for_where_it_was)
{
    world.vm.state = VM_LOST;
    assert_ok(ask(CUSTOMER));
    assert_int_equal(world.heard.kind, CONSOLE_OPENED);
    assert_true(world.heard.has_ended);
}
