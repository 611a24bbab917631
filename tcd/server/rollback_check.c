#include "tcd/server/rollback_check.h"

#include "lib/base/log.h"
#include "tcd/core/codec/level.h"
#include "tcd/members/rollback.h"
#include "tcd/server/tcd.h"

enum { PATIENCE_MS = 5000 };

static void suspicion_committed(void *argument, enum status status, const struct outcome *outcome)
{
    struct tcd *tcd = argument;

    tcd->rollback_check.is_proposing = false;
    if (status == STATUS_OK && outcome->verdict == REFUSAL_NONE) {
        tcd->consensus.is_checking_rollback = false;
        log_event(LOG_WARNING, "rollback-suspected",
                  "member=%s hint=\"too few members were stopped cleanly; suspended VMs may need "
                  "their owners' consent to resume\"",
                  tcd->config.member);
    }
}

static void suspicion_propose(struct tcd *tcd, uint64_t term)
{
    struct command command = {.kind = COMMAND_ROLLBACK_SUSPECTED, .rollback_suspected = {term}};

    if (registry_level(tcd_registry(tcd)) < LEVEL_ROLLBACKS) {
        command = (struct command){
            .kind = COMMAND_AUDIT_NOTE,
            .audit_note = {"rollback-suspected: the latest entries before this one may be lost"},
        };
    }
    tcd->rollback_check.is_proposing = true;
    propose(tcd->consensus.replica, &command, suspicion_committed, tcd);
}

/* A founder has nothing to lose yet. A recovery and a handover begin an era, which says more. */
static bool needs_no_check(const struct tcd *tcd)
{
    return !registry_perimeter(tcd_registry(tcd))->adopted ||
           !consensus_is_in_its_era(&tcd->consensus) || consensus_has_handed_over(&tcd->consensus);
}

static void leader_check(struct tcd *tcd, const struct replica_statistics *own, uint64_t now_ms)
{
    struct replica_member members[REPLICA_MEMBER_MAX];
    const size_t count = consensus_members(&tcd->consensus, members);
    const enum rollback_verdict verdict = rollback_judge(own, members, count, &tcd->peers, now_ms);

    if (verdict == ROLLBACK_EXCLUDED || needs_no_check(tcd)) {
        tcd->consensus.is_checking_rollback = false;
    } else if (verdict == ROLLBACK_POSSIBLE || now_ms >= tcd->rollback_check.deadline_ms) {
        suspicion_propose(tcd, own->term);
    }
}

void rollback_check_tick(struct tcd *tcd, uint64_t now_ms)
{
    const struct consensus *consensus = &tcd->consensus;
    const struct peer *leader = peers_find(&tcd->peers, consensus_leader(consensus));
    struct replica_statistics own;

    if (!tcd->anchor) {
        return;
    }
    consensus_statistics(consensus, &own);
    if (consensus->is_checking_rollback && !tcd->rollback_check.is_proposing &&
        replica_is_leader(consensus->replica)) {
        leader_check(tcd, &own, now_ms);
    }
    if (consensus_leads(consensus) ? own.acknowledged_term == own.term
                                   : rollback_has_caught_up(&own, peer_report(leader, now_ms))) {
        replica_mark_intact(consensus->replica);
        own.is_intact = true;
    }
    if (own.is_intact && !tcd->rollback_check.was_intact) {
        log_event(LOG_NOTICE, "log-intact", "member=%s", tcd->config.member);
    }
    tcd->rollback_check.was_intact = own.is_intact;
}

void rollback_check_restart(struct tcd *tcd, bool is_leader, uint64_t now_ms)
{
    tcd->consensus.is_checking_rollback = is_leader && tcd->anchor;
    tcd->rollback_check.deadline_ms = now_ms + PATIENCE_MS;
    rollback_check_tick(tcd, now_ms);
}
