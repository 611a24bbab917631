/* Once strict mode has begun it stays, and only keys that were made since then count as strict. */
#include "tests/unit/tcd/core/second_disk_steps.h"

TESTS_HAVE(.before_each = start, .after_each = stop);

enum statement { NO_STATEMENT, STRICT, LAPSE };

/* Tries the next manifest. One of a later epoch is a rotation. */
static const char *apply(uint64_t epoch, enum statement statement, bool catches_up)
{
    struct command command = fixture_command(&fixture, COMMAND_MANIFEST_APPLIED);
    OWN(bytes) struct bytes manifest = {0}, endorsement = {0}, strict = {0};

    fixture.manifest.version++;
    fixture.manifest.epoch = epoch;
    manifest = fixture_manifest_document(&fixture.manifest);
    if (epoch > registry_perimeter(fixture.registry)->epoch) {
        endorsement = fixture_endorsement_document(epoch, TICKET_EXPIRED_S, (unsigned)epoch);
        command.manifest_applied.former_seeds = view_string("seeds");
    }
    if (statement != NO_STATEMENT) {
        strict = fixture_strict_document(epoch, statement == LAPSE);
    }
    command.manifest_applied.manifest = bytes_view(&manifest);
    command.manifest_applied.endorsement = bytes_view(&endorsement);
    command.manifest_applied.strict = bytes_view(&strict);
    command.manifest_applied.catches_up = catches_up;
    return fixture_try(&fixture, command);
}

static void run_strict_vm(void)
{
    struct command launch = fixture_lasting_launch(&fixture, OTHER_VM, SHARING);

    launch.launch_authorized.is_strict = true;
    assert_done(launch);
    fixture_bring_up(&fixture, OTHER_VM);
}

static bool is_strict(unsigned of_vm)
{
    return vm_keys_are_strict(fixture_vm(&fixture, of_vm));
}

TEST(neither_a_manifest_nor_a_rotation_ends_strict_mode)
{
    assert_string_equal(apply(1, NO_STATEMENT, false), "none");
    assert_false(registry_is_strict(fixture.registry));
    fixture_make_strict(&fixture);
    fixture_restore(&fixture);
    assert_string_equal(apply(1, NO_STATEMENT, false), "not-strict");
    assert_string_equal(apply(2, NO_STATEMENT, false), "not-strict");
    assert_string_equal(apply(1, STRICT, false), "none");
    /* A restored backup gets the latest manifest from the member's bundle, without a statement. */
    assert_string_equal(apply(1, NO_STATEMENT, true), "none");
    assert_string_equal(apply(1, NO_STATEMENT, false), "not-strict");
}

TEST(a_lapse_lasts_until_a_rotation)
{
    fixture_make_strict(&fixture);
    assert_string_equal(apply(1, LAPSE, false), "none");
    fixture_restore(&fixture);
    assert_true(registry_is_strict(fixture.registry));
    assert_string_equal(apply(1, STRICT, false), "not-strict");
    assert_string_equal(apply(1, NO_STATEMENT, false), "not-strict");
    assert_string_equal(apply(1, LAPSE, false), "none");
    assert_string_equal(apply(2, STRICT, false), "none");
}

TEST(an_older_data_disk_keeps_a_vm_from_being_strict_while_it_is_attached)
{
    run_with_data_on(SHARING);
    detach_data();
    fixture_make_strict(&fixture);
    run_strict_vm();
    assert_done(of_disk_on(COMMAND_DISK_ADDED, OTHER_VM, LOGS));
    fixture_restore(&fixture);
    assert_false(is_strict(VM));
    assert_true(is_strict(OTHER_VM));
    assert_done(of_disk_on(COMMAND_DISK_ATTACHED, OTHER_VM, DATA));
    assert_false(is_strict(OTHER_VM));
    assert_done(of_disk_on(COMMAND_DISK_DETACHED, OTHER_VM, DATA));
    assert_true(is_strict(OTHER_VM));
}

TEST(a_data_disk_that_an_older_vm_has_had_is_never_strict_again)
{
    run_on(SHARING);
    stop_cleanly();
    fixture_make_strict(&fixture);
    run_strict_vm();
    assert_done(of_disk_on(COMMAND_DISK_ADDED, OTHER_VM, DATA));
    assert_done(of_disk_on(COMMAND_DISK_DETACHED, OTHER_VM, DATA));
    assert_true(data()->is_strict);
    assert_done(OF_DISK(COMMAND_DISK_ATTACHED, DATA));
    assert_done(OF_DISK(COMMAND_DISK_DETACHED, DATA));
    assert_done(of_disk_on(COMMAND_DISK_ATTACHED, OTHER_VM, DATA));
    assert_false(is_strict(OTHER_VM));
}

TEST(no_key_stays_strict_through_a_rotation)
{
    fixture_make_strict(&fixture);
    run_strict_vm();
    assert_done(of_disk_on(COMMAND_DISK_ADDED, OTHER_VM, DATA));
    assert_done(of_disk_on(COMMAND_DISK_DETACHED, OTHER_VM, DATA));
    assert_string_equal(apply(2, STRICT, false), "none");
    assert_false(is_strict(OTHER_VM));
    assert_false(data()->is_strict);
}
