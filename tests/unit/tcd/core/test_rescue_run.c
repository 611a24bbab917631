/* The state's rules for rescue boots. Every test ends by restoring the state from a snapshot. */
#include "tcd/core/health/health.h"
#include "tcd/core/vm/rescue_run.h"
#include "tcd/core/vm/suspension.h"
#include "tests/support/base/test.h"
#include "tests/support/vm/guest_fixture.h"

enum { NODE, OTHER_NODE, OLD_NODE };
enum { WEB = 1, EPHEMERAL }; /* WEB is stopped, has a shared disk, and bob is its second owner. */

static struct fixture fixture;

#define assert_verdict(command, name) assert_string_equal(fixture_try(&fixture, command), name)
#define assert_verdict_as(actor, command, name)                                                    \
    assert_string_equal(fixture_try_as(&fixture, actor, command), name)

static const struct vm *web(void)
{
    return fixture_vm(&fixture, WEB);
}

static struct command about_web(enum command_kind kind)
{
    return fixture_vm_command(&fixture, kind, WEB);
}

static void end_with(enum stop_cause cause)
{
    struct command command = about_web(COMMAND_VM_STOPPED);

    command.vm.cause = cause;
    fixture_must(&fixture, command);
}

static int set_up(UNUSED void **state)
{
    struct command launch;

    fixture_start_guests(&fixture, 3);
    for (unsigned node = NODE; node <= OLD_NODE; node++) {
        fixture_must(&fixture, fixture_storage(&fixture, node, "shared", 0));
    }
    fixture_upgrade(&fixture, NODE);
    fixture_upgrade(&fixture, OTHER_NODE);
    launch = fixture_lasting_launch(&fixture, WEB, NODE);
    launch.launch_authorized.guest.traits.second_key = fixture_key_id(FIXTURE_BOB);
    launch.launch_authorized.policy.may_restart = true;
    launch.launch_authorized.policy.on_quarantine = ON_QUARANTINE_MIGRATE;
    fixture_must(&fixture, launch);
    fixture_bring_up(&fixture, WEB);
    end_with(STOP_ENDED);
    return 0;
}

static int tear_down(UNUSED void **state)
{
    fixture_restore(&fixture);
    fixture_stop(&fixture);
    return 0;
}

TESTS_HAVE(.before_each = set_up, .after_each = tear_down);

static struct command start_of(unsigned vm, unsigned node)
{
    struct command command = fixture_vm_command_at(&fixture, COMMAND_RESTART_AUTHORIZED, vm, node);

    command.actor = fixture_key_id(FIXTURE_ALICE);
    return command;
}

static struct command rescue_of(unsigned vm, unsigned node)
{
    struct command command = start_of(vm, node);

    command.vm.rescue = view_string("an owner's request");
    command.vm.rescue_image = fixture_digest("rescue image", 1);
    command.vm.start_generation = fixture_vm(&fixture, vm)->generation + 1;
    return command;
}

static void rescue_bring_up(void)
{
    fixture_must(&fixture, rescue_of(WEB, NODE));
    fixture_bring_up(&fixture, WEB);
}

static bool is_pending(enum pending_kind kind)
{
    struct pending pending[PENDING_COUNT_MAX];
    const size_t count = pending_of_vm(fixture.registry, web(), pending);

    for (size_t i = 0; i < count; i++) {
        if (pending[i].kind == kind) {
            return true;
        }
    }
    return false;
}

static bool last_entry_names_image(void)
{
    return view_contains(fixture.outcome.leaves[fixture.outcome.leaf_count - 1], "rescue-image");
}

TEST(only_an_owner_boots_or_reboots_a_rescue_image)
{
    struct command command = rescue_of(WEB, NODE);

    assert_verdict_as(FIXTURE_OPERATOR, command, "not-authorized");
    assert_verdict_as(FIXTURE_CAROL, command, "not-authorized");
    command.actor = (struct digest){{0}};
    assert_verdict(command, "not-authorized");
    assert_verdict_as(FIXTURE_BOB, command, "none");
    fixture_bring_up(&fixture, WEB);
    assert_verdict_as(FIXTURE_OPERATOR, about_web(COMMAND_VM_REBOOT_REQUESTED), "not-authorized");
    assert_verdict_as(FIXTURE_ALICE, about_web(COMMAND_VM_REBOOT_REQUESTED), "none");
}

TEST(a_rescue_boot_is_for_one_start)
{
    const uint64_t used = web()->generation + 1;
    struct command again;

    rescue_bring_up();
    assert_int_equal(web()->start_generation, used);
    end_with(STOP_ENDED);
    assert_false(vm_runs_rescue(web()));
    again = rescue_of(WEB, NODE);
    again.vm.start_generation = used;
    assert_verdict(again, "wrong-state");
}

TEST(a_rescue_boot_needs_a_node_that_knows_them)
{
    assert_verdict(rescue_of(WEB, OLD_NODE), "no-placement");
    assert_verdict(start_of(WEB, OLD_NODE), "none");
}

TEST(a_rescue_boot_needs_a_persistent_disk_and_room_for_its_own)
{
    fixture_must(&fixture, fixture_guest_launch(&fixture, EPHEMERAL, NODE));
    fixture_must(&fixture, fixture_vm_command(&fixture, COMMAND_VM_STOPPED, EPHEMERAL));
    assert_verdict(rescue_of(EPHEMERAL, NODE), "wrong-state");
    for (unsigned disk = 1; disk <= SECOND_DISK_COUNT_MAX; disk++) {
        fixture_must(&fixture, fixture_disk_command(&fixture, COMMAND_DISK_ADDED, WEB, NODE, disk));
    }
    assert_verdict(rescue_of(WEB, NODE), "limit");
    fixture_must(&fixture, fixture_disk_command(&fixture, COMMAND_DISK_DETACHED, WEB, NODE, 1));
    assert_verdict(rescue_of(WEB, NODE), "none");
}

TEST(a_rescue_boot_is_neither_migrated_suspended_nor_checked)
{
    rescue_bring_up();
    fixture_restore(&fixture);
    assert_verdict(fixture_migration(&fixture, WEB, OTHER_NODE), "no-placement");
    assert_verdict_as(FIXTURE_ALICE, about_web(COMMAND_VM_SUSPEND_REQUESTED), "wrong-state");
    assert_false(health_is_measurable(web()));
    end_with(STOP_ENDED);
    fixture_must(&fixture, start_of(WEB, NODE));
    fixture_bring_up(&fixture, WEB);
    assert_true(health_is_measurable(web()));
    assert_verdict(fixture_migration(&fixture, WEB, OTHER_NODE), "none");
}

TEST(a_rescue_boot_on_a_quarantined_node_is_paused_instead_of_evacuated)
{
    rescue_bring_up();
    fixture_must(&fixture, fixture_node_command(&fixture, COMMAND_NODE_QUARANTINED, NODE));
    assert_true(is_pending(PENDING_WITHDRAW));
    assert_false(is_pending(PENDING_EVACUATE));
}

TEST(a_lost_rescue_boot_is_not_restarted_and_the_next_start_is_an_ordinary_one)
{
    rescue_bring_up();
    end_with(STOP_FAILED);
    fixture_restore(&fixture);
    assert_int_equal(web()->state, VM_LOST);
    assert_false(is_pending(PENDING_RESTART));
    assert_verdict_as(FIXTURE_OPERATOR, start_of(WEB, NODE), "none");
    assert_false(vm_runs_rescue(web()));
    fixture_bring_up(&fixture, WEB);
    end_with(STOP_FAILED);
    assert_true(is_pending(PENDING_RESTART));
}

TEST(a_recovery_keeps_a_rescue_boot_only_for_the_copy_of_that_start)
{
    rescue_bring_up();
    for (unsigned later = 0; later <= 1; later++) {
        struct command located;

        fixture_must(&fixture, fixture_recovery(&fixture));
        located = about_web(COMMAND_VM_LOCATED);
        located.vm.node = web()->owner.node;
        located.vm.start_generation = web()->start_generation + later;
        fixture_must(&fixture, located);
        assert_int_equal(vm_runs_rescue(web()), later == 0);
    }
}

TEST(the_audit_log_names_the_rescue_image)
{
    fixture_must(&fixture, rescue_of(WEB, NODE));
    assert_true(last_entry_names_image());
    fixture_bring_up(&fixture, WEB);
    assert_true(last_entry_names_image());
    end_with(STOP_ENDED);
    fixture_must(&fixture, start_of(WEB, NODE));
    assert_false(last_entry_names_image());
}
