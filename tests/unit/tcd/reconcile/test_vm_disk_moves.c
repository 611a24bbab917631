/* A local disk that moves, as the leader deals with it. */
#include "tests/unit/tcd/reconcile/disk_orders_world.h"

#include "tcd/reconcile/migration/migrations.h"

TESTS_HAVE(.before_each = start, .after_each = stop);

enum { MINUTE_MS = 60000 };

static void begin_move(void)
{
    Tccp__MigrationReady ready = TCCP__MIGRATION_READY__INIT;

    fixture_stop(&world.core);
    fixture_start_guests(&world.core, 2);
    fixture_must(&world.core, fixture_lasting_launch(&world.core, VM, 0));
    bring_up();
    fixture_must(&world.core, fixture_migration(&world.core, VM, 1));
    leader_assume_key_sent(&world.leader, vm(), time_boot_ms());
    ready.migration = vm()->migration;
    ready.address = protobuf_string("192.0.2.1:7000");
    (void)say(1, MESSAGE(MIGRATION_READY), &ready.base);
}

TEST(the_source_is_told_of_its_disk_with_every_ticket)
{
    begin_move();
    assert_string_equal(told_after(0), "disk@0 1/0 1G;");
    assert_string_equal(told_after(LATER_MS), "disk@0 1/0 1G;");
}

TEST(a_move_lasts_as_long_as_its_disk_advances_and_ends_a_minute_after)
{
    begin_move();
    for (uint64_t copied = 1; copied <= 100; copied++) {
        (void)told_after(MINUTE_MS / 2);
        say_progress(0, 0, copied, 1000);
    }
    (void)told_after(MINUTE_MS / 2);
    say_progress(1, 0, 500, 1000);
    say_progress(0, 0, 100, 1000);
    (void)told_after(MINUTE_MS / 2 + 1);
    assert_int_equal(vm()->state, VM_MIGRATING);
    say_progress(0, 0, 100, 1000);
    (void)told_after(0);
    assert_string_equal(vm()->detail, "the copy of its disk comes no further");
}

TEST(the_time_for_the_memory_counts_from_the_last_progress_of_the_disk)
{
    uint64_t memory_ms;

    begin_move();
    memory_ms = (vm()->memory_size >> 20) * 40;
    (void)told_after(0);
    (void)told_after(10 * MINUTE_MS);
    say_progress(0, 0, 1000, 1000);
    (void)told_after(MINUTE_MS + memory_ms / 2);
    say_progress(0, 0, 1000, 1000);
    (void)told_after(0);
    assert_int_equal(vm()->state, VM_MIGRATING);
    (void)told_after(memory_ms);
    assert_string_equal(vm()->detail, "it takes too long");
}

static void say_memory_sent(unsigned node, uint64_t migration, uint64_t sent_size)
{
    Tccp__MigrationProgress progress = TCCP__MIGRATION_PROGRESS__INIT;
    Tccp__VmReport message = report_of(EVENT(MIGRATING));

    progress.migration = migration;
    progress.sent_size = sent_size;
    message.progress = migration ? &progress : NULL;
    (void)say(node, MESSAGE(VM_REPORT), &message.base);
}

TEST(a_move_lasts_as_long_as_its_source_sends_more_memory)
{
    begin_move();
    say_memory_sent(0, 0, 1);
    say_memory_sent(0, vm()->migration + 1, 1);
    say_memory_sent(1, vm()->migration, 1);
    assert_null(migrations_progress(world.leader.reconciler->migrations, vm()));
    for (uint64_t sent = 1; sent <= 100; sent++) {
        (void)told_after(MINUTE_MS / 2);
        say_memory_sent(0, vm()->migration, sent);
    }
    assert_int_equal(vm()->state, VM_MIGRATING);
    assert_int_equal(migrations_progress(world.leader.reconciler->migrations, vm())->sent_size,
                     100);
    (void)told_after(MINUTE_MS);
    say_memory_sent(0, vm()->migration, 100);
    (void)told_after((vm()->memory_size >> 20) * 40 + 1);
    assert_string_equal(vm()->detail, "it takes too long");
}

TEST(a_leftover_is_erased_as_soon_as_its_copy_is_destroyed_and_until_its_node_says_so)
{
    begin_move();
    (void)report(1, EVENT(MIGRATION_FAILED), (struct disk_state){0});
    (void)report(0, EVENT(RESUMED), (struct disk_state){0});
    say_status(FIXTURE_DISK_SIZE, "");
    assert_string_equal(report(1, EVENT(DESTROYED), (struct disk_state){0}),
                        "erase@1 1/0 1G unless newer;");
    (void)report(0, EVENT(DISK_ERASED), (struct disk_state){0});
    assert_string_equal(told_after(LATER_MS), "erase@1 1/0 1G unless newer;");
    (void)report(1, EVENT(DISK_ERASED), (struct disk_state){0});
    assert_string_equal(told_after(LATER_MS), "");
}
