/* Exports of snapshots, as the leader hands them on. */
#include "tests/unit/tcd/reconcile/disk_orders_world.h"

#include "tcd/reconcile/disk/export_jobs.h"

TESTS_HAVE(.before_each = start, .after_each = stop);

static void two_snapshots_take(void)
{
    const struct disk_state cut = fixture_disk_state(1, 5, true);

    bring_up();
    (void)told_when_owner(COMMAND_SNAPSHOT_REQUESTED, "a");
    (void)answer(0, EVENT(SNAPSHOT_TAKEN), 1, &cut);
    (void)told_when_owner(COMMAND_SNAPSHOT_REQUESTED, "b");
    (void)answer(0, EVENT(SNAPSHOT_TAKEN), 2, &cut);
}

/* What nodes are told; then the refusal, the folder, or what is waited for. */
static const char *export_ask(uint64_t number)
{
    struct export_progress progress;
    struct refusal refusal;

    world.told[0] = '\0';
    if (export_jobs_poll(world.leader.reconciler->exports, &vm()->disk, number, false, &progress,
                         &refusal) != STATUS_OK) {
        return refusal_name(refusal.code);
    }
    assert_int_equal(progress.state.sequence, 5);
    return *world.told ? world.told : *progress.folder ? progress.folder : progress.waits_for;
}

static void say_exported(unsigned node, uint64_t number, const char *folder)
{
    Tccp__VmReport message = report_of(EVENT(EXPORTED));

    message.number = number;
    message.folder = protobuf_string(folder);
    (void)say(node, MESSAGE(VM_REPORT), &message.base);
}

TEST(an_export_is_ready_only_by_the_word_of_the_node_that_was_told)
{
    two_snapshots_take();
    assert_string_equal(export_ask(3), "not-found");
    assert_string_equal(export_ask(1), "export@0 #1 of 2;");
    say_exported(1, 1, "/other-node");
    say_exported(0, 2, "/other-snapshot");
    assert_string_equal(export_ask(1), "");
    say_exported(0, 1, "/\033[2J");
    assert_string_equal(export_ask(1), "export");
    assert_string_equal(export_ask(1), "export@0 #1 of 2;");
    say_exported(0, 1, "/exports");
    assert_string_equal(export_ask(1), "/exports");
}

TEST(a_vm_has_one_export_at_a_time_until_it_is_released_or_abandoned)
{
    two_snapshots_take();
    assert_string_equal(export_ask(1), "export@0 #1 of 2;");
    assert_string_equal(export_ask(2), "another export of the VM");
    export_jobs_release(world.leader.reconciler->exports, &vm()->disk, 1, false);
    assert_string_equal(world.told, "unexport@0 #1 of 2;");
    assert_string_equal(export_ask(2), "export@0 #2 of 2;");
    (void)told_after(LATER_MS);
    assert_string_equal(export_ask(1), "export@0 #1 of 2;");
}

TEST(an_export_goes_to_another_node_that_reaches_the_files_and_never_to_an_old_agent)
{
    struct command host = fixture_storage(&world.core, 1, "nas", 0);

    two_snapshots_take();
    assert_string_equal(export_ask(1), "export@0 #1 of 2;");
    fixture_expire(&world.core, 0);
    assert_string_equal(export_ask(1), "export@1 #1 of 2;");
    host.host_reported.guest_version = GUEST_VERSION_FIRST;
    fixture_must(&world.core, host);
    assert_string_equal(export_ask(1), "a good node that reaches its disk");
}
