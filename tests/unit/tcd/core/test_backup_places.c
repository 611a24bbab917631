/* The places of a VM's backups, through changes of the destination, the owners and the key. */
#include "tcd/core/disk/backup_places.h"
#include "tcd/core/disk/vm_backups.h"
#include "tests/unit/tcd/core/second_disk_steps.h"

TESTS_HAVE(.before_each = start, .after_each = stop);

#define BACKUP(kind) fixture_backup_command(&fixture, COMMAND_VM_BACKUP_##kind, VM)

enum { MANY = 100 };

static const struct vm_backups *backups(void)
{
    return &vm()->backups;
}

static struct command schedule_of(const char *bucket, uint32_t keep)
{
    struct command command = BACKUP(SCHEDULED);

    command.backup.plan.keep = keep;
    if (bucket) {
        command.backup.plan.place = fixture_digest(bucket, 0);
        command.backup.destination = view_string(bucket);
    }
    return command;
}

static void run_scheduled(const char *bucket, uint32_t keep)
{
    fixture_upgrade(&fixture, SHARING);
    run_on(SHARING);
    assert_done(schedule_of(bucket, keep));
}

static void attempt_cut(void)
{
    struct command command;

    assert_done(BACKUP(BEGUN));
    command = fixture_snapshot_command(&fixture, COMMAND_SNAPSHOT_TAKEN, VM, SHARING, "");
    command.vm.disk = closed_at(vm()->disk.state.sequence);
    assert_done(command);
}

/* It requests one only if none is due. */
static void back_up(void)
{
    if (backups()->requested == backups()->answered && backups()->kept_count > 0) {
        struct command request = BACKUP(REQUESTED);

        request.actor = backups()->chosen_by;
        assert_done(request);
    }
    attempt_cut();
    assert_done(BACKUP(MADE));
    fixture_restore(&fixture);
}

static struct backup_place place_of_last(void)
{
    return backup_place_get(vm(), backups()->kept[backups()->kept_count - 1].place);
}

static void owners_set(uint64_t actor, enum owner_role alice, enum owner_role bob,
                       enum owner_role carol)
{
    assert_verdict_as(
        actor, fixture_owners_change(&vm()->disk, (const enum owner_role[]){alice, bob, carol}),
        "none");
}

static void removal_end(const char *detail)
{
    struct command command = BACKUP(REMOVED);

    command.backup.time_s = backup_places_next_removal(vm())->time_s;
    (void)snprintf(command.backup.detail, sizeof command.backup.detail, "%s", detail);
    assert_done(command);
}

static bool is_in_directory_of(uint64_t key)
{
    const struct digest key_id = fixture_key_id(key);
    const struct backup_place place = place_of_last();

    return digest_equal(&place.id, &key_id);
}

TEST(no_backup_goes_to_a_directory_that_a_former_administrator_knows)
{
    struct command unsalted;

    run_scheduled(NULL, MANY);
    back_up();
    for (unsigned i = 0; i < 2; i++) {
        const struct digest known = backups()->salt;
        struct backup_place place;

        owners_set(FIXTURE_ALICE, OWNER_ADMIN, OWNER_ADMIN, OWNER_NONE);
        attempt_cut();
        owners_set(FIXTURE_ALICE, OWNER_ADMIN, OWNER_VIEWER, OWNER_NONE);
        assert_verdict(BACKUP(MADE), "wrong-state");
        assert_done(BACKUP(FAILED));
        unsalted = BACKUP(BEGUN);
        unsalted.backup.salt = (struct digest){{0}};
        assert_verdict(unsalted, "wrong-state");
        back_up();
        place = place_of_last();
        assert_false(digest_equal(&place.salt, &known));
        assert_true(backups()->kept[i + 1].is_full);
        assert_int_equal(backups()->expired[i].place, backups()->kept[i].place);
    }
}

TEST(a_first_schedule_after_a_removal_gets_a_secret_directory)
{
    run_on(SHARING);
    owners_set(FIXTURE_ALICE, OWNER_ADMIN, OWNER_ADMIN, OWNER_NONE);
    owners_set(FIXTURE_ALICE, OWNER_ADMIN, OWNER_NONE, OWNER_NONE);
    assert_done(BACKUP(SCHEDULED));
    assert_false(digest_is_zero(&backups()->salt));
}

TEST(a_recovery_does_not_return_to_a_directory_that_may_be_known)
{
    run_scheduled(NULL, MANY);
    back_up();
    assert_done(end_of(STOP_ENDED, closed_at(UINT64_C(2) * WRITTEN)));
    assert_done(fixture_recovery(&fixture));
    fixture_register(&fixture, SHARING);
    assert_done(OF_VM(COMMAND_VM_LOCATED));
    /* This list follows lost ones, which may have had another administrator. */
    owners_set(FIXTURE_ALICE, OWNER_ADMIN, OWNER_NONE, OWNER_VIEWER);
    assert_done(BACKUP(REQUESTED));
    assert_done(BACKUP(BEGUN));
    assert_false(digest_is_zero(&backups()->salt));
}

TEST(backups_move_to_the_directory_of_whoever_removes_their_owner)
{
    run_scheduled(NULL, MANY);
    back_up();
    owners_set(FIXTURE_ALICE, OWNER_ADMIN, OWNER_ADMIN, OWNER_NONE);
    owners_set(FIXTURE_BOB, OWNER_NONE, OWNER_ADMIN, OWNER_NONE);
    back_up();
    assert_true(is_in_directory_of(FIXTURE_BOB));
    assert_int_equal(backups()->kept_count, 2);
}

TEST(backups_move_to_another_keys_directory_only_with_its_consent)
{
    struct command replacement = fixture_command(&fixture, COMMAND_KEY_REPLACED);

    run_scheduled(NULL, MANY);
    back_up();
    owners_set(FIXTURE_ALICE, OWNER_NONE, OWNER_ADMIN, OWNER_NONE);
    assert_non_null(backup_places_obstacle(vm()));
    assert_verdict(BACKUP(BEGUN), "wrong-state");
    replacement.key_replaced.new_key = fixture_key_id(FIXTURE_BOB);
    assert_verdict_as(FIXTURE_ALICE, replacement, "none");
    back_up();
    assert_true(is_in_directory_of(FIXTURE_BOB));
}

TEST(a_new_administrator_makes_a_backup_due_but_a_viewer_does_not)
{
    run_scheduled(NULL, MANY);
    back_up();
    owners_set(FIXTURE_ALICE, OWNER_ADMIN, OWNER_VIEWER, OWNER_NONE);
    assert_verdict(BACKUP(BEGUN), "wrong-state");
    owners_set(FIXTURE_ALICE, OWNER_ADMIN, OWNER_ADMIN, OWNER_NONE);
    assert_done(BACKUP(BEGUN));
    assert_int_equal(backups()->earlier_count, 0);
}

TEST(turning_off_a_blocked_schedule_ends_its_problem)
{
    struct command off;

    run_scheduled("bucket", MANY);
    owners_set(FIXTURE_ALICE, OWNER_ADMIN, OWNER_ADMIN, OWNER_NONE);
    back_up();
    owners_set(FIXTURE_ALICE, OWNER_ADMIN, OWNER_NONE, OWNER_NONE);
    assert_int_equal(
        vm_backups_trouble(fixture.registry, vm(), registry_now(fixture.registry)).problem,
        BACKUP_NEEDS_DESTINATION);
    off = schedule_of(NULL, MANY);
    off.backup.keeps_destination = true;
    off.backup.plan.interval_s = 0;
    assert_done(off);
    assert_int_equal(
        vm_backups_trouble(fixture.registry, vm(), registry_now(fixture.registry)).problem,
        BACKUP_CURRENT);
}

TEST(a_new_login_also_serves_the_earlier_directory_in_its_bucket)
{
    struct command renewal;

    run_scheduled("bucket", MANY);
    back_up();
    owners_set(FIXTURE_ALICE, OWNER_ADMIN, OWNER_ADMIN, OWNER_NONE);
    owners_set(FIXTURE_ALICE, OWNER_ADMIN, OWNER_NONE, OWNER_NONE);
    renewal = schedule_of("bucket", MANY);
    renewal.backup.destination = view_string("new login");
    assert_done(renewal);
    assert_false(digest_is_zero(&backups()->salt));
    assert_true(
        view_equal(bytes_view(&backups()->earlier[0].destination), view_string("new login")));
    assert_false(place_of_last().is_login_exposed);
}

TEST(backups_at_earlier_destinations_expire_and_one_that_refuses_holds_up_no_other)
{
    run_scheduled("first", 2);
    back_up();
    assert_done(schedule_of("second", 2));
    back_up();
    assert_done(schedule_of("third", 2));
    assert_int_equal(backups()->kept_count, 2);
    back_up();
    back_up();
    assert_int_equal(backups()->kept_count, 2);
    assert_int_equal(backups()->expired_count, 2);
    removal_end("forbidden");
    removal_end("");
    assert_null(backup_places_next_removal(vm()));
    assert_int_equal(backups()->earlier_count, 1);
    back_up();
    removal_end("");
    assert_int_equal(backups()->earlier_count, 0);
}

TEST(a_full_list_of_places_forgets_the_oldest)
{
    run_scheduled("first", MANY);
    for (unsigned i = 0; i <= BACKUP_EARLIER_PLACE_COUNT_MAX; i++) {
        back_up();
        assert_done(schedule_of((char[]){(char)('a' + i), '\0'}, MANY));
    }
    fixture_restore(&fixture);
    assert_int_equal(backups()->kept_count, BACKUP_EARLIER_PLACE_COUNT_MAX);
    assert_int_equal(backups()->expired_count, 0);
    assert_true(view_equal(bytes_view(&backups()->earlier[0].destination), view_string("a")));
}

TEST(forgetting_the_present_destination_keeps_the_others_and_ends_the_attempt)
{
    struct command forget;

    run_scheduled("first", MANY);
    back_up();
    assert_done(schedule_of("second", MANY));
    back_up();
    assert_done(BACKUP(REQUESTED));
    attempt_cut();
    forget = BACKUP(SCHEDULED);
    forget.backup.plan = (struct backup_plan){0};
    forget.backup.forgotten_place = fixture_digest("second", 0);
    assert_done(forget);
    fixture_restore(&fixture);
    assert_int_equal(backups()->kept_count, 1);
    assert_int_equal(backups()->plan.interval_s, 0);
    assert_int_equal(backups()->requested, backups()->answered);
    assert_true(backups()->attempt.is_interrupted);

    forget.backup.forgotten_place = fixture_digest("first", 0);
    assert_done(forget);
    forget.backup.forgotten_place = fixture_digest("second", 0);
    assert_done(forget);
    assert_false(vm_backups_are_planned(vm()));
}
