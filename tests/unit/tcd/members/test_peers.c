#include "tcd/members/peers.h"

#include "tests/support/base/test.h"

#include <string.h>

enum { NOW_MS = 1000000 };

static struct peer_report report_of(uint64_t raft_id)
{
    return (struct peer_report){
        .raft_id = raft_id,
        .command_level = 2,
        .wall_s = 1700000000,
        .applied_index = 41,
        .last_index = 42,
        .term = 7,
        .disk_free = 1 << 30,
        .is_tpm_well = true,
        .can_lead = true,
        .phase = "running",
        .version = "0.8",
    };
}

static enum status take(struct peers *peers, uint64_t from, const struct peer_report *report,
                        uint64_t now_ms)
{
    OWN(bytes) struct bytes bytes = {0};

    assert_ok(peer_report_pack(report, &bytes));
    return peers_take_report(peers, from, bytes_view(&bytes), now_ms);
}

TEST(what_a_member_says_arrives_whole)
{
    struct peer_report report = report_of(3);
    struct peers peers = {0};
    const struct peer_report *heard;

    assert_ok(take(&peers, 3, &report, NOW_MS));
    heard = peer_report(peers_find(&peers, 3), NOW_MS);
    assert_non_null(heard);
    assert_int_equal(heard->command_level, 2);
    assert_int_equal(heard->wall_s, report.wall_s);
    assert_int_equal(heard->applied_index, 41);
    assert_int_equal(heard->last_index, 42);
    assert_int_equal(heard->term, 7);
    assert_int_equal(heard->disk_free, 1 << 30);
    assert_false(heard->is_disk_low);
    assert_true(heard->is_tpm_well && heard->can_lead);
    assert_string_equal(heard->phase, "running");
    assert_string_equal(heard->version, "0.8");
}

TEST(nobody_speaks_for_another_or_what_no_member_says)
{
    struct peers peers = {0};
    struct peer_report report = report_of(3);

    assert_status(take(&peers, 2, &report, NOW_MS), STATUS_MALFORMED);
    report.raft_id = 0;
    assert_status(take(&peers, 0, &report, NOW_MS), STATUS_MALFORMED);
    report = report_of(3);
    report.command_level = 0;
    assert_status(take(&peers, 3, &report, NOW_MS), STATUS_MALFORMED);
    report = report_of(3);
    memcpy(report.version, "\033[2J", 5); /* for the terminal of who reads it */
    assert_status(take(&peers, 3, &report, NOW_MS), STATUS_MALFORMED);
    assert_status(peers_take_report(&peers, 3, view_string("tc1:7441"), NOW_MS), STATUS_MALFORMED);
    assert_int_equal(peers.count, 0);
}

TEST(who_says_nothing_knows_level_1_and_who_is_silent_none)
{
    struct peer_report report = report_of(3);
    struct peers peers = {0};

    assert_false(peer_answers(peers_find(&peers, 2), NOW_MS));
    assert_int_equal(peer_command_level(peers_find(&peers, 2), NOW_MS), 0);
    peers_heard(&peers, 2, NOW_MS); /* of the first release */
    assert_true(peer_answers(peers_find(&peers, 2), NOW_MS));
    assert_null(peer_report(peers_find(&peers, 2), NOW_MS));
    assert_int_equal(peer_command_level(peers_find(&peers, 2), NOW_MS), 1);
    assert_int_equal(peer_command_level(peers_find(&peers, 2), NOW_MS + PEER_SILENT_MS), 0);

    assert_ok(take(&peers, 3, &report, NOW_MS));
    assert_int_equal(peer_command_level(peers_find(&peers, 3), NOW_MS), 2);
    /* The older program was put back: it talks on, and says no more what it knows. */
    peers_heard(&peers, 3, NOW_MS + PEER_SILENT_MS);
    assert_int_equal(peer_command_level(peers_find(&peers, 3), NOW_MS + PEER_SILENT_MS), 1);
}

TEST(former_members_make_room)
{
    struct peers peers = {0};

    for (uint64_t raft_id = 1; raft_id <= 3 * PEER_COUNT_MAX; raft_id++) {
        peers_heard(&peers, 1, NOW_MS + raft_id);
        peers_heard(&peers, raft_id, NOW_MS + raft_id);
    }
    assert_int_equal(peers.count, PEER_COUNT_MAX);
    assert_non_null(peers_find(&peers, 1));
    assert_non_null(peers_find(&peers, 3 * PEER_COUNT_MAX));
    assert_null(peers_find(&peers, 2));
}

TEST(a_report_has_all_pcrs_but_the_one_of_ima_or_none)
{
    struct peer_report report = report_of(3);
    struct peers peers = {0};

    report.pcrs = (struct pcr_bank){.mask = PEER_PCR_MASK, .values = {[11] = {{11}}}};
    assert_ok(take(&peers, 3, &report, NOW_MS));
    assert_memory_equal(&peers_find(&peers, 3)->report.pcrs.values[11], &report.pcrs.values[11],
                        sizeof(struct digest));
    report.pcrs.mask = PCR_MASK_BOOT;
    assert_status(take(&peers, 3, &report, NOW_MS), STATUS_MALFORMED);
}
