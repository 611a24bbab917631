/* The step machine alone: the order of things, then random worlds in which everything fails. */
#include "tests/support/base/test.h"

#include "nodeagent/migration/migration_steps.h"

#include <stdlib.h>
#include <string.h>

enum { NOW = 1000, LIFETIME = 60000, MAX_PAUSE = 2000 };

/* From a link that carries one byte a millisecond. */
static struct transfer_sample sample_at(unsigned pass, uint64_t left_ms, uint64_t now)
{
    return (struct transfer_sample){
        .pass = pass, .remaining_size = left_ms, .copied_size = now - NOW, .sent_size = now - NOW};
}

/* --- the order of things --- */

static enum migration_action done(struct migration_steps *steps, uint64_t now)
{
    const struct migration_input input = {.kind = MIGRATION_DONE};

    return migration_steps_take(steps, &input, now);
}

static enum migration_action failed(struct migration_steps *steps, uint64_t now)
{
    const struct migration_input input = {.kind = MIGRATION_FAILED_IT, .reason = "no"};

    return migration_steps_take(steps, &input, now);
}

static enum migration_action status(struct migration_steps *steps, enum migration_state state,
                                    unsigned passes, uint64_t left_ms, uint64_t now)
{
    const struct migration_input input = {.kind = MIGRATION_STATUS,
                                          .is_answer = steps->action == MIGRATION_ASK,
                                          .state = state,
                                          .sample = sample_at(passes, left_ms, now)};

    return migration_steps_take(steps, &input, now);
}

static enum migration_action simple(struct migration_steps *steps, enum migration_input_kind kind,
                                    uint64_t now)
{
    const struct migration_input input = {.kind = kind};

    return migration_steps_take(steps, &input, now);
}

/* A source that copies. */
static void start_source(struct migration_steps *steps)
{
    assert_int_equal(migration_steps_start(steps, SIDE_SOURCE, false, MAX_PAUSE, LIFETIME, NOW),
                     MIGRATION_PREPARE);
    assert_int_equal(done(steps, NOW), MIGRATION_MIGRATE);
    assert_int_equal(done(steps, NOW), MIGRATION_NOTHING);
}

TEST(a_migration_that_works_goes_in_this_order)
{
    struct migration_steps steps;

    start_source(&steps);
    assert_int_equal(simple(&steps, MIGRATION_TIME, NOW + MIGRATION_ASK_INTERVAL_MS),
                     MIGRATION_ASK);
    assert_int_equal(status(&steps, MIGRATION_STATE_ACTIVE, 1, 5, NOW + 60), MIGRATION_NOTHING);
    assert_int_equal(status(&steps, MIGRATION_STATE_ACTIVE, 2, 400, NOW + 70), MIGRATION_NOTHING);
    assert_int_equal(simple(&steps, MIGRATION_NEW_PASS, NOW + 80), MIGRATION_ASK);
    assert_int_equal(status(&steps, MIGRATION_STATE_ACTIVE, 3, 200, NOW + 80), MIGRATION_STOP);
    assert_int_equal(done(&steps, NOW + 90), MIGRATION_SETTLE);
    /* What QEMU says meanwhile is kept. */
    assert_int_equal(status(&steps, MIGRATION_STATE_PRE_SWITCHOVER, 0, 0, NOW + 95),
                     MIGRATION_NOTHING);
    assert_int_equal(done(&steps, NOW + 100), MIGRATION_CONTINUE);
    assert_int_equal(done(&steps, NOW + 110), MIGRATION_NOTHING);
    assert_int_equal(status(&steps, MIGRATION_STATE_COMPLETED, 0, 0, NOW + 120),
                     MIGRATION_CLEAN_UP);
    assert_int_equal(done(&steps, NOW + 130), MIGRATION_FREEZE);
    assert_int_equal(done(&steps, NOW + 140), MIGRATION_FINISHED);
    assert_int_equal(steps.outcome, MIGRATION_FROZEN);
    assert_true(steps.is_complete);
    assert_string_equal(steps.reason, "");

    assert_int_equal(
        migration_steps_start(&steps, SIDE_DESTINATION, false, MAX_PAUSE, LIFETIME, NOW),
        MIGRATION_PREPARE);
    assert_int_equal(done(&steps, NOW), MIGRATION_LISTEN);
    assert_int_equal(done(&steps, NOW), MIGRATION_NOTHING);
    assert_int_equal(status(&steps, MIGRATION_STATE_ACTIVE, 0, 0, NOW), MIGRATION_NOTHING);
    assert_int_equal(status(&steps, MIGRATION_STATE_COMPLETED, 0, 0, NOW), MIGRATION_CLEAN_UP);
    assert_int_equal(done(&steps, NOW), MIGRATION_FREEZE);
    assert_int_equal(done(&steps, NOW), MIGRATION_FINISHED);
    assert_int_equal(steps.outcome, MIGRATION_LOADED);
}

/* Where writes are not tracked reliably, none may happen while memory is read. */
TEST(a_guest_that_is_stopped_first_is_settled_before_anything_is_sent)
{
    struct migration_steps steps;

    assert_int_equal(migration_steps_start(&steps, SIDE_SOURCE, true, MAX_PAUSE, LIFETIME, NOW),
                     MIGRATION_PREPARE);
    assert_int_equal(done(&steps, NOW), MIGRATION_STOP);
    assert_int_equal(done(&steps, NOW), MIGRATION_SETTLE);
    assert_int_equal(done(&steps, NOW), MIGRATION_MIGRATE);
    assert_int_equal(done(&steps, NOW), MIGRATION_NOTHING);
    assert_int_equal(status(&steps, MIGRATION_STATE_ACTIVE, 2, 0, NOW), MIGRATION_NOTHING);
    assert_int_equal(status(&steps, MIGRATION_STATE_PRE_SWITCHOVER, 0, 0, NOW), MIGRATION_CONTINUE);
    assert_int_equal(done(&steps, NOW), MIGRATION_NOTHING);
    assert_int_equal(status(&steps, MIGRATION_STATE_COMPLETED, 0, 0, NOW), MIGRATION_CLEAN_UP);
    assert_int_equal(done(&steps, NOW), MIGRATION_FREEZE);
    assert_int_equal(done(&steps, NOW), MIGRATION_FINISHED);
    assert_int_equal(steps.outcome, MIGRATION_FROZEN);
    assert_true(steps.is_complete);
}

TEST(one_that_is_called_off_while_it_prepares_stops_no_guest)
{
    struct migration_steps steps;

    assert_int_equal(migration_steps_start(&steps, SIDE_SOURCE, true, MAX_PAUSE, LIFETIME, NOW),
                     MIGRATION_PREPARE);
    assert_int_equal(simple(&steps, MIGRATION_STOP_IT, NOW), MIGRATION_NOTHING);
    assert_int_equal(done(&steps, NOW), MIGRATION_CLEAN_UP);
    assert_int_equal(done(&steps, NOW), MIGRATION_FINISHED);
    assert_int_equal(steps.outcome, MIGRATION_RUNS_ON);

    assert_int_equal(
        migration_steps_start(&steps, SIDE_DESTINATION, false, MAX_PAUSE, LIFETIME, NOW),
        MIGRATION_PREPARE);
    assert_int_equal(simple(&steps, MIGRATION_STOP_IT, NOW), MIGRATION_NOTHING);
    assert_int_equal(done(&steps, NOW), MIGRATION_DESTROY);
}

/* Whatever fails from its stop on: it goes on under a newer grant only. */
TEST(a_guest_that_was_stopped_first_stays_frozen_when_it_fails)
{
    struct migration_steps steps;

    for (unsigned step = 0; step < 4; step++) {
        assert_int_equal(migration_steps_start(&steps, SIDE_SOURCE, true, MAX_PAUSE, LIFETIME, NOW),
                         MIGRATION_PREPARE);
        (void)done(&steps, NOW);
        for (unsigned i = 0; i < step; i++) {
            (void)done(&steps, NOW);
        }
        if (step < 3) {
            (void)failed(&steps, NOW);
        } else {
            (void)status(&steps, MIGRATION_STATE_FAILED, 0, 0, NOW);
        }
        for (unsigned i = 0; i < 8 && steps.action != MIGRATION_FINISHED; i++) {
            (void)(steps.action == MIGRATION_NOTHING
                       ? status(&steps, MIGRATION_STATE_CANCELLED, 0, 0, NOW)
                       : done(&steps, NOW));
        }
        assert_int_equal(steps.action, MIGRATION_FINISHED);
        assert_int_equal(steps.outcome, MIGRATION_FROZEN);
        assert_false(steps.is_complete);
    }
}

/* The coordinator still holds to it; but not where it was told to end. */
TEST(a_ticket_that_comes_again_prolongs_what_is_not_to_end)
{
    struct migration_steps steps;

    start_source(&steps);
    migration_steps_extend(&steps, LIFETIME, NOW + LIFETIME / 2);
    assert_int_equal(simple(&steps, MIGRATION_TIME, NOW + LIFETIME), MIGRATION_ASK);
    assert_int_equal(status(&steps, MIGRATION_STATE_ACTIVE, 0, 0, NOW + LIFETIME),
                     MIGRATION_NOTHING);
    assert_int_equal(simple(&steps, MIGRATION_TIME, NOW + LIFETIME + LIFETIME / 2),
                     MIGRATION_CANCEL);

    start_source(&steps);
    assert_int_equal(simple(&steps, MIGRATION_STOP_IT, NOW), MIGRATION_CANCEL);
    migration_steps_extend(&steps, LIFETIME, NOW);
    assert_true(steps.deadline_ms <= NOW);
}

TEST(a_source_that_fails_before_it_was_stopped_runs_on)
{
    struct migration_steps steps;

    start_source(&steps);
    assert_int_equal(status(&steps, MIGRATION_STATE_FAILED, 0, 0, NOW), MIGRATION_CLEAN_UP);
    assert_int_equal(done(&steps, NOW), MIGRATION_FINISHED);
    assert_int_equal(steps.outcome, MIGRATION_RUNS_ON);
    assert_false(steps.is_complete);
    assert_string_not_equal(steps.reason, "");

    assert_int_equal(migration_steps_start(&steps, SIDE_SOURCE, false, MAX_PAUSE, LIFETIME, NOW),
                     MIGRATION_PREPARE);
    assert_int_equal(failed(&steps, NOW), MIGRATION_CLEAN_UP);
    assert_int_equal(done(&steps, NOW), MIGRATION_FINISHED);
    assert_int_equal(steps.outcome, MIGRATION_RUNS_ON);
}

TEST(a_source_that_fails_after_it_was_settled_stays_frozen)
{
    struct migration_steps steps;

    start_source(&steps);
    assert_int_equal(status(&steps, MIGRATION_STATE_ACTIVE, 2, 0, NOW), MIGRATION_STOP);
    assert_int_equal(done(&steps, NOW), MIGRATION_SETTLE);
    assert_int_equal(done(&steps, NOW), MIGRATION_NOTHING);
    assert_int_equal(status(&steps, MIGRATION_STATE_FAILED, 0, 0, NOW), MIGRATION_CLEAN_UP);
    assert_int_equal(done(&steps, NOW), MIGRATION_FREEZE);
    assert_int_equal(done(&steps, NOW), MIGRATION_FINISHED);
    assert_int_equal(steps.outcome, MIGRATION_FROZEN);
    assert_false(steps.is_complete);
}

TEST(nothing_goes_over_before_the_guest_is_settled)
{
    struct migration_steps steps;

    /* QEMU was faster than we. */
    start_source(&steps);
    assert_int_equal(status(&steps, MIGRATION_STATE_PRE_SWITCHOVER, 2, 0, NOW), MIGRATION_SETTLE);
    assert_int_equal(done(&steps, NOW), MIGRATION_CONTINUE);
    /* The launcher refused: the switchover is called off. */
    start_source(&steps);
    assert_int_equal(status(&steps, MIGRATION_STATE_PRE_SWITCHOVER, 2, 0, NOW), MIGRATION_SETTLE);
    assert_int_equal(failed(&steps, NOW), MIGRATION_CANCEL);
}

TEST(a_stop_whose_outcome_is_unknown_counts_as_one)
{
    struct migration_steps steps;

    start_source(&steps);
    assert_int_equal(status(&steps, MIGRATION_STATE_ACTIVE, 2, 0, NOW), MIGRATION_STOP);
    assert_int_equal(failed(&steps, NOW), MIGRATION_SETTLE);
    assert_int_equal(done(&steps, NOW), MIGRATION_CANCEL);
    assert_int_equal(done(&steps, NOW), MIGRATION_NOTHING);
    assert_int_equal(status(&steps, MIGRATION_STATE_CANCELLED, 0, 0, NOW), MIGRATION_CLEAN_UP);
    assert_int_equal(done(&steps, NOW), MIGRATION_FREEZE);
}

TEST(a_guest_that_is_too_busy_is_throttled_but_never_stopped)
{
    struct migration_steps steps;
    unsigned throttles = 0;
    uint64_t now = NOW;

    start_source(&steps);
    for (unsigned pass = 1; !steps.has_given_up; pass++) {
        assert_true(pass < 30);
        now += 9000;
        migration_steps_extend(&steps, LIFETIME, now);
        assert_int_equal(simple(&steps, MIGRATION_TIME, now), MIGRATION_ASK);
        if (status(&steps, MIGRATION_STATE_ACTIVE, pass, 9000, now) == MIGRATION_THROTTLE) {
            throttles++;
            assert_int_equal(done(&steps, now), MIGRATION_NOTHING);
        }
    }
    assert_int_equal(throttles, 5);
    assert_non_null(strstr(steps.reason, "it needs a pause of 12s, but max-pause is 2s"));
    /* The reason is on its way, so neither a calm guest nor a ticket revives the migration. */
    assert_int_equal(status(&steps, MIGRATION_STATE_ACTIVE, 99, 0, now), MIGRATION_NOTHING);
    migration_steps_extend(&steps, LIFETIME, now);
    now += MIGRATION_ABORT_WAIT_MS;
    assert_int_equal(simple(&steps, MIGRATION_TIME, now), MIGRATION_CANCEL);
    assert_int_equal(done(&steps, now), MIGRATION_NOTHING);
    assert_int_equal(status(&steps, MIGRATION_STATE_CANCELLED, 0, 0, now), MIGRATION_CLEAN_UP);
    assert_int_equal(done(&steps, now), MIGRATION_FINISHED);
    assert_int_equal(steps.outcome, MIGRATION_RUNS_ON);
}

TEST(a_pause_that_overruns_its_bound_ends_the_migration)
{
    const uint64_t end = NOW + MAX_PAUSE + MIGRATION_OVERRUN_MS;
    struct migration_steps steps;

    start_source(&steps);
    assert_int_equal(status(&steps, MIGRATION_STATE_ACTIVE, 2, 0, NOW), MIGRATION_STOP);
    assert_int_equal(done(&steps, NOW), MIGRATION_SETTLE);
    assert_int_equal(done(&steps, NOW), MIGRATION_NOTHING);
    assert_int_equal(simple(&steps, MIGRATION_TIME, end - 1), MIGRATION_ASK);
    assert_false(steps.has_given_up);
    assert_int_equal(status(&steps, MIGRATION_STATE_ACTIVE, 2, 10, end), MIGRATION_NOTHING);
    assert_non_null(strstr(steps.reason, "exceeded max-pause"));
    assert_int_equal(status(&steps, MIGRATION_STATE_PRE_SWITCHOVER, 0, 0, end), MIGRATION_CANCEL);
}

TEST(stopping_it_cancels_and_a_completion_that_came_first_counts)
{
    struct migration_steps steps;

    start_source(&steps);
    assert_int_equal(simple(&steps, MIGRATION_STOP_IT, NOW), MIGRATION_CANCEL);
    assert_int_equal(done(&steps, NOW), MIGRATION_NOTHING);
    assert_int_equal(status(&steps, MIGRATION_STATE_CANCELLED, 0, 0, NOW), MIGRATION_CLEAN_UP);
    assert_int_equal(done(&steps, NOW), MIGRATION_FINISHED);
    assert_int_equal(steps.outcome, MIGRATION_RUNS_ON);

    start_source(&steps);
    assert_int_equal(simple(&steps, MIGRATION_STOP_IT, NOW), MIGRATION_CANCEL);
    assert_int_equal(status(&steps, MIGRATION_STATE_COMPLETED, 0, 0, NOW), MIGRATION_NOTHING);
    assert_int_equal(done(&steps, NOW), MIGRATION_CLEAN_UP);
    assert_int_equal(done(&steps, NOW), MIGRATION_FREEZE);
    assert_int_equal(done(&steps, NOW), MIGRATION_FINISHED);
    assert_int_equal(steps.outcome, MIGRATION_FROZEN);
    assert_true(steps.is_complete);
}

TEST(a_destination_that_fails_is_destroyed)
{
    struct migration_steps steps;

    assert_int_equal(
        migration_steps_start(&steps, SIDE_DESTINATION, false, MAX_PAUSE, LIFETIME, NOW),
        MIGRATION_PREPARE);
    assert_int_equal(done(&steps, NOW), MIGRATION_LISTEN);
    assert_int_equal(failed(&steps, NOW), MIGRATION_DESTROY);
    assert_int_equal(done(&steps, NOW), MIGRATION_FINISHED);
    assert_int_equal(steps.outcome, MIGRATION_LOST);
    /* One that cannot be frozen is worth as little. */
    assert_int_equal(
        migration_steps_start(&steps, SIDE_DESTINATION, false, MAX_PAUSE, LIFETIME, NOW),
        MIGRATION_PREPARE);
    assert_int_equal(done(&steps, NOW), MIGRATION_LISTEN);
    assert_int_equal(done(&steps, NOW), MIGRATION_NOTHING);
    assert_int_equal(status(&steps, MIGRATION_STATE_COMPLETED, 0, 0, NOW), MIGRATION_CLEAN_UP);
    assert_int_equal(done(&steps, NOW), MIGRATION_FREEZE);
    assert_int_equal(failed(&steps, NOW), MIGRATION_DESTROY);
}

TEST(what_comes_late_or_unasked_changes_nothing)
{
    struct migration_steps steps;

    start_source(&steps);
    assert_int_equal(done(&steps, NOW), MIGRATION_NOTHING);
    assert_int_equal(failed(&steps, NOW), MIGRATION_NOTHING);
    assert_int_equal(status(&steps, MIGRATION_STATE_FAILED, 0, 0, NOW), MIGRATION_CLEAN_UP);
    assert_int_equal(status(&steps, MIGRATION_STATE_ACTIVE, 0, 0, NOW), MIGRATION_NOTHING);
    assert_int_equal(steps.state, MIGRATION_STATE_FAILED);
    assert_int_equal(done(&steps, NOW), MIGRATION_FINISHED);
    assert_int_equal(done(&steps, NOW), MIGRATION_NOTHING);
    assert_int_equal(simple(&steps, MIGRATION_GONE, NOW), MIGRATION_NOTHING);
    assert_int_equal(steps.outcome, MIGRATION_RUNS_ON);
}

/* --- random worlds --- */

enum { SEEDS = 3000, TURNS_MAX = 5000, ACTION_MS_MAX = 10000 };

/* A QEMU, its guest and its launcher, as far as a source is concerned. */
struct world {
    uint32_t seed;
    uint64_t now;
    enum migration_state state;
    bool guest_runs, was_running, began, settled, frozen, broken, device_state_sent, is_gone;
    unsigned passes, fault_rate;
};

static uint32_t next_random(struct world *world)
{
    world->seed ^= world->seed << 13;
    world->seed ^= world->seed >> 17;
    world->seed ^= world->seed << 5;
    return world->seed;
}

static bool chance(struct world *world, unsigned one_in)
{
    return one_in && next_random(world) % one_in == 0;
}

/* QEMU gives up: it resumes a guest that it stopped itself. The launcher sees a guest that runs
 * though it was settled, and stops it. */
static void world_end(struct world *world, enum migration_state state)
{
    world->state = state;
    if (world->was_running && !world->frozen) {
        world->guest_runs = true;
    }
    if (world->settled && world->guest_runs) {
        world->frozen = true;
        world->guest_runs = false;
    }
}

static void world_turn(struct world *world)
{
    if (world->frozen || world->is_gone) {
        return;
    }
    if (world->state == MIGRATION_STATE_ACTIVE && !world->device_state_sent) {
        world->passes++;
        /* It switches over when nothing is left, or by itself now and then. */
        if ((!world->guest_runs && chance(world, 2)) || chance(world, 40)) {
            world->was_running = world->guest_runs;
            world->guest_runs = false;
            world->state = MIGRATION_STATE_PRE_SWITCHOVER;
        }
    } else if (world->state == MIGRATION_STATE_ACTIVE && chance(world, 2)) {
        world->state = MIGRATION_STATE_COMPLETED;
    }
    if ((world->state == MIGRATION_STATE_ACTIVE ||
         world->state == MIGRATION_STATE_PRE_SWITCHOVER) &&
        chance(world, world->fault_rate * 4)) {
        world_end(world, MIGRATION_STATE_FAILED);
    }
    if (chance(world, world->fault_rate * 40)) {
        world->is_gone = true;
        world->guest_runs = false;
    }
    if (chance(world, world->fault_rate * 20)) {
        world->broken = true; /* QEMU does not answer any more */
    }
}

/* Carries an action out; false: it fails (and may have had its effect all the same). */
static bool world_do(struct world *world, enum migration_action action)
{
    const bool is_launchers = action == MIGRATION_SETTLE || action == MIGRATION_FREEZE;
    bool works = !chance(world, world->fault_rate), has_effect = works || chance(world, 2);

    if (!is_launchers && (world->broken || world->frozen || world->is_gone)) {
        works = has_effect = false;
    }
    if (has_effect && action == MIGRATION_MIGRATE) {
        world->state = MIGRATION_STATE_ACTIVE;
        world->began = true;
    }
    if (has_effect && action == MIGRATION_STOP && world->guest_runs) {
        world->guest_runs = false;
    }
    if (action == MIGRATION_CONTINUE) {
        /* The rule that everything rests on. */
        assert_true(world->settled);
        if (has_effect && world->state == MIGRATION_STATE_PRE_SWITCHOVER) {
            world->state = MIGRATION_STATE_ACTIVE;
            world->device_state_sent = true;
        }
    }
    if (has_effect && action == MIGRATION_CANCEL && world->began &&
        world->state != MIGRATION_STATE_COMPLETED && world->state != MIGRATION_STATE_FAILED) {
        world_end(world, MIGRATION_STATE_CANCELLED);
    }
    if (is_launchers) {
        /* The launcher does what it is asked, or the VM is stopped already. */
        world->settled = true;
        if (action == MIGRATION_FREEZE) {
            world->frozen = true;
            world->guest_runs = false;
        }
        if (world->guest_runs) {
            /* Its witness: a guest that runs on is stopped. It resumed before, or stop failed. */
            world->frozen = true;
            world->guest_runs = false;
        }
    }
    world->now += next_random(world) % (works ? 20 : ACTION_MS_MAX);
    return works;
}

static void run(uint32_t seed)
{
    struct world world = {.seed = seed * 2654435761U + 1,
                          .now = NOW,
                          .guest_runs = true,
                          .fault_rate = seed % 4 == 0 ? 0 : 5 + seed % 60};
    struct migration_steps steps;
    enum migration_action action =
        migration_steps_start(&steps, SIDE_SOURCE, seed % 3 == 0, MAX_PAUSE, LIFETIME, world.now);
    unsigned turns = 0;

    while (action != MIGRATION_FINISHED) {
        struct migration_input input = {.kind = MIGRATION_TIME};

        assert_true(++turns < TURNS_MAX);
        world_turn(&world);
        if (world.is_gone) {
            input.kind = MIGRATION_GONE;
        } else if (action == MIGRATION_ASK) {
            bool answers = !world.broken && !world.frozen && !chance(&world, world.fault_rate);

            input = (struct migration_input){
                .kind = answers ? MIGRATION_STATUS : MIGRATION_FAILED_IT,
                .is_answer = true,
                .state = world.state,
                .sample = sample_at(world.passes, next_random(&world) % 2000, world.now)};
            world.now += answers ? next_random(&world) % 5 : 5000;
        } else if (action != MIGRATION_NOTHING) {
            input.kind = world_do(&world, action) ? MIGRATION_DONE : MIGRATION_FAILED_IT;
        } else if (chance(&world, world.fault_rate * 30)) {
            input.kind = MIGRATION_STOP_IT;
        } else if (chance(&world, 3) && !world.broken && !world.frozen) {
            input = (struct migration_input){.kind = MIGRATION_STATUS, .state = world.state};
        } else {
            uint64_t next = migration_steps_next_ms(&steps);

            assert_true(next != UINT64_MAX);
            world.now = next > world.now ? next : world.now;
        }
        action = migration_steps_take(&steps, &input, world.now);
    }
    assert_true(world.now <= NOW + LIFETIME + MIGRATION_CANCEL_GRACE_MS + 12 * ACTION_MS_MAX);
    switch (steps.outcome) {
    case MIGRATION_RUNS_ON:
        assert_false(world.settled);
        assert_false(world.device_state_sent);
        assert_false(steps.is_complete);
        break;
    case MIGRATION_FROZEN:
        assert_true(world.settled);
        assert_false(world.guest_runs);
        if (steps.is_complete) {
            assert_int_equal(world.state, MIGRATION_STATE_COMPLETED);
        }
        break;
    case MIGRATION_LOST:
        assert_true(world.is_gone);
        break;
    case MIGRATION_LOADED:
        fail();
        break;
    }
    if (world.fault_rate == 0) {
        assert_int_equal(steps.outcome, MIGRATION_FROZEN);
        assert_true(steps.is_complete);
    }
}

TEST(in_every_world_a_source_runs_unsettled_or_ends_frozen)
{
    for (uint32_t seed = 1; seed <= SEEDS; seed++) {
        run(seed);
    }
}
