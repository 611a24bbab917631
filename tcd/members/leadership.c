#include "tcd/members/leadership.h"

#include "lib/appliance/init_link.h"
#include "lib/appliance/nic_link.h"
#include "lib/base/log.h"
#include "lib/base/version.h"
#include "lib/transport/timer.h"
#include "tcd/core/codec/level.h"
#include "tcd/members/membership_plan.h"

#include <stdio.h>
#include <unistd.h>

/* So long may a leader be in trouble before another one is asked to lead: a TPM may be reset, and
 * who slept reads old news first. */
static const unsigned patience_ms[HINDRANCE_COUNT] = {
    [HINDRANCE_TPM] = 10000,
    [HINDRANCE_CLOCK] = 3000,
};

void leadership_free(struct leadership *leadership)
{
    bytes_free(&leadership->said);
}

/* --- what members say --- */

static struct peer_report own_report(const struct leadership *leadership)
{
    const struct consensus *consensus = leadership->config.consensus;
    struct peer_report report = leadership->config.describe(leadership->config.argument);
    struct replica_statistics statistics;

    consensus_statistics(consensus, &statistics);
    report.raft_id = consensus->raft_id;
    report.command_level = LEVEL_LATEST;
    report.wall_s = time_wall_s();
    report.applied_index = statistics.applied_index;
    report.last_index = statistics.last_index;
    report.term = statistics.term;
    report.acknowledged_term = statistics.acknowledged_term;
    report.is_log_intact = statistics.is_intact;
    report.is_serving = consensus_leads(consensus);
    report.disk_free = statistics.disk_free;
    report.is_disk_low = statistics.is_disk_low;
    report.is_mirror_degraded = access(HOST_DEGRADED_FILE, F_OK) == 0;
    report.is_bond_degraded = nic_bond_is_degraded("");
    conditions_rate_disk(&report, statistics.disk_size);
    /* A member that is about to be removed hands over like one that is in trouble. */
    report.can_lead = report.can_lead && !report.is_disk_low && report.is_tpm_well &&
                      !membership_is_leaving(consensus_registry(consensus), consensus->raft_id);
    (void)snprintf(report.commit, sizeof report.commit, "%s", version_commit());
    (void)snprintf(report.version, sizeof report.version, "%s", version_number());
    return report;
}

static struct view say(void *argument)
{
    struct leadership *leadership = argument;
    struct peer_report report;

    bytes_free(&leadership->said);
    if (leadership->config.consensus->replica) {
        report = own_report(leadership);
        if (peer_report_pack(&report, &leadership->said) != STATUS_OK) {
            log_event(LOG_WARNING, "member-report-not-made", "member=%s",
                      leadership->config.member);
        }
    }
    return bytes_view(&leadership->said);
}

static void hear(void *argument, uint64_t raft_id, struct view said)
{
    struct leadership *leadership = argument;
    uint64_t now_ms = time_boot_ms();

    peers_heard(leadership->config.peers, raft_id, now_ms);
    if (said.size > 0 &&
        peers_take_report(leadership->config.peers, raft_id, said, now_ms) != STATUS_OK) {
        log_event(LOG_WARNING, "member-report-malformed", "raft_id=%llu size=%zu",
                  (unsigned long long)raft_id, said.size);
    }
}

struct replica_talk leadership_talk(struct leadership *leadership)
{
    return (struct replica_talk){say, hear, leadership};
}

/* --- who leads --- */

struct conditions leadership_conditions(struct leadership *leadership, uint64_t now_ms)
{
    struct replica_member members[REPLICA_MEMBER_MAX];
    struct conditions_source source = {
        .members = members,
        .count = consensus_members(leadership->config.consensus, members),
        .peers = leadership->config.peers,
        .own = &leadership->own_report,
        .attentive_ms = leadership->attentive_ms,
        .now_ms = now_ms,
    };

    leadership->own_report = own_report(leadership);
    return conditions_make(&source);
}

static void handed_over(void *argument, enum status status)
{
    (void)argument;
    if (status != STATUS_OK) {
        log_event(LOG_NOTICE, "leadership-kept", "reason=\"%s\"", status_text(status));
    }
}

static void hand_over_when_hindered(struct leadership *leadership, uint64_t now_ms)
{
    struct conditions conditions = leadership_conditions(leadership, now_ms);
    const struct condition *self =
        conditions_find(&conditions, leadership->config.consensus->raft_id);
    uint64_t successor;

    leadership->needs_reserve = conditions_need_reserve(&conditions);
    if (!self || self->hindrance != leadership->hindrance) {
        leadership->hindrance = self ? self->hindrance : HINDRANCE_NONE;
        leadership->hand_over_ms = now_ms + patience_ms[leadership->hindrance];
        leadership->hand_over_backoff = (struct backoff){.base_ms = 1000, .max_ms = 10000};
    }
    if (leadership->hindrance == HINDRANCE_NONE || now_ms < leadership->hand_over_ms) {
        return;
    }
    successor = conditions_successor(&conditions, false);
    if (successor != 0 && consensus_step_down(leadership->config.consensus, successor, handed_over,
                                              leadership) == STATUS_OK) {
        log_event(LOG_WARNING, "stepping-down", "reason=\"%s\" successor=%llu",
                  hindrance_text(leadership->hindrance), (unsigned long long)successor);
        /* It may not take it, or be of the first release and give it back. */
        leadership->hand_over_ms = now_ms + backoff_next_ms(&leadership->hand_over_backoff);
    }
}

void leadership_tick(struct leadership *leadership, uint64_t now_ms)
{
    uint64_t leader = consensus_leader(leadership->config.consensus);

    /* Who follows talks to its leader alone. */
    if (leader != 0 && leader != leadership->config.consensus->raft_id) {
        leadership->attentive_ms = 0;
    } else if (leadership->attentive_ms == 0) {
        leadership->attentive_ms = now_ms;
    }
    /* With a full disk, a leader could never finish its check. */
    if (consensus_leads(leadership->config.consensus) ||
        leadership->config.consensus->is_checking_rollback) {
        hand_over_when_hindered(leadership, now_ms);
    } else {
        leadership->needs_reserve = false;
    }
}

enum status leadership_hand_over(struct leadership *leadership, replica_done done, void *argument)
{
    struct conditions conditions = leadership_conditions(leadership, time_boot_ms());
    uint64_t successor = conditions_successor(&conditions, true);

    return successor ? consensus_step_down(leadership->config.consensus, successor, done, argument)
                     : STATUS_NOT_FOUND;
}
