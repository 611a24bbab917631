#include "tcd/state/activity.h"

#include "tests/support/base/test.h"
#include "tests/support/cluster/core_fixture.h"

#include <stdio.h>
#include <string.h>

/* A leader and a follower that apply the same commands. VM 1 runs on node 0. */
struct world {
    struct fixture core;
    struct activity *leader, *follower;
    uint64_t now_ms;
    struct event_page page;
};

static void world_start(struct world *world)
{
    fixture_start(&world->core, 2);
    fixture_raise_level(world->core.registry);
    fixture_register(&world->core, 0);
    fixture_register(&world->core, 1);
    fixture_run(&world->core, 1, 0);
    assert_ok(activity_new(&world->leader));
    assert_ok(activity_new(&world->follower));
}

static void world_cleanup(struct world *world)
{
    activity_free(world->leader);
    activity_free(world->follower);
    fixture_stop(&world->core);
}

static void apply_with(struct world *world, struct command command, enum refusal_code verdict)
{
    const struct registry *registry = world->core.registry;

    assert_string_equal(refusal_name(fixture_do(&world->core, &command)), refusal_name(verdict));
    activity_applied(world->leader, registry, &command, &world->core.outcome, true, world->now_ms);
    activity_applied(world->follower, registry, &command, &world->core.outcome, false, 0);
}

static void apply(struct world *world, struct command command)
{
    apply_with(world, command, REFUSAL_NONE);
}

static void add_notes(struct world *world, unsigned count, const char *text)
{
    struct command command = fixture_command(&world->core, COMMAND_AUDIT_NOTE);

    (void)snprintf(command.audit_note.text, sizeof command.audit_note.text, "%s", text);
    for (unsigned i = 0; i < count; i++) {
        apply(world, command);
    }
}

static size_t read_tail(struct world *world, const struct digest *customer, unsigned tail)
{
    activity_events(world->leader, world->core.registry,
                    &(struct event_query){.customer = customer, .tail = tail}, &world->page);
    return world->page.count;
}

static size_t read_on(struct world *world, const struct activity *member)
{
    const struct event_cursor from = world->page.next;

    activity_events(member, world->core.registry, &(struct event_query){.from = &from},
                    &world->page);
    return world->page.count;
}

static uint64_t counted(const struct world *world, enum measure measure)
{
    assert_int_equal(activity_measures(world->follower)->values[measure], 0);
    return activity_measures(world->leader)->values[measure];
}

static void stop(struct world *world, unsigned vm, enum stop_cause cause)
{
    struct command command = fixture_vm_command(&world->core, COMMAND_VM_STOPPED, vm);

    command.vm.cause = cause;
    (void)snprintf(command.vm.detail, sizeof command.vm.detail, "why");
    apply(world, command);
}

TEST(a_customer_sees_neither_nodes_nor_refusals_nor_other_vms)
{
    OWN(world) struct world world = {0};
    const struct digest stranger = fixture_key_id(77), nobody = {0};
    struct command refused;

    world_start(&world);
    stop(&world, 1, STOP_ENDED);
    apply(&world, fixture_node_command(&world.core, COMMAND_LEASE_EXPIRED, 1));
    refused = fixture_vm_command_at(&world.core, COMMAND_RESTART_AUTHORIZED, 1, 1);
    refused.actor = fixture_key_id(FIXTURE_OPERATOR);
    apply_with(&world, refused, REFUSAL_NO_LEASE);

    assert_int_equal(read_tail(&world, NULL, 9), 3);
    assert_string_equal(world.page.events[0]->node.text, "node-0");
    assert_string_equal(world.page.events[1]->subject.text, "node-1");
    assert_non_null(strstr(world.page.events[2]->text, "node-1"));
    assert_int_equal(read_tail(&world, &stranger, 9), 0);
    assert_int_equal(read_tail(&world, &nobody, 9), 0);
    assert_int_equal(read_tail(&world, &fixture_vm(&world.core, 1)->customer, 1), 1);
    assert_string_equal(world.page.events[0]->text, "stopped: why");
}

TEST(a_reader_that_changes_members_gets_each_event_once)
{
    OWN(world) struct world world = {0};
    uint64_t index;

    world_start(&world);
    assert_int_equal(read_tail(&world, NULL, 9), 0);
    index = world.page.next.index;
    add_notes(&world, ACTIVITY_EVENT_COUNT, "x");
    for (unsigned turn = 0; turn == 0 || world.page.has_more; turn++) {
        read_on(&world, turn % 2 ? world.leader : world.follower);
        assert_false(world.page.has_gap);
        for (size_t i = 0; i < world.page.count; i++) {
            assert_int_equal(world.page.events[i]->index, index++);
        }
    }
    assert_int_equal(index, registry_audit(world.core.registry)->size);
    assert_int_equal(read_on(&world, world.leader), 0);
}

TEST(a_reader_that_fell_behind_is_told_once)
{
    OWN(world) struct world world = {0};

    world_start(&world);
    read_tail(&world, NULL, 0);
    add_notes(&world, ACTIVITY_EVENT_COUNT + 1, "x");
    read_on(&world, world.leader);
    assert_true(world.page.has_gap);
    read_on(&world, world.leader);
    assert_false(world.page.has_gap);
}

TEST(a_snapshot_and_a_recovery_are_gaps)
{
    OWN(world) struct world world = {0};

    world_start(&world);
    read_tail(&world, NULL, 0);
    add_notes(&world, 1, "x");
    activity_restored(world.follower, world.core.registry);
    assert_int_equal(read_on(&world, world.follower), 0);
    assert_true(world.page.has_gap);

    /* The reader has seen entries that the survivor never got. */
    world.page.next.index += 100;
    apply(&world, fixture_recovery(&world.core));
    assert_true(read_on(&world, world.leader) > 0);
    assert_true(world.page.has_gap);
    assert_string_equal(world.page.events[0]->kind.text, "recovered");
}

TEST(a_vm_that_a_recovery_does_not_find_is_reported_as_lost)
{
    OWN(world) struct world world = {0};

    world_start(&world);
    apply(&world, fixture_recovery(&world.core));
    apply(&world, fixture_vm_command(&world.core, COMMAND_VM_LOCATED, 1));
    assert_int_equal(read_tail(&world, NULL, 1), 1);
    assert_string_equal(world.page.events[0]->text, "lost");
    assert_true(world.page.events[0]->is_warning);
}

TEST(a_long_text_is_cut_between_characters)
{
    OWN(world) struct world world = {0};
    char text[601] = "";

    world_start(&world);
    for (size_t i = 0; i + 1 < sizeof text; i += 3) {
        memcpy(text + i, "\xe2\x82\xac", 4);
    }
    add_notes(&world, 1, text);
    read_tail(&world, NULL, 1);
    assert_non_null(strstr(world.page.events[0]->text, "\xe2\x82\xac..."));
}

TEST(a_lost_vm_counts_once_and_a_failed_launch_is_no_loss)
{
    OWN(world) struct world world = {0};

    world_start(&world);
    apply(&world, fixture_launch(&world.core, 2, 1));
    stop(&world, 2, STOP_FAILED);
    assert_int_equal(counted(&world, MEASURE_LAUNCHES_FAILED), 1);
    assert_int_equal(counted(&world, MEASURE_VMS_LOST), 0);

    fixture_expire(&world.core, 0);
    apply(&world, fixture_vm_command(&world.core, COMMAND_VM_FENCED, 1));
    fixture_register(&world.core, 0);
    stop(&world, 1, STOP_LOST);
    assert_int_equal(counted(&world, MEASURE_VMS_LOST), 1);
}

TEST(a_migration_is_counted_and_timed)
{
    OWN(world) struct world world = {0};

    world_start(&world);
    apply(&world, fixture_migration(&world.core, 1, 1));
    for (enum migration_side side = 0; side < SIDE_COUNT; side++) {
        apply(&world, fixture_migration_command(&world.core, COMMAND_MIGRATION_REPORTED, 1, side));
    }
    world.now_ms += 1500;
    apply(&world, fixture_migration_command(&world.core, COMMAND_MIGRATION_DONE, 1, SIDE_SOURCE));
    assert_int_equal(counted(&world, MEASURE_MIGRATIONS_DONE), 1);
    assert_int_equal(activity_measures(world.leader)->timings[TIMING_MIGRATION].sum_us, 1500000);
    assert_int_equal(read_tail(&world, NULL, 9), 2);
    assert_string_equal(world.page.events[1]->node.text, "node-1");
}
