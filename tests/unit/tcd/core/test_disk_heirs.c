/* Local disks come back with their node, and pass to the host that replaces it. */
#include "tcd/core/disk/disk_heirs.h"
#include "tcd/core/disk/disk_moves.h"
#include "tests/unit/tcd/core/second_disk_steps.h"

TESTS_HAVE(.before_each = start, .after_each = stop);

static const char *inherit(unsigned heir, const struct disk *disk)
{
    struct command command = OF_NODE(COMMAND_DISK_INHERITED, heir);

    command.vm.disk_id = disk->id;
    return fixture_try(&fixture, command);
}

static void apply_manifest_with(unsigned node, bool is_in)
{
    fixture.manifest.version++;
    fixture.manifest.nodes &= ~(1U << node);
    fixture.manifest.nodes |= (unsigned)is_in << node;
    fixture_apply_manifest(&fixture);
}

static void revoke(unsigned node)
{
    struct command command = fixture_command(&fixture, COMMAND_NODE_REVOKED);

    command.node_revoked.node = fixture_node_name(node);
    assert_done(command);
}

static uint64_t id_of(unsigned node)
{
    return fixture_node(&fixture, node)->id;
}

TEST(a_vm_passes_to_the_heir_only_once_it_is_fenced_and_opens_only_as_remembered)
{
    unsigned heir;

    run_with_data_on(ALONE);
    heir = fixture_replace(&fixture, ALONE);
    assert_string_equal(inherit(heir, &vm()->disk), "wrong-state");
    fixture_expire(&fixture, ALONE);
    assert_string_equal(inherit(heir, &vm()->disk), "wrong-state");
    assert_done(OF_VM(COMMAND_VM_FENCED));
    assert_says(waits_for(true), "was replaced");
    assert_string_equal(inherit(SHARING, &vm()->disk), "wrong-state");
    assert_string_equal(inherit(heir, data()), "wrong-state");
    assert_string_equal(inherit(heir, &vm()->disk), "none");
    assert_string_equal(inherit(heir, &vm()->disk), "wrong-state");
    assert_int_equal(data()->node, id_of(heir));
    assert_int_equal(fixture_node(&fixture, heir)->disk_taken, 2 * FIXTURE_DISK_SIZE);
    assert_int_equal(fixture_node(&fixture, ALONE)->disk_taken, 0);
    assert_string_equal(start_on(heir), "none");
    assert_false(disk_may_open_as(&vm()->disk, &(struct disk_state){0}));
    assert_remembered(at(WRITTEN));
    assert_int_equal(
        pending_copy_fate(fixture.registry, &vm()->id, fixture_node(&fixture, ALONE), 1),
        COPY_DESTROY);
}

TEST(a_vm_that_may_run_unseen_does_not_pass_to_the_heir)
{
    struct command command;
    unsigned heir;

    run_on(ALONE);
    fixture_register(&fixture, ALONE);
    command = OF_VM_AT(COMMAND_VM_STOPPED, ALONE);
    command.vm.cause = STOP_FAILED;
    assert_done(command);
    fixture_expire(&fixture, ALONE);
    heir = fixture_replace(&fixture, ALONE);
    assert_string_equal(inherit(heir, &vm()->disk), "wrong-state");
    command = OF_NODE(COMMAND_DISK_INHERITED, heir);
    command.vm.disk_id = vm()->id;
    command.time_s = vm()->guest.cards_held_until_s;
    assert_done(command);
}

TEST(it_restarts_on_the_heir_unless_its_policy_ended_it_with_its_node)
{
    struct command launch = fixture_lasting_launch(&fixture, VM, ALONE);
    unsigned heir;

    launch.launch_authorized.policy.may_restart = true;
    run_by(launch);
    launch = fixture_lasting_launch(&fixture, OTHER_VM, ALONE);
    launch.launch_authorized.policy.may_restart = true;
    launch.launch_authorized.policy.on_quarantine = ON_QUARANTINE_STOP;
    assert_done(launch);
    fixture_bring_up(&fixture, OTHER_VM);
    revoke(ALONE);
    fence(ALONE);
    assert_done(fixture_vm_command(&fixture, COMMAND_VM_FENCED, OTHER_VM));
    heir = fixture_replace(&fixture, ALONE);
    assert_string_equal(inherit(heir, &vm()->disk), "none");
    assert_string_equal(inherit(heir, &fixture_vm(&fixture, OTHER_VM)->disk), "none");
    assert_string_equal(pending_names(), "restart@2");
    assert_false(pending_is_to_restart(fixture.registry, fixture_vm(&fixture, OTHER_VM)));
}

TEST(a_node_with_nothing_but_a_detached_disk_is_remembered_and_gets_it_back)
{
    uint64_t id;

    run_with_data_on(ALONE);
    detach_data();
    assert_done(OF_VM(COMMAND_VM_DELETED));
    assert_done(OF_VM_AT(COMMAND_DISK_ERASED, ALONE));
    id = id_of(ALONE);
    fixture_expire(&fixture, ALONE);
    apply_manifest_with(ALONE, false);
    apply_manifest_with(ALONE, false);
    apply_manifest_with(ALONE, true);
    assert_int_equal(id_of(ALONE), id);
    assert_int_equal(data()->node, id);
}

TEST(a_name_that_comes_back_with_another_tpm_inherits_detached_and_deleted_disks)
{
    unsigned heir;

    run_with_data_on(ALONE);
    detach_data();
    fixture_expire(&fixture, ALONE);
    assert_done(OF_VM(COMMAND_VM_DELETED));
    apply_manifest_with(ALONE, false);
    apply_manifest_with(ALONE, false);
    heir = fixture_replace(&fixture, ALONE);
    assert_false(purge_forgets_it());
    assert_string_equal(inherit(heir, data()), "none");
    assert_string_equal(inherit(heir, &vm()->disk), "none");
    assert_int_equal(data()->node, id_of(heir));
    assert_string_equal(pending_names(), "erase@2");
    assert_done(OF_VM_AT(COMMAND_DISK_ERASED, heir));
    apply_manifest_with(ALONE, true);
    assert_null(fixture_node(&fixture, ALONE));
}

TEST(the_heir_erases_the_stale_copy_that_a_migration_left_on_its_drives)
{
    unsigned heir;

    run_with_data_on(ALONE);
    move_to(SHARING);
    assert_done(OF_VM(COMMAND_GRANT_ISSUED));
    assert_done(OF_VM(COMMAND_RESUMED));
    fixture_expire(&fixture, ALONE);
    heir = fixture_replace(&fixture, ALONE);
    assert_string_equal(inherit(heir, &vm()->disk), "none");
    assert_state("running");
    assert_int_equal(vm()->disk.node, id_of(SHARING));
    assert_string_equal(pending_names(), "erase@2 erase@2");
}

TEST(the_fallback_copy_of_a_migration_is_kept_and_serves_on_the_heir)
{
    unsigned heir;

    run_with_data_on(ALONE);
    move_to(SHARING);
    fence(SHARING);
    fixture_expire(&fixture, ALONE);
    heir = fixture_replace(&fixture, ALONE);
    assert_string_equal(inherit(heir, &vm()->disk), "none");
    assert_string_equal(pending_names(), "");
    assert_verdict_as(FIXTURE_ALICE, acceptance(vm()->disk.found), "none");
    assert_int_equal(data()->node, id_of(heir));
}

TEST(an_owner_is_told_the_way_back_and_never_to_delete)
{
    run_on(ALONE);
    revoke(ALONE);
    fence(ALONE);
    assert_says(waits_for(false), "`node replace`");
    assert_says(waits_for(false), "starts");
    assert_null(strstr(waits_for(false), "delete"));
    apply_manifest_with(ALONE, false);
    assert_says(waits_for(false), "adds it again");
    assert_null(strstr(waits_for(false), "node-2"));
    apply_manifest_with(ALONE, true);
    fixture_register(&fixture, ALONE);
    assert_string_equal(start_on(ALONE), "none");
}

TEST(below_level_7_a_node_without_vms_is_forgotten_as_before_and_has_no_heir)
{
    run_with_data_on(ALONE);
    detach_data();
    assert_done(OF_VM(COMMAND_VM_DELETED));
    fixture_expire(&fixture, ALONE);
    fixture.registry->level = LEVEL_DISK_RESCUE - 1;
    assert_string_equal(inherit(fixture_replace(&fixture, ALONE), data()), "level");
    assert_null(disk_heir(fixture.registry, data()));
    apply_manifest_with(ALONE, true);
    assert_null(fixture_node(&fixture, ALONE));
    fixture.registry->level = LEVEL_LATEST;
}
