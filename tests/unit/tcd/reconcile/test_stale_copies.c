/* When the leader has a stale copy of a data disk erased. The state has the disk on HOME, and a
 * move to AWAY has failed. After a rollback, AWAY may have the only copy. */
#include "tests/support/base/test.h"
#include "tests/support/cluster/leader_fixture.h"
#include "tests/support/vm/guest_fixture.h"

#include "lib/base/message.h"
#include "lib/protocol/disk/stored_copy.h"
#include "tcd/reconcile/node_messages.h"
#include "tcd/reconcile/reconciler.h"

#include <string.h>

enum { VM = 1, OTHER_VM, DATA = 1 };
enum { HOME, AWAY, NODE_COUNT };
enum { STEP_MS = 6000, MESSAGE_SIZE_MAX = 4096 };

static struct world {
    struct fixture core;
    struct leader leader;
    uint64_t now_ms, request_number;
    Tccp__VmCommand *erasure; /* the last one */
} world;

static uint64_t clock_now(void)
{
    return world.now_ms;
}

static const struct disk *data(void)
{
    return fixture_second_disk(&world.core, DATA);
}

static enum status on_send(uint64_t registration, Tccp__NodeMessageKind kind, struct view payload)
{
    if (kind == TCCP__NODE_MESSAGE_KIND__COPY_REQUEST) {
        OWN(message)
        Tccp__CopyRequest *request = tccp__copy_request__unpack(NULL, payload.size, payload.data);

        assert_int_equal(registration, fixture_node(&world.core, HOME)->registration.id);
        world.request_number = request->number;
    } else if (kind == TCCP__NODE_MESSAGE_KIND__VM_COMMAND) {
        message_cleanup(&world.erasure);
        world.erasure = tccp__vm_command__unpack(NULL, payload.size, payload.data);
        assert_int_equal(world.erasure->action, TCCP__VM_ACTION__VM_ACTION_ERASE);
        assert_int_equal(registration, fixture_node(&world.core, AWAY)->registration.id);
    }
    return STATUS_OK;
}

static void tick(void)
{
    world.now_ms += STEP_MS;
    reconciler_tick(world.leader.reconciler, world.now_ms);
}

static void home_sends(Tccp__NodeMessageKind kind, const ProtobufCMessage *message)
{
    OWN(bytes) struct bytes bytes = {0};

    assert_ok(protobuf_pack(message, MESSAGE_SIZE_MAX, &bytes));
    assert_true(node_messages_dispatch(world.leader.reconciler, fixture_node(&world.core, HOME),
                                       kind, bytes_view(&bytes)));
}

static void home_lists(enum copy_area area, uint64_t writer, const char *failure)
{
    const struct stored_copy copy = {.disk = data()->id, .area = area, .writer = writer};
    Tccp__CopyReply reply = TCCP__COPY_REPLY__INIT;
    Tccp__StoredCopy room;
    Tccp__StoredCopy *item = stored_copy_to_message(&copy, &room);

    assert_int_not_equal(world.request_number, 0);
    reply.number = TAKE(world.request_number);
    reply.failure = protobuf_string(failure);
    reply.copies = &item;
    reply.n_copies = 1;
    home_sends(TCCP__NODE_MESSAGE_KIND__COPY_REPLY, &reply.base);
    tick();
}

static void move_fails(void)
{
    struct command command;

    fixture_must(&world.core, fixture_disk_command(&world.core, COMMAND_DISK_MOVE_REQUESTED,
                                                   OTHER_VM, AWAY, DATA));
    command = (struct command){
        .kind = COMMAND_DISK_MOVE_ENDED,
        .vm = {.disk_id = data()->id, .disk_generation = data()->generation, .detail = "missing"}};
    fixture_must(&world.core, command);
    tick();
}

static void assert_erases_up_to(uint64_t writer)
{
    assert_non_null(world.erasure);
    assert_true(world.erasure->keep_newer);
    assert_int_equal(world.erasure->disk->state->writer, writer);
    message_cleanup(&world.erasure);
    world.erasure = NULL;
}

static int start(UNUSED void **state)
{
    Tccp__VmInventory inventory = TCCP__VM_INVENTORY__INIT;
    struct command command;

    world = (struct world){.now_ms = STEP_MS};
    fixture_start_guests(&world.core, NODE_COUNT);
    leader_start(&world.leader, &world.core,
                 (struct leader_hooks){.send = on_send, .now_ms = clock_now});
    fixture_upgrade(&world.core, HOME);
    fixture_upgrade(&world.core, AWAY);
    command = fixture_lasting_launch(&world.core, VM, HOME);
    (void)fixture_add_to_launch(&command, DATA);
    fixture_must(&world.core, command);
    fixture_bring_up(&world.core, VM);
    fixture_must(&world.core, fixture_vm_command(&world.core, COMMAND_VM_STOPPED, VM));
    fixture_must(&world.core,
                 fixture_disk_command(&world.core, COMMAND_DISK_DETACHED, VM, HOME, DATA));
    command = fixture_lasting_launch(&world.core, OTHER_VM, AWAY);
    command.launch_authorized.stays_stopped = true;
    fixture_must(&world.core, command);
    inventory.lists_copies = true;
    home_sends(TCCP__NODE_MESSAGE_KIND__VM_INVENTORY, &inventory.base);
    move_fails();
    return 0;
}

static int stop(UNUSED void **state)
{
    message_cleanup(&world.erasure);
    leader_stop(&world.leader);
    return 0;
}

TESTS_HAVE(.before_each = start, .after_each = stop);

TEST(nothing_is_erased_until_the_disks_node_has_listed_its_files)
{
    assert_null(world.erasure);
    home_lists(COPY_AREA_LIVE, data()->state.writer, "not mounted");
    assert_null(world.erasure);
    home_lists(COPY_AREA_LIVE, data()->state.writer, "");
    assert_erases_up_to(data()->state.writer);
}

TEST(the_copy_is_set_aside_if_the_disks_node_lacks_the_disk)
{
    home_lists(COPY_AREA_DELETED, data()->state.writer, "");
    assert_erases_up_to(0);
}

TEST(the_copy_is_set_aside_if_the_disks_node_was_revoked)
{
    fixture_must(&world.core, fixture_node_command(&world.core, COMMAND_NODE_REVOKED, HOME));
    tick();
    assert_erases_up_to(0);
}

TEST(a_writer_that_the_state_has_forgotten_makes_no_other_one_obsolete)
{
    home_lists(COPY_AREA_LIVE, data()->state.writer + 2, "");
    assert_erases_up_to(data()->state.writer);
}

TEST(a_listing_from_before_the_move_proves_nothing)
{
    home_lists(COPY_AREA_LIVE, data()->state.writer, "");
    assert_erases_up_to(data()->state.writer);
    fixture_must(&world.core,
                 fixture_disk_command(&world.core, COMMAND_SECOND_DISK_ERASED, VM, AWAY, DATA));
    move_fails();
    assert_null(world.erasure);
}

/* In a forgotten history the move may have succeeded, and AWAY may have had these same writers. */
TEST(later_starts_on_the_disks_node_do_not_make_the_copy_obsolete)
{
    const uint64_t last_possible_writer = data()->leftovers[0].generation;
    struct command restart;

    assert_in_range(last_possible_writer, data()->state.writer, data()->generation - 1);
    fixture_must(&world.core,
                 fixture_disk_command(&world.core, COMMAND_DISK_ATTACHED, VM, HOME, DATA));
    restart = fixture_vm_command_at(&world.core, COMMAND_RESTART_AUTHORIZED, VM, HOME);
    restart.actor = fixture_key_id(FIXTURE_ALICE);
    fixture_must(&world.core, restart);
    fixture_bring_up(&world.core, VM);
    fixture_must(&world.core, fixture_vm_command(&world.core, COMMAND_VM_STOPPED, VM));
    assert_true(data()->state.writer > last_possible_writer);
    /* The first listing was requested before the start, and does not count. */
    home_lists(COPY_AREA_LIVE, data()->state.writer, "");
    tick();
    home_lists(COPY_AREA_LIVE, data()->state.writer, "");
    assert_erases_up_to(last_possible_writer);
}
