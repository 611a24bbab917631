#include "tcd/members/peers.h"

#include "lib/base/message.h"

#include "proto/member.pb-c.h"

#include <string.h>

enum { COMMAND_LEVEL_MAX = 1000 };

/* --- the message --- */

enum status peer_report_pack(const struct peer_report *report, struct bytes *ret_bytes)
{
    Tccp__MemberReport message = TCCP__MEMBER_REPORT__INIT;
    struct digest pcrs[PCR_COUNT];
    size_t pcr_count = 0;

    for (unsigned pcr = 0; pcr < PCR_COUNT; pcr++) {
        if (report->pcrs.mask >> pcr & 1U) {
            pcrs[pcr_count++] = report->pcrs.values[pcr];
        }
    }
    message.pcr_values =
        protobuf_data((struct view){(const uint8_t *)pcrs, pcr_count * sizeof *pcrs});
    if (!digest_is_zero(&report->prepared_rotation)) {
        message.prepared_rotation = protobuf_data(digest_view(&report->prepared_rotation));
    }
    message.raft_id = report->raft_id;
    message.command_level = report->command_level;
    message.wall_s = report->wall_s;
    message.applied_index = report->applied_index;
    message.last_index = report->last_index;
    message.term = report->term;
    message.acknowledged_term = report->acknowledged_term;
    message.log_intact = report->is_log_intact;
    message.serving = report->is_serving;
    message.disk_free = report->disk_free;
    message.ek_not_after_s = report->ek_not_after_s;
    message.audit_missing = report->audit_missing;
    message.mirror_degraded = report->is_mirror_degraded;
    message.bond_degraded = report->is_bond_degraded;
    message.disk_filling = report->is_disk_filling;
    message.disk_in_reserve = report->is_disk_in_reserve;
    message.disk_low = report->is_disk_low;
    message.tpm_well = report->is_tpm_well;
    message.can_lead = report->can_lead;
    message.level_held = report->is_level_held;
    message.address_unbound = report->is_address_unbound;
    message.phase = protobuf_string(report->phase);
    message.version = protobuf_string(report->version);
    message.commit = protobuf_string(report->commit);
    return protobuf_pack(&message.base, PEER_REPORT_SIZE_MAX, ret_bytes);
}

/* People see it in their terminals. */
static bool take_text(const char *text, char ret_text[PEER_TEXT_SIZE])
{
    size_t length = strlen(text);

    for (size_t i = 0; i < length; i++) {
        if (text[i] < ' ' || text[i] > '~') {
            return false;
        }
    }
    if (length >= PEER_TEXT_SIZE) {
        return false;
    }
    memcpy(ret_text, text, length + 1);
    return true;
}

static bool take(const Tccp__MemberReport *message, struct peer_report *ret_report)
{
    *ret_report = (struct peer_report){
        .raft_id = message->raft_id,
        .command_level = message->command_level,
        .wall_s = message->wall_s,
        .applied_index = message->applied_index,
        .last_index = message->last_index,
        .term = message->term,
        .acknowledged_term = message->acknowledged_term,
        .is_log_intact = message->log_intact,
        .is_serving = message->serving,
        .disk_free = message->disk_free,
        .ek_not_after_s = message->ek_not_after_s,
        .audit_missing = message->audit_missing,
        .is_mirror_degraded = message->mirror_degraded,
        .is_bond_degraded = message->bond_degraded,
        .is_disk_filling = message->disk_filling,
        .is_disk_in_reserve = message->disk_in_reserve,
        .is_disk_low = message->disk_low,
        .is_tpm_well = message->tpm_well,
        .can_lead = message->can_lead,
        .is_level_held = message->level_held,
        .is_address_unbound = message->address_unbound,
    };
    if (message->prepared_rotation.len > 0 &&
        digest_of_view(protobuf_view(message->prepared_rotation), &ret_report->prepared_rotation) !=
            STATUS_OK) {
        return false;
    }
    if (message->pcr_values.len > 0 &&
        pcr_bank_of_view(protobuf_view(message->pcr_values), PEER_PCR_MASK, &ret_report->pcrs) !=
            STATUS_OK) {
        return false;
    }
    return message->raft_id != 0 && message->command_level >= 1 &&
           message->command_level <= COMMAND_LEVEL_MAX && message->wall_s <= INT64_MAX &&
           take_text(message->phase, ret_report->phase) &&
           take_text(message->version, ret_report->version) &&
           take_text(message->commit, ret_report->commit);
}

enum status peer_report_parse(struct view bytes, struct peer_report *ret_report)
{
    OWN(message)
    Tccp__MemberReport *message = (Tccp__MemberReport *)protobuf_unpack(
        &tccp__member_report__descriptor, bytes, PEER_REPORT_SIZE_MAX);

    return message && take(message, ret_report) ? STATUS_OK : STATUS_MALFORMED;
}

/* --- who was heard --- */

const struct peer *peers_find(const struct peers *peers, uint64_t raft_id)
{
    for (size_t i = 0; i < peers->count; i++) {
        if (peers->peers[i].raft_id == raft_id) {
            return &peers->peers[i];
        }
    }
    return NULL;
}

/* Where there is no room, whoever was silent for the longest time is forgotten: former members. */
static struct peer *find_or_make(struct peers *peers, uint64_t raft_id)
{
    struct peer *peer = (struct peer *)(uintptr_t)peers_find(peers, raft_id);

    if (peer) {
        return peer;
    }
    peer = &peers->peers[0];
    if (peers->count < PEER_COUNT_MAX) {
        peer = &peers->peers[peers->count++];
    } else {
        for (size_t i = 1; i < peers->count; i++) {
            peer = peers->peers[i].heard_ms < peer->heard_ms ? &peers->peers[i] : peer;
        }
    }
    *peer = (struct peer){.raft_id = raft_id};
    return peer;
}

void peers_heard(struct peers *peers, uint64_t raft_id, uint64_t now_ms)
{
    find_or_make(peers, raft_id)->heard_ms = now_ms;
}

enum status peers_take_report(struct peers *peers, uint64_t raft_id, struct view bytes,
                              uint64_t now_ms)
{
    struct peer_report report;
    struct peer *peer;

    TRY(peer_report_parse(bytes, &report));
    if (report.raft_id != raft_id) {
        return STATUS_MALFORMED;
    }
    peer = find_or_make(peers, raft_id);
    peer->heard_ms = peer->reported_ms = now_ms;
    peer->report = report;
    return STATUS_OK;
}

static bool is_fresh(uint64_t since_ms, uint64_t now_ms)
{
    return since_ms != 0 && now_ms < since_ms + PEER_SILENT_MS;
}

bool peer_answers(const struct peer *peer, uint64_t now_ms)
{
    return peer && is_fresh(peer->heard_ms, now_ms);
}

const struct peer_report *peer_report(const struct peer *peer, uint64_t now_ms)
{
    return peer && is_fresh(peer->reported_ms, now_ms) ? &peer->report : NULL;
}

unsigned peer_command_level(const struct peer *peer, uint64_t now_ms)
{
    const struct peer_report *report = peer_report(peer, now_ms);

    return report ? report->command_level : peer_answers(peer, now_ms) ? 1 : 0;
}
