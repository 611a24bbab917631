#include "web/metrics.h"

#include "lib/base/protobuf.h"
#include "lib/protocol/cluster/measures.h"
#include "tests/support/base/test.h"

#include <string.h>

static bool renders(const struct web_snapshot *snapshot, const char *text)
{
    OWN(writer) struct writer writer = writer_new(1 << 20);

    web_metrics_write(&writer, snapshot);
    assert_ok(writer.status);
    return memmem(writer.data, writer.size, text, strlen(text)) != NULL;
}

TEST(a_coordinator_that_does_not_answer_does_not_look_healthy)
{
    const struct web_snapshot snapshot = {.members = {{.name = "tc1"}}, .member_count = 1};

    assert_true(renders(&snapshot, "\ntccp_up 0\n"));
    assert_true(renders(&snapshot, "\ntccp_member_up{member=\"tc1\"} 0\n"));
    assert_false(renders(&snapshot, "\ntccp_problem"));
    assert_false(renders(&snapshot, "\ntccp_vms"));
}

TEST(a_hostile_name_stays_inside_its_label)
{
    const struct web_snapshot snapshot = {.members = {{.name = "a\"} 1\n<b>\\\xe2\x80\xae\xff"}},
                                          .member_count = 1};

    assert_true(renders(&snapshot, "{member=\"a%22} 1%0A%3Cb%3E%5C%E2%80%AE%FF\"} 0\n"));
}

TEST(problems_that_are_absent_have_a_series_too)
{
    const Tccp__StatusReply status = TCCP__STATUS_REPLY__INIT;
    const struct web_snapshot snapshot = {.status = &status};

    assert_true(renders(&snapshot, "{code=\"no-leader\",severity=\"page\"} 1\n"));
    assert_true(renders(&snapshot, "{code=\"node-disk-low\",severity=\"ticket\"} 0\n"));
    assert_false(renders(&snapshot, "expiry_timestamp"));
}

TEST(measures_arrive_under_their_labels_and_unknown_ones_are_dropped)
{
    struct measures measures = {0};
    struct measures_message message;
    const struct web_snapshot snapshot = {.members = {{.name = "a", .metrics = &message.reply}},
                                          .member_count = 1};

    measures.values[measure_of_verdict(PROPERTY_MEMORY, VERDICT_UNKNOWN)] = 7;
    measures.values[measure_of_response(HEALTH_SUSPEND)] = 8;
    histogram_add(&measures.timings[TIMING_SYNC], 100000);
    histogram_add(&measures.timings[TIMING_SYNC], 100001);
    histogram_add(&measures.timings[TIMING_COMMIT], 1);
    measures_to_message(&measures, &message);
    message.values[0].name = protobuf_string("foreign");
    message.timings[TIMING_COMMIT].n_counts = 1;

    assert_true(renders(&snapshot, "property=\"memory-isolation\",verdict=\"unknown\"} 7\n"));
    assert_true(renders(&snapshot, "response=\"suspend\"} 8\n"));
    assert_true(renders(&snapshot, "sync_seconds_bucket{member=\"a\",le=\"0.1\"} 1\n"));
    assert_true(renders(&snapshot, "sync_seconds_bucket{member=\"a\",le=\"+Inf\"} 2\n"));
    assert_true(renders(&snapshot, "sync_seconds_sum{member=\"a\"} 0.200001\n"));
    assert_true(renders(&snapshot, "commit_seconds_count{member=\"a\"} 0\n"));
    assert_false(renders(&snapshot, "foreign"));
}

TEST(the_fullest_node_counts_but_is_not_named)
{
    Tccp__NodeSpace spaces[2], *space_pointers[] = {&spaces[0], &spaces[1]};
    Tccp__NodeStatus items[2], *pointers[] = {&items[0], &items[1]};
    const Tccp__NodesReply nodes = {.n_nodes = 2, .nodes = pointers};
    const struct web_snapshot snapshot = {.nodes = &nodes};

    for (unsigned i = 0; i < 2; i++) {
        spaces[i] = (Tccp__NodeSpace){
            .directory = protobuf_string("disk-directory"), .size = 100, .free = 2 + i};
        tccp__node_status__init(&items[i]);
        items[i].name = protobuf_string("rack7");
        items[i].n_space = 1;
        items[i].space = &space_pointers[i];
    }
    assert_true(renders(&snapshot, "{directory=\"disk-directory\"} 0.02\n"));
    assert_false(renders(&snapshot, "shared-directory"));
    assert_false(renders(&snapshot, "rack7"));
}

TEST(a_customers_vms_are_summed_by_state_under_a_safe_name)
{
    static const char *const states[] = {"running", "migrating", "stopped",
                                         "stopped", "deleted",   "unknown"};
    const struct digest key_id = {{0}};
    Tccp__QuotaBound disk = {.name = protobuf_string("disk"), .used = 7}, *bounds[] = {&disk};
    Tccp__QuotaStatus by_default = TCCP__QUOTA_STATUS__INIT;
    Tccp__QuotaStatus own = {.customer = protobuf_string("a\"\n"),
                             .key_id = protobuf_data(digest_view(&key_id)),
                             .n_bounds = 1,
                             .bounds = bounds};
    Tccp__QuotaStatus *quotas[] = {&by_default, &own};
    Tccp__VmStatus items[ARRAY_SIZE(states)], *vms[ARRAY_SIZE(states)];
    struct web_snapshot snapshot = {.quotas =
                                        &(Tccp__QuotasReply){.n_quotas = 2, .quotas = quotas}};
    OWN(writer) struct writer writer = writer_new(1 << 20);
    const char *text;

    for (size_t i = 0; i < ARRAY_SIZE(states); i++) {
        tccp__vm_status__init(vms[i] = &items[i]);
        items[i].state = protobuf_string(states[i]);
        items[i].customer = own.key_id;
        items[i].vcpu_count = 10U << i;
    }
    items[3].suspension = protobuf_string("saved");
    /* Without the list of VMs, zeroes would be a wrong bill. */
    web_customer_metrics_write(&writer, &snapshot);
    assert_int_equal(writer.size, 0);
    snapshot.vms = &(Tccp__VmsReply){.n_vms = ARRAY_SIZE(vms), .vms = vms};
    web_customer_metrics_write(&writer, &snapshot);
    writer_u8(&writer, 0);
    text = (const char *)writer.data;
    assert_non_null(strstr(text, "\ntccp_customer_vcpus{customer=\"a%22%0A\",key_id=\"0000"));
    assert_non_null(strstr(text, "\",state=\"running\"} 30\n"));
    assert_non_null(strstr(text, "\",state=\"stopped\"} 40\n"));
    assert_non_null(strstr(text, "\",state=\"suspended\"} 80\n"));
    assert_non_null(strstr(text, "0000\"} 7\n"));
    assert_null(strstr(text, "customer=\"\""));
}
