/* A VM's first disk, as the leader deals with it: grants, notes, sizes and erasing. */
#include "tests/unit/tcd/reconcile/disk_orders_world.h"

#include "lib/protocol/migration/migration_report.h"
#include "tcd/reconcile/host/host_reports.h"
#include "tcd/reconcile/node_messages.h"
#include "tcd/reconcile/reconciler.h"
#include "tcd/reconcile/vm/grants.h"
#include "tcd/reconcile/vm/guest_control.h"

TESTS_HAVE(.before_each = start, .after_each = stop);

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
    assert_string_equal(say(0, MESSAGE(VM_REPORT), &late.base), "");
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

TEST(a_lost_vm_is_not_readopted_after_its_copy_has_ended)
{
    Tccp__VmInventory inventory = TCCP__VM_INVENTORY__INIT;
    Tccp__VmCopy copy = TCCP__VM_COPY__INIT, *copies[] = {&copy};

    bring_up();
    fixture_expire(&world.core, 0);
    fixture_must(&world.core, fixture_vm_command(&world.core, COMMAND_VM_FENCED, VM));
    fixture_register(&world.core, 0);
    copy.vm = protobuf_data(digest_view(&vm()->id));
    copy.generation = vm()->generation;
    inventory.copies = copies;
    inventory.n_copies = 1;
    world.is_busy = true;
    (void)say(0, MESSAGE(VM_INVENTORY), &inventory.base);
    world.is_busy = false;
    (void)report(0, EVENT(FAILED), (struct disk_state){0});
    (void)told_after(LATER_MS);
    assert_int_equal(vm()->state, VM_LOST);
}

TEST(the_disk_goes_before_a_grant_on_a_new_connection_and_after_a_readoption)
{
    Tccp__VmInventory inventory = TCCP__VM_INVENTORY__INIT;
    Tccp__VmCopy copy = TCCP__VM_COPY__INIT, *copies[] = {&copy};

    bring_up();
    grants_node_reconnected(world.leader.reconciler->grants, fixture_node(&world.core, 0));
    assert_string_equal(world.told, "disk@0 1/0 1G;grant@0;");
    fixture_register(&world.core, 0);
    copy.vm = protobuf_data(digest_view(&vm()->id));
    inventory.copies = copies;
    inventory.n_copies = 1;
    assert_string_equal(say(0, MESSAGE(VM_INVENTORY), &inventory.base), "disk@0 1/0 1G;grant@0;");
}

TEST(a_node_that_is_back_without_it_is_told_to_start_it_at_once)
{
    Tccp__VmInventory inventory = TCCP__VM_INVENTORY__INIT;

    bring_up();
    fixture_register(&world.core, 0);
    (void)say(0, MESSAGE(VM_INVENTORY), &inventory.base);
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
    assert_ok(migration_report_make(&source, authority_scope(world.leader.keyring.authority),
                                    &signer, &bytes));
    node_messages_dispatch(world.leader.reconciler, fixture_node(&world.core, 0),
                           TCCP__NODE_MESSAGE_KIND__MIGRATION_REPORT, bytes_view(&bytes));
    assert_string_equal(world.told, "disk@1 4/7 1G;grant@1;");
}

/* --- notes and ends --- */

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
    (void)say(node, MESSAGE(DISK_NOTES), &notes.base);
}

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
    node_messages_dispatch(world.leader.reconciler, fixture_node(&world.core, 0),
                           TCCP__NODE_MESSAGE_KIND__DISK_NOTES, view_string("\xff"));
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

/* --- a VM that needs the host profile --- */

static void register_closed(unsigned node)
{
    struct command command = fixture_registration(&world.core, node);

    command.node_registered.traits = 1U << TRAIT_HOST_PROFILE;
    fixture_must(&world.core, command);
}

static void bring_up_protected(void)
{
    struct vm *record = table_find(&world.core.registry->vms, &vm()->id);

    bring_up();
    record->policy.health.host_traits = 1U << TRAIT_HOST_PROFILE;
}

TEST(an_ordinary_boot_of_its_node_cannot_set_the_state_of_a_protected_disk)
{
    bring_up_protected();
    fixture_register(&world.core, 0);
    (void)report(0, EVENT(ENDED), fixture_disk_state(1, 5, true));
    assert_int_equal(vm()->state, VM_STOPPED);
    assert_false(vm()->disk.state.closed);
}

TEST(the_registration_that_runs_a_protected_vm_closes_its_disk_even_without_the_profile)
{
    bring_up_protected();
    (void)report(0, EVENT(ENDED), fixture_disk_state(1, 5, true));
    assert_true(vm()->disk.state.closed);
}

TEST(after_a_recovery_an_ordinary_node_cannot_claim_a_protected_vm)
{
    Tccp__VmInventory inventory = TCCP__VM_INVENTORY__INIT;
    Tccp__VmCopy copy = TCCP__VM_COPY__INIT, *copies[] = {&copy};

    bring_up_protected();
    fixture_must(&world.core, fixture_recovery(&world.core));
    reconciler_reset(world.leader.reconciler, world.now_ms);
    register_closed(0);
    fixture_register(&world.core, 1);
    copy.vm = protobuf_data(digest_view(&vm()->id));
    inventory.copies = copies;
    inventory.n_copies = 1;
    for (unsigned node = 0; node < 2; node++) {
        copy.generation = vm()->generation + node;
        (void)say(node, MESSAGE(VM_INVENTORY), &inventory.base);
    }
    (void)told_after(0);
    (void)told_after(LATER_MS);
    assert_int_equal(vm()->owner.registration, fixture_node(&world.core, 0)->registration.id);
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
    assert_string_equal(guest_control_disk(world.leader.reconciler->guests, &vm()->disk).problem,
                        "full?[2J");
    assert_int_equal(guest_control_disk(world.leader.reconciler->guests, &vm()->disk).size,
                     FIXTURE_DISK_SIZE);
    assert_string_equal(told_after(LATER_MS), "disk@0 1/0 2G;");
    say_status(2 * FIXTURE_DISK_SIZE, "full");
    assert_string_equal(told_after(LATER_MS), "");
    (void)report(0, EVENT(ENDED), (struct disk_state){0});
    assert_string_equal(guest_control_disk(world.leader.reconciler->guests, &vm()->disk).problem,
                        "");
}

TEST(a_node_is_told_to_erase_from_the_delete_until_it_has)
{
    bring_up();
    (void)report(0, EVENT(ENDED), (struct disk_state){0});
    (void)report(0, EVENT(DISK_ERASED), (struct disk_state){0});
    assert_string_equal(told_after(LATER_MS), "");
    fixture_must(&world.core, fixture_vm_command(&world.core, COMMAND_VM_DELETED, VM));
    assert_string_equal(told_after(0), "erase@0 1/0 1G;");
    reconciler_reset(world.leader.reconciler, world.now_ms);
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
    host_reports_receive(world.leader.reconciler->hosts, fixture_node(&world.core, 1), &message);
    assert_string_equal(host->storage, "");
    message.storage = protobuf_string("san");
    host_reports_receive(world.leader.reconciler->hosts, fixture_node(&world.core, 1), &message);
    assert_string_equal(host->storage, "san");
    message.disk_space = 77;
    host_reports_receive(world.leader.reconciler->hosts, fixture_node(&world.core, 1), &message);
    assert_int_equal(host->disk_space, 77);
}

static void report_unmarked(uint32_t unmarked)
{
    Tccp__HostReport message = TCCP__HOST_REPORT__INIT;

    message.unmarked = unmarked;
    host_reports_receive(world.leader.reconciler->hosts, fixture_node(&world.core, 1), &message);
}

static void report_marked(void)
{
    report_unmarked(0);
}

TEST(a_report_that_takes_back_one_that_is_not_committed_yet_has_the_last_word)
{
    const struct host_resources *host = &fixture_node(&world.core, 1)->host;

    report_marked();
    (void)told_after(0);
    world.before_commit = report_marked;
    report_unmarked(1);
    assert_int_equal(host->unmarked, 1);
    (void)told_after(0);
    assert_int_equal(host->unmarked, 0);
}
