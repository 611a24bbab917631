/* For a program that tests what the leader tells nodes about disks that last, and what it makes of
 * their words. What it proposes is committed at once; no tick comes but where a test says so. */
#ifndef TCCP_TESTS_UNIT_TCD_RECONCILE_DISK_ORDERS_WORLD_H
#define TCCP_TESTS_UNIT_TCD_RECONCILE_DISK_ORDERS_WORLD_H

#include "tests/support/vm/guest_fixture.h"
#include "tests/support/vm/vm.h"
#include "tests/unit/tcd/reconcile/tickets.h"

#include "lib/base/protobuf.h"
#include "lib/protocol/disk/second_disk_message.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/state.h"
#include "tcd/reconcile/node_messages.h"
#include "tcd/reconcile/reconciler.h"

#include <stdio.h>
#include <string.h>

enum { VM = 1, LATER_MS = 6000 };
#define EVENT(name) TCCP__VM_EVENT__VM_EVENT_##name

static struct {
    struct fixture core;
    struct leader leader;
    uint64_t now_ms;
    char told[256]; /* "grant@NODE;", "ACTION@NODE WRITER/SEQUENCE GIB;", "ACTION@NODE #NUMBER of
                       READY;"; a second disk as "NAME WRITER/SEQUENCE GIB[ opening];" */
    struct digest addressee; /* of the last command */
    unsigned joint_count;    /* of the last one about a snapshot */
    bool is_busy;            /* nothing is proposed */
    bool loses_commands;
    void (*before_commit)(void); /* called once, while the next command is on its way */
    unsigned batches, notes;
    unsigned labels; /* that were sent; they are not in `told` */
} world;

static inline void tell_command(struct view payload, const char *node, char *text, size_t size)
{
    static const char *const numbered[] = {[TCCP__VM_ACTION__VM_ACTION_SNAPSHOT] = "snapshot",
                                           [TCCP__VM_ACTION__VM_ACTION_TIDY] = "tidy",
                                           [TCCP__VM_ACTION__VM_ACTION_EXPORT] = "export",
                                           [TCCP__VM_ACTION__VM_ACTION_UNEXPORT] = "unexport"};
    Tccp__VmCommand *command = tccp__vm_command__unpack(NULL, payload.size, payload.data);
    struct second_disk_orders seconds;
    struct disk_order order;

    if (command->action == TCCP__VM_ACTION__VM_ACTION_LABEL) {
        world.labels++;
        tccp__vm_command__free_unpacked(command, NULL);
        return;
    }
    assert_true(
        second_disk_orders_of_message(command->second_disks, command->n_second_disks, &seconds));
    if (command->action == TCCP__VM_ACTION__VM_ACTION_DESTROY) {
        (void)snprintf(text, size, "destroy@%s;", node);
    } else if (command->number != 0 && !command->disk) {
        (void)snprintf(text, size, "%s@%s #%u;", numbered[command->action], node,
                       (unsigned)command->number);
    } else if (command->number != 0) {
        assert_true(disk_order_of_message(command->disk, &order));
        (void)snprintf(text, size, "%s@%s #%u of %u;", numbered[command->action], node,
                       (unsigned)command->number, order.snapshot_count);
    } else {
        assert_true(disk_order_of_message(command->disk, &order));
        assert_string_equal(order.storage, fixture_vm(&world.core, VM)->disk.storage);
        (void)snprintf(text, size, "%s@%s %u/%u %uG%s;",
                       command->action == TCCP__VM_ACTION__VM_ACTION_ERASE ? "erase" : "disk", node,
                       (unsigned)order.state.writer, (unsigned)order.state.sequence,
                       (unsigned)(order.size >> 30), command->keep_newer ? " unless newer" : "");
    }
    for (unsigned i = 0; i < seconds.count; i++) {
        const struct second_disk_order *second = &seconds.at[i];

        (void)snprintf(text + strlen(text), size - strlen(text), "%s %u/%u %uG%s;", second->name,
                       (unsigned)second->order.state.writer, (unsigned)second->order.state.sequence,
                       (unsigned)(second->order.size >> 30), second->opening ? " opening" : "");
    }
    if (command->action == TCCP__VM_ACTION__VM_ACTION_SNAPSHOT) {
        world.joint_count = command->joint_count;
    }
    assert_ok(digest_of_view(protobuf_view(command->vm), &world.addressee));
    tccp__vm_command__free_unpacked(command, NULL);
}

static enum status on_send(uint64_t registration_id, Tccp__NodeMessageKind kind,
                           struct view payload)
{
    const struct node *node = registry_node_by_registration(world.core.registry, registration_id);
    const char *number = node->name.text + strlen("node-");
    const size_t length = strlen(world.told);

    if (kind == TCCP__NODE_MESSAGE_KIND__RUN_GRANT) {
        (void)snprintf(world.told + length, sizeof world.told - length, "grant@%s;", number);
    } else if (kind == TCCP__NODE_MESSAGE_KIND__VM_COMMAND && world.loses_commands) {
        return STATUS_BUSY;
    } else if (kind == TCCP__NODE_MESSAGE_KIND__VM_COMMAND) {
        tell_command(payload, number, world.told + length, sizeof world.told - length);
    }
    return STATUS_OK;
}

static void on_propose(struct command *command, proposal_done done, void *argument)
{
    if (world.is_busy) {
        done(argument, STATUS_BUSY, NULL);
        return;
    }
    if (command->kind == COMMAND_DISKS_NOTED) {
        world.batches++;
        world.notes += command->disks_noted.count;
    }
    if (world.before_commit) {
        void (*const before_commit)(void) = world.before_commit;

        world.before_commit = NULL;
        before_commit();
    }
    leader_commit(&world.leader, command, done, argument);
}

static inline const struct vm *vm(void)
{
    return fixture_vm(&world.core, VM);
}

static inline int start(void **state)
{
    (void)state;
    memset(&world, 0, sizeof world);
    world.now_ms = time_boot_ms();
    fixture_start_guests(&world.core, 2);
    leader_start(&world.leader, &world.core,
                 (struct leader_hooks){.propose = on_propose, .send = on_send});
    fixture_must(&world.core, fixture_storage(&world.core, 0, "nas", 0));
    fixture_must(&world.core, fixture_storage(&world.core, 1, "nas", 0));
    launch_with_real_ticket(&world.leader, fixture_lasting_launch(&world.core, VM, 0));
    reconciler_reset(world.leader.reconciler, world.now_ms);
    leader_assume_key_sent(&world.leader, vm(), time_boot_ms());
    return 0;
}

static inline int stop(void **state)
{
    (void)state;
    leader_stop(&world.leader);
    return 0;
}

static inline const char *told_after(uint64_t passed_ms)
{
    const uint64_t now_ms = time_boot_ms();

    world.told[0] = '\0';
    world.now_ms = (world.now_ms > now_ms ? world.now_ms : now_ms) + passed_ms;
    reconciler_tick(world.leader.reconciler, world.now_ms);
    return world.told;
}

#define MESSAGE(name) TCCP__NODE_MESSAGE_KIND__##name

/* What the node is told in answer. */
static inline const char *say(unsigned node, Tccp__NodeMessageKind kind,
                              const ProtobufCMessage *message)
{
    OWN(bytes) struct bytes bytes = {0};

    world.told[0] = '\0';
    assert_ok(protobuf_pack(message, 1 << 20, &bytes));
    assert_true(node_messages_dispatch(world.leader.reconciler, fixture_node(&world.core, node),
                                       kind, bytes_view(&bytes)));
    return world.told;
}

static inline Tccp__VmReport report_of(Tccp__VmEvent event)
{
    Tccp__VmReport report = TCCP__VM_REPORT__INIT;

    report.vm = protobuf_data(digest_view(&vm()->id));
    report.generation = vm()->generation;
    report.event = event;
    return report;
}

static inline const char *report(unsigned node, Tccp__VmEvent event, struct disk_state state)
{
    Tccp__VmReport message = report_of(event);
    Tccp__DiskState room;

    *(event == EVENT(FAILED) ? &message.found : &message.disk) =
        disk_state_to_message(&state, &room);
    return say(node, MESSAGE(VM_REPORT), &message.base);
}

static inline void say_status(uint64_t disk_size, const char *problem)
{
    Tccp__GuestStatus status = TCCP__GUEST_STATUS__INIT;

    status.vm = protobuf_data(digest_view(&vm()->id));
    status.generation = vm()->generation;
    status.disk_size = disk_size;
    status.disk_problem = protobuf_string(problem);
    (void)say(0, MESSAGE(GUEST_STATUS), &status.base);
}

static inline void bring_up(void)
{
    fixture_bring_up(&world.core, VM);
    say_status(FIXTURE_DISK_SIZE, "");
}

static inline const char *told_when_owner(enum command_kind kind, const char *name)
{
    struct command command = fixture_snapshot_command(&world.core, kind, VM, 0, name);

    command.time_s = 0; /* Without a date, the numbers count from 1. */
    fixture_must(&world.core, command);
    world.told[0] = '\0';
    reconciler_visit(world.leader.reconciler, &vm()->id);
    return world.told;
}

static inline const char *answer(unsigned node, Tccp__VmEvent event, uint64_t number,
                                 const struct disk_state *state)
{
    Tccp__VmReport message = report_of(event);
    Tccp__DiskState room;

    message.number = number;
    message.detail = protobuf_string("no\nroom");
    message.disk = state ? disk_state_to_message(state, &room) : NULL;
    return say(node, MESSAGE(VM_REPORT), &message.base);
}

static inline void say_progress(unsigned node, uint64_t number, uint64_t copied_size, uint64_t size)
{
    Tccp__VmReport message = report_of(EVENT(DISK_COPYING));

    message.number = number;
    message.copied_size = copied_size;
    message.copy_size = size;
    (void)say(node, MESSAGE(VM_REPORT), &message.base);
}

#endif
