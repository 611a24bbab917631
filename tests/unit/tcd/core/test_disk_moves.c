/* Local disks that move with their VMs: where they may go, and when what is left over is erased. */
#include "tcd/core/disk/disk_moves.h"
#include "tcd/core/health/responses.h"
#include "tests/unit/tcd/core/disk_steps.h"

TESTS_HAVE(.before_each = start, .after_each = stop);

enum { SOURCE = ALONE, DESTINATION = SHARING };

#define ABOUT(kind, name) fixture_snapshot_command(&fixture, COMMAND_##kind, VM, SOURCE, name)
#define assert_pending(names) assert_string_equal(pending_names(), names)
#define assert_disk_on(number) assert_int_equal(vm()->disk.node, fixture_node(&fixture, number)->id)

static uint64_t disks_on(unsigned node)
{
    return fixture_node(&fixture, node)->disk_taken / FIXTURE_DISK_SIZE;
}

static void take_snapshot(void)
{
    struct command taken;

    assert_done(ABOUT(SNAPSHOT_REQUESTED, "a"));
    taken = ABOUT(SNAPSHOT_TAKEN, "a");
    taken.vm.disk = closed_at(WRITTEN);
    assert_done(taken);
}

static void copy_to(unsigned node)
{
    assert_done(fixture_migration(&fixture, VM, node));
    assert_done(released(closed_at(WRITTEN)));
    assert_done(OF_MIGRATION(COMMAND_MIGRATION_REPORTED));
}

static void hand_over(void)
{
    run_on(SOURCE);
    copy_to(DESTINATION);
    assert_done(OF_MIGRATION(COMMAND_MIGRATION_DONE));
}

static void resume(void)
{
    fixture_grant(&fixture, VM);
    assert_done(OF_VM(COMMAND_RESUMED));
}

/* The destination was granted the VM, and is not heard of; the source's memory is gone. */
static void lose_destination(void)
{
    hand_over();
    fixture_grant(&fixture, VM);
    fence(DESTINATION);
    assert_done(OF_VM_AT(COMMAND_COPY_DESTROYED, SOURCE));
}

static void revoke_node(unsigned node)
{
    struct command command = fixture_command(&fixture, COMMAND_NODE_REVOKED);

    command.node_revoked.node = fixture_node_name(node);
    assert_done(command);
}

/* --- where it may go --- */

TEST(the_destination_needs_space_for_disk_and_snapshots_which_is_taken_at_once)
{
    run_on(SOURCE);
    take_snapshot();
    assert_done(fixture_storage(&fixture, DESTINATION, "nas", 2 * FIXTURE_DISK_SIZE - 1));
    assert_verdict(fixture_migration(&fixture, VM, DESTINATION), "stale-version");
    assert_says(fixture.outcome.detail, "no space left");
    assert_done(fixture_storage(&fixture, DESTINATION, "nas", 2 * FIXTURE_DISK_SIZE));
    assert_done(fixture_migration(&fixture, VM, DESTINATION));
    fixture_restore(&fixture);
    assert_true(disks_on(SOURCE) == 2 && disks_on(DESTINATION) == 2);
    assert_int_equal(disk_order_of(&vm()->disk).snapshot_count, 1);
    assert_verdict_as(FIXTURE_ALICE, resizing(2 * FIXTURE_DISK_SIZE), "wrong-state");
}

TEST(it_stays_local_and_belongs_to_the_destination_from_the_decision_on)
{
    hand_over();
    assert_true(vm_disk_is_local(vm()));
    assert_disk_on(DESTINATION);
    resume();
    stop_cleanly();
    assert_done(OF_VM_AT(COMMAND_COPY_DESTROYED, SOURCE));
    assert_string_equal(start_on(SOURCE), "no-placement");
    assert_string_equal(start_on(DESTINATION), "none");
}

TEST(it_goes_to_no_node_that_has_yet_to_erase_what_it_has_of_it)
{
    hand_over();
    resume();
    assert_done(OF_VM_AT(COMMAND_COPY_DESTROYED, SOURCE));
    assert_verdict(fixture_migration(&fixture, VM, SOURCE), "no-placement");
    assert_says(fixture.outcome.detail, "still to erase an earlier copy of its disk");
    assert_done(OF_VM_AT(COMMAND_DISK_ERASED, SOURCE));
    assert_done(fixture_migration(&fixture, VM, SOURCE));
}

static void leftovers_fill(void)
{
    fixture_stop(&fixture);
    fixture_start_guests(&fixture, DISK_LEFTOVER_COUNT_MAX + 2);
    run_on(0);
    for (unsigned node = 1; node <= DISK_LEFTOVER_COUNT_MAX; node++) {
        copy_to(node);
        assert_done(OF_MIGRATION(COMMAND_MIGRATION_DONE));
        resume();
        assert_done(OF_VM_AT(COMMAND_COPY_DESTROYED, node - 1));
    }
    assert_pending("erase@0 erase@1 erase@2 erase@3");
}

TEST(a_vm_that_has_no_room_for_another_leftover_is_paused_instead_of_evacuated)
{
    struct vm unhealthy;
    const struct node *owner, *destination;

    leftovers_fill();
    owner = fixture_node(&fixture, DISK_LEFTOVER_COUNT_MAX);
    unhealthy = *vm();
    unhealthy.health.response = HEALTH_MIGRATE;
    assert_int_equal(response_of(fixture.registry, &unhealthy, owner, &destination),
                     RESPONSE_PAUSE);
    revoke_node(1);
    assert_int_equal(response_of(fixture.registry, &unhealthy, owner, &destination),
                     RESPONSE_MIGRATE);
}

TEST(leftovers_are_bounded_and_one_on_a_revoked_node_gives_way)
{
    leftovers_fill();
    assert_verdict(fixture_migration(&fixture, VM, DISK_LEFTOVER_COUNT_MAX + 1), "limit");
    revoke_node(1);
    assert_done(fixture_migration(&fixture, VM, DISK_LEFTOVER_COUNT_MAX + 1));
    assert_int_equal(disks_on(1), 0);
}

/* --- what is erased --- */

TEST(the_sources_files_are_erased_once_the_destination_runs_and_the_source_holds_no_copy)
{
    hand_over();
    fixture_grant(&fixture, VM);
    assert_verdict(OF_VM_AT(COMMAND_DISK_ERASED, SOURCE), "registration");
    assert_done(OF_VM(COMMAND_RESUMED));
    assert_pending("destroy@2");
    assert_done(OF_VM_AT(COMMAND_COPY_DESTROYED, SOURCE));
    assert_pending("erase@2");
    assert_verdict(OF_VM_AT(COMMAND_DISK_ERASED, DESTINATION), "wrong-state");
    assert_int_equal(disks_on(SOURCE), 1);
    assert_done(OF_VM_AT(COMMAND_DISK_ERASED, SOURCE));
    assert_pending("");
    assert_true(disks_on(SOURCE) == 0 && disks_on(DESTINATION) == 1);
}

TEST(they_stay_where_the_destination_is_lost_before_until_a_store_there_opens_the_disk)
{
    lose_destination();
    assert_pending("");
    fixture_register(&fixture, DESTINATION);
    assert_string_equal(start_on(DESTINATION), "none");
    assert_pending("launch@0");
    assert_done(opened(at(WRITTEN + 1)));
    assert_pending("grant@0 launch@0 erase@2");
}

TEST(a_write_that_the_destination_notes_shows_that_it_has_the_disk)
{
    hand_over();
    fixture_grant(&fixture, VM);
    assert_string_equal(note(at(WRITTEN + 1)), "none");
    fence(DESTINATION);
    assert_true(vm()->disk.spare == 0 && !vm()->disk.found.closed);
}

TEST(so_does_an_end_at_which_it_closes_the_disk)
{
    hand_over();
    fixture_grant(&fixture, VM);
    stop_cleanly();
    assert_true(vm()->disk.spare == 0 && !vm()->disk.found.closed);
}

TEST(the_destinations_files_are_erased_after_an_abort_once_nothing_can_go_back_to_them)
{
    run_on(SOURCE);
    copy_to(DESTINATION);
    assert_verdict(OF_VM_AT(COMMAND_DISK_ERASED, DESTINATION), "registration");
    assert_done(OF_MIGRATION(COMMAND_MIGRATION_ABORTED));
    assert_pending("grant@2");
    resume();
    assert_done(OF_VM_AT(COMMAND_COPY_DESTROYED, DESTINATION));
    assert_pending("erase@0");
    assert_disk_on(SOURCE);
}

TEST(a_bad_or_absent_node_erases_nothing)
{
    hand_over();
    resume();
    assert_done(OF_VM_AT(COMMAND_COPY_DESTROYED, SOURCE));
    assert_done(OF_NODE(COMMAND_NODE_QUARANTINED, SOURCE));
    assert_pending("");
    fixture_register(&fixture, SOURCE);
    fixture_expire(&fixture, SOURCE);
    assert_verdict(OF_VM_AT(COMMAND_DISK_ERASED, SOURCE), "registration");
}

TEST(a_delete_erases_leftovers_too_and_the_tombstone_waits_for_all)
{
    lose_destination();
    fixture_register(&fixture, DESTINATION);
    assert_done(OF_VM(COMMAND_VM_DELETED));
    fixture_restore(&fixture);
    assert_pending("erase@0 erase@2");
    assert_done(OF_VM_AT(COMMAND_DISK_ERASED, DESTINATION));
    assert_false(purge_forgets_it());
    assert_done(OF_VM_AT(COMMAND_DISK_ERASED, SOURCE));
    assert_true(purge_forgets_it());
}

TEST(below_level_7_a_leftover_outlives_the_record_of_its_node_and_holds_no_tombstone_then)
{
    hand_over();
    resume();
    assert_done(OF_VM_AT(COMMAND_COPY_DESTROYED, SOURCE));
    fixture_expire(&fixture, SOURCE);
    fixture.registry->level = LEVEL_DISK_RESCUE - 1;
    fixture.manifest.nodes &= ~(1U << SOURCE);
    for (unsigned i = 0; i < 2; i++) {
        fixture.manifest.version++;
        fixture_apply_manifest(&fixture);
    }
    assert_null(registry_node(fixture.registry, vm()->disk.leftovers[0].node));
    fixture_raise_level(fixture.registry);
    fixture_restore(&fixture);
    fixture_delete(&fixture, VM);
    assert_done(OF_VM_AT(COMMAND_DISK_ERASED, DESTINATION));
    assert_true(purge_forgets_it());
}

/* --- going back --- */

TEST(a_revert_moves_the_disk_back_and_keeps_the_other_until_the_vm_runs)
{
    hand_over();
    assert_done(gone());
    assert_pending("revert@2");
    assert_done(OF_VM(COMMAND_OWNERSHIP_REVERTED));
    assert_disk_on(SOURCE);
    assert_int_equal(vm()->disk.spare, fixture_node(&fixture, DESTINATION)->id);
    resume();
    assert_done(OF_VM_AT(COMMAND_COPY_DESTROYED, DESTINATION));
    assert_pending("erase@0");
}

TEST(only_an_owner_goes_back_to_the_sources_files_and_the_others_stay_until_those_are_opened)
{
    lose_destination();
    assert_says(waits_for(false), "goes back to the copy that was left behind");
    assert_string_equal(start_on(SOURCE), "no-placement");
    assert_verdict_as(FIXTURE_OPERATOR, acceptance(vm()->disk.found), "not-authorized");
    assert_verdict_as(FIXTURE_ALICE, acceptance(vm()->disk.found), "none");
    assert_state("stopped");
    assert_disk_on(SOURCE);
    assert_false(vm()->disk.found.closed);
    fixture_restore(&fixture);
    fixture_register(&fixture, DESTINATION);
    assert_verdict(OF_VM_AT(COMMAND_VM_READOPTED, DESTINATION), "wrong-state");
    assert_done(OF_VM_AT(COMMAND_COPY_DESTROYED, DESTINATION));
    assert_pending("");
    assert_string_equal(start_on(SOURCE), "none");
    assert_done(opened(at(WRITTEN)));
    assert_pending("grant@2 launch@2 erase@0");
}

TEST(a_start_that_fails_offers_the_spare_in_place_of_whatever_it_found)
{
    lose_destination();
    fixture_register(&fixture, DESTINATION);
    assert_string_equal(start_on(DESTINATION), "none");
    assert_done(refused(closed_at(3)));
    assert_verdict_as(FIXTURE_ALICE, acceptance(closed_at(3)), "wrong-state");
    assert_verdict_as(FIXTURE_ALICE, acceptance(closed_at(WRITTEN)), "none");
    assert_disk_on(SOURCE);
}

TEST(the_spare_is_still_offered_after_a_restore_and_its_folder_is_tidied_when_it_is_taken)
{
    run_on(SOURCE);
    take_snapshot();
    copy_to(DESTINATION);
    assert_done(OF_MIGRATION(COMMAND_MIGRATION_DONE));
    fence(DESTINATION);
    assert_done(ABOUT(SNAPSHOT_RESTORED, "a"));
    assert_verdict_as(FIXTURE_ALICE, acceptance(vm()->disk.found), "none");
    assert_int_equal(disk_order_of(&vm()->disk).restore, FIXTURE_NUMBER_FLOOR + 1);
    assert_pending("tidy@2");
}

TEST(nothing_goes_back_to_a_revoked_node)
{
    lose_destination();
    revoke_node(SOURCE);
    assert_verdict_as(FIXTURE_ALICE, acceptance(vm()->disk.found), "node-revoked");
    assert_says(waits_for(false), "it waits for its disk");
}

TEST(no_snapshot_is_asked_for_while_the_disk_may_still_become_another_nodes)
{
    run_on(SOURCE);
    copy_to(DESTINATION);
    assert_done(OF_MIGRATION(COMMAND_MIGRATION_ABORTED));
    assert_verdict(ABOUT(SNAPSHOT_REQUESTED, "a"), "wrong-state");
    assert_done(gone());
    assert_done(OF_VM(COMMAND_OWNERSHIP_REVERTED));
    assert_verdict(ABOUT(SNAPSHOT_REQUESTED, "a"), "wrong-state");
    resume();
    assert_done(ABOUT(SNAPSHOT_REQUESTED, "a"));
}

/* --- after a recovery --- */

TEST(a_recovery_forgets_every_leftover_and_the_disk_is_where_the_vm_is_found)
{
    struct sighting sighting = {.is_exact = true, .grant_generation = 9};

    hand_over();
    resume();
    assert_done(fixture_recovery(&fixture));
    fixture_register(&fixture, SOURCE);
    assert_true(vm()->disk.leftover_count == 0 && disks_on(SOURCE) == 0);
    sighting.node = fixture_node(&fixture, SOURCE)->id;
    assert_non_null(recovery_choose(vm(), &sighting, 1));
    assert_done(located(SOURCE));
    assert_disk_on(SOURCE);
    assert_true(disks_on(SOURCE) == 1 && disks_on(DESTINATION) == 0);
    assert_pending("readopt@2");
}

TEST(a_recovery_withdraws_the_offer_of_a_spare)
{
    lose_destination();
    assert_done(fixture_recovery(&fixture));
    assert_false(vm()->disk.found.closed);
}

/* --- records --- */

/* Of a VM that migrates. */
static void contradict(struct vm *record, unsigned way)
{
    struct disk *disk = &record->disk;

    disk->leftovers[1] = disk->leftovers[0];
    switch (way) {
    case 0:
        disk->leftover_count = 0;
        break;
    case 1:
        disk->leftover_count = 2;
        break;
    case 2:
        disk->leftovers[disk->leftover_count++].node = disk->node;
        break;
    case 3:
        disk->leftovers[disk->leftover_count++].node = 99;
        break;
    case 4:
        disk->leftovers[0].size = 0;
        break;
    case 5:
        disk->spare = disk->leftovers[0].node;
        break;
    default:
        disk->node = 0;
        strcpy(disk->storage, "nas");
        break;
    }
}

TEST(a_record_whose_leftovers_contradict_it_is_malformed)
{
    run_on(SOURCE);
    copy_to(DESTINATION);
    assert_malformed(contradict, 7);
}
