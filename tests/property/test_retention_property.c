/*
 * The retention of backups on drawn plans and histories. With a right date it keeps what the C
 * library's calendar says, and with any date it holds the invariants of backup_retention.h. Run one
 * seed alone with `test_retention_property SEED`.
 */
#include "tcd/core/disk/backup_retention.h"
#include "tcd/core/state.h"
#include "tests/property/repetitions.h"
#include "tests/support/base/test.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define HOUR_S UINT64_C(3600)
#define DAY_S UINT64_C(86400)

enum { STEP_COUNT = 700 };

#define CHECK(condition)                                                                           \
    do {                                                                                           \
        if (!(condition)) {                                                                        \
            fail_msg("seed %" PRIu64 ", backup %u: %s", run->seed, run->count, #condition);        \
        }                                                                                          \
    } while (0)

/* A backup's name is its number, from 1. */
struct run {
    uint64_t seed, random;
    struct registry registry;
    struct vm_backups backups;
    unsigned count;
    struct kept_backup made[STEP_COUNT + 1];
    char periods[STEP_COUNT + 1][BACKUP_PERIOD_COUNT][16];
};

static uint64_t draw(struct run *run, uint64_t bound)
{
    run->random ^= run->random << 13;
    run->random ^= run->random >> 7;
    run->random ^= run->random << 17;
    return run->random % bound;
}

static void plan_draw(struct run *run)
{
    static const uint32_t intervals_s[] = {HOUR_S, 6 * HOUR_S, DAY_S, 3 * DAY_S, 7 * DAY_S};
    struct backup_plan *plan = &run->backups.plan;

    do {
        *plan = (struct backup_plan){.interval_s = intervals_s[draw(run, ARRAY_SIZE(intervals_s))],
                                     .keep = 1 + (uint32_t)draw(run, draw(run, 8) ? 20 : 400),
                                     .full_every = 1 + (uint32_t)draw(run, draw(run, 4) ? 15 : 100),
                                     .place = {{1}}};
        plan->offset_s = (uint32_t)draw(run, plan->interval_s);
        for (unsigned period = 0; period < BACKUP_PERIOD_COUNT; period++) {
            plan->keep_periods[period] = draw(run, 3) ? (uint32_t)draw(run, 15) : 0;
        }
    } while (!backup_plan_is_valid(plan));
}

static void time_pass(struct run *run, uint64_t duration_s)
{
    run->registry.clock.now.date_s += duration_s;
    run->registry.clock.now.steady_s += duration_s;
}

static void back_up(struct run *run, bool is_requested, bool is_authenticated)
{
    static const char *const formats[] = {"%F", "%G-%V", "%Y-%m"};
    struct vm_backups *backups = &run->backups;
    const struct moment now = run->registry.clock.now;
    const unsigned number = ++run->count;
    struct tm parts;

    run->made[number] = (struct kept_backup){
        .time_s = number,
        .is_full = number == 1 || backup_retention_ends_chain(backups, now),
        .is_authenticated = is_authenticated,
    };
    backups->attempt = (struct backup_attempt){.began = now, .answers = is_requested};
    backup_retention_add(&run->registry, backups, run->made[number]);
    run->made[number] = backups->kept[backups->kept_count - 1];
    gmtime_r(&(time_t){(time_t)now.date_s}, &parts);
    for (unsigned period = 0; period < BACKUP_PERIOD_COUNT; period++) {
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"
        (void)strftime(run->periods[number][period], 16, formats[period], &parts);
#pragma GCC diagnostic pop
    }
    CHECK(backups->kept_count < CORE_BACKUP_COUNT_MAX);
    CHECK(run->made[number].time_s == number);
    for (unsigned i = 0; i < backups->kept_count; i++) {
        CHECK(backups->kept[i].is_full ||
              (i > 0 && backups->kept[i - 1].time_s == backups->kept[i].time_s - 1));
    }
}

static bool is_kept(const struct run *run, unsigned number)
{
    for (unsigned i = 0; i < run->backups.kept_count; i++) {
        if (run->backups.kept[i].time_s == number) {
            return true;
        }
    }
    return false;
}

static void seed_play(uint64_t seed, void (*play)(struct run *run))
{
    struct run *run = calloc(1, sizeof *run);

    assert_non_null(run);
    run->seed = seed;
    run->random = seed * 0x9e3779b97f4a7c15U + 1;
    run->registry.level = LEVEL_LATEST;
    run->registry.clock.now = (struct moment){1500000000 + draw(run, 3000000000), 1700000000};
    plan_draw(run);
    play(run);
    free(run->backups.kept);
    free(run->backups.expired);
    free(run);
}

static void for_each_seed(void (*play)(struct run *run))
{
    const uint64_t only = test_program.only_seed, count = repetitions(40, 5000);

    for (uint64_t seed = only ? only : 1; seed <= (only ? only : count); seed++) {
        seed_play(seed, play);
    }
}

/* --- a right date --- */

/* Marks the newest full backup of each of the last periods, or else its newest backup. */
static void periods_mark(const struct run *run, unsigned period, bool *wanted)
{
    unsigned number = run->count;

    for (unsigned n = 0; n < run->backups.plan.keep_periods[period] && number > 0; n++) {
        const char *name = run->periods[number][period];
        unsigned best = number;

        for (; number > 0 && strcmp(run->periods[number][period], name) == 0; number--) {
            best = run->made[number].is_full && !run->made[best].is_full ? number : best;
        }
        wanted[best] = true;
    }
}

static void calendar_check(const struct run *run)
{
    bool wanted[STEP_COUNT + 1] = {false};
    unsigned count = 0;

    for (unsigned period = 0; period < BACKUP_PERIOD_COUNT; period++) {
        periods_mark(run, period, wanted);
    }
    for (unsigned number = run->count; number > 0; number--) {
        wanted[number] |= number + run->backups.plan.keep > run->count;
        wanted[number - 1] |= wanted[number] && !run->made[number].is_full;
        count += wanted[number];
    }
    CHECK(run->backups.kept_count == count);
    for (unsigned i = 0; i < run->backups.kept_count; i++) {
        CHECK(wanted[run->backups.kept[i].time_s]);
    }
}

static void honest_play(struct run *run)
{
    const struct backup_plan *plan = &run->backups.plan;
    /* These fit in any case, so no chain may end early. */
    const bool has_short_chains = plan->keep <= 20 && plan->full_every <= 10;

    while (run->count < STEP_COUNT) {
        const uint64_t date_s = run->registry.clock.now.date_s;
        const uint64_t wait_s =
            backup_slot(plan, date_s) * plan->interval_s + plan->offset_s - date_s;
        const bool is_requested = draw(run, 20) == 0;

        /* A VM may be off for a while, and its backup is then late. */
        time_pass(run, is_requested ? draw(run, wait_s) : wait_s);
        time_pass(run, draw(run, 50) == 0 ? draw(run, 40 * DAY_S) : 0);
        back_up(run, is_requested, true);
        calendar_check(run);
        CHECK(!has_short_chains ||
              run->made[run->count].is_full == ((run->count - 1) % plan->full_every == 0));
    }
}

TEST(with_a_right_date_exactly_the_calendars_backups_and_their_bases_are_kept)
{
    for_each_seed(honest_play);
}

/* The VM runs for less than a chain's time at the turn of every second month, and is off between.
 */
static void seasonal_play(struct run *run)
{
    run->backups.plan = (struct backup_plan){
        .interval_s = HOUR_S, .keep = 1, .full_every = 100, .keep_periods = {0, 0, 24}};
    for (int month = 0; run->count + 100 <= STEP_COUNT; month += 2) {
        struct tm turn = {.tm_year = 200, .tm_mon = month, .tm_mday = 1};

        run->registry.clock.now.date_s = (uint64_t)timegm(&turn) - 50 * HOUR_S;
        run->registry.clock.now.steady_s = run->registry.clock.now.date_s;
        for (unsigned hour = 0; hour < 100; hour++) {
            back_up(run, false, true);
            calendar_check(run);
            time_pass(run, HOUR_S);
        }
    }
}

TEST(a_vm_that_is_mostly_off_keeps_all_its_months)
{
    seed_play(1, seasonal_play);
}

/* --- an operator who sets the date --- */

static unsigned last_good(const struct vm_backups *backups)
{
    unsigned number = 0;
    bool is_good = false;

    for (unsigned i = 0; i < backups->kept_count; i++) {
        const struct kept_backup *backup = &backups->kept[i];

        is_good = (is_good || backup->is_full) && backup->is_authenticated && !backup->is_damaged;
        number = is_good ? (unsigned)backup->time_s : number;
    }
    return number;
}

static void hostile_play(struct run *run)
{
    struct vm_backups *backups = &run->backups;
    struct moment *now = &run->registry.clock.now;
    const uint64_t bad_percent = draw(run, 2) ? draw(run, 100) : 0;

    while (run->count < STEP_COUNT) {
        const unsigned good = last_good(backups), count = backups->kept_count;
        const unsigned oldest = count > 0 ? (unsigned)backups->kept[0].time_s : 0;

        time_pass(run, draw(run, 2 * (uint64_t)backups->plan.interval_s));
        now->date_s += draw(run, 4) == 0 ? draw(run, 60 * DAY_S) - 30 * DAY_S : 0;
        back_up(run, false, draw(run, 100) >= bad_percent);
        CHECK(good == 0 || last_good(backups) >= good);
        /* Only a full list drops a backup before its intervals have passed. */
        CHECK(oldest == 0 || is_kept(run, oldest) || count == CORE_BACKUP_COUNT_MAX - 1 ||
              now->steady_s + backup_slack_s(&backups->plan) >
                  run->made[oldest].began.steady_s +
                      (uint64_t)(backups->plan.keep - 1) * backups->plan.interval_s);
        backups->kept[backups->kept_count - 1].is_damaged = draw(run, 300) < bad_percent;
    }
}

TEST(whatever_the_date_and_the_bytes_the_last_good_backup_stays_and_none_expires_early)
{
    for_each_seed(hostile_play);
}

/* Daily backups cover their days of real time, even if the date is too fast or frozen. */
static void dailies_play(struct run *run)
{
    const uint64_t step_s = 6 * HOUR_S, date_step_s = draw(run, 2) ? 0 : draw(run, 9 * DAY_S);
    const struct vm_backups *backups = &run->backups;
    struct moment *now = &run->registry.clock.now;

    run->backups.plan = (struct backup_plan){
        .interval_s = (uint32_t)step_s, .keep = 1, .full_every = 1, .keep_periods = {10}};
    while (run->count < 100) {
        *now = (struct moment){now->date_s + date_step_s, now->steady_s + step_s};
        back_up(run, false, true);
    }
    /* The newest expired one is nine days old, and a slow date can leave a gap of two days. */
    CHECK(backups->kept[0].began.steady_s + 7 * DAY_S <= now->steady_s);
    CHECK(backups->kept_count <= 41);
    for (unsigned i = 1; i < backups->kept_count; i++) {
        CHECK(backups->kept[i].began.steady_s <= backups->kept[i - 1].began.steady_s + 2 * DAY_S);
    }
}

TEST(daily_backups_cover_their_days_at_any_pace_of_the_date)
{
    for_each_seed(dailies_play);
}

static void damaged_play(struct run *run)
{
    run->backups.plan.full_every = 1;
    run->backups.plan.keep = 2;
    back_up(run, true, false);
    while (run->count < 30) {
        time_pass(run, 40 * DAY_S);
        back_up(run, true, true);
        run->backups.kept[run->backups.kept_count - 1].is_damaged = true;
        CHECK(is_kept(run, 1));
    }
}

TEST(a_damaged_backup_displaces_nothing)
{
    for_each_seed(damaged_play);
}
