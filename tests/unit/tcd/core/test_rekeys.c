/* The steps by which a copy with new keys replaces a VM. Every test ends by restoring a snapshot.
 */
#include "tcd/core/codec/digest.h"
#include "tcd/core/disk/backup_places.h"
#include "tcd/core/tenant/owner_lists.h"
#include "tests/unit/tcd/core/second_disk_steps.h"

enum { SUCCESSOR = 7, COPY = 11 };
enum { ALICE = FIXTURE_ALICE, BOB = FIXTURE_BOB };

static int set_up(void **state)
{
    (void)start(state);
    run_with_data_on(SHARING);
    return 0;
}

TESTS_HAVE(.before_each = set_up, .after_each = stop);

static const struct vm *successor(void)
{
    return fixture_vm(&fixture, SUCCESSOR);
}

static struct command step(enum rekey_step number)
{
    struct command command = OF_VM(COMMAND_VM_REKEYED);

    command.actor = fixture_key_id(ALICE);
    command.vm.rekey_step = number;
    command.vm.successor = vm()->rekey.peer;
    return command;
}

static struct command launch_by(uint64_t customer)
{
    struct command launch = fixture_lasting_launch(&fixture, SUCCESSOR, SHARING);

    (void)fixture_add_to_launch(&launch, COPY);
    launch.actor = launch.launch_authorized.customer = fixture_key_id(customer);
    launch.launch_authorized.name = vm()->name;
    launch.launch_authorized.stays_stopped = true;
    launch.launch_authorized.predecessor = vm()->id;
    launch.launch_authorized.exported_generation = vm()->generation;
    return launch;
}

static const char *start_successor(void)
{
    return fixture_try_as(
        &fixture, ALICE,
        fixture_vm_command_at(&fixture, COMMAND_RESTART_AUTHORIZED, SUCCESSOR, SHARING));
}

static void owners_set(const struct vm *of, enum owner_role alice, enum owner_role bob)
{
    const uint64_t actor =
        vm_is_owned_by(of, (struct digest[]){fixture_key_id(ALICE)}) ? ALICE : BOB;

    for (unsigned i = of->disk_count; i-- > 0;) {
        assert_verdict_as(
            actor,
            fixture_owners_change(of->disks[i], (const enum owner_role[]){alice, bob, OWNER_NONE}),
            "none");
    }
}

static void begin(void)
{
    assert_done(step(REKEY_BEGIN));
    stop_with_all_disks();
}

static void hand_over(void)
{
    begin();
    assert_done(launch_by(ALICE));
    assert_done(step(REKEY_HAND_OVER));
}

static void run_successor(void)
{
    assert_string_equal(start_successor(), "none");
    fixture_bring_up(&fixture, SUCCESSOR);
}

TEST(only_an_administrator_rekeys_a_vm_or_launches_its_successor)
{
    owners_set(vm(), OWNER_ADMIN, OWNER_POWER);
    assert_verdict_as(BOB, step(REKEY_BEGIN), "not-authorized");
    assert_verdict_as(FIXTURE_OPERATOR, step(REKEY_BEGIN), "not-authorized");
    begin();
    assert_verdict(launch_by(BOB), "not-authorized");
}

TEST(below_level_9_there_is_no_rekey)
{
    fixture.registry->level = LEVEL_REKEYS - 1;
    assert_verdict(step(REKEY_BEGIN), "level");
    assert_verdict(launch_by(ALICE), "level");
    fixture.registry->level = LEVEL_LATEST;
}

TEST(the_steps_come_only_in_their_order)
{
    assert_verdict(step(REKEY_CANCEL), "wrong-state");
    assert_verdict(launch_by(ALICE), "wrong-state");
    assert_done(step(REKEY_BEGIN));
    assert_true(vm()->stop_requested && vm()->rekey.was_running);
    assert_true(vm()->guest.waits_for_disk);
    assert_verdict(launch_by(ALICE), "wrong-state");
    stop_with_all_disks();
    assert_verdict(step(REKEY_HAND_OVER), "wrong-state");
    assert_done(launch_by(ALICE));
    assert_verdict(step(REKEY_FINISH), "wrong-state");
    assert_string_equal(start_successor(), "wrong-state");
    assert_done(step(REKEY_HAND_OVER));
    assert_verdict(step(REKEY_BEGIN), "wrong-state");
    assert_refusal(step(REKEY_FINISH), "wrong-state", "has not run");
    assert_string_equal(start_successor(), "none");
    assert_refusal(step(REKEY_FINISH), "wrong-state", "has not run");
}

TEST(the_old_vm_neither_starts_nor_changes_nor_goes_away)
{
    begin();
    assert_string_equal(start_on(SHARING), "wrong-state");
    assert_refusal(OF_DISK(COMMAND_DISK_DETACHED, DATA), "wrong-state", "rekey");
    assert_refusal(OF_DISK(COMMAND_DISK_ADDED, LOGS), "wrong-state", "rekey");
    assert_refusal(resizing(2 * FIXTURE_DISK_SIZE), "wrong-state", "rekey");
    assert_refusal(fixture_policy_change(vm()), "wrong-state", "rekey");
    assert_done(launch_by(ALICE));
    assert_done(step(REKEY_HAND_OVER));
    assert_string_equal(start_on(SHARING), "wrong-state");
    assert_verdict_as(ALICE, OF_VM(COMMAND_VM_DELETED), "wrong-state");
}

TEST(an_export_from_before_another_beginning_is_refused)
{
    struct command outdated;

    begin();
    outdated = launch_by(ALICE);
    assert_done(step(REKEY_CANCEL));
    assert_verdict(outdated, "wrong-state");
    assert_done(step(REKEY_BEGIN));
    assert_false(vm()->rekey.was_running);
    assert_verdict(outdated, "wrong-state");
    assert_done(launch_by(ALICE));
}

TEST(a_new_beginning_deletes_a_successor_that_has_not_taken_over)
{
    struct command overtaken;

    begin();
    assert_done(launch_by(ALICE));
    overtaken = step(REKEY_HAND_OVER);
    assert_done(step(REKEY_BEGIN));
    assert_int_equal(successor()->state, VM_DELETED);
    assert_true(disk_is_deleted(fixture_second_disk(&fixture, COPY)));
    assert_true(successor()->disk.keeps_files);
    assert_true(vm()->rekey.was_running);
    overtaken.rests.generation = vm()->generation;
    assert_refusal(overtaken, "wrong-state", "overtaken");
}

TEST(a_successor_has_all_disks_and_networks_and_no_weaker_protection)
{
    struct vm *old = table_find(&fixture.registry->vms, &vm()->id);
    struct command launch;

    begin();
    launch = launch_by(ALICE);
    launch.launch_authorized.disk_count = 0;
    assert_verdict(launch, "malformed");
    launch = launch_by(ALICE);
    launch.launch_authorized.guest.network_count = 0;
    assert_verdict(launch, "malformed");
    launch = launch_by(ALICE);
    launch.launch_authorized.stays_stopped = false;
    assert_verdict(launch, "malformed");
    old->disk.is_strict = true;
    assert_refusal(launch_by(ALICE), refusal_name(REFUSAL_NOT_CLOSED), "less protected");
    old->disk.is_strict = false;
    old->policy.health.host_traits = 1U << TRAIT_HOST_PROFILE;
    assert_refusal(launch_by(ALICE), refusal_name(REFUSAL_NOT_CLOSED), "less protected");
    old->policy.health.host_traits = 0;
}

TEST(an_owner_who_is_removed_before_the_handover_does_not_get_the_successor)
{
    owners_set(vm(), OWNER_ADMIN, OWNER_ADMIN);
    begin();
    assert_done(launch_by(ALICE));
    assert_refusal(step(REKEY_HAND_OVER), "wrong-state", "owners");
    owners_set(successor(), OWNER_ADMIN, OWNER_ADMIN);
    owners_set(vm(), OWNER_ADMIN, OWNER_NONE);
    assert_refusal(step(REKEY_HAND_OVER), "wrong-state", "owners");
}

TEST(an_owner_who_is_removed_after_the_handover_cannot_go_back)
{
    owners_set(vm(), OWNER_ADMIN, OWNER_ADMIN);
    begin();
    assert_done(launch_by(ALICE));
    owners_set(successor(), OWNER_ADMIN, OWNER_ADMIN);
    assert_done(step(REKEY_HAND_OVER));
    owners_set(successor(), OWNER_ADMIN, OWNER_NONE);
    assert_verdict_as(BOB, step(REKEY_CANCEL), "not-authorized");
    assert_verdict_as(
        BOB,
        fixture_owners_change(&vm()->disk,
                              (const enum owner_role[]){OWNER_NONE, OWNER_ADMIN, OWNER_NONE}),
        "not-authorized");
}

TEST(a_removal_after_the_handover_stops_the_backups_to_a_bucket)
{
    const struct view bucket = view_string("bucket");
    const struct digest sealed = sha256(bucket);
    struct command command = fixture_backup_command(&fixture, COMMAND_VM_BACKUP_SCHEDULED, VM);
    OWN(writer) struct writer heritage = writer_new(SIZE_MAX);

    owners_set(vm(), OWNER_ADMIN, OWNER_ADMIN);
    command.backup.plan.place = sealed;
    command.backup.destination = bucket;
    assert_done(command);
    begin();
    assert_done(launch_by(ALICE));
    owners_set(successor(), OWNER_ADMIN, OWNER_ADMIN);
    assert_done(step(REKEY_HAND_OVER));
    owners_set(successor(), OWNER_ADMIN, OWNER_NONE);
    run_successor();

    writer_view(&heritage, digest_view(&sealed));
    writer_sized16(&heritage, view_string("predecessors"));
    writer_sized16(&heritage, bucket);
    command = step(REKEY_FINISH);
    command.vm.heritage = (struct view){heritage.data, heritage.size};
    assert_done(command);
    assert_non_null(backup_places_obstacle(successor()));
}

TEST(a_new_beginning_hands_over_to_a_successor_that_has_run)
{
    struct vm *record;

    begin();
    assert_done(launch_by(ALICE));
    record = table_find(&fixture.registry->vms, &successor()->id);
    record->disk.state.sequence = WRITTEN;
    assert_done(step(REKEY_BEGIN));
    assert_int_equal(successor()->rekey.phase, REKEY_NEW_ACTIVE);
    record->disk.state.sequence = 0;
    digest_touch_vm(fixture.registry, record);
}

TEST(a_wrong_date_does_not_free_the_addresses_of_a_copy_that_may_still_run)
{
    struct vm *old = table_find(&fixture.registry->vms, &vm()->id);
    const uint64_t time_s = fixture.registry->time_s;

    begin();
    assert_done(launch_by(ALICE));
    old->guest.cards_held_until_s = registry_now(fixture.registry).steady_s + 3600;
    fixture.registry->time_s += 86400;
    assert_refusal(step(REKEY_HAND_OVER), "wrong-state", "may still run");
    fixture.registry->time_s = time_s;
    old->guest.cards_held_until_s = 0;
}

TEST(the_successor_gets_the_addresses_within_a_full_quota_and_the_old_disks_go_last)
{
    const struct vm_card card = vm()->guest.cards[0];

    assert_done(fixture_quota(&fixture, ALICE, BOUND_VMS, 1));
    assert_done(fixture_quota(&fixture, ALICE, BOUND_ADDRESSES, 1));
    assert_done(fixture_quota(&fixture, ALICE, BOUND_DISK, disk_used()));
    hand_over();
    fixture_restore(&fixture);
    assert_int_equal(vm()->guest.card_count, 0);
    assert_memory_equal(successor()->guest.cards[0].mac, card.mac, MAC_SIZE);
    assert_memory_equal(successor()->guest.cards[0].addresses, card.addresses,
                        sizeof card.addresses);
    run_successor();
    assert_false(disk_is_deleted(data()));
    assert_done(step(REKEY_FINISH));
    assert_state("deleted");
    assert_true(disk_is_deleted(data()));
    assert_int_equal(successor()->rekey.phase, REKEY_NONE);
    assert_int_equal(disk_used(), 2 * FIXTURE_DISK_SIZE);
}

TEST(a_successor_that_is_larger_or_another_customers_needs_quota)
{
    struct command launch;

    owners_set(vm(), OWNER_ADMIN, OWNER_ADMIN);
    assert_done(fixture_quota(&fixture, 0, BOUND_DISK, disk_used()));
    assert_done(fixture_quota(&fixture, BOB, BOUND_VMS, 0));
    begin();
    launch = launch_by(ALICE);
    launch.launch_authorized.disks[0].size *= 2;
    assert_verdict(launch, "quota");
    assert_verdict(launch_by(BOB), "quota");
}

TEST(the_way_back_returns_the_addresses_once_the_successor_has_ended)
{
    hand_over();
    run_successor();
    assert_verdict(step(REKEY_CANCEL), "wrong-state");
    assert_done(fixture_vm_command(&fixture, COMMAND_VM_STOPPED, SUCCESSOR));
    assert_done(step(REKEY_CANCEL));
    assert_int_equal(successor()->state, VM_DELETED);
    assert_int_equal(vm()->guest.card_count, 1);
    assert_int_equal(disk_used(), 2 * FIXTURE_DISK_SIZE);
    assert_string_equal(start_on(SHARING), "none");
}

TEST(an_ordinary_deletion_of_the_successor_leaves_the_old_vm_frozen_with_its_addresses)
{
    hand_over();
    assert_verdict_as(ALICE, fixture_vm_command(&fixture, COMMAND_VM_DELETED, SUCCESSOR), "none");
    assert_int_equal(vm()->rekey.phase, REKEY_OLD_FROZEN);
    assert_int_equal(vm()->guest.card_count, 1);
}

TEST(both_vms_may_have_their_disks_on_one_node_of_their_spread_group)
{
    struct command change, launch;

    launch = fixture_lasting_launch(&fixture, OTHER_VM, ALONE);
    strcpy(launch.launch_authorized.policy.spread, "db");
    launch.launch_authorized.stays_stopped = true;
    assert_done(launch);
    change = fixture_vm_command(&fixture, COMMAND_VM_REKEYED, OTHER_VM);
    change.vm.rekey_step = REKEY_BEGIN;
    assert_verdict_as(ALICE, change, "none");
    launch.launch_authorized.predecessor = launch.launch_authorized.vm;
    launch.launch_authorized.exported_generation = fixture_vm(&fixture, OTHER_VM)->generation;
    launch.launch_authorized.vm.bytes[0] ^= 1;
    assert_done(launch);
}

static void contradict(struct vm *record, unsigned way)
{
    if (way == 0) {
        record->rekey.phase = REKEY_NEW_ACTIVE;
    } else if (way == 1) {
        record->rekey.phase = REKEY_OLD_REPLACED;
    } else {
        record->rekey.peer = record->id;
    }
}

TEST(a_snapshot_with_half_a_rekey_is_refused)
{
    begin();
    assert_malformed(contradict, 3);
}
