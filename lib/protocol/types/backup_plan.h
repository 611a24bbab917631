/* When a VM is backed up incrementally, and how many backups are kept. Pure. */
#ifndef TCCP_PROTOCOL_BACKUP_PLAN_H
#define TCCP_PROTOCOL_BACKUP_PLAN_H

#include "lib/base/arithmetic.h"
#include "lib/base/sha256.h"

/* The disks that a restore in place replaces are kept in snapshots whose name begins with this. */
#define REPLACED_SNAPSHOT_PREFIX "before-restore-"

enum {
    BACKUP_INTERVAL_MIN_S = 60,
    BACKUP_INTERVAL_MAX_S = 366 * 86400,
    BACKUP_KEEP_MAX = 400,
    BACKUP_FULL_EVERY_MAX = 100,
    BACKUP_CHAIN_SIZE_MAX = 16 * 1024,                       /* bytes of a VmBackupChain */
    BACKUP_CA_SIZE_MAX = 8192,                               /* bytes of PEM */
    BACKUP_DESTINATION_SIZE_MAX = BACKUP_CA_SIZE_MAX + 1024, /* bytes, when it is sealed */
    BACKUP_EARLIER_PLACE_COUNT_MAX = 8,
    BACKUP_PREDECESSORS_SIZE_MAX = 2048, /* bytes, when they are sealed */
    BACKUP_HERITAGE_SIZE_MAX = BACKUP_DESTINATION_SIZE_MAX + BACKUP_PREDECESSORS_SIZE_MAX + 64,
};

enum backup_period { BACKUP_DAILY, BACKUP_WEEKLY, BACKUP_MONTHLY, BACKUP_PERIOD_COUNT };

/* Why a backup is kept. These values are sent, and each period has the bit of its number. */
enum backup_reason {
    BACKUP_KEPT_DAILY = 1 << BACKUP_DAILY,
    BACKUP_KEPT_WEEKLY = 1 << BACKUP_WEEKLY,
    BACKUP_KEPT_MONTHLY = 1 << BACKUP_MONTHLY,
    BACKUP_KEPT_LAST = 1 << 3,
    BACKUP_KEPT_GOOD = 1 << 4,   /* It is the last one that is authenticated and undamaged. */
    BACKUP_KEPT_BASE = 1 << 5,   /* A kept backup continues it. */
    BACKUP_KEPT_SPARED = 1 << 6, /* A change of the plan has dropped it less than a day ago. */
};

/* Why a schedule needs attention. These values are stored and sent. */
enum backup_problem {
    BACKUP_CURRENT,
    BACKUP_NEEDS_DESTINATION,
    BACKUP_NEEDS_POLICY,
    BACKUP_NEEDS_UPGRADE,
    BACKUP_NEEDS_START,
    BACKUP_FAILED,
    BACKUP_OVERDUE,
    BACKUP_PROBLEM_COUNT
};

/* No backup can be made until somebody acts. */
static inline bool backup_problem_blocks(uint32_t problem)
{
    return problem != BACKUP_CURRENT && problem != BACKUP_FAILED && problem != BACKUP_OVERDUE;
}

struct backup_plan {
    uint32_t interval_s; /* 0: only on request */
    uint32_t offset_s;   /* Backups are due when the time modulo the interval is this. */
    uint32_t keep;       /* at least so many; 0: there is no plan */
    uint32_t full_every; /* the length of a chain */
    /* The SHA-256 of the owner's URL, or the key id whose directory in the image store is used. */
    struct digest place;
    uint32_t keep_periods[BACKUP_PERIOD_COUNT]; /* one backup for each of so many */
};

/* How many increments the plan has in one period without a full backup. 0 if every period has one.
 */
static inline uint64_t backup_period_increments(const struct backup_plan *plan,
                                                enum backup_period period)
{
    static const uint64_t lengths_s[BACKUP_PERIOD_COUNT] = {86400, UINT64_C(7) * 86400,
                                                            UINT64_C(31) * 86400};
    const bool has_full = (uint64_t)plan->interval_s * plan->full_every <= lengths_s[period];

    return has_full ? 0 : (lengths_s[period] + plan->interval_s - 1) / plan->interval_s;
}

/* About how many backups the plan keeps. A period without a full backup costs its increments. */
static inline uint64_t backup_plan_size(const struct backup_plan *plan)
{
    uint64_t size = plan->keep;

    for (enum backup_period period = 0; period < BACKUP_PERIOD_COUNT; period++) {
        size += plan->keep_periods[period] * max_u64(backup_period_increments(plan, period), 1);
    }
    return size;
}

/* Numbers the intervals of a plan that has one. Interval n ends at n * interval_s + offset_s. */
static inline uint64_t backup_slot(const struct backup_plan *plan, uint64_t date_s)
{
    return (date_s + plan->interval_s - plan->offset_s) / plan->interval_s;
}

/* How much a restart or a delay may take from an interval, by the steady clock. */
static inline uint64_t backup_slack_s(const struct backup_plan *plan)
{
    return min_u64(plan->interval_s / 4, 300);
}

static inline bool backup_plan_is_valid(const struct backup_plan *plan)
{
    return (plan->interval_s == 0 || plan->interval_s >= BACKUP_INTERVAL_MIN_S) &&
           plan->interval_s <= BACKUP_INTERVAL_MAX_S && plan->offset_s < (plan->interval_s ?: 1) &&
           plan->keep > 0 && backup_plan_size(plan) <= BACKUP_KEEP_MAX && plan->full_every > 0 &&
           plan->full_every <= BACKUP_FULL_EVERY_MAX && !digest_is_zero(&plan->place);
}

#endif
