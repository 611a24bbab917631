#include "tcd/members/conditions.h"

#include <stdlib.h>
#include <sys/param.h>

const char *hindrance_text(enum hindrance hindrance)
{
    static const char *const texts[HINDRANCE_COUNT] = {
        [HINDRANCE_NONE] = "nothing",
        [HINDRANCE_UNKNOWN] = "its condition is not known",
        [HINDRANCE_TPM] = "the TPM does not work",
        [HINDRANCE_CLOCK] = "the clock is wrong",
        [HINDRANCE_DISK] = "the disk is full",
        [HINDRANCE_PHASE] = "it does not take part, or is about to leave",
        [HINDRANCE_BEHIND] = "it does not replicate",
        [HINDRANCE_SILENT] = "it does not answer",
    };

    ASSERT((unsigned)hindrance < HINDRANCE_COUNT);
    return texts[hindrance];
}

/* --- clocks --- */

/* Ahead of this member's own clock; what was said a moment ago has moved on since. */
static int64_t ahead_of_own(const struct conditions_source *source,
                            const struct condition *condition)
{
    const struct peer *peer;
    uint64_t age_ms;

    if (condition->is_self) {
        return 0;
    }
    peer = peers_find(source->peers, condition->raft_id);
    age_ms = source->now_ms - peer->reported_ms;
    return (int64_t)(condition->report->wall_s + age_ms / 1000) - (int64_t)source->own->wall_s;
}

static int compare(const void *left, const void *right)
{
    int64_t a = *(const int64_t *)left, b = *(const int64_t *)right;

    return a < b ? -1 : a > b;
}

static bool is_off(int64_t ahead_s)
{
    return ahead_s > CLOCK_OFF_S || ahead_s < -CLOCK_OFF_S;
}

static void clocks_compare(const struct conditions_source *source, struct conditions *conditions)
{
    int64_t sorted[REPLICA_MEMBER_MAX], median;
    size_t count = 0, close = 0;

    for (size_t i = 0; i < conditions->count; i++) {
        if (conditions->members[i].is_voter && conditions->members[i].report) {
            sorted[count++] = ahead_of_own(source, &conditions->members[i]);
        }
    }
    if (count == 0) {
        return;
    }
    qsort(sorted, count, sizeof sorted[0], compare);
    median = sorted[count / 2];
    for (size_t i = 0; i < count; i++) {
        close += !is_off(sorted[i] - median);
    }
    /* Right is what a majority of all voters agrees on, not of those that happen to answer. */
    conditions->clocks_differ =
        is_off(sorted[count - 1] - sorted[0]) && 2 * close <= conditions->voters;
    for (size_t i = 0; i < conditions->count; i++) {
        struct condition *condition = &conditions->members[i];

        condition->has_clock = condition->report && 2 * close > conditions->voters;
        condition->clock_ahead_s =
            condition->has_clock ? ahead_of_own(source, condition) - median : 0;
        condition->clock_is_wrong = is_off(condition->clock_ahead_s);
    }
}

/* --- members --- */

static void listen_to(const struct conditions_source *source, struct condition *condition)
{
    const struct peer *peer = peers_find(source->peers, condition->raft_id);
    uint64_t since_ms = peer ? peer->heard_ms : 0;

    if (condition->is_self) {
        condition->contact = CONTACT_ANSWERS;
        condition->report = source->own;
        return;
    }
    condition->report = peer_report(peer, source->now_ms);
    if (peer_answers(peer, source->now_ms)) {
        condition->contact = CONTACT_ANSWERS;
        return;
    }
    /* Before, nobody asked it for anything. */
    since_ms = since_ms < source->attentive_ms ? source->attentive_ms : since_ms;
    if (source->attentive_ms != 0 && source->now_ms >= since_ms + PEER_SILENT_MS) {
        condition->contact = CONTACT_SILENT;
        condition->silent_since_ms = since_ms;
    }
}

static enum hindrance hindrance_of(const struct condition *condition)
{
    const struct peer_report *report = condition->report;

    if (condition->contact == CONTACT_SILENT) {
        return HINDRANCE_SILENT;
    }
    if (condition->contact == CONTACT_BEHIND) {
        return HINDRANCE_BEHIND;
    }
    if (!report) {
        return HINDRANCE_UNKNOWN;
    }
    if (report->is_disk_low) {
        return HINDRANCE_DISK;
    }
    if (condition->clock_is_wrong) {
        return HINDRANCE_CLOCK;
    }
    if (!report->is_tpm_well) {
        return HINDRANCE_TPM;
    }
    return report->can_lead ? HINDRANCE_NONE : HINDRANCE_PHASE;
}

struct conditions conditions_make(const struct conditions_source *source)
{
    struct conditions conditions = {.count = source->count};

    for (size_t i = 0; i < source->count; i++) {
        struct condition *condition = &conditions.members[i];

        condition->raft_id = source->members[i].raft_id;
        condition->is_self = condition->raft_id == source->own->raft_id;
        condition->is_voter = source->members[i].role == REPLICA_VOTER;
        listen_to(source, condition);
        if (condition->contact == CONTACT_ANSWERS && source->members[i].is_behind) {
            condition->contact = CONTACT_BEHIND;
        }
        conditions.voters += condition->is_voter;
    }
    clocks_compare(source, &conditions);
    for (size_t i = 0; i < source->count; i++) {
        conditions.members[i].hindrance = hindrance_of(&conditions.members[i]);
    }
    return conditions;
}

const struct condition *conditions_find(const struct conditions *conditions, uint64_t raft_id)
{
    for (size_t i = 0; i < conditions->count; i++) {
        if (conditions->members[i].raft_id == raft_id) {
            return &conditions->members[i];
        }
    }
    return NULL;
}

/* --- disks --- */

void conditions_rate_disk(struct peer_report *report, uint64_t disk_size)
{
    enum { RESERVE_MIB = 256, WARNING_MIB = 2048 };
    const uint64_t size_mib = disk_size >> 20, free_mib = report->disk_free >> 20;
    /* A small file system must remain usable, so it gets smaller limits. */
    const uint64_t reserve_mib = MIN(RESERVE_MIB, size_mib / 3);

    report->is_disk_in_reserve = free_mib < reserve_mib;
    report->is_disk_filling =
        free_mib < MIN(WARNING_MIB, size_mib / 5) || free_mib < reserve_mib + reserve_mib / 2;
}

bool conditions_need_reserve(const struct conditions *conditions)
{
    unsigned short_count = 0, ample_count = 0;

    for (size_t i = 0; i < conditions->count; i++) {
        const struct condition *condition = &conditions->members[i];
        const struct peer_report *report = condition->report;

        if (report && (report->is_disk_in_reserve || report->is_disk_low)) {
            short_count += condition->is_voter;
        } else if (condition->hindrance < HINDRANCE_BEHIND) {
            ample_count += condition->is_voter;
        }
    }
    return short_count > 0 && 2 * ample_count <= conditions->voters;
}

/* --- who could lead best --- */

static bool is_better(const struct condition *one, const struct condition *other)
{
    uint64_t last = one->report ? one->report->last_index : 0;
    uint64_t other_last = other->report ? other->report->last_index : 0;

    return one->hindrance != other->hindrance ? one->hindrance < other->hindrance
                                              : last > other_last;
}

uint64_t conditions_successor(const struct conditions *conditions, bool is_wanted)
{
    const struct condition *best = NULL, *self = NULL;
    bool is_enough;

    for (size_t i = 0; i < conditions->count; i++) {
        const struct condition *condition = &conditions->members[i];

        if (condition->is_self) {
            self = condition;
        } else if (condition->is_voter && condition->hindrance < HINDRANCE_PHASE &&
                   (!best || is_better(condition, best))) {
            best = condition;
        }
    }
    if (!best || !self) {
        return 0;
    }
    /* As good is what is not known to be worse. */
    is_enough = is_wanted
                    ? best->hindrance <= self->hindrance || best->hindrance == HINDRANCE_UNKNOWN
                    : best->hindrance < self->hindrance;
    return is_enough ? best->raft_id : 0;
}
