/* Second disks, as the leader deals with them. */
#include "tests/unit/tcd/reconcile/disk_orders_world.h"

#include "tcd/admin/admin_disks.h"
#include "tcd/reconcile/base/record_map.h"
#include "tcd/reconcile/host/host_reports.h"
#include "tcd/reconcile/vm/guest_control.h"

TESTS_HAVE(.before_each = start, .after_each = stop);

enum { DATA = 1 };

static const struct disk *data(void)
{
    return fixture_second_disk(&world.core, DATA);
}

static void do_to_data(enum command_kind kind)
{
    struct command command = fixture_disk_command(&world.core, kind, VM, 0, DATA);

    command.time_s = 0; /* Without a date, the numbers count from 1. */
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
    return say(node, MESSAGE(VM_REPORT), &message.base);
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
    return say(0, MESSAGE(VM_REPORT), &message.base);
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
    (void)say(0, MESSAGE(GUEST_STATUS), &status.base);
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
    leader_assume_key_sent(&world.leader, vm(), time_boot_ms());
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
    assert_int_equal(guest_control_disk(world.leader.reconciler->guests, data()).size, 0);
    assert_string_equal(told_after(LATER_MS), "disk@0 1/0 1G;disk-1 1/0 1G;");
    say_status_of_data(FIXTURE_DISK_SIZE, 1);
    assert_string_equal(told_after(LATER_MS), "");
    assert_string_equal(guest_control_disk(world.leader.reconciler->guests, data()).problem,
                        "full?");
    assert_string_equal(guest_control_disk(world.leader.reconciler->guests, &vm()->disk).problem,
                        "");
}

TEST(a_node_is_told_of_a_detach_until_it_knows_that_its_report_was_committed)
{
    struct command request;
    struct disk_state closed;

    bring_up_with_data();
    fixture_upgrade(&world.core, 0);
    request = fixture_disk_command(&world.core, COMMAND_DETACH_REQUESTED, VM, 0, DATA);
    request.vm.grace_ms = 1000;
    fixture_must(&world.core, request);
    closed = fixture_disk_state(data()->state.writer, 4, true);
    assert_string_equal(told_after(0), "disk@0 1/0 1G;disk-1 1/0 1G;");
    say_status_of_data(0, 1);
    (void)report_of_data(1, EVENT(DISK_RELEASED), data()->generation, closed);
    (void)report_of_data(0, EVENT(DISK_RELEASED), data()->generation - 1, closed);
    assert_non_null(data()->vm);
    assert_string_equal(report_of_data(0, EVENT(DISK_RELEASED), data()->generation, closed),
                        "disk@0 1/0 1G;");
    assert_true(!data()->vm && data()->state.closed && data()->state.sequence == 4);
    say_status_of_data(0, 0);
    assert_string_equal(told_after(LATER_MS), "");
}

TEST(one_that_is_refused_or_another_is_detached_and_its_node_is_told_until_it_has_dropped_it)
{
    bring_up();
    do_to_data(COMMAND_DISK_ADDED);
    (void)report_of_data(0, EVENT(ATTACH_FAILED), 1, (struct disk_state){0});
    assert_string_equal(data()->detail, "why");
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

TEST(each_disk_gets_a_label_once_its_opening_is_committed)
{
    restart_with_data();
    world.labels = 0;
    (void)told_after(LATER_MS);
    assert_int_equal(world.labels, 0);
    (void)report_of_all(EVENT(DISK_OPENED), false);
    assert_int_equal(world.labels, 2);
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

static const char *condition_of(const struct disk *disk)
{
    const struct admin_session session =
        leader_session(&world.leader, CALLER_CUSTOMER, fixture_key_id(FIXTURE_ALICE));
    struct disk_survey survey = {.session = &session};
    struct disk_item item;

    return admin_disk_describe(&survey, disk, &item)->condition;
}

/* An agent of 0.4 gives no code. */
static void say_refused(const char *detail, const char *code)
{
    const struct disk_state found = fixture_disk_state(1, 5, true);
    Tccp__VmReport message = report_of(EVENT(FAILED));
    Tccp__DiskState room;

    message.detail = protobuf_string(detail);
    message.disk_id = protobuf_data(digest_view(&data()->id));
    message.found = disk_state_to_message(&found, &room);
    if (code) {
        message.refused_disk = message.disk_id;
        message.disk_refusal = protobuf_string(code);
    }
    (void)say(0, MESSAGE(VM_REPORT), &message.base);
}

TEST(a_refused_disk_has_the_condition_of_its_code_whatever_the_sentence_until_it_is_accepted)
{
    struct command accept;

    restart_with_data();
    say_refused("its disk: disk-changed: other words", "disk-older");
    fixture_restore(&world.core);
    assert_string_equal(condition_of(data()), "disk-older");
    assert_string_equal(condition_of(&vm()->disk), "");

    accept = fixture_disk_command(&world.core, COMMAND_DISK_ACCEPTED, VM, 0, DATA);
    accept.vm.found = data()->found;
    fixture_must(&world.core, accept);
    assert_string_equal(condition_of(data()), "");
}

TEST(the_sentence_of_an_older_agent_still_gives_a_refused_disk_its_condition)
{
    restart_with_data();
    say_refused("its disk disk-1: disk-newer: it is at write 5", NULL);
    assert_string_equal(condition_of(data()), "disk-newer");
    assert_string_equal(condition_of(&vm()->disk), "");
}

TEST(a_word_about_a_disk_that_the_vm_does_not_have_is_none_about_its_first)
{
    const struct disk_state found = fixture_disk_state(1, 5, true);

    bring_up();
    do_to_data(COMMAND_DISK_ADDED);
    do_to_data(COMMAND_DISK_DETACHED);
    assert_string_equal(report_of_data(0, EVENT(DISK_OPENED), 1, found), "");
    (void)report_of_data(0, EVENT(FAILED), 0, found);
    assert_true(vm()->state != VM_RUNNING && !vm()->disk.found.closed);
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

TEST(a_node_hears_how_many_snapshots_are_of_one_instant_until_one_of_them_fails)
{
    bring_up_with_data();
    do_to_data(COMMAND_SNAPSHOTS_REQUESTED);
    assert_string_equal(told_after(0), "snapshot@0 #1 of 0;snapshot@0 #1;disk-1 1/0 1G;");
    assert_int_equal(world.joint_count, 2);
    (void)report_of_data(0, EVENT(SNAPSHOT_FAILED), 1, (struct disk_state){0});
    assert_non_null(strstr(told_after(LATER_MS), "snapshot@0 #1 of 0;"));
    assert_int_equal(world.joint_count, 0);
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
    (void)say(0, MESSAGE(VM_REPORT), &erased.base);
    assert_true(data()->is_to_erase);
    erased.generation = disk_generation(data());
    (void)say(0, MESSAGE(VM_REPORT), &erased.base);
    assert_string_equal(told_after(LATER_MS), "");
    assert_int_equal(record_maps_count(world.leader.reconciler->context, RECORD_PER_DISK), 0);
}

TEST(a_nodes_word_that_it_runs_second_disks_waits_for_their_level)
{
    Tccp__HostReport host = TCCP__HOST_REPORT__INIT;
    const struct node *node = fixture_node(&world.core, 1);

    host.second_disks = true;
    world.core.registry->level = LEVEL_GUESTS;
    host_reports_receive(world.leader.reconciler->hosts, node, &host);
    assert_true(node->host.guest_version == 0 && !node_has(node, CAPABILITY_DATA_DISKS));
    fixture_raise_level(world.core.registry);
    (void)told_after(LATER_MS);
    assert_true(node_has(node, CAPABILITY_DATA_DISKS));
}

TEST(its_word_that_it_knows_backups_of_them_waits_for_the_next_level)
{
    Tccp__HostReport host = TCCP__HOST_REPORT__INIT;
    const struct node *node = fixture_node(&world.core, 1);

    host.second_disks = host.disk_backups = true;
    world.core.registry->level = LEVEL_SECOND_DISKS;
    host_reports_receive(world.leader.reconciler->hosts, node, &host);
    assert_true(node->host.guest_version == 0 && !node_has(node, CAPABILITY_DATA_DISK_EXPORTS));
    fixture_raise_level(world.core.registry);
    (void)told_after(LATER_MS);
    assert_true(node_has(node, CAPABILITY_DATA_DISK_EXPORTS));
}
