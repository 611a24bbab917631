/* What a tick visits, and what it leaves alone. tests/simulation/indexes.c shows that it misses
 * nothing. */
#include "tests/support/base/test.h"
#include "tests/support/vm/guest_fixture.h"

#include "tcd/core/index.h"
#include "tcd/core/state.h"
#include "tcd/reconcile/base/agenda.h"
#include "tcd/reconcile/base/schedule.h"

#include <string.h>

enum { NODE_COUNT = 4, VM_COUNT = 100, TICK_MS = 200 };

static struct {
    struct fixture core;
    struct schedule schedule;
    uint64_t now_ms, cost_ms, due_ms; /* Each visit takes cost_ms, and returns due_ms. */
    unsigned count;
    struct digest first; /* of the last tick */
} world;

static uint64_t clock_ms(void)
{
    return world.now_ms;
}

static uint64_t visit(UNUSED void *argument, const struct digest *id)
{
    if (world.count++ == 0) {
        world.first = *id;
    }
    world.now_ms += world.cost_ms;
    return world.due_ms;
}

static void resend(void *argument, const struct vm *vm)
{
    (void)visit(argument, &vm->id);
}

static unsigned tick(void)
{
    world.count = 0;
    world.now_ms += TICK_MS;
    schedule_tick(&world.schedule, world.core.registry, world.now_ms);
    return world.count;
}

static void start(void)
{
    memset(&world, 0, sizeof world);
    world.due_ms = AGENDA_NEVER;
    fixture_start_guests(&world.core, NODE_COUNT);
    for (unsigned vm = 0; vm < VM_COUNT; vm++) {
        fixture_run(&world.core, vm, vm % NODE_COUNT);
    }
    schedule_init(&world.schedule, &(struct schedule_callbacks){visit, resend, clock_ms, NULL});
    assert_int_equal(tick(), VM_COUNT);
}

static void stop(void)
{
    schedule_clear(&world.schedule);
    fixture_stop(&world.core);
}

static void change(unsigned vm)
{
    fixture_must(&world.core, fixture_vm_command(&world.core, COMMAND_KEY_REISSUED, vm));
}

static bool came_first(unsigned vm)
{
    return digest_equal(&world.first, &fixture_vm(&world.core, vm)->id);
}

TEST(only_what_has_changed_or_is_due_is_visited)
{
    start();
    assert_int_equal(tick(), 0);
    change(7);
    world.due_ms = world.now_ms + UINT64_C(3) * TICK_MS;
    assert_int_equal(tick(), 1);
    assert_true(came_first(7));
    world.due_ms = AGENDA_NEVER;
    assert_int_equal(tick(), 0);
    assert_int_equal(tick(), 1);
    assert_int_equal(tick(), 0);
    stop();
}

TEST(a_node_costs_visits_only_in_trouble_and_only_to_its_own_vms)
{
    struct command expiry;

    start();
    fixture_must(&world.core, fixture_storage(&world.core, 1, "nas", 0));
    assert_int_equal(tick(), 0);
    expiry = fixture_command(&world.core, COMMAND_LEASE_EXPIRED);
    registry_rest_on_node(fixture_node(&world.core, 1), &expiry.rests);
    fixture_must(&world.core, expiry);
    assert_int_equal(tick(), VM_COUNT / NODE_COUNT);
    stop();
}

TEST(everything_is_visited_when_changes_were_forgotten)
{
    start();
    for (unsigned excess = 0; excess <= 1; excess++) {
        for (unsigned i = 1; i < RECORD_CHANGE_COUNT_MAX + excess; i++) {
            index_touch_disk(world.core.registry, &fixture_vm(&world.core, i == 1)->disk);
        }
        change(0);
        assert_int_equal(tick(), excess ? VM_COUNT : 2);
    }
    change(0);
    fixture_restore(&world.core);
    assert_int_equal(tick(), VM_COUNT);
    stop();
}

TEST(slow_visits_are_spread_over_ticks_and_a_change_overtakes_them)
{
    unsigned total;

    start();
    schedule_clear(&world.schedule);
    world.cost_ms = 1;
    total = tick();
    assert_in_range(total, 1, VM_COUNT / 4);
    change(VM_COUNT - 1);
    total += tick();
    assert_true(came_first(VM_COUNT - 1));
    while (tick() > 0) {
        total += world.count;
    }
    assert_int_equal(total, VM_COUNT);
    stop();
}

TEST(a_new_leader_schedules_its_first_visits_over_several_ticks)
{
    start();
    for (unsigned vm = VM_COUNT; vm < SCHEDULE_SWEEP_COUNT_MAX + 3; vm++) {
        fixture_must(&world.core, fixture_launch(&world.core, vm, vm % NODE_COUNT));
    }
    schedule_clear(&world.schedule);
    assert_int_equal(tick(), SCHEDULE_SWEEP_COUNT_MAX);
    assert_int_equal(tick(), 3);
    assert_true(came_first(SCHEDULE_SWEEP_COUNT_MAX));
    assert_int_equal(tick(), 0);
    stop();
}

TEST(a_flood_of_resends_is_spread_and_the_latest_change_comes_first)
{
    struct command launch;
    unsigned at_once;

    start();
    launch = fixture_launch(&world.core, VM_COUNT, 0);
    launch.time_s++;
    fixture_must(&world.core, launch);
    assert_int_equal(tick(), 1);
    world.count = 0;
    for (unsigned vm = 0; vm <= VM_COUNT; vm++) {
        schedule_resend(&world.schedule, fixture_vm(&world.core, vm));
    }
    at_once = world.count;
    assert_in_range(at_once, 1, VM_COUNT - 1);
    assert_int_equal(at_once + tick(), VM_COUNT + 1);
    assert_true(came_first(VM_COUNT));
    stop();
}

TEST(an_agenda_agrees_with_a_plain_array)
{
    enum { ID_COUNT = 256, STEP_COUNT = 20000 };
    struct digest dice = {{0}};
    uint64_t due[ID_COUNT];
    struct agenda agenda;

    memset(due, 0xff, sizeof due);
    agenda_init(&agenda);
    for (unsigned step = 0; step < STEP_COUNT; step++, dice = sha256(digest_view(&dice))) {
        const uint8_t number = dice.bytes[0], time = dice.bytes[1], action = dice.bytes[2] % 4;
        struct digest id = {{number}};
        uint64_t first = AGENDA_NEVER;

        for (unsigned i = 0; i < ID_COUNT; i++) {
            first = due[i] < first ? due[i] : first;
        }
        if (action > 1) {
            agenda_add(&agenda, &id, time);
            due[number] = time < due[number] ? time : due[number];
        } else if (action == 1) {
            agenda_remove(&agenda, &id);
            due[number] = AGENDA_NEVER;
        } else if (agenda_pop(&agenda, agenda_begin(&agenda, time), &id)) {
            assert_true(first <= time);
            assert_int_equal(due[id.bytes[0]], first);
            due[id.bytes[0]] = AGENDA_NEVER;
        } else {
            assert_true(first > time);
        }
    }
    agenda_clear(&agenda);
}
