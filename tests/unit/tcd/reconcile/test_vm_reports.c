/* What nodes say of VMs, and what the coordinator makes of it. What is proposed is caught here. */
#include "tests/support/base/test.h"
#include "tests/support/cluster/leader_fixture.h"

#include "lib/base/protobuf.h"
#include "tcd/reconcile/host/host_reports.h"
#include "tcd/reconcile/inventory/unknown_vms.h"
#include "tcd/reconcile/node_messages.h"
#include "tcd/reconcile/reconciler.h"

#include "proto/node.pb-c.h"

#include <stdio.h>
#include <string.h>

struct fixture_reports {
    struct fixture core;
    struct leader leader;
    struct command command; /* that was proposed last */
    unsigned proposals;
    Tccp__VmAction told; /* to the node */
    uint64_t told_generation;
};

/* The hooks have no argument that leads to the test. */
static struct fixture_reports *played;

/* Nothing is committed. */
static void on_propose(struct command *command, proposal_done done, void *argument)
{
    played->command = *command;
    played->proposals++;
    if (command->kind == COMMAND_HOST_REPORTED) {
        done(argument, STATUS_OK, &played->core.outcome);
    } else {
        done(argument, STATUS_BUSY, NULL);
    }
}

static enum status on_send(UNUSED uint64_t registration_id, Tccp__NodeMessageKind kind,
                           struct view payload)
{
    Tccp__VmCommand *command = tccp__vm_command__unpack(NULL, payload.size, payload.data);

    assert_int_equal(kind, TCCP__NODE_MESSAGE_KIND__VM_COMMAND);
    played->told_generation = command->generation;
    played->told = command->action;
    tccp__vm_command__free_unpacked(command, NULL);
    return STATUS_OK;
}

static void start(struct fixture_reports *fixture)
{
    memset(fixture, 0, sizeof *fixture);
    fixture_start(&fixture->core, 2);
    fixture_register(&fixture->core, 0);
    fixture_register(&fixture->core, 1);
    fixture_run(&fixture->core, 1, 0);
    leader_start(&fixture->leader, &fixture->core,
                 (struct leader_hooks){.propose = on_propose, .send = on_send});
    reconciler_reset(fixture->leader.reconciler, time_boot_ms());
    played = fixture;
}

/* Returns the generation of the VM while it migrates. */
static uint64_t migration_begins(struct fixture_reports *fixture)
{
    const struct command command = fixture_migration(&fixture->core, 1, 1);

    assert_int_equal(fixture_do(&fixture->core, &command), REFUSAL_NONE);
    return fixture_vm(&fixture->core, 1)->generation;
}

static void report(struct fixture_reports *fixture, Tccp__VmEvent event, uint64_t generation,
                   const char *detail)
{
    Tccp__VmReport message = TCCP__VM_REPORT__INIT;
    OWN(bytes) struct bytes bytes = {0};

    message.vm = protobuf_data(digest_view(&fixture_vm(&fixture->core, 1)->id));
    message.generation = generation;
    message.event = event;
    message.detail = protobuf_string(detail);
    assert_ok(protobuf_pack(&message.base, 4096, &bytes));
    node_messages_dispatch(fixture->leader.reconciler, fixture_node(&fixture->core, 0),
                           TCCP__NODE_MESSAGE_KIND__VM_REPORT, bytes_view(&bytes));
}

TEST(a_report_about_another_generation_is_ignored)
{
    struct fixture_reports fixture;

    start(&fixture);
    report(&fixture, TCCP__VM_EVENT__VM_EVENT_FAILED, 2, "QEMU ended");
    report(&fixture, TCCP__VM_EVENT__VM_EVENT_MIGRATION_FAILED, migration_begins(&fixture) + 1,
           "QEMU ended");
    assert_int_equal(fixture.proposals, 0);
    leader_stop(&fixture.leader);
}

/* What QEMU said may have line ends in it. */
TEST(a_detail_with_control_characters_is_not_the_end_of_the_report)
{
    struct fixture_reports fixture;
    char longest[400];

    start(&fixture);
    report(&fixture, TCCP__VM_EVENT__VM_EVENT_FAILED, 1, "one\ntwo\x7f three\t");
    assert_int_equal(fixture.proposals, 1);
    assert_int_equal(fixture.command.kind, COMMAND_VM_STOPPED);
    assert_string_equal(fixture.command.vm.detail, "one two  three ");
    memset(longest, '\n', sizeof longest);
    longest[sizeof longest - 1] = '\0';
    report(&fixture, TCCP__VM_EVENT__VM_EVENT_FAILED, 1, longest);
    assert_int_equal(strlen(fixture.command.vm.detail), 160);
    assert_null(strchr(fixture.command.vm.detail, '\n'));
    report(&fixture, TCCP__VM_EVENT__VM_EVENT_MIGRATION_FAILED, migration_begins(&fixture),
           "the\rlink\n");
    assert_int_equal(fixture.command.kind, COMMAND_MIGRATION_ABORTED);
    assert_string_equal(fixture.command.migration.reason, "source: the link ");
    leader_stop(&fixture.leader);
}

TEST(a_vm_that_is_lost_or_failed_has_a_reason)
{
    struct fixture_reports fixture;

    start(&fixture);
    report(&fixture, TCCP__VM_EVENT__VM_EVENT_FAILED, 1, "");
    assert_int_equal(fixture.command.vm.cause, STOP_FAILED);
    assert_string_equal(fixture.command.vm.detail, "its node gave no reason");
    /* Its node registers anew, and holds nothing. */
    fixture_register(&fixture.core, 0);
    node_messages_dispatch(fixture.leader.reconciler, fixture_node(&fixture.core, 0),
                           TCCP__NODE_MESSAGE_KIND__VM_INVENTORY, (struct view){0});
    assert_int_equal(fixture.proposals, 2);
    assert_int_equal(fixture.command.vm.cause, STOP_LOST);
    assert_string_equal(fixture.command.vm.detail, "its node came back without it");
    leader_stop(&fixture.leader);
}

/* Whether it is still there matters only where it could be started anew. */
TEST(a_vm_that_had_ended_is_not_lost_again_with_each_registration)
{
    for (unsigned with_node = 0; with_node < 2; with_node++) {
        struct fixture_reports fixture;
        struct command command;

        start(&fixture);
        fixture_raise_level(fixture.core.registry);
        if (with_node) {
            fixture_expire(&fixture.core, 0);
        } else {
            command = fixture_vm_command(&fixture.core, COMMAND_VM_STOP_REQUESTED, 1);
            assert_int_equal(fixture_do(&fixture.core, &command), REFUSAL_NONE);
        }
        command = fixture_vm_command(&fixture.core,
                                     with_node ? COMMAND_VM_FENCED : COMMAND_VM_STOPPED, 1);
        command.vm.cause = STOP_FAILED;
        assert_int_equal(fixture_do(&fixture.core, &command), REFUSAL_NONE);
        assert_int_equal(fixture_vm(&fixture.core, 1)->state, VM_LOST);
        fixture_register(&fixture.core, 0);
        node_messages_dispatch(fixture.leader.reconciler, fixture_node(&fixture.core, 0),
                               TCCP__NODE_MESSAGE_KIND__VM_INVENTORY, (struct view){0});
        assert_int_equal(fixture.proposals, with_node);
        leader_stop(&fixture.leader);
    }
}

/* An agent that somebody starts by hand beside the launcher's holds nothing, while the VM runs. */
TEST(a_vm_is_not_lost_with_its_node_for_an_agent_without_a_launcher)
{
    struct fixture_reports fixture;
    Tccp__VmInventory inventory = TCCP__VM_INVENTORY__INIT;
    Tccp__HostReport host = TCCP__HOST_REPORT__INIT;
    OWN(bytes) struct bytes bytes = {0};

    start(&fixture);
    host.accelerator = protobuf_string("none");
    inventory.host = &host;
    assert_ok(protobuf_pack(&inventory.base, 4096, &bytes));
    fixture_register(&fixture.core, 0);
    node_messages_dispatch(fixture.leader.reconciler, fixture_node(&fixture.core, 0),
                           TCCP__NODE_MESSAGE_KIND__VM_INVENTORY, bytes_view(&bytes));
    assert_int_equal(fixture.command.kind, COMMAND_VM_STOPPED);
    assert_int_equal(fixture.command.vm.cause, STOP_FAILED);
    leader_stop(&fixture.leader);
}

static void show_inventory(struct fixture_reports *fixture, const struct digest *vm)
{
    Tccp__VmInventory inventory = TCCP__VM_INVENTORY__INIT;
    Tccp__VmCopy copy = TCCP__VM_COPY__INIT, *copies[] = {&copy};
    OWN(bytes) struct bytes bytes = {0};

    if (vm) {
        copy.vm = protobuf_data(digest_view(vm));
        copy.generation = 5;
        inventory.copies = copies;
        inventory.n_copies = 1;
    }
    assert_ok(protobuf_pack(&inventory.base, 4096, &bytes));
    fixture->told = TCCP__VM_ACTION__VM_ACTION_UNSPECIFIED;
    node_messages_dispatch(fixture->leader.reconciler, fixture_node(&fixture->core, 0),
                           TCCP__NODE_MESSAGE_KIND__VM_INVENTORY, bytes_view(&bytes));
}

/* Its coordinator lost its state: the VM is all that there is. */
TEST(a_vm_that_the_state_does_not_know_is_frozen_until_people_decide)
{
    const struct digest vm = fixture_digest("vm", 77);
    struct fixture_reports fixture;
    size_t cursor = 0;

    start(&fixture);
    show_inventory(&fixture, &vm);
    assert_int_equal(fixture.told, TCCP__VM_ACTION__VM_ACTION_PAUSE);
    assert_int_equal(fixture.told_generation, 5);
    assert_true(unknown_vms_contain(fixture.leader.reconciler->unknown, &vm));
    unknown_vms_destroy(fixture.leader.reconciler->unknown, &vm);
    assert_int_equal(fixture.told, TCCP__VM_ACTION__VM_ACTION_DESTROY);
    /* That may have been lost on its way. */
    show_inventory(&fixture, &vm);
    assert_int_equal(fixture.told, TCCP__VM_ACTION__VM_ACTION_DESTROY);
    show_inventory(&fixture, NULL);
    assert_null(unknown_vms_next(fixture.leader.reconciler->unknown, &cursor));
    leader_stop(&fixture.leader);
}

/* What a node says that it has waits until all members understand it, and is proposed until the
 * state has it. */
TEST(what_a_node_has_is_brought_into_the_state)
{
    struct fixture_reports fixture;
    Tccp__VmInventory inventory = TCCP__VM_INVENTORY__INIT;
    Tccp__HostReport host = TCCP__HOST_REPORT__INIT;
    OWN(bytes) struct bytes bytes = {0};
    char model[200];

    start(&fixture);
    memset(model, 'm', sizeof model);
    model[1] = '\n';
    model[sizeof model - 1] = '\0';
    host.memory_size = 1 << 30;
    host.accelerator = protobuf_string("kvm");
    host.cpu_model = model;
    inventory.host = &host;
    assert_ok(protobuf_pack(&inventory.base, 4096, &bytes));
    node_messages_dispatch(fixture.leader.reconciler, fixture_node(&fixture.core, 0),
                           TCCP__NODE_MESSAGE_KIND__VM_INVENTORY, bytes_view(&bytes));
    assert_int_equal(fixture.proposals, 0);
    fixture_raise_level(fixture.core.registry);
    host_reports_tick(fixture.leader.reconciler->hosts);
    assert_int_equal(fixture.proposals, 1);
    assert_int_equal(fixture.command.host_reported.memory_size, 1 << 30);
    assert_string_equal(fixture.command.host_reported.accelerator, "kvm");
    assert_int_equal(strlen(fixture.command.host_reported.cpu_model), CORE_VALUE_LENGTH_MAX);
    assert_int_equal(fixture.command.host_reported.cpu_model[1], '?');
    assert_int_equal(fixture_do(&fixture.core, &fixture.command), REFUSAL_NONE);
    host_reports_tick(fixture.leader.reconciler->hosts);
    assert_int_equal(fixture.proposals, 1);
    assert_true(
        host_reports_latest(fixture.leader.reconciler->hosts, fixture_node(&fixture.core, 0)) ==
        &fixture_node(&fixture.core, 0)->host);
    leader_stop(&fixture.leader);
}

/* It would keep the coordinator from everything else while it is compared. */
TEST(an_inventory_of_more_copies_than_a_node_can_hold_is_ignored)
{
    enum { COPIES = 4097 };
    static Tccp__VmCopy copies[COPIES], *list[COPIES];
    static struct digest vms[COPIES];
    struct fixture_reports fixture;
    Tccp__VmInventory inventory = TCCP__VM_INVENTORY__INIT;

    start(&fixture);
    for (unsigned i = 0; i < COPIES; i++) {
        tccp__vm_copy__init(&copies[i]);
        vms[i] = fixture_digest("unknown", i);
        copies[i].vm = protobuf_data(digest_view(&vms[i]));
        copies[i].generation = 1;
        list[i] = &copies[i];
    }
    inventory.copies = list;
    for (inventory.n_copies = COPIES; inventory.n_copies >= COPIES - 1; inventory.n_copies--) {
        OWN(bytes) struct bytes bytes = {0};
        size_t count = 0, cursor = 0;

        assert_ok(protobuf_pack(&inventory.base, 1 << 20, &bytes));
        node_messages_dispatch(fixture.leader.reconciler, fixture_node(&fixture.core, 0),
                               TCCP__NODE_MESSAGE_KIND__VM_INVENTORY, bytes_view(&bytes));
        while (unknown_vms_next(fixture.leader.reconciler->unknown, &cursor)) {
            count++;
        }
        assert_int_equal(count, inventory.n_copies == COPIES ? 0 : COPIES - 1);
    }
    leader_stop(&fixture.leader);
}
