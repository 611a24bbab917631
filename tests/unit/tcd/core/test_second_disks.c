/* Second disks: adding, attaching, detaching and removing them, and their records. */
#include "lib/protocol/disk/disk_layout.h"
#include "tcd/core/disk/disk_moves.h"
#include "tests/unit/tcd/core/second_disk_steps.h"

TESTS_HAVE(.before_each = start, .after_each = stop);

static const char *try_decode(struct command command)
{
    OWN(bytes) struct bytes bytes = {0};
    OWN(command) struct command *decoded = NULL;

    assert_ok(command_encode(&command, &bytes));
    return command_decode(bytes_view(&bytes), &decoded) == STATUS_OK ? "decoded" : "malformed";
}

static void remove_alice(void)
{
    struct command command = fixture_command(&fixture, COMMAND_USER_REMOVED);

    command.user_removed.name = (struct core_name){"alice"};
    assert_done(command);
}

static bool purge_forgets_data(void)
{
    (void)purge_forgets_it();
    return fixture_second_disk(&fixture, DATA) == NULL;
}

/* --- who, and from which level on --- */

TEST(below_level_5_no_command_names_a_second_disk)
{
    static const enum command_kind kinds[] = {
        COMMAND_DISK_ADDED,        COMMAND_DISK_ATTACHED,      COMMAND_ATTACH_FAILED,
        COMMAND_DISK_DETACHED,     COMMAND_DISK_REMOVED,       COMMAND_SECOND_DISK_ERASED,
        COMMAND_DISKS_OPENED,      COMMAND_VM_STOPPED,         COMMAND_DISK_ACCEPTED,
        COMMAND_DISK_RESIZED,      COMMAND_SNAPSHOT_REQUESTED, COMMAND_SNAPSHOT_ASSIGNED,
        COMMAND_SNAPSHOT_TAKEN,    COMMAND_SNAPSHOT_FAILED,    COMMAND_SNAPSHOT_DELETED,
        COMMAND_SNAPSHOT_RESTORED, COMMAND_RESTORE_CANCELLED,  COMMAND_DISK_TIDIED};
    struct command host = fixture_host(&fixture, SHARING), release, late;

    run_with_data_on(SHARING);
    release = all_released();
    fixture.registry->level = LEVEL_GUESTS;
    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
        assert_verdict(snapshot_of_data(kinds[i]), "level");
    }
    assert_verdict(host, "level");
    assert_verdict(release, "level");
    fixture.registry->level = LEVEL_LATEST;
    /* Members of level 4 say this of a VM that runs, before they look at the generation. */
    run_other_on(SHARING);
    late = fixture_vm_command(&fixture, COMMAND_DISKS_OPENED, OTHER_VM);
    late.rests.generation--;
    assert_verdict(late, "wrong-state");
}

TEST(only_owners_of_both_the_vm_and_the_disk_act_on_it)
{
    static const enum command_kind kinds[] = {COMMAND_DISK_DETACHED, COMMAND_DISK_RESIZED,
                                              COMMAND_SNAPSHOT_REQUESTED};
    struct command launch = fixture_lasting_launch(&fixture, OTHER_VM, SHARING);

    run_with_data_on(SHARING);
    assert_verdict_as(FIXTURE_BOB, OF_DISK(COMMAND_DISK_ADDED, LOGS), "not-authorized");
    assert_verdict_as(FIXTURE_OPERATOR, OF_DISK(COMMAND_DISK_ADDED, LOGS), "not-authorized");
    detach_data();
    assert_verdict_as(FIXTURE_BOB, OF_DISK(COMMAND_DISK_REMOVED, DATA), "not-authorized");
    assert_verdict_as(FIXTURE_OPERATOR, OF_DISK(COMMAND_DISK_REMOVED, DATA), "not-authorized");
    /* Bob holds the second key of this VM, and none of the disk. */
    launch.launch_authorized.guest.traits.second_key = fixture_key_id(FIXTURE_BOB);
    assert_done(launch);
    fixture_bring_up(&fixture, OTHER_VM);
    assert_verdict_as(FIXTURE_BOB, of_disk_on(COMMAND_DISK_ATTACHED, OTHER_VM, DATA),
                      "not-authorized");
    assert_done(of_disk_on(COMMAND_DISK_ATTACHED, OTHER_VM, DATA));
    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
        struct command command = of_disk_on(kinds[i], OTHER_VM, DATA);

        command.vm.snapshot = (struct core_name){"a"};
        assert_verdict_as(FIXTURE_BOB, command, "not-authorized");
    }
    assert_verdict_as(FIXTURE_BOB, of_disk_on(COMMAND_DISK_ADDED, OTHER_VM, LOGS), "none");
    assert_verdict_as(FIXTURE_BOB, of_disk_on(COMMAND_DISK_DETACHED, OTHER_VM, LOGS), "none");
    assert_verdict_as(FIXTURE_BOB, OF_DISK(COMMAND_DISK_REMOVED, LOGS), "none");
}

TEST(a_disk_goes_to_no_vm_that_counts_for_another_customer)
{
    struct command launch = fixture_lasting_launch(&fixture, OTHER_VM, SHARING);

    run_with_data_on(SHARING);
    detach_data();
    launch.launch_authorized.customer = fixture_key_id(FIXTURE_BOB);
    launch.launch_authorized.guest.traits.second_key = fixture_key_id(FIXTURE_ALICE);
    assert_done(launch);
    fixture_bring_up(&fixture, OTHER_VM);
    assert_refusal(of_disk_on(COMMAND_DISK_ATTACHED, OTHER_VM, DATA), "not-authorized",
                   "different customers");
}

static void node_runs_format(unsigned node, unsigned format)
{
    struct command command = fixture_storage(&fixture, node, "nfs", 0);

    command.host_reported = fixture_node(&fixture, node)->host;
    command.host_reported.guest_version = format;
    assert_done(command);
}

static enum objection objection_to_other_vm(unsigned node)
{
    const struct placement_demand demand =
        placement_demand_of(fixture_vm(&fixture, OTHER_VM), fixture_node(&fixture, SHARING));

    return placement_objection(fixture.registry, fixture_node(&fixture, node), &demand);
}

/* A released node could not open its files after a discard. */
TEST(a_disk_that_a_vm_of_format_3_has_used_stays_off_older_nodes)
{
    struct command launch = fixture_lasting_launch(&fixture, VM, SHARING);

    node_runs_format(SHARING, GUEST_VERSION_DISPLAY);
    launch.launch_authorized.guest.traits.version = GUEST_VERSION_DISPLAY;
    assert_done(launch);
    fixture_bring_up(&fixture, VM);
    assert_done(OF_DISK(COMMAND_DISK_ADDED, DATA));
    assert_done(OF_DISK(COMMAND_DISKS_OPENED, DATA));
    detach_data();
    run_other_on(SHARING);
    assert_int_equal(objection_to_other_vm(ALSO_SHARING), OBJECTION_NONE);
    node_runs_format(SHARING, GUEST_VERSION_SETUP);
    assert_refusal(of_disk_on(COMMAND_DISK_ATTACHED, OTHER_VM, DATA), "no-placement", "format 3");
    node_runs_format(SHARING, GUEST_VERSION_DISPLAY);
    assert_done(of_disk_on(COMMAND_DISK_ATTACHED, OTHER_VM, DATA));
    assert_int_equal(objection_to_other_vm(ALSO_SHARING), OBJECTION_RELEASE);
}

TEST(an_operator_removes_only_what_a_former_customer_has_left)
{
    run_with_data_on(SHARING);
    detach_data();
    remove_alice();
    assert_verdict_as(FIXTURE_BOB, OF_DISK(COMMAND_DISK_REMOVED, DATA), "not-authorized");
    assert_verdict_as(FIXTURE_OPERATOR, OF_DISK(COMMAND_DISK_REMOVED, DATA), "none");
}

TEST(an_operator_removes_no_disk_whose_second_owner_is_still_a_customer)
{
    struct command launch = fixture_lasting_launch(&fixture, VM, SHARING);

    launch.launch_authorized.guest.traits.second_key = fixture_key_id(FIXTURE_BOB);
    run_by(launch);
    assert_done(OF_DISK(COMMAND_DISK_ADDED, DATA));
    assert_done(OF_DISK(COMMAND_DISK_DETACHED, DATA));
    remove_alice();
    assert_verdict_as(FIXTURE_OPERATOR, OF_DISK(COMMAND_DISK_REMOVED, DATA), "not-authorized");
    assert_verdict_as(FIXTURE_BOB, OF_DISK(COMMAND_DISK_REMOVED, DATA), "none");
}

TEST(a_customer_who_removes_many_disks_blocks_only_its_own_additions)
{
    const struct digest alice = fixture_key_id(FIXTURE_ALICE);
    unsigned count = 0;

    run_on(SHARING);
    while (strcmp(fixture_try(&fixture, OF_DISK(COMMAND_DISK_ADDED, count + 1)), "none") == 0) {
        count++;
        assert_done(OF_DISK(COMMAND_DISK_DETACHED, count));
        assert_done(OF_DISK(COMMAND_DISK_REMOVED, count));
        assert_done(OF_DISK(COMMAND_SECOND_DISK_ERASED, count));
    }
    assert_int_equal(fixture.outcome.verdict, REFUSAL_LIMIT);
    assert_int_equal(count, CORE_SECOND_DISK_COUNT_MAX / 5 + 1);
    fixture_restore(&fixture);
    assert_verdict(OF_DISK(COMMAND_DISK_ADDED, count + 1), "limit");
    assert_false(purge_forgets_it());
    assert_int_equal(registry_account(fixture.registry, &alice).tombstone_counts[TOMBSTONE_DISK],
                     0);
}

/* --- adding --- */

TEST(a_name_that_is_no_serial_number_and_a_key_box_of_another_size_are_malformed)
{
    struct command command;

    run_on(SHARING);
    command = OF_DISK(COMMAND_DISK_ADDED, DATA);
    assert_string_equal(try_decode(command), "decoded");
    command.vm.disk_name = (struct core_name){"twenty-one-characters"};
    assert_string_equal(try_decode(command), "malformed");
    command = OF_DISK(COMMAND_DISK_ADDED, DATA);
    command.vm.key_box.size--;
    assert_string_equal(try_decode(command), "malformed");
    command = OF_DISK(COMMAND_DISK_ADDED, DATA);
    command.vm.disk_id = (struct digest){{0}};
    assert_string_equal(try_decode(command), "malformed");
    command = OF_DISK(COMMAND_DISK_ADDED, DATA);
    command.vm.disk_size++;
    assert_refusal(command, "malformed", "whole sectors");
}

TEST(no_id_names_two_folders_and_no_name_two_disks)
{
    struct command command, launch = fixture_lasting_launch(&fixture, OTHER_VM, SHARING);

    run_with_data_on(SHARING);
    command = OF_DISK(COMMAND_DISK_ADDED, LOGS);
    command.vm.disk_id = vm()->id;
    assert_refusal(command, "already-exists", "that id");
    command.vm.disk_id = data()->id;
    assert_refusal(command, "already-exists", "that id");
    launch.launch_authorized.vm = data()->id;
    assert_refusal(launch, "already-exists", "that id");
    command.vm.disk_id = fixture_disk_id(LOGS);
    command.vm.disk_name = data()->name;
    assert_refusal(command, "already-exists", "named disk-1");
    detach_data();
    assert_done(OF_DISK(COMMAND_DISK_REMOVED, DATA));
    assert_refusal(OF_DISK(COMMAND_DISK_ADDED, DATA), "already-exists", "that id");
    command.rests.generation = vm()->generation;
    assert_done(command);
}

TEST(a_vm_has_seven_at_most_and_a_slot_stays_while_it_is_attached)
{
    run_on(SHARING);
    stop_cleanly();
    for (unsigned disk = 1; disk <= SECOND_DISK_COUNT_MAX; disk++) {
        assert_done(OF_DISK(COMMAND_DISK_ADDED, disk));
    }
    assert_verdict(OF_DISK(COMMAND_DISK_ADDED, 8), "limit");
    assert_done(OF_DISK(COMMAND_DISK_DETACHED, 3));
    assert_done(OF_DISK(COMMAND_DISK_ADDED, 8));
    assert_verdict(OF_DISK(COMMAND_DISK_ATTACHED, 3), "limit");
    fixture_restore(&fixture);
    for (unsigned slot = 1; slot <= SECOND_DISK_COUNT_MAX; slot++) {
        assert_ptr_equal(vm()->disks[slot], fixture_second_disk(&fixture, slot == 3 ? 8 : slot));
        assert_int_equal(vm()->disks[slot]->slot, slot);
    }
}

TEST(a_customer_has_a_bounded_number_of_them)
{
    run_on(SHARING);
    for (unsigned disk = 1; disk <= CUSTOMER_SECOND_DISK_COUNT_MAX; disk++) {
        assert_done(OF_DISK(COMMAND_DISK_ADDED, disk));
        assert_done(OF_DISK(COMMAND_DISK_DETACHED, disk));
    }
    assert_refusal(OF_DISK(COMMAND_DISK_ADDED, 0), "limit", "for a customer");
}

TEST(it_counts_against_quota_and_node_until_it_is_removed_attached_or_not)
{
    run_with_data_on(ALONE);
    assert_done(fixture_quota(&fixture, FIXTURE_ALICE, BOUND_DISK, 2 * FIXTURE_DISK_SIZE));
    assert_verdict(OF_DISK(COMMAND_DISK_ADDED, LOGS), "quota");
    assert_done(fixture_quota(&fixture, FIXTURE_ALICE, BOUND_DISK, QUOTA_UNLIMITED));
    assert_done(OF_DISK(COMMAND_DISK_ADDED, LOGS));
    assert_refusal(OF_DISK(COMMAND_DISK_ADDED, 3), "no-placement", "space for 0 MiB");
    fixture_delete(&fixture, VM);
    fixture_restore(&fixture);
    assert_int_equal(disk_used(), 2 * FIXTURE_DISK_SIZE);
    assert_done(OF_DISK(COMMAND_DISK_REMOVED, DATA));
    assert_int_equal(disk_used(), FIXTURE_DISK_SIZE);
    assert_int_equal(fixture_node(&fixture, ALONE)->disk_taken, FIXTURE_DISK_SIZE);
}

TEST(only_a_vm_whose_disk_lasts_and_that_runs_or_is_stopped_takes_one)
{
    assert_done(fixture_guest_launch(&fixture, OTHER_VM, SHARING));
    fixture_bring_up(&fixture, OTHER_VM);
    assert_refusal(of_disk_on(COMMAND_DISK_ADDED, OTHER_VM, DATA), "wrong-state", "does not last");
    assert_done(fixture_lasting_launch(&fixture, VM, SHARING));
    assert_refusal(OF_DISK(COMMAND_DISK_ADDED, DATA), "wrong-state", "launching: wait");
    fixture_bring_up(&fixture, VM);
    assert_done(fixture_migration(&fixture, VM, ALSO_SHARING));
    assert_refusal(OF_DISK(COMMAND_DISK_ADDED, DATA), "wrong-state", "migrating: wait");
    assert_done(OF_MIGRATION(COMMAND_MIGRATION_ABORTED));
    assert_done(gone());
    assert_refusal(OF_DISK(COMMAND_DISK_ADDED, DATA), "wrong-state", "lost: stop or start it");
}

TEST(a_q35_takes_one_only_while_it_is_stopped)
{
    struct command launch = fixture_lasting_launch(&fixture, VM, SHARING);

    launch.launch_authorized.guest.traits.platform.board = BOARD_Q35_7_2;
    run_by(launch);
    assert_refusal(OF_DISK(COMMAND_DISK_ADDED, DATA), "wrong-state", "stop it first");
    stop_cleanly();
    assert_done(OF_DISK(COMMAND_DISK_ADDED, DATA));
}

TEST(a_vm_with_second_disks_goes_to_no_node_of_an_earlier_release)
{
    report_old_release(SHARING, "nas");
    run_on(SHARING);
    assert_refusal(OF_DISK(COMMAND_DISK_ADDED, DATA), "no-placement", "without second disks");
    stop_cleanly();
    assert_done(OF_DISK(COMMAND_DISK_ADDED, DATA));
    assert_string_equal(start_on(SHARING), "no-placement");
    assert_says(fixture.outcome.detail, "without second disks");
    assert_string_equal(start_on(ALSO_SHARING), "none");
    fixture_bring_up(&fixture, VM);
    assert_done(OF_VM_AT(COMMAND_COPY_DESTROYED, SHARING));
    assert_verdict(fixture_migration(&fixture, VM, SHARING), "no-placement");
}

/* --- from one VM to another --- */

TEST(a_disk_is_attached_to_one_vm_and_leaves_it_only_when_that_is_stopped)
{
    run_with_data_on(SHARING);
    run_other_on(ALSO_SHARING);
    assert_refusal(of_disk_on(COMMAND_DISK_ATTACHED, OTHER_VM, DATA), "wrong-state",
                   "detach it first");
    assert_refusal(OF_DISK(COMMAND_DISK_REMOVED, DATA), "wrong-state", "detach it first");
    assert_verdict(of_disk_on(COMMAND_DISK_DETACHED, OTHER_VM, DATA), "not-found");
    assert_refusal(OF_DISK(COMMAND_DISK_DETACHED, DATA), "wrong-state", "running: stop it first");
    fence(SHARING);
    assert_refusal(OF_DISK(COMMAND_DISK_DETACHED, DATA), "wrong-state", "lost: stop it first");
    assert_done(OF_VM(COMMAND_VM_STOP_REQUESTED));
    assert_done(OF_DISK(COMMAND_DISK_DETACHED, DATA));
    assert_done(of_disk_on(COMMAND_DISK_ATTACHED, OTHER_VM, DATA));
}

TEST(a_first_disk_is_not_detached)
{
    struct command command;

    run_on(SHARING);
    stop_cleanly();
    command = OF_DISK(COMMAND_DISK_DETACHED, DATA);
    command.vm.disk_id = (struct digest){{0}};
    assert_refusal(command, "wrong-state", "first disk stays");
}

TEST(it_is_not_attached_while_a_copy_of_its_last_vm_may_write_it_unseen)
{
    struct command attach;

    run_with_data_on(SHARING);
    run_other_on(ALSO_SHARING);
    fixture_register(&fixture, SHARING);
    assert_done(refused((struct disk_state){0}));
    assert_done(OF_VM(COMMAND_VM_DELETED));
    attach = of_disk_on(COMMAND_DISK_ATTACHED, OTHER_VM, DATA);
    assert_refusal(attach, "wrong-state", "try again in");
    attach.time_s = vm()->guest.cards_held_until_s;
    assert_done(attach);
}

TEST(it_is_attached_only_where_the_first_disk_lies)
{
    static const struct {
        unsigned node;
        const char *says;
    } others[] = {{ELSEWHERE, "in another"}, {ALONE, "does not"}};

    run_with_data_on(SHARING);
    detach_data();
    for (unsigned i = 0; i < ARRAY_SIZE(others); i++) {
        assert_done(fixture_lasting_launch(&fixture, OTHER_VM + i, others[i].node));
        fixture_bring_up(&fixture, OTHER_VM + i);
        assert_refusal(of_disk_on(COMMAND_DISK_ATTACHED, OTHER_VM + i, DATA), "no-placement",
                       others[i].says);
    }
}

TEST(a_local_one_is_attached_only_on_its_node)
{
    assert_done(fixture_storage(&fixture, ELSEWHERE, "", 0));
    run_with_data_on(ALONE);
    detach_data();
    run_other_on(ELSEWHERE);
    assert_refusal(of_disk_on(COMMAND_DISK_ATTACHED, OTHER_VM, DATA), "no-placement", "on another");
}

static struct command move_step(enum command_kind kind)
{
    struct command command = of_disk_on(kind, OTHER_VM, DATA);

    command.vm.detail[0] = '\0';
    return command;
}

static void detach_far_from_the_other_vm(uint64_t space)
{
    assert_done(fixture_storage(&fixture, ELSEWHERE, "", space));
    run_with_data_on(ALONE);
    detach_data();
    run_other_on(ELSEWHERE);
    fixture_upgrade(&fixture, ALONE);
    assert_refusal(move_step(COMMAND_DISK_MOVE_REQUESTED), "no-placement", "upgrade");
    fixture_upgrade(&fixture, ELSEWHERE);
}

TEST(a_move_needs_an_owner_space_and_both_nodes)
{
    detach_far_from_the_other_vm(FIXTURE_DISK_SIZE);
    assert_verdict_as(FIXTURE_BOB, move_step(COMMAND_DISK_MOVE_REQUESTED), "not-authorized");
    assert_refusal(move_step(COMMAND_DISK_MOVE_REQUESTED), "no-placement", "has space for");
    fixture_expire(&fixture, ALONE);
    assert_refusal(move_step(COMMAND_DISK_MOVE_REQUESTED), "no-placement", "not in service");
}

TEST(neither_copy_of_a_moving_disk_is_erased_before_it_has_arrived)
{
    detach_far_from_the_other_vm(0);
    assert_done(move_step(COMMAND_DISK_MOVE_REQUESTED));
    fixture_restore(&fixture);
    assert_verdict(erased_on(ALONE), "wrong-state");
    assert_null(leftover_eraser(fixture.registry, data(), &data()->leftovers[0]));
    assert_verdict(move_step(COMMAND_DISK_ATTACHED), "no-placement");
    assert_done(move_step(COMMAND_DISK_MOVE_ENDED));
    assert_done(erased_on(ALONE));
    assert_done(move_step(COMMAND_DISK_ATTACHED));
}

TEST(a_disk_that_was_attached_meanwhile_does_not_arrive)
{
    struct command arrival;

    detach_far_from_the_other_vm(0);
    assert_done(move_step(COMMAND_DISK_MOVE_REQUESTED));
    arrival = move_step(COMMAND_DISK_MOVE_ENDED);
    assert_done(OF_DISK(COMMAND_DISK_ATTACHED, DATA));
    fixture_restore(&fixture);
    assert_verdict(arrival, refusal_name(REFUSAL_GENERATION));
    assert_done(erased_on(ELSEWHERE));
}

TEST(a_disk_does_not_arrive_on_a_node_that_was_lost)
{
    detach_far_from_the_other_vm(0);
    assert_done(move_step(COMMAND_DISK_MOVE_REQUESTED));
    fixture_expire(&fixture, ELSEWHERE);
    assert_done(move_step(COMMAND_DISK_MOVE_ENDED));
    assert_int_equal(data()->node, fixture_node(&fixture, ALONE)->id);
    assert_says(data()->detail, "not in service");
}

TEST(its_writers_rise_although_it_goes_to_a_younger_vm)
{
    uint64_t writer;

    run_with_data_on(SHARING);
    for (unsigned i = 0; i < 3; i++) {
        writer = data()->state.writer;
        stop_with_all_disks();
        assert_string_equal(start_on(SHARING), "none");
        fixture_bring_up(&fixture, VM);
        assert_true(data()->state.writer > writer);
    }
    writer = data()->state.writer;
    detach_data();
    run_other_on(SHARING);
    assert_done(of_disk_on(COMMAND_DISK_ATTACHED, OTHER_VM, DATA));
    assert_done(of_disk_on(COMMAND_DISKS_OPENED, OTHER_VM, DATA));
    assert_true(data()->state.writer > writer && data()->state.sequence == WRITTEN);
}

TEST(it_outlives_its_vm_with_its_snapshots_and_the_log_says_so)
{
    run_with_data_on(SHARING);
    assert_done(snapshot_of_data(COMMAND_SNAPSHOT_REQUESTED));
    assert_done(snapshot_of_data(COMMAND_SNAPSHOT_TAKEN));
    stop_with_all_disks();
    assert_done(OF_VM(COMMAND_VM_DELETED));
    assert_int_equal(fixture.outcome.leaf_count, 2);
    assert_done(OF_VM_AT(COMMAND_DISK_ERASED, SHARING));
    assert_false(purge_forgets_data());
    assert_null(vm());
    assert_true(!data()->vm && !data()->is_to_erase && data()->key_box.size == 0);
    assert_says(data()->detail, "was deleted");
    assert_int_equal(disk_order_of(data()).snapshot_count, 1);
}

/* --- removing --- */

TEST(a_removed_disk_loses_its_deed_at_once_and_is_forgotten_when_it_is_erased)
{
    struct pending pending[PENDING_COUNT_MAX];
    struct command late;

    run_with_data_on(ALONE);
    detach_data();
    late = erased_on(ALONE);
    assert_verdict(late, "wrong-state");
    assert_int_equal(pending_of_detached(fixture.registry, data(), pending), 0);
    assert_done(OF_DISK(COMMAND_DISK_REMOVED, DATA));
    assert_int_equal(data()->deed.size, 0);
    assert_verdict(OF_DISK(COMMAND_DISK_ATTACHED, DATA), "not-found");
    assert_int_equal(pending_of_detached(fixture.registry, data(), pending), 1);
    assert_ptr_equal(pending[0].node, fixture_node(&fixture, ALONE));
    assert_false(purge_forgets_data());
    assert_verdict(late, "generation");
    assert_verdict(erased_on(SHARING), "registration");
    assert_done(erased_on(ALONE));
    assert_true(purge_forgets_data());
    assert_verdict(erased_on(ALONE), "not-found");
}

TEST(one_on_a_revoked_node_is_removed_and_forgotten_without_it)
{
    run_with_data_on(ALONE);
    assert_done(OF_NODE(COMMAND_NODE_REVOKED, ALONE));
    fence(ALONE);
    assert_done(OF_VM(COMMAND_VM_DELETED));
    assert_done(OF_DISK(COMMAND_DISK_REMOVED, DATA));
    assert_true(purge_forgets_data());
}

/* --- records --- */

static void contradict(struct disk *second, unsigned way)
{
    const struct disk *other = fixture_second_disk(&fixture, LOGS);

    switch (way) {
    case 0:
        second->slot = other->slot;
        break;
    case 1:
        second->slot = 0;
        break;
    case 2:
        second->name = other->name;
        break;
    case 3:
        second->id = vm()->id;
        break;
    case 4:
        second->vm_id = fixture_digest("vm", 99);
        break;
    case 5:
        second->customer = fixture_key_id(FIXTURE_BOB);
        break;
    case 6:
        second->storage[0] = 'x';
        break;
    case 7:
        second->node = 1;
        break;
    case 8:
        second->deed.size = 0;
        break;
    case 9:
        second->key_box.size--;
        break;
    case 10:
        second->state.writer = second->generation + 1;
        break;
    case 11:
        second->state.closed = true;
        break;
    case 12:
        second->is_to_erase = true;
        break;
    case 13:
        second->size++;
        break;
    case 14:
        second->generation = ERA_SPAN;
        break;
    default:
        second->name = (struct core_name){"twenty-one-characters"};
    }
}

TEST(a_record_that_contradicts_itself_or_its_vm_is_not_restored)
{
    run_with_data_on(SHARING);
    assert_done(OF_DISK(COMMAND_DISK_ADDED, LOGS));
    for (unsigned way = 0; way < 16; way++) {
        struct disk *second = vm()->disks[1];
        const struct disk good = *second;
        OWN(bytes) struct bytes bytes = {0};
        OWN(registry) struct registry *restored = NULL;

        contradict(second, way);
        assert_ok(registry_snapshot(fixture.registry, &bytes));
        *second = good;
        if (registry_restore(bytes_view(&bytes), &restored) != STATUS_MALFORMED) {
            fail_msg("contradiction %u is restored", way);
        }
    }
}
