/*
 * Labels bring back what a recovery has forgotten. Each test saves the survivor's state, goes on,
 * makes the labels, and recovers the saved state.
 */
#include "lib/protocol/disk/disk_layout.h"
#include "tcd/core/disk/disk_labels.h"
#include "tests/unit/tcd/core/second_disk_steps.h"

enum { LABEL_COUNT_MAX = 4 };

static struct bytes survivor, labels[LABEL_COUNT_MAX];
static unsigned label_count;

static int finish(void **state)
{
    bytes_free(&survivor);
    while (label_count > 0) {
        bytes_free(&labels[--label_count]);
    }
    return stop(state);
}

TESTS_HAVE(.before_each = start, .after_each = finish);

static void survivor_falls_behind(void)
{
    assert_ok(registry_snapshot(fixture.registry, &survivor));
}

static unsigned label(const struct disk *disk)
{
    struct command command = {.kind = COMMAND_DISK_FOUND};

    disk_label_of(disk, &command.disk_found);
    assert_ok(command_encode(&command, &labels[label_count]));
    return label_count++;
}

static void recover(void)
{
    registry_free(fixture.registry);
    assert_ok(registry_restore(bytes_view(&survivor), &fixture.registry));
    assert_done(fixture_recovery(&fixture));
    for (unsigned node = SHARING; node <= ELSEWHERE; node++) {
        fixture_register(&fixture, node);
    }
}

/* The state is saved and restored after each step, so every one of them is consistent. */
static const char *found_on(unsigned node, unsigned which)
{
    OWN(command) struct command *command = NULL;
    const char *verdict;

    assert_ok(command_decode(bytes_view(&labels[which]), &command));
    registry_rest_on_node(fixture_node(&fixture, node), &command->rests);
    verdict = fixture_try(&fixture, *command);
    fixture_restore(&fixture);
    return verdict;
}

static void locate(unsigned of_vm, unsigned node, unsigned which)
{
    OWN(command) struct command *boot = NULL;
    struct command command = fixture_vm_command(&fixture, COMMAND_VM_LOCATED, of_vm);

    assert_ok(command_decode(bytes_view(&labels[which]), &boot));
    command.vm.node = fixture_node(&fixture, node)->id;
    command.vm.hardware = boot->disk_found.hardware;
    assert_done(command);
    fixture_restore(&fixture);
}

static void add_data(void)
{
    assert_done(OF_DISK(COMMAND_DISK_ADDED, DATA));
    assert_done(OF_DISK(COMMAND_DISKS_OPENED, DATA));
}

static void start_again(unsigned node)
{
    assert_string_equal(start_on(node), "none");
    fixture_bring_up(&fixture, VM);
}

static struct command of_snapshot(enum command_kind kind, const char *name)
{
    return fixture_snapshot_command(&fixture, kind, VM, ALONE, name);
}

static void take_snapshot(const char *name)
{
    assert_done(of_snapshot(COMMAND_SNAPSHOT_REQUESTED, name));
    assert_done(of_snapshot(COMMAND_SNAPSHOT_TAKEN, name));
}

TEST(a_label_counts_only_after_a_recovery_and_only_once)
{
    run_on(ALONE);
    survivor_falls_behind();
    add_data();
    label(data());
    registry_free(fixture.registry);
    assert_ok(registry_restore(bytes_view(&survivor), &fixture.registry));
    assert_string_equal(found_on(ALONE, 0), "wrong-state");
    recover();
    assert_string_equal(found_on(ALONE, 0), "none");
    assert_string_equal(found_on(ALONE, 0), "wrong-state");
    assert_done(OF_DISK(COMMAND_DISK_REMOVED, DATA));
    assert_string_equal(found_on(ALONE, 0), "wrong-state");
}

TEST(a_running_vm_keeps_a_data_disk_whose_addition_was_forgotten)
{
    struct second_disk_order before, after;

    run_on(ALONE);
    survivor_falls_behind();
    add_data();
    before = second_disk_order_of(data());
    label(data());
    label(&vm()->disk);
    recover();
    assert_string_equal(found_on(ALONE, 0), "none");
    locate(VM, ALONE, 1);
    assert_done(OF_VM(COMMAND_VM_READOPTED));
    assert_state("resuming");
    assert_ptr_equal(data()->vm, vm());
    after = second_disk_order_of(data());
    assert_int_equal(after.slot, before.slot);
    assert_int_equal(after.opening, 0);
    assert_memory_equal(after.key_box, before.key_box, sizeof after.key_box);
    assert_string_equal(note_data(data_at(WRITTEN, false)), "none");
    assert_int_equal(disk_used(), 2 * FIXTURE_DISK_SIZE);
}

TEST(without_a_running_vm_it_comes_back_detached_and_is_not_taken_for_older_files)
{
    run_on(ALONE);
    survivor_falls_behind();
    add_data();
    assert_string_equal(note_data(data_at(WRITTEN, false)), "none");
    label(data());
    recover();
    assert_string_equal(found_on(ALONE, 0), "none");
    assert_null(data()->vm);
    assert_int_equal(data()->node, fixture_node(&fixture, ALONE)->id);
    assert_says(data()->detail, "`vm disk attach`");
    assert_false(disk_may_open_as(data(), &(struct disk_state){0}));
    assert_int_equal(data()->state.sequence, WRITTEN);
}

TEST(it_comes_back_beside_a_forgotten_removed_disk_of_the_same_name)
{
    struct command add;

    run_with_data_on(ALONE);
    survivor_falls_behind();
    detach_data();
    assert_done(OF_DISK(COMMAND_DISK_REMOVED, DATA));
    add = OF_DISK(COMMAND_DISK_ADDED, LOGS);
    add.vm.disk_name = data()->name;
    assert_done(add);
    start_again(ALONE);
    label(vm()->disks[1]);
    label(&vm()->disk);
    recover();
    assert_string_equal(found_on(ALONE, 0), "none");
    locate(VM, ALONE, 1);
    assert_null(data()->vm);
    assert_ptr_equal(fixture_second_disk(&fixture, LOGS)->vm, vm());
}

TEST(a_disk_follows_the_vm_to_which_a_forgotten_attachment_gave_it)
{
    run_with_data_on(SHARING);
    run_other_on(ALSO_SHARING);
    survivor_falls_behind();
    detach_data();
    assert_done(of_disk_on(COMMAND_DISK_ATTACHED, OTHER_VM, DATA));
    assert_done(of_disk_on(COMMAND_DISKS_OPENED, OTHER_VM, DATA));
    label(&fixture_vm(&fixture, OTHER_VM)->disk);
    recover();
    locate(OTHER_VM, ALSO_SHARING, 0);
    assert_ptr_equal(data()->vm, fixture_vm(&fixture, OTHER_VM));
    assert_int_equal(vm_data_disk_count(vm()), 0);
}

TEST(a_copy_does_not_get_a_disk_that_a_later_writer_has_had)
{
    run_on(SHARING);
    run_other_on(ALSO_SHARING);
    survivor_falls_behind();
    add_data();
    label(&vm()->disk);
    detach_data();
    assert_done(of_disk_on(COMMAND_DISK_ATTACHED, OTHER_VM, DATA));
    assert_done(of_disk_on(COMMAND_DISKS_OPENED, OTHER_VM, DATA));
    label(data());
    recover();
    assert_string_equal(found_on(SHARING, 1), "none");
    locate(VM, SHARING, 0);
    assert_null(data()->vm);
}

TEST(a_copy_does_not_go_on_whose_shared_disk_a_later_start_has_taken)
{
    struct sighting copy;

    run_on(SHARING);
    copy = (struct sighting){.node = vm()->owner.node,
                             .generation = vm()->generation,
                             .is_exact = true,
                             .grant_generation = vm()->generation,
                             .disk_writer = vm()->disk.state.writer};
    assert_done(fixture_recovery(&fixture));
    assert_non_null(recovery_choose(vm(), &copy, 1));
    copy.disk_writer = copy.generation + 2;
    assert_null(recovery_choose(vm(), &copy, 1));
}

TEST(an_old_label_undoes_neither_a_detachment_nor_an_addition)
{
    run_with_data_on(ALONE);
    label(&vm()->disk);
    detach_data();
    start_again(ALONE);
    label(&vm()->disk);
    assert_done(OF_DISK(COMMAND_DISK_ADDED, LOGS));
    assert_done(OF_DISK(COMMAND_DISKS_OPENED, LOGS));
    survivor_falls_behind();
    for (unsigned which = 0; which < label_count; which++) {
        recover();
        locate(VM, ALONE, which);
        assert_null(data()->vm);
        assert_int_equal(vm_data_disk_count(vm()), 1);
    }
}

TEST(sizes_of_disk_and_vm_are_those_of_the_copy_that_goes_on)
{
    struct command resize;

    run_on(ALONE);
    label(&vm()->disk);
    survivor_falls_behind();
    stop_cleanly();
    resize = OF_VM(COMMAND_VM_RESIZED);
    resize.vm.vcpu_count = 3;
    resize.vm.memory_size = UINT64_C(256) << 20;
    assert_done(resize);
    assert_verdict_as(FIXTURE_ALICE, resizing(2 * FIXTURE_DISK_SIZE), "none");
    start_again(ALONE);
    label(&vm()->disk);
    recover();
    assert_string_equal(found_on(ALONE, 1), "none");
    assert_string_equal(found_on(ALONE, 0), "wrong-state");
    locate(VM, ALONE, 1);
    assert_int_equal(vm()->disk.size, 2 * FIXTURE_DISK_SIZE);
    assert_int_equal(vm()->vcpu_count, 3);
    assert_int_equal(fixture_node(&fixture, ALONE)->memory_taken, UINT64_C(256) << 20);
}

TEST(forgotten_snapshots_are_listed_again_before_any_files_are_removed)
{
    struct disk_order order;

    run_on(ALONE);
    stop_cleanly();
    assert_done(of_snapshot(COMMAND_SNAPSHOT_REQUESTED, "a"));
    survivor_falls_behind();
    assert_done(of_snapshot(COMMAND_SNAPSHOT_TAKEN, "a"));
    start_again(ALONE);
    stop_cleanly();
    take_snapshot("b");
    order = disk_order_of(&vm()->disk);
    label(&vm()->disk);
    recover();
    assert_string_equal(pending_names(), "");
    assert_string_equal(found_on(ALONE, 0), "none");
    assert_int_equal(disk_order_of(&vm()->disk).snapshot_count, 2);
    assert_memory_equal(disk_order_of(&vm()->disk).snapshots, order.snapshots,
                        sizeof order.snapshots);
    assert_done(OF_VM(COMMAND_VM_LOCATED));
    assert_done(of_snapshot(COMMAND_SNAPSHOT_RESTORED, "b"));
}

TEST(a_snapshot_whose_files_were_removed_does_not_come_back)
{
    run_on(ALONE);
    stop_cleanly();
    take_snapshot("a");
    label(&vm()->disk);
    assert_done(of_snapshot(COMMAND_SNAPSHOT_DELETED, "a"));
    assert_done(of_snapshot(COMMAND_DISK_TIDIED, "a"));
    survivor_falls_behind();
    recover();
    assert_string_equal(found_on(ALONE, 0), "wrong-state");
}

TEST(a_label_changes_nothing_of_a_disk_that_was_used_since_the_recovery)
{
    run_on(ALONE);
    survivor_falls_behind();
    stop_cleanly();
    take_snapshot("a");
    label(&vm()->disk);
    recover();
    assert_done(located(ALONE));
    assert_string_equal(found_on(ALONE, 0), "wrong-state");
}

static const char *located_on(unsigned node, unsigned which)
{
    OWN(command) struct command *found = NULL;
    struct command command = OF_NODE(COMMAND_DISK_LOCATED, node);
    const char *verdict;

    assert_ok(command_decode(bytes_view(&labels[which]), &found));
    command.disk_located = (struct disk_location){found->disk_found.id, found->disk_found.state,
                                                  found->disk_found.hardware};
    verdict = fixture_try(&fixture, command);
    fixture_restore(&fixture);
    return verdict;
}

enum { OLD_BOOT, MOVED_BOOT, MOVED_DATA };

/* Returns the state of the boot disk after the move. */
static struct disk_state forget_move(void)
{
    struct disk_state moved;

    run_with_data_on(ALONE);
    survivor_falls_behind();
    label(&vm()->disk);
    move_to(SHARING);
    moved = vm()->disk.state;
    label(&vm()->disk);
    label(data());
    recover();
    assert_string_equal(located_on(SHARING, MOVED_BOOT), "wrong-state");
    assert_done(OF_VM(COMMAND_VM_LOCATED));
    return moved;
}

TEST(a_stopped_vm_follows_its_newest_label_and_no_other)
{
    const struct disk_state moved = forget_move();

    assert_string_equal(located_on(ELSEWHERE, OLD_BOOT), "wrong-state");
    assert_string_equal(located_on(SHARING, MOVED_BOOT), "none");
    assert_string_equal(located_on(ALONE, OLD_BOOT), "wrong-state");
    assert_string_equal(located_on(ELSEWHERE, MOVED_BOOT), "wrong-state");
    assert_remembered(moved);
    assert_int_equal(fixture_node(&fixture, ALONE)->disk_taken, 0);
    assert_int_equal(fixture_node(&fixture, SHARING)->disk_taken, 2 * FIXTURE_DISK_SIZE);
    assert_string_equal(pending_names(), "");
    start_again(SHARING);
}

TEST(a_vm_follows_a_late_label_after_a_start_has_failed)
{
    (void)forget_move();
    assert_string_equal(start_on(ALONE), "none");
    assert_string_equal(located_on(SHARING, MOVED_BOOT), "wrong-state");
    assert_done(refused((struct disk_state){0}));
    assert_string_equal(found_on(SHARING, MOVED_DATA), "none");
    assert_string_equal(located_on(SHARING, MOVED_BOOT), "none");
    start_again(SHARING);
}

TEST(a_vm_that_has_run_since_the_recovery_follows_no_label)
{
    (void)forget_move();
    start_again(ALONE);
    stop_with_all_disks();
    assert_string_equal(located_on(SHARING, MOVED_BOOT), "wrong-state");
    assert_string_equal(located_on(SHARING, MOVED_DATA), "wrong-state");
}

TEST(a_data_disk_that_is_found_elsewhere_is_detached_until_its_vm_follows)
{
    (void)forget_move();
    assert_string_equal(located_on(SHARING, MOVED_DATA), "none");
    assert_null(data()->vm);
    assert_string_equal(located_on(SHARING, MOVED_BOOT), "none");
    assert_ptr_equal(data()->vm, vm());
}

TEST(a_label_takes_no_vm_to_a_node_that_its_policy_excludes)
{
    struct vm *record;

    (void)forget_move();
    record = table_find(&fixture.registry->vms, &vm()->id);
    record->policy.health.host_traits = 1U << TRAIT_HOST_PROFILE;
    assert_string_equal(located_on(SHARING, MOVED_BOOT), "wrong-state");
    record = table_find(&fixture.registry->vms, &vm()->id);
    record->policy = (struct launch_policy){.after_ms = record->policy.after_ms};
    assert_string_equal(located_on(SHARING, MOVED_BOOT), "wrong-state");
}

TEST(a_stop_ends_the_search_for_a_running_copy_but_not_for_the_disk)
{
    (void)forget_move();
    assert_done(OF_VM(COMMAND_VM_STOP_REQUESTED));
    assert_verdict(located(SHARING), "wrong-state");
    assert_string_equal(located_on(SHARING, MOVED_BOOT), "none");
    assert_done(OF_DISK(COMMAND_DISK_DETACHED, DATA));
}

/* Otherwise it could be given to a released node, which cannot open its files. */
TEST(a_data_disk_that_comes_back_is_still_known_to_have_discards)
{
    struct command host = fixture_storage(&fixture, SHARING, "nfs", 0), launch;

    host.host_reported = fixture_node(&fixture, SHARING)->host;
    host.host_reported.guest_version = GUEST_VERSION_DISPLAY;
    assert_done(host);
    launch = fixture_lasting_launch(&fixture, VM, SHARING);
    launch.launch_authorized.guest.traits.version = GUEST_VERSION_DISPLAY;
    assert_done(launch);
    fixture_bring_up(&fixture, VM);
    survivor_falls_behind();
    add_data();
    label(data());
    recover();
    assert_string_equal(found_on(SHARING, 0), "none");
    assert_true(data()->may_have_discards);
}

TEST(a_data_disk_that_comes_back_is_still_kept_from_ordinary_hosts)
{
    struct disk closed;

    assert_done(fixture_lasting_launch(&fixture, VM, SHARING));
    fixture_bring_up(&fixture, VM);
    survivor_falls_behind();
    add_data();
    closed = *data();
    closed.hosts = DISK_HOSTS_CLOSED;
    label(&closed);
    recover();
    assert_string_equal(found_on(SHARING, 0), "none");
    assert_int_equal(data()->hosts, DISK_HOSTS_CLOSED);
}
