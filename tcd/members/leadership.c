#include "tcd/members/leadership.h"

#include "lib/base/log.h"
#include "lib/transport/timer.h"
#include "tcd/core/codec/level.h"
#include "tcd/members/levels.h"
#include "tcd/members/membership_plan.h"

#include <config.h>

#include <stdio.h>

/* So long may a leader be in trouble before another one is asked to lead: a TPM may be reset, and
 * who slept reads old news first. */
static const unsigned patience_ms[HINDRANCE_COUNT] = {
    [HINDRANCE_TPM] = 10000,
    [HINDRANCE_CLOCK] = 3000,
};

/* --- what members say --- */

static struct peer_report own_report(const struct tcd *tcd)
{
    struct replica_statistics statistics;
    struct peer_report report = {
        .raft_id = tcd->raft_id,
        .command_level = LEVEL_LATEST,
        .wall_s = time_wall_s(),
        .is_tpm_well = host_is_well(tcd->host),
        .ek_not_after_s = tcd->ek_not_after_s,
        .is_level_held = levels_is_held(tcd),
        .pcrs = tcd->own_pcrs.bank,
        .is_address_unbound = tcd->addresses.is_unbound,
    };

    replica_statistics(tcd->replica, &statistics);
    report.applied_index = statistics.applied_index;
    report.last_index = statistics.last_index;
    report.term = statistics.term;
    report.disk_free = statistics.disk_free;
    report.is_disk_low = statistics.is_disk_low;
    /* A member that is about to be removed hands over like one that is in trouble. */
    report.can_lead = !report.is_disk_low && report.is_tpm_well && tcd->phase == PHASE_RUNNING &&
                      !membership_is_leaving(tcd_registry(tcd), tcd->raft_id);
    (void)snprintf(report.phase, sizeof report.phase, "%s", tcd_phase_name(tcd->phase));
    (void)snprintf(report.version, sizeof report.version, "%s", PACKAGE_VERSION);
    return report;
}

static struct view say(void *argument)
{
    struct tcd *tcd = argument;
    struct peer_report report;

    bytes_free(&tcd->said);
    if (tcd->replica) {
        report = own_report(tcd);
        if (peer_report_pack(&report, &tcd->said) != STATUS_OK) {
            log_event(LOG_WARNING, "member-report-not-made", "member=%s", tcd->config.member);
        }
    }
    return bytes_view(&tcd->said);
}

static void hear(void *argument, uint64_t raft_id, struct view said)
{
    struct tcd *tcd = argument;
    uint64_t now_ms = time_boot_ms();

    peers_heard(&tcd->peers, raft_id, now_ms);
    if (said.size > 0 && peers_take_report(&tcd->peers, raft_id, said, now_ms) != STATUS_OK) {
        log_event(LOG_WARNING, "member-report-malformed", "raft_id=%llu size=%zu",
                  (unsigned long long)raft_id, said.size);
    }
}

struct replica_talk leadership_talk(struct tcd *tcd)
{
    return (struct replica_talk){say, hear, tcd};
}

/* --- who leads --- */

struct conditions leadership_conditions(struct tcd *tcd, uint64_t now_ms)
{
    struct replica_member members[REPLICA_MEMBER_MAX];
    struct conditions_source source = {
        .members = members,
        .count = replica_members(tcd->replica, members),
        .peers = &tcd->peers,
        .own = &tcd->own_report,
        .attentive_ms = tcd->attentive_ms,
        .now_ms = now_ms,
    };

    tcd->own_report = own_report(tcd);
    return conditions_make(&source);
}

static void handed_over(void *argument, enum status status)
{
    (void)argument;
    if (status != STATUS_OK) {
        log_event(LOG_NOTICE, "leadership-kept", "reason=\"%s\"", status_text(status));
    }
}

static void hand_over_when_hindered(struct tcd *tcd, uint64_t now_ms)
{
    struct conditions conditions = leadership_conditions(tcd, now_ms);
    const struct condition *self = conditions_find(&conditions, tcd->raft_id);
    uint64_t successor;

    if (!self || self->hindrance != tcd->hindrance) {
        tcd->hindrance = self ? self->hindrance : HINDRANCE_NONE;
        tcd->hand_over_ms = now_ms + patience_ms[tcd->hindrance];
        tcd->hand_over_backoff = (struct backoff){.base_ms = 1000, .max_ms = 10000};
    }
    if (tcd->hindrance == HINDRANCE_NONE || now_ms < tcd->hand_over_ms) {
        return;
    }
    successor = conditions_successor(&conditions, false);
    if (successor != 0 &&
        replica_step_down(tcd->replica, successor, handed_over, tcd) == STATUS_OK) {
        log_event(LOG_WARNING, "stepping-down", "reason=\"%s\" successor=%llu",
                  hindrance_text(tcd->hindrance), (unsigned long long)successor);
        /* It may not take it, or be of the first release and give it back. */
        tcd->hand_over_ms = now_ms + backoff_next_ms(&tcd->hand_over_backoff);
    }
}

void leadership_tick(struct tcd *tcd, uint64_t now_ms)
{
    uint64_t leader = replica_leader(tcd->replica);

    own_pcrs_tick(tcd);
    /* Who follows talks to its leader alone. */
    if (leader != 0 && leader != tcd->raft_id) {
        tcd->attentive_ms = 0;
    } else if (tcd->attentive_ms == 0) {
        tcd->attentive_ms = now_ms;
    }
    if (tcd_leads(tcd)) {
        hand_over_when_hindered(tcd, now_ms);
    }
}

enum status leadership_hand_over(struct tcd *tcd, replica_done done, void *argument)
{
    struct conditions conditions = leadership_conditions(tcd, time_boot_ms());
    uint64_t successor = conditions_successor(&conditions, true);

    return successor ? replica_step_down(tcd->replica, successor, done, argument)
                     : STATUS_NOT_FOUND;
}
