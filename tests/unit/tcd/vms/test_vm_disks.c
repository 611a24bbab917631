/* What the leader tells nodes about disks that last, and what it makes of their words. What it
 * proposes is committed at once here; no tick comes but where a test says so. */
#include "tests/support/guest_fixture.h"
#include "tests/support/vm.h"

#include "lib/base/protobuf.h"
#include "lib/protocol/migration_report.h"
#include "lib/protocol/second_disk_message.h"
#include "tcd/core/disk_snapshots.h"
#include "tcd/core/state.h"
#include "tcd/nodes/node_server.h"
#include "tcd/replication/replica.h"
#include "tcd/state/proposals.h"
#include "tcd/vms/vm_exports.h"
#include "tcd/vms/vm_orders_internal.h"

#include <stdio.h>
#include <string.h>

enum { VM = 1, LATER_MS = 6000 };
#define EVENT(name) TCCP__VM_EVENT__VM_EVENT_##name

static struct {
    struct fixture core;
    struct tcd tcd;
    struct authority *authority;
    struct vm_orders *orders;
    uint64_t now_ms;
    char told[256]; /* "grant@NODE;", "ACTION@NODE WRITER/SEQUENCE GIB;", "ACTION@NODE #NUMBER of
                       READY;"; a second disk as "NAME WRITER/SEQUENCE GIB[ opening];" */
    struct digest addressee; /* of the last command */
    bool is_busy;            /* nothing is proposed */
    bool loses_commands;
    unsigned batches, notes;
} world;

const struct registry *machine_registry(const struct machine *machine)
{
    (void)machine;
    return world.core.registry;
}

bool replica_is_leader(const struct replica *replica)
{
    (void)replica;
    return true;
}

bool node_server_reaches(const struct node_server *server, uint64_t registration_id)
{
    (void)server, (void)registration_id;
    return true;
}

static void tell_command(struct view payload, const char *node, char *text, size_t size)
{
    static const char *const numbered[] = {[TCCP__VM_ACTION__VM_ACTION_SNAPSHOT] = "snapshot",
                                           [TCCP__VM_ACTION__VM_ACTION_TIDY] = "tidy",
                                           [TCCP__VM_ACTION__VM_ACTION_EXPORT] = "export",
                                           [TCCP__VM_ACTION__VM_ACTION_UNEXPORT] = "unexport"};
    Tccp__VmCommand *command = tccp__vm_command__unpack(NULL, payload.size, payload.data);
    struct second_disk_orders seconds;
    struct disk_order order;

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
        (void)snprintf(text, size, "%s@%s %u/%u %uG;",
                       command->action == TCCP__VM_ACTION__VM_ACTION_ERASE ? "erase" : "disk", node,
                       (unsigned)order.state.writer, (unsigned)order.state.sequence,
                       (unsigned)(order.size >> 30));
    }
    for (unsigned i = 0; i < seconds.count; i++) {
        const struct second_disk_order *second = &seconds.at[i];

        (void)snprintf(text + strlen(text), size - strlen(text), "%s %u/%u %uG%s;", second->name,
                       (unsigned)second->order.state.writer, (unsigned)second->order.state.sequence,
                       (unsigned)(second->order.size >> 30), second->opening ? " opening" : "");
    }
    assert_ok(digest_of_view(protobuf_view(command->vm), &world.addressee));
    tccp__vm_command__free_unpacked(command, NULL);
}

enum status node_server_send(struct node_server *server, uint64_t registration_id,
                             Tccp__NodeMessageKind kind, struct view payload)
{
    const struct node *node = registry_node_by_registration(world.core.registry, registration_id);
    const char *number = node->name.text + strlen("node-");
    const size_t length = strlen(world.told);

    (void)server;
    if (kind == TCCP__NODE_MESSAGE_KIND__RUN_GRANT) {
        (void)snprintf(world.told + length, sizeof world.told - length, "grant@%s;", number);
    } else if (kind == TCCP__NODE_MESSAGE_KIND__VM_COMMAND && world.loses_commands) {
        return STATUS_BUSY;
    } else if (kind == TCCP__NODE_MESSAGE_KIND__VM_COMMAND) {
        tell_command(payload, number, world.told + length, sizeof world.told - length);
    }
    return STATUS_OK;
}

void propose(struct replica *replica, struct command *command, proposal_done done, void *argument)
{
    (void)replica;
    if (world.is_busy) {
        done(argument, STATUS_BUSY, NULL);
        return;
    }
    if (command->kind == COMMAND_DISKS_NOTED) {
        world.batches++;
        world.notes += command->disks_noted.count;
    }
    (void)fixture_do(&world.core, command);
    done(argument, STATUS_OK, &world.core.outcome);
}

/* As if the order had been sent. */
void vm_orders_release(struct vm_orders *orders, const struct digest *vm,
                       enum order_purpose purpose)
{
    struct order_state *state = vm_orders_state(orders, vm);

    (void)purpose;
    state->released_generation = registry_vm(world.core.registry, vm)->generation;
    state->sent_ms = time_boot_ms();
}

void vm_orders_try_ticket(const struct vm_orders *orders, const struct vm *vm, ticket_tried done,
                          void *argument)
{
    (void)orders, (void)vm;
    done(argument, STATUS_OK);
}

/* Not reached by these tests. */
enum status machine_last_leaf_proof(const struct machine *machine, uint64_t leaf_index,
                                    struct merkle_proof *ret_proof)
{
    (void)machine, (void)leaf_index, (void)ret_proof;
    fail();
    return STATUS_IO;
}

static const struct vm *vm(void)
{
    return fixture_vm(&world.core, VM);
}

static int start(void **state)
{
    const struct digest seed = sha256(view_string("a seed"));
    struct scope scope;

    (void)state;
    memset(&world, 0, sizeof world);
    world.now_ms = time_boot_ms();
    fixture_start_guests(&world.core, 2);
    scope = registry_scope(world.core.registry);
    assert_ok(authority_create(&scope, digest_view(&seed), &world.authority));
    world.tcd = (struct tcd){.replica = (struct replica *)&world, .authority = world.authority};
    fixture_must(&world.core, fixture_storage(&world.core, 0, "nas", 0));
    fixture_must(&world.core, fixture_storage(&world.core, 1, "nas", 0));
    fixture_must(&world.core, fixture_lasting_launch(&world.core, VM, 0));
    assert_ok(vm_orders_new(&world.tcd, &world.orders));
    vm_orders_restart(world.orders, world.now_ms);
    vm_orders_release(world.orders, &vm()->id, ORDER_LAUNCH);
    return 0;
}

static int stop(void **state)
{
    (void)state;
    vm_orders_free(world.orders);
    authority_free(world.authority);
    fixture_stop(&world.core);
    return 0;
}

TESTS_HAVE(.before_each = start, .after_each = stop);

static const char *told_after(uint64_t passed_ms)
{
    const uint64_t now_ms = time_boot_ms();

    world.told[0] = '\0';
    world.now_ms = (world.now_ms > now_ms ? world.now_ms : now_ms) + passed_ms;
    vm_orders_tick(world.orders, world.now_ms);
    return world.told;
}

typedef void (*taker)(struct vm_orders *orders, const struct node *node, struct view message);

/* What the node is told in answer. */
static const char *say(unsigned node, taker take, const ProtobufCMessage *message)
{
    OWN(bytes) struct bytes bytes = {0};

    world.told[0] = '\0';
    assert_ok(protobuf_pack(message, 1 << 20, &bytes));
    take(world.orders, fixture_node(&world.core, node), bytes_view(&bytes));
    return world.told;
}

static Tccp__VmReport report_of(Tccp__VmEvent event)
{
    Tccp__VmReport report = TCCP__VM_REPORT__INIT;

    report.vm = protobuf_data(digest_view(&vm()->id));
    report.generation = vm()->generation;
    report.event = event;
    return report;
}

static const char *report(unsigned node, Tccp__VmEvent event, struct disk_state state)
{
    Tccp__VmReport message = report_of(event);
    Tccp__DiskState room;

    *(event == EVENT(FAILED) ? &message.found : &message.disk) =
        disk_state_to_message(&state, &room);
    return say(node, vm_orders_report, &message.base);
}

static void say_status(uint64_t disk_size, const char *problem)
{
    Tccp__GuestStatus status = TCCP__GUEST_STATUS__INIT;

    status.vm = protobuf_data(digest_view(&vm()->id));
    status.generation = vm()->generation;
    status.disk_size = disk_size;
    status.disk_problem = protobuf_string(problem);
    (void)say(0, vm_orders_guest_status, &status.base);
}

static void bring_up(void)
{
    fixture_bring_up(&world.core, VM);
    say_status(FIXTURE_DISK_SIZE, "");
}

/* One note, so many times in one message. */
static void say_notes(unsigned node, unsigned of_vm, uint64_t sequence, size_t count)
{
    static Tccp__DiskNote *pointers[DISK_NOTE_COUNT_MAX + 1];
    const struct disk_state state = fixture_disk_state(1, sequence, false);
    Tccp__DiskNotes notes = TCCP__DISK_NOTES__INIT;
    Tccp__DiskNote note = TCCP__DISK_NOTE__INIT, nonsense = TCCP__DISK_NOTE__INIT;
    Tccp__DiskState room;

    note.vm = protobuf_data(digest_view(&fixture_vm(&world.core, of_vm)->id));
    note.state = disk_state_to_message(&state, &room);
    for (size_t i = 0; i < count; i++) {
        pointers[i] = i == 1 ? &nonsense : &note;
    }
    notes.notes = pointers;
    notes.n_notes = count;
    (void)say(node, vm_orders_disk_notes, &notes.base);
}

/* --- grants --- */

TEST(the_grant_follows_the_opening_at_once_and_the_disk_goes_before_it)
{
    assert_string_equal(told_after(0), "");
    assert_string_equal(report(0, EVENT(DISK_OPENED), (struct disk_state){0}),
                        "disk@0 1/0 1G;grant@0;");
    assert_string_equal(told_after(LATER_MS), "disk@0 1/0 1G;grant@0;");
}

TEST(an_opening_counts_only_from_the_owner_at_the_present_generation_and_once)
{
    const uint64_t revision = registry_revision(world.core.registry);
    Tccp__VmReport late = report_of(EVENT(DISK_OPENED));

    late.generation--;
    assert_string_equal(say(0, vm_orders_report, &late.base), "");
    assert_string_equal(report(1, EVENT(DISK_OPENED), fixture_disk_state(1, 1, false)), "");
    assert_int_equal(registry_revision(world.core.registry), revision);
    (void)report(0, EVENT(DISK_OPENED), (struct disk_state){0});
    assert_string_equal(report(0, EVENT(DISK_OPENED), (struct disk_state){0}), "");
    assert_int_equal(registry_revision(world.core.registry), revision + 2);
}

TEST(a_start_ends_whose_node_has_opened_another_disk)
{
    assert_string_equal(report(0, EVENT(DISK_OPENED), fixture_disk_state(1, 1, false)),
                        "destroy@0;");
    assert_int_equal(vm()->state, VM_LOST);
    assert_string_equal(told_after(LATER_MS), "");
}

TEST(no_grant_is_sent_where_the_disk_could_not_be)
{
    world.loses_commands = true;
    assert_string_equal(report(0, EVENT(DISK_OPENED), (struct disk_state){0}), "");
}

TEST(the_disk_goes_before_a_grant_on_a_new_connection_and_after_a_readoption)
{
    Tccp__VmInventory inventory = TCCP__VM_INVENTORY__INIT;
    Tccp__VmCopy copy = TCCP__VM_COPY__INIT, *copies[] = {&copy};

    bring_up();
    vm_orders_resumed(world.orders, fixture_node(&world.core, 0));
    assert_string_equal(world.told, "disk@0 1/0 1G;grant@0;");
    fixture_register(&world.core, 0);
    copy.vm = protobuf_data(digest_view(&vm()->id));
    inventory.copies = copies;
    inventory.n_copies = 1;
    assert_string_equal(say(0, vm_orders_inventory, &inventory.base), "disk@0 1/0 1G;grant@0;");
}

TEST(a_node_that_is_back_without_it_is_told_to_start_it_at_once)
{
    Tccp__VmInventory inventory = TCCP__VM_INVENTORY__INIT;

    bring_up();
    fixture_register(&world.core, 0);
    (void)say(0, vm_orders_inventory, &inventory.base);
    assert_int_equal(vm()->state, VM_LAUNCHING);
}

TEST(the_state_that_the_source_reports_goes_to_the_destination_before_its_grant)
{
    OWN(private_key) struct private_key *key = NULL;
    OWN(public_key) struct public_key *public = NULL;
    OWN(bytes) struct bytes bytes = {0};
    struct command registration = fixture_registration(&world.core, 0), destination;
    struct migration_report source = {.side = SIDE_SOURCE, .vm = vm()->id};
    struct signer signer;

    vm_key(&key, &public, &signer);
    registration.node_registered.tk_sign = public_key_spki(public);
    fixture_must(&world.core, registration);
    fixture_must(&world.core, fixture_vm_command(&world.core, COMMAND_VM_READOPTED, VM));
    bring_up();
    fixture_must(&world.core, fixture_migration(&world.core, VM, 1));
    destination =
        fixture_migration_command(&world.core, COMMAND_MIGRATION_REPORTED, VM, SIDE_DESTINATION);
    fixture_must(&world.core, destination);
    source.migration = vm()->migration;
    source.generation = vm()->generation;
    source.session = destination.migration.session;
    source.configuration = destination.migration.configuration;
    source.disk = fixture_disk_state(2, 7, true);
    assert_ok(migration_report_make(&source, authority_scope(world.authority), &signer, &bytes));
    vm_orders_migration_report(world.orders, fixture_node(&world.core, 0), bytes_view(&bytes));
    assert_string_equal(world.told, "disk@1 4/7 1G;grant@1;");
}

/* --- notes and ends --- */

TEST(notes_are_committed_in_one_batch_with_the_last_one_of_each_vm)
{
    bring_up();
    fixture_must(&world.core, fixture_lasting_launch(&world.core, VM + 1, 1));
    fixture_bring_up(&world.core, VM + 1);
    say_notes(0, VM, 5, DISK_NOTE_COUNT_MAX);
    say_notes(0, VM, 6, 3);
    say_notes(1, VM + 1, 9, 1);
    (void)told_after(0);
    (void)told_after(LATER_MS);
    assert_true(world.batches == 1 && world.notes == 2);
    assert_int_equal(vm()->disk.state.sequence, 6);
}

TEST(notes_of_another_node_and_beyond_their_bounds_displace_none)
{
    bring_up();
    say_notes(0, VM, 4, 1);
    say_notes(1, VM, 5, 1);
    say_notes(0, VM, 6, DISK_NOTE_COUNT_MAX + 1);
    vm_orders_disk_notes(world.orders, fixture_node(&world.core, 0), view_string("\xff"));
    (void)told_after(0);
    assert_int_equal(vm()->disk.state.sequence, 4);
}

TEST(a_note_is_proposed_until_the_state_has_it)
{
    bring_up();
    say_notes(0, VM, 5, 1);
    world.is_busy = true;
    (void)told_after(0);
    world.is_busy = false;
    (void)told_after(LATER_MS);
    assert_int_equal(vm()->disk.state.sequence, 5);
}

TEST(an_end_carries_the_closed_state)
{
    bring_up();
    (void)report(0, EVENT(ENDED), fixture_disk_state(1, 5, true));
    assert_true(vm()->disk.state.closed && vm()->disk.state.sequence == 5);
}

TEST(a_failure_carries_the_state_that_was_found)
{
    (void)report(0, EVENT(FAILED), fixture_disk_state(1, 5, true));
    assert_true(vm()->disk.found.closed && vm()->disk.found.sequence == 5);
}

TEST(a_state_that_is_none_does_not_cost_the_report)
{
    bring_up();
    (void)report(0, EVENT(ENDED), fixture_disk_state(0, 5, true));
    assert_true(vm()->state == VM_STOPPED && !vm()->disk.state.closed);
}

/* --- sizes, and the end of the files --- */

TEST(a_new_size_is_told_until_the_guest_has_it)
{
    struct command resize;

    bring_up();
    assert_string_equal(told_after(LATER_MS), "");
    resize = fixture_vm_command(&world.core, COMMAND_DISK_RESIZED, VM);
    resize.vm.disk_size = 2 * FIXTURE_DISK_SIZE;
    assert_string_equal(fixture_try_as(&world.core, FIXTURE_ALICE, resize), "none");
    assert_string_equal(told_after(0), "disk@0 1/0 2G;");
    say_status(FIXTURE_DISK_SIZE, "full\x1b[2J");
    assert_string_equal(vm_orders_disk(world.orders, &vm()->disk).problem, "full?[2J");
    assert_int_equal(vm_orders_disk(world.orders, &vm()->disk).size, FIXTURE_DISK_SIZE);
    assert_string_equal(told_after(LATER_MS), "disk@0 1/0 2G;");
    say_status(2 * FIXTURE_DISK_SIZE, "full");
    assert_string_equal(told_after(LATER_MS), "");
    (void)report(0, EVENT(ENDED), (struct disk_state){0});
    assert_string_equal(vm_orders_disk(world.orders, &vm()->disk).problem, "");
}

TEST(a_node_is_told_to_erase_from_the_delete_until_it_has)
{
    bring_up();
    (void)report(0, EVENT(ENDED), (struct disk_state){0});
    (void)report(0, EVENT(DISK_ERASED), (struct disk_state){0});
    assert_string_equal(told_after(LATER_MS), "");
    fixture_must(&world.core, fixture_vm_command(&world.core, COMMAND_VM_DELETED, VM));
    assert_string_equal(told_after(0), "erase@0 1/0 1G;");
    vm_orders_restart(world.orders, world.now_ms);
    fixture_expire(&world.core, 0);
    assert_string_equal(told_after(LATER_MS), "erase@1 1/0 1G;");
    assert_string_equal(told_after(LATER_MS), "erase@1 1/0 1G;");
    (void)report(1, EVENT(DISK_ERASED), (struct disk_state){0});
    assert_string_equal(told_after(LATER_MS), "");
}

TEST(folder_and_space_of_a_node_enter_the_state_but_no_name_that_is_none)
{
    const struct host_resources *host = &fixture_node(&world.core, 1)->host;
    Tccp__HostReport message = TCCP__HOST_REPORT__INIT;

    message.storage = protobuf_string("../nas");
    vm_hosts_take(world.orders, fixture_node(&world.core, 1), &message);
    assert_string_equal(host->storage, "");
    message.storage = protobuf_string("san");
    vm_hosts_take(world.orders, fixture_node(&world.core, 1), &message);
    assert_string_equal(host->storage, "san");
    message.disk_space = 77;
    vm_hosts_take(world.orders, fixture_node(&world.core, 1), &message);
    assert_int_equal(host->disk_space, 77);
}

/* --- snapshots --- */

static const char *told_when_owner(enum command_kind kind, const char *name)
{
    fixture_must(&world.core, fixture_snapshot_command(&world.core, kind, VM, 0, name));
    world.told[0] = '\0';
    vm_orders_look(world.orders, &vm()->id);
    return world.told;
}

static const char *answer(unsigned node, Tccp__VmEvent event, uint64_t number,
                          const struct disk_state *state)
{
    Tccp__VmReport message = report_of(event);
    Tccp__DiskState room;

    message.number = number;
    message.detail = protobuf_string("no\nroom");
    message.disk = state ? disk_state_to_message(state, &room) : NULL;
    return say(node, vm_orders_report, &message.base);
}

static void say_progress(unsigned node, uint64_t number, uint64_t copied_size, uint64_t size)
{
    Tccp__VmReport message = report_of(EVENT(DISK_COPYING));

    message.number = number;
    message.copied_size = copied_size;
    message.copy_size = size;
    (void)say(node, vm_orders_report, &message.base);
}

static const struct vm_snapshot *snapshot_a(void)
{
    return snapshot_by_name(&vm()->disk, "a");
}

TEST(a_snapshot_is_ordered_at_once_and_again_until_its_taker_reports_its_number)
{
    const struct disk_state cut = fixture_disk_state(1, 5, true);

    bring_up();
    assert_string_equal(told_when_owner(COMMAND_SNAPSHOT_REQUESTED, "a"), "snapshot@0 #1 of 0;");
    (void)answer(1, EVENT(SNAPSHOT_TAKEN), 1, &cut);
    (void)answer(0, EVENT(SNAPSHOT_TAKEN), 2, &cut);
    (void)answer(0, EVENT(SNAPSHOT_TAKEN), 1, NULL);
    assert_string_equal(told_after(LATER_MS), "snapshot@0 #1 of 0;");
    (void)answer(0, EVENT(SNAPSHOT_TAKEN), 1, &cut);
    assert_true(snapshot_a()->status == SNAPSHOT_READY && snapshot_a()->state.sequence == 5);
    assert_string_equal(told_when_owner(COMMAND_SNAPSHOT_REQUESTED, "b"), "snapshot@0 #2 of 1;");
}

TEST(a_snapshot_fails_whose_node_has_copied_another_disk)
{
    const struct disk_state cut = fixture_disk_state(9, 5, true);

    bring_up();
    (void)told_when_owner(COMMAND_SNAPSHOT_REQUESTED, "a");
    assert_string_equal(answer(0, EVENT(SNAPSHOT_TAKEN), 1, &cut), "tidy@0 #3 of 0;");
    assert_int_equal(snapshot_a()->status, SNAPSHOT_FAILED);
}

TEST(a_failure_has_its_reason_and_the_next_snapshot_follows_the_tidying_at_once)
{
    bring_up();
    (void)told_when_owner(COMMAND_SNAPSHOT_REQUESTED, "a");
    assert_string_equal(answer(0, EVENT(SNAPSHOT_FAILED), 1, NULL), "tidy@0 #3 of 0;");
    assert_string_equal(snapshot_a()->detail, "no room");
    assert_non_null(
        strstr(told_when_owner(COMMAND_SNAPSHOT_REQUESTED, "a"), "snapshot@0 #3 of 0;"));
    assert_string_equal(answer(1, EVENT(DISK_TIDIED), 3, NULL), "");
    assert_string_equal(answer(0, EVENT(DISK_TIDIED), 2, NULL), "");
    assert_string_equal(answer(0, EVENT(DISK_TIDIED), 3, NULL), "snapshot@0 #3 of 0;");
    assert_string_equal(told_after(LATER_MS), "snapshot@0 #3 of 0;");
}

TEST(another_node_takes_the_snapshot_of_a_stopped_vm_under_another_number)
{
    bring_up();
    (void)report(0, EVENT(ENDED), fixture_disk_state(1, 5, true));
    (void)told_when_owner(COMMAND_SNAPSHOT_REQUESTED, "a");
    fixture_expire(&world.core, 0);
    assert_string_equal(told_after(0), "tidy@1 #2 of 0;snapshot@1 #2 of 0;");
    (void)answer(1, EVENT(SNAPSHOT_TAKEN), 2, NULL);
    assert_true(snapshot_a()->status == SNAPSHOT_READY && snapshot_a()->state.sequence == 5);
}

TEST(progress_counts_from_the_taker_for_the_present_attempt_and_never_exceeds_the_size)
{
    bring_up();
    (void)told_when_owner(COMMAND_SNAPSHOT_REQUESTED, "a");
    say_progress(0, 1, 7, 5);
    say_progress(1, 1, 8, 9);
    say_progress(0, 0, 8, 9);
    assert_int_equal(vm_orders_copy_progress(world.orders, &vm()->disk).copied_size, 7);
    assert_int_equal(vm_orders_copy_progress(world.orders, &vm()->disk).size, 7);
    assert_int_equal(vm_orders_copy_progress(NULL, &vm()->disk).size, 0);
    (void)report(0, EVENT(ENDED), (struct disk_state){0});
    assert_int_equal(vm_orders_copy_progress(world.orders, &vm()->disk).size, 0);
}

TEST(a_restore_has_the_progress_that_its_node_reports_however_long_it_takes)
{
    const struct disk_state last = fixture_disk_state(1, 5, true);
    uint64_t generation;

    bring_up();
    (void)report(0, EVENT(ENDED), last);
    (void)told_when_owner(COMMAND_SNAPSHOT_REQUESTED, "a");
    (void)answer(0, EVENT(SNAPSHOT_TAKEN), 1, NULL);
    (void)told_when_owner(COMMAND_SNAPSHOT_RESTORED, "a");
    say_progress(0, 1, 7, 100);
    assert_int_equal(vm_orders_copy_progress(world.orders, &vm()->disk).size, 0);
    (void)told_when_owner(COMMAND_RESTART_AUTHORIZED, "");
    generation = vm()->generation;
    for (uint64_t copied = 1; copied <= 100; copied++) {
        (void)told_after(10 * 60 * 1000);
        say_progress(0, 1, copied, 100);
        say_progress(1, 1, 200, 200);
        say_progress(0, 0, 200, 200);
        assert_int_equal(vm_orders_copy_progress(world.orders, &vm()->disk).copied_size, copied);
    }
    assert_true(vm()->state == VM_LAUNCHING && vm()->generation == generation);
    (void)report(0, EVENT(DISK_OPENED), vm()->disk.state);
    assert_int_equal(vm_orders_copy_progress(world.orders, &vm()->disk).size, 0);
}

/* --- exports --- */

static void two_snapshots_take(void)
{
    const struct disk_state cut = fixture_disk_state(1, 5, true);

    bring_up();
    (void)told_when_owner(COMMAND_SNAPSHOT_REQUESTED, "a");
    (void)answer(0, EVENT(SNAPSHOT_TAKEN), 1, &cut);
    (void)told_when_owner(COMMAND_SNAPSHOT_REQUESTED, "b");
    (void)answer(0, EVENT(SNAPSHOT_TAKEN), 2, &cut);
}

/* What nodes are told; then the refusal, the folder, or what is waited for. */
static const char *export_ask(uint64_t number)
{
    struct export_progress progress;
    struct refusal refusal;

    world.told[0] = '\0';
    if (vm_exports_ask(world.orders, &vm()->disk, number, &progress, &refusal) != STATUS_OK) {
        return refusal_name(refusal.code);
    }
    assert_int_equal(progress.state.sequence, 5);
    return *world.told ? world.told : *progress.folder ? progress.folder : progress.waits_for;
}

static void say_exported(unsigned node, uint64_t number, const char *folder)
{
    Tccp__VmReport message = report_of(EVENT(EXPORTED));

    message.number = number;
    message.folder = protobuf_string(folder);
    (void)say(node, vm_orders_report, &message.base);
}

TEST(an_export_is_ready_only_by_the_word_of_the_node_that_was_told)
{
    two_snapshots_take();
    assert_string_equal(export_ask(3), "not-found");
    assert_string_equal(export_ask(1), "export@0 #1 of 2;");
    say_exported(1, 1, "/other-node");
    say_exported(0, 2, "/other-snapshot");
    assert_string_equal(export_ask(1), "");
    say_exported(0, 1, "/\033[2J");
    assert_string_equal(export_ask(1), "export");
    assert_string_equal(export_ask(1), "export@0 #1 of 2;");
    say_exported(0, 1, "/exports");
    assert_string_equal(export_ask(1), "/exports");
}

TEST(a_vm_has_one_export_at_a_time_until_it_is_released_or_abandoned)
{
    two_snapshots_take();
    assert_string_equal(export_ask(1), "export@0 #1 of 2;");
    assert_string_equal(export_ask(2), "another export of the VM");
    vm_exports_release(world.orders, &vm()->disk, 1);
    assert_string_equal(world.told, "unexport@0 #1 of 2;");
    assert_string_equal(export_ask(2), "export@0 #2 of 2;");
    (void)told_after(LATER_MS);
    assert_string_equal(export_ask(1), "export@0 #1 of 2;");
}

TEST(an_export_goes_to_another_node_that_reaches_the_files_and_never_to_an_old_agent)
{
    struct command host = fixture_storage(&world.core, 1, "nas", 0);

    two_snapshots_take();
    assert_string_equal(export_ask(1), "export@0 #1 of 2;");
    fixture_expire(&world.core, 0);
    assert_string_equal(export_ask(1), "export@1 #1 of 2;");
    host.host_reported.guest_version = GUEST_VERSION_FIRST;
    fixture_must(&world.core, host);
    assert_string_equal(export_ask(1), "a good node that reaches its disk");
}

/* --- a local disk that moves --- */

enum { MINUTE_MS = 60000 };

static void begin_move(void)
{
    Tccp__MigrationReady ready = TCCP__MIGRATION_READY__INIT;

    fixture_stop(&world.core);
    fixture_start_guests(&world.core, 2);
    fixture_must(&world.core, fixture_lasting_launch(&world.core, VM, 0));
    bring_up();
    fixture_must(&world.core, fixture_migration(&world.core, VM, 1));
    vm_orders_release(world.orders, &vm()->id, ORDER_MIGRATE);
    ready.migration = vm()->migration;
    ready.address = protobuf_string("192.0.2.1:7000");
    (void)say(1, vm_orders_migration_ready, &ready.base);
}

TEST(the_source_is_told_of_its_disk_with_every_ticket)
{
    begin_move();
    assert_string_equal(told_after(0), "disk@0 1/0 1G;");
    assert_string_equal(told_after(LATER_MS), "disk@0 1/0 1G;");
}

TEST(a_move_lasts_as_long_as_its_disk_advances_and_ends_a_minute_after)
{
    begin_move();
    for (uint64_t copied = 1; copied <= 100; copied++) {
        (void)told_after(MINUTE_MS / 2);
        say_progress(0, 0, copied, 1000);
    }
    (void)told_after(MINUTE_MS / 2);
    say_progress(1, 0, 500, 1000);
    say_progress(0, 0, 100, 1000);
    (void)told_after(MINUTE_MS / 2 + 1);
    assert_int_equal(vm()->state, VM_MIGRATING);
    say_progress(0, 0, 100, 1000);
    (void)told_after(0);
    assert_string_equal(vm()->detail, "the copy of its disk comes no further");
}

TEST(the_time_for_the_memory_counts_from_the_last_progress_of_the_disk)
{
    uint64_t memory_ms;

    begin_move();
    memory_ms = (vm()->memory_size >> 20) * 40;
    (void)told_after(0);
    (void)told_after(10 * MINUTE_MS);
    say_progress(0, 0, 1000, 1000);
    (void)told_after(MINUTE_MS + memory_ms / 2);
    say_progress(0, 0, 1000, 1000);
    (void)told_after(0);
    assert_int_equal(vm()->state, VM_MIGRATING);
    (void)told_after(memory_ms);
    assert_string_equal(vm()->detail, "it takes too long");
}

TEST(a_leftover_is_erased_as_soon_as_its_copy_is_destroyed_and_until_its_node_says_so)
{
    begin_move();
    (void)report(1, EVENT(MIGRATION_FAILED), (struct disk_state){0});
    (void)report(0, EVENT(RESUMED), (struct disk_state){0});
    say_status(FIXTURE_DISK_SIZE, "");
    assert_string_equal(report(1, EVENT(DESTROYED), (struct disk_state){0}), "erase@1 1/0 1G;");
    (void)report(0, EVENT(DISK_ERASED), (struct disk_state){0});
    assert_string_equal(told_after(LATER_MS), "erase@1 1/0 1G;");
    (void)report(1, EVENT(DISK_ERASED), (struct disk_state){0});
    assert_string_equal(told_after(LATER_MS), "");
}

/* --- second disks --- */

enum { DATA = 1 };

static const struct disk *data(void)
{
    return &fixture_second_disk(&world.core, DATA)->disk;
}

static void do_to_data(enum command_kind kind)
{
    struct command command = fixture_disk_command(&world.core, kind, VM, 0, DATA);

    command.vm.snapshot = (struct core_name){"a"};
    fixture_must(&world.core, command);
}

static const char *report_of_data(unsigned node, Tccp__VmEvent event, uint64_t number,
                                  struct disk_state state)
{
    Tccp__VmReport message = report_of(event);
    Tccp__DiskState room;

    message.disk_id = protobuf_data(digest_view(&data()->id));
    message.number = number;
    message.detail = protobuf_string("why");
    *(event == EVENT(FAILED) ? &message.found : &message.disk) =
        disk_state_to_message(&state, &room);
    return say(node, vm_orders_report, &message.base);
}

/* Of both disks, each as it is remembered. */
static const char *report_of_all(Tccp__VmEvent event, bool closed)
{
    const struct second_disk_states states = fixture_second_states(vm(), closed);
    struct disk_state first = vm()->disk.state;
    Tccp__VmReport message = report_of(event);
    struct second_disk_states_message seconds_room;
    Tccp__DiskState room;

    first.closed = closed;
    message.disk = disk_state_to_message(&first, &room);
    message.second_disks = second_disk_states_to_message(&states, &seconds_room);
    message.n_second_disks = states.count;
    return say(0, vm_orders_report, &message.base);
}

/* The second disk, so many times in one message. */
static void say_status_of_data(uint64_t size, size_t count)
{
    Tccp__SecondDiskStatus item = TCCP__SECOND_DISK_STATUS__INIT, *items[SECOND_DISK_COUNT_MAX + 1];
    Tccp__GuestStatus status = TCCP__GUEST_STATUS__INIT;

    item.id = protobuf_data(digest_view(&data()->id));
    item.size = size;
    item.problem = protobuf_string("full\n");
    for (size_t i = 0; i < count; i++) {
        items[i] = &item;
    }
    status.vm = protobuf_data(digest_view(&vm()->id));
    status.generation = vm()->generation;
    status.disk_size = FIXTURE_DISK_SIZE;
    status.second_disks = items;
    status.n_second_disks = count;
    (void)say(0, vm_orders_guest_status, &status.base);
}

static void bring_up_with_data(void)
{
    bring_up();
    do_to_data(COMMAND_DISK_ADDED);
    do_to_data(COMMAND_DISKS_OPENED);
    say_status_of_data(FIXTURE_DISK_SIZE, 1);
}

static void restart_with_data(void)
{
    bring_up_with_data();
    (void)report_of_all(EVENT(ENDED), true);
    assert_true(data()->state.closed);
    assert_string_equal(
        fixture_try_as(&world.core, FIXTURE_ALICE,
                       fixture_vm_command(&world.core, COMMAND_RESTART_AUTHORIZED, VM)),
        "none");
    vm_orders_release(world.orders, &vm()->id, ORDER_LAUNCH);
}

TEST(a_second_disk_is_told_until_it_is_opened_and_then_until_the_guest_has_it)
{
    const struct disk_state empty = {0};

    bring_up();
    do_to_data(COMMAND_DISK_ADDED);
    assert_string_equal(told_after(0), "disk@0 1/0 1G;disk-1 0/0 1G opening;");
    assert_string_equal(report_of_data(1, EVENT(DISK_OPENED), 1, empty), "");
    assert_string_equal(report_of_data(0, EVENT(DISK_OPENED), 2, empty), "");
    assert_string_equal(report_of_data(0, EVENT(DISK_OPENED), 1, empty),
                        "disk@0 1/0 1G;disk-1 1/0 1G;");
    say_status_of_data(0, 1);
    say_status_of_data(FIXTURE_DISK_SIZE, SECOND_DISK_COUNT_MAX + 1);
    assert_int_equal(vm_orders_disk(world.orders, data()).size, 0);
    assert_string_equal(told_after(LATER_MS), "disk@0 1/0 1G;disk-1 1/0 1G;");
    say_status_of_data(FIXTURE_DISK_SIZE, 1);
    assert_string_equal(told_after(LATER_MS), "");
    assert_string_equal(vm_orders_disk(world.orders, data()).problem, "full?");
    assert_string_equal(vm_orders_disk(world.orders, &vm()->disk).problem, "");
}

TEST(one_that_is_refused_or_another_is_detached_and_its_node_is_told_until_it_has_dropped_it)
{
    bring_up();
    do_to_data(COMMAND_DISK_ADDED);
    (void)report_of_data(0, EVENT(ATTACH_FAILED), 1, (struct disk_state){0});
    assert_string_equal(data()->second->detail, "why");
    do_to_data(COMMAND_DISK_ATTACHED);
    say_status_of_data(0, 1);
    (void)report_of_data(0, EVENT(DISK_OPENED), 2, fixture_disk_state(1, 1, false));
    assert_true(!data()->vm && vm()->state == VM_RUNNING);
    assert_string_equal(told_after(LATER_MS), "disk@0 1/0 1G;");
    say_status_of_data(0, 0);
    assert_string_equal(told_after(LATER_MS), "");
}

TEST(a_source_hears_with_its_ticket_that_an_attachment_was_given_up)
{
    bring_up();
    do_to_data(COMMAND_DISK_ADDED);
    fixture_must(&world.core, fixture_migration(&world.core, VM, 1));
    assert_string_equal(told_after(0), "disk@0 1/0 1G;");
}

TEST(all_disks_of_a_start_go_before_its_grant)
{
    restart_with_data();
    assert_string_equal(report_of_all(EVENT(DISK_OPENED), false),
                        "disk@0 3/0 1G;disk-1 2/0 1G;grant@0;");
}

TEST(a_start_ends_whose_node_has_opened_only_the_first_disk)
{
    restart_with_data();
    assert_string_equal(report(0, EVENT(DISK_OPENED), vm()->disk.state), "destroy@0;");
    assert_int_equal(vm()->state, VM_LOST);
}

TEST(a_failure_blames_the_disk_that_it_names)
{
    restart_with_data();
    (void)report_of_data(0, EVENT(FAILED), 0, fixture_disk_state(1, 5, true));
    assert_true(data()->found.closed && !vm()->disk.found.closed);
}

TEST(a_word_about_a_disk_that_the_vm_does_not_have_is_none_about_its_first)
{
    const struct disk_state found = fixture_disk_state(1, 5, true);

    bring_up();
    do_to_data(COMMAND_DISK_ADDED);
    do_to_data(COMMAND_DISK_DETACHED);
    assert_string_equal(report_of_data(0, EVENT(DISK_OPENED), 1, found), "");
    (void)report_of_data(0, EVENT(FAILED), 0, found);
    assert_true(vm()->state == VM_LOST && !vm()->disk.found.closed);
}

TEST(a_command_about_its_snapshot_has_nothing_that_an_old_agent_would_take_for_the_first_disk)
{
    bring_up_with_data();
    do_to_data(COMMAND_SNAPSHOT_REQUESTED);
    assert_string_equal(told_after(0), "snapshot@0 #1;disk-1 1/0 1G;");
    (void)report(0, EVENT(SNAPSHOT_TAKEN), fixture_disk_state(1, 0, true));
    assert_non_null(snapshot_wanted(data()));
    (void)report_of_data(0, EVENT(SNAPSHOT_TAKEN), 1, fixture_disk_state(1, 0, true));
    assert_int_equal(snapshot_by_name(data(), "a")->status, SNAPSHOT_READY);
}

TEST(a_removed_disk_is_erased_under_its_own_id_and_generation)
{
    Tccp__VmReport erased = report_of(EVENT(DISK_ERASED));

    bring_up_with_data();
    (void)report_of_all(EVENT(ENDED), true);
    do_to_data(COMMAND_DISK_DETACHED);
    assert_string_equal(told_after(LATER_MS), "");
    do_to_data(COMMAND_DISK_REMOVED);
    assert_string_equal(told_after(0), "erase@0 1/0 1G;");
    assert_true(digest_equal(&world.addressee, &data()->id));
    erased.vm = protobuf_data(digest_view(&data()->id));
    (void)say(0, vm_orders_report, &erased.base);
    assert_true(data()->is_to_erase);
    erased.generation = disk_generation(data());
    (void)say(0, vm_orders_report, &erased.base);
    assert_string_equal(told_after(LATER_MS), "");
    assert_int_equal(world.orders->disks.count, 0);
}

TEST(a_nodes_word_that_it_runs_second_disks_waits_for_their_level)
{
    Tccp__HostReport host = TCCP__HOST_REPORT__INIT;
    const struct node *node = fixture_node(&world.core, 1);

    host.second_disks = true;
    world.core.registry->level = LEVEL_GUESTS;
    vm_hosts_take(world.orders, node, &host);
    assert_true(node->host.guest_version == 0 && !node->host.second_disks);
    fixture_raise_level(world.core.registry);
    (void)told_after(LATER_MS);
    assert_true(node->host.second_disks);
}
