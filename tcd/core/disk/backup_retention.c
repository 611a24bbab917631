#include "tcd/core/disk/backup_retention.h"

#include "lib/base/arithmetic.h"
#include "tcd/core/disk/backup_places.h"

#include <stdlib.h>
#include <string.h>

enum { DAY_S = 86400, ROUNDING_S = 2 };

enum quality { QUALITY_UNUSABLE, QUALITY_USABLE, QUALITY_GOOD };

struct decision {
    const struct kept_backup *kept;
    unsigned count;
    uint64_t steady_s;
    uint8_t qualities[CORE_BACKUP_COUNT_MAX];
    struct backup_reasons reasons;
};

/* --- the calendar --- */

/* Years begin in March here, which puts leap days at their ends. Each 400 years are alike. */
static uint64_t month_number(uint64_t day)
{
    enum { CYCLE_DAYS = 146097, DAYS_BEFORE_1970 = 719468 };
    const uint64_t cycle = (day + DAYS_BEFORE_1970) / CYCLE_DAYS;
    const uint64_t rest = (day + DAYS_BEFORE_1970) % CYCLE_DAYS;
    const uint64_t year = (rest - rest / 1460 + rest / 36524 - rest / (CYCLE_DAYS - 1)) / 365;
    const uint64_t day_of_year = rest - (365 * year + year / 4 - year / 100);

    return (cycle * 400 + year) * 12 + (5 * day_of_year + 2) / 153;
}

/* Weeks begin on Monday, and 1970 began on a Thursday. */
static uint64_t period_number(enum backup_period period, uint64_t date_s)
{
    const uint64_t day = date_s / DAY_S;
    const uint64_t numbers[] = {day, (day + 3) / 7, month_number(day)};

    return numbers[period];
}

/* Backups from different days must not count as one day's because the date was frozen or set back.
 * The same holds for weeks and months. */
static bool share_period(enum backup_period period, const struct kept_backup *one,
                         const struct kept_backup *other)
{
    return period_number(period, backup_began(one).date_s) ==
               period_number(period, backup_began(other).date_s) &&
           period_number(period, one->lag_s) == period_number(period, other->lag_s);
}

/* The date that it would be now if the date had kept pace since this backup. */
static uint64_t paced_date_s(const struct decision *decision, unsigned index)
{
    const struct moment began = backup_began(&decision->kept[index]);

    return decision->steady_s != 0 ? moment_date_of(began, decision->steady_s) : UINT64_MAX / 2;
}

/* --- the decision --- */

static void qualities_find(struct decision *decision)
{
    for (unsigned i = 0; i < decision->count; i++) {
        const struct kept_backup *backup = &decision->kept[i];
        const enum quality own = backup->is_authenticated ? QUALITY_GOOD : QUALITY_USABLE;
        const enum quality base =
            backup->is_full || i == 0 ? QUALITY_GOOD : decision->qualities[i - 1];

        decision->qualities[i] =
            backup->is_damaged ? QUALITY_UNUSABLE : (uint8_t)min_u64(own, base);
    }
}

static void last_keep(struct decision *decision, const struct backup_plan *plan)
{
    uint64_t requested = 0, scheduled = 0;
    bool has_good = false;

    for (unsigned i = decision->count; i-- > 0;) {
        const uint64_t slots =
            plan->interval_s == 0
                ? scheduled
                : backup_slot(plan, paced_date_s(decision, i) + backup_slack_s(plan)) -
                      backup_slot(plan, backup_began(&decision->kept[i]).date_s);

        if (requested + min_u64(scheduled, slots) < plan->keep) {
            decision->reasons.of[i] |= BACKUP_KEPT_LAST;
        } else if (!has_good && decision->qualities[i] == QUALITY_GOOD) {
            decision->reasons.of[i] |= BACKUP_KEPT_GOOD;
        }
        has_good |= decision->qualities[i] == QUALITY_GOOD;
        if (decision->qualities[i] != QUALITY_UNUSABLE) {
            requested += decision->kept[i].was_requested;
            scheduled += !decision->kept[i].was_requested;
        }
    }
}

/* A full backup stands for its period at the least cost, because it needs no other. */
static unsigned merit(const struct decision *decision, unsigned index)
{
    return 2U * decision->qualities[index] + decision->kept[index].is_full;
}

static void periods_keep(struct decision *decision, enum backup_period period, uint32_t count)
{
    uint64_t later = 0;

    for (unsigned end = decision->count; end > 0;) {
        const struct kept_backup *newest = &decision->kept[--end];
        unsigned best = end;
        uint64_t passed;

        while (end > 0 && share_period(period, &decision->kept[end - 1], newest)) {
            end--;
            best = merit(decision, end) > merit(decision, best) ? end : best;
        }
        passed = period_number(period, paced_date_s(decision, best) + DATE_TOLERANCE_S) -
                 period_number(period, backup_began(&decision->kept[best]).date_s);
        if (decision->qualities[best] != QUALITY_UNUSABLE && min_u64(later++, passed) < count) {
            decision->reasons.of[best] |= (uint8_t)(1U << period);
        }
    }
}

static void bases_keep(struct decision *decision)
{
    uint8_t *reasons = decision->reasons.of;

    for (unsigned i = decision->count; i-- > 0;) {
        const bool is_continued = i + 1 < decision->count && !decision->kept[i + 1].is_full;
        const uint8_t next = is_continued ? reasons[i + 1] : 0;

        if (reasons[i] == 0 && (next & ~BACKUP_KEPT_SPARED) != 0) {
            reasons[i] = BACKUP_KEPT_BASE;
        } else if (reasons[i] == 0 &&
                   (next != 0 || decision->kept[i].spared_until_s > decision->steady_s)) {
            reasons[i] = BACKUP_KEPT_SPARED;
        }
    }
}

/* A valid plan fits by itself, but damaged and spared backups come on top. The oldest chain then
 * gives way, unless it has the newest good backup. */
static void room_make(struct decision *decision)
{
    unsigned good = decision->count, first = 0;

    for (unsigned i = 0; i < decision->count; i++) {
        good = decision->qualities[i] == QUALITY_GOOD ? i : good;
    }
    for (unsigned end = 1; end < decision->count; end++) {
        if (decision->kept[end].is_full && (good < first || good >= end)) {
            memset(&decision->reasons.of[first], 0, end - first);
            return;
        }
        first = decision->kept[end].is_full ? end : first;
    }
}

struct backup_reasons backup_retention_decide(const struct vm_backups *backups,
                                              const struct backup_plan *plan, uint64_t steady_s)
{
    struct decision decision = {backups->kept, backups->kept_count, .steady_s = steady_s};

    qualities_find(&decision);
    last_keep(&decision, plan);
    for (enum backup_period period = 0; period < BACKUP_PERIOD_COUNT; period++) {
        periods_keep(&decision, period, plan->keep_periods[period]);
    }
    bases_keep(&decision);
    if (!memchr(decision.reasons.of, 0, sizeof decision.reasons.of)) {
        room_make(&decision);
    }
    return decision.reasons;
}

/* The steady clock only loses time, so it gives each date a lower and an upper bound. */
void backup_dates_find(const struct vm_backups *backups, struct moment now,
                       uint64_t ret_dates_s[CORE_BACKUP_COUNT_MAX])
{
    struct moment trusted = {0};

    for (unsigned i = 0; i < backups->kept_count; i++) {
        const struct moment began = backups->kept[i].began;
        const uint64_t latest_s = moment_date_of(now, began.steady_s);
        const uint64_t earliest_s = trusted.steady_s ? moment_date_of(trusted, began.steady_s) : 0;

        if (began.steady_s == 0) {
            ret_dates_s[i] = min_u64(backups->kept[i].time_s, now.date_s);
        } else if (began.date_s <= latest_s + DATE_TOLERANCE_S &&
                   began.date_s + DATE_TOLERANCE_S >= earliest_s) {
            trusted = began;
            ret_dates_s[i] = began.date_s;
        } else {
            ret_dates_s[i] = earliest_s ?: latest_s;
        }
    }
}

/* --- the length of chains --- */

static bool has_room_for_a_chain_in_each_period(const struct backup_plan *plan)
{
    uint64_t chains = 1;

    for (enum backup_period period = 0; period < BACKUP_PERIOD_COUNT; period++) {
        chains += plan->keep_periods[period];
    }
    return plan->keep + chains * plan->full_every < CORE_BACKUP_COUNT_MAX;
}

/* Whether `next`, as an increment, would make the chain that begins at `first` cost its periods
 * more than backup_plan_size() allows them. */
static bool overspends(const struct vm_backups *backups, unsigned first,
                       const struct kept_backup *next, enum backup_period period)
{
    uint64_t periods = 1;

    for (unsigned i = first; i < backups->kept_count; i++) {
        periods += !share_period(period, &backups->kept[i],
                                 i + 1 < backups->kept_count ? &backups->kept[i + 1] : next);
    }
    return periods > 1 && backups->kept_count - first >=
                              periods * backup_period_increments(&backups->plan, period);
}

/* How far the date has fallen behind the steady clock, for a backup that begins at this moment. */
static uint64_t lag_find(const struct vm_backups *backups, struct moment began)
{
    const struct kept_backup *last;
    uint64_t paced_s;

    if (began.steady_s == 0 || backups->kept_count == 0) {
        return 0;
    }
    last = &backups->kept[backups->kept_count - 1];
    paced_s = moment_date_of(backup_began(last), began.steady_s);
    return last->lag_s + (paced_s > began.date_s + ROUNDING_S ? paced_s - began.date_s : 0);
}

/* A VM that is often off, or many requests, can leave each period with a long chain and no full
 * backup. That is harmless, and saves uploads, as long as the list has room for all those chains.
 */
bool backup_retention_ends_chain(const struct vm_backups *backups, struct moment now)
{
    const struct backup_plan *plan = &backups->plan;
    const struct kept_backup next = {.began = now, .lag_s = lag_find(backups, now)};
    unsigned first = backups->kept_count;

    while (first > 0 && !backups->kept[--first].is_full) {
    }
    if (backups->kept_count - first >= plan->full_every) {
        return true;
    }
    for (enum backup_period period = 0; period < BACKUP_PERIOD_COUNT; period++) {
        if (plan->keep_periods[period] > 0 && overspends(backups, first, &next, period)) {
            return !has_room_for_a_chain_in_each_period(plan);
        }
    }
    return false;
}

/* --- changes of the list --- */

static uint64_t steady_or_zero(const struct registry *registry)
{
    return registry_level(registry) >= LEVEL_STEADY_CLOCK ? registry_now(registry).steady_s : 0;
}

/* The leader removes the last entry first, so the rest of a chain stays usable meanwhile. */
void backup_retention_apply(const struct registry *registry, struct vm_backups *backups)
{
    const struct backup_reasons reasons =
        backup_retention_decide(backups, &backups->plan, steady_or_zero(registry));
    const unsigned count = TAKE(backups->kept_count);

    for (unsigned i = 0; i < count; i++) {
        if (reasons.of[i] == 0) {
            backup_places_expire(backups, &backups->kept[i]);
        } else {
            backups->kept[backups->kept_count++] = backups->kept[i];
        }
    }
}

void backup_retention_add(const struct registry *registry, struct vm_backups *backups,
                          struct kept_backup made)
{
    if (registry_level(registry) >= LEVEL_STEADY_CLOCK) {
        made.began = backups->attempt.began;
        made.was_requested = backups->attempt.answers > backups->answered;
    }
    made.lag_s = lag_find(backups, made.began);
    backups->kept = reallocarray(backups->kept, backups->kept_count + 1, sizeof *backups->kept);
    ASSERT(backups->kept);
    backups->kept[backups->kept_count++] = made;
    backup_retention_apply(registry, backups);
}

/* A backup that only its chain still needs is spared too, because the chain may end at any time. */
void backup_retention_change(const struct registry *registry, struct vm_backups *backups,
                             const struct backup_plan *plan, bool deletes_at_once)
{
    enum { INDIRECT = BACKUP_KEPT_BASE | BACKUP_KEPT_SPARED };
    const uint64_t steady_s = steady_or_zero(registry);
    const struct backup_reasons before = backup_retention_decide(backups, &backups->plan, steady_s);
    const struct backup_reasons after = backup_retention_decide(backups, plan, steady_s);

    for (unsigned i = 0; i < backups->kept_count && steady_s != 0; i++) {
        if (deletes_at_once || (after.of[i] & ~INDIRECT) != 0) {
            backups->kept[i].spared_until_s = 0;
        } else if ((before.of[i] & ~INDIRECT) != 0) {
            backups->kept[i].spared_until_s = steady_s + BACKUP_SPARED_S;
        }
    }
    backups->plan = *plan;
    backup_retention_apply(registry, backups);
}
