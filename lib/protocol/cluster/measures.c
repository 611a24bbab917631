#include "lib/protocol/cluster/measures.h"

#include "lib/base/protobuf.h"

#include <string.h>

/* clang-format off */
#define LABEL(key, value) "," key "=\"" value "\""
#define PLAIN(family, help) {family, family, "", help, false}
#define GAUGE(family, help) {family, family, "", help, true}
#define LABELED(family, key, value, help) {family "/" value, family, LABEL(key, value), help, false}
#define RESULTS(family, good, bad, help) \
    LABELED(family, "result", good, help), LABELED(family, "result", bad, help)
#define RESPONSE(name) \
    LABELED("health_responses_total", "response", name, "Responses that VMs' policies called for.")
#define VERDICT(property, verdict) \
    {"health_verdicts_total/" property "/" verdict, "health_verdicts_total", \
     LABEL("property", property) LABEL("verdict", verdict), "Verdicts of health checks.", false}
/* clang-format on */

static const struct measure_info measure_infos[] = {
    [MEASURE_REGISTRATIONS_ACCEPTED] = RESULTS("registrations_total", "accepted", "refused",
                                               "Registrations of the manifest's nodes."),
    [MEASURE_RENEWALS_ACCEPTED] =
        RESULTS("renewals_total", "accepted", "refused", "Renewals of leases."),
    [MEASURE_LEASES_EXPIRED] = PLAIN("leases_expired_total", "Leases that ran out."),
    [MEASURE_LAUNCHES_DONE] =
        RESULTS("launches_total", "done", "failed", "Launches and starts that reached a node."),
    [MEASURE_MIGRATIONS_DONE] = RESULTS("migrations_total", "done", "aborted", "Migrations."),
    [MEASURE_SNAPSHOTS_DONE] = RESULTS("snapshots_total", "done", "failed", "Snapshots of disks."),
    [MEASURE_TOKENS_ISSUED] =
        RESULTS("tokens_total", "issued", "refused", "Tokens that guests asked for."),
    [MEASURE_TOKEN_BARRIERS] =
        PLAIN("token_barriers_total", "Read barriers that batches of tokens waited for."),
    [MEASURE_VMS_LOST] = PLAIN("vms_lost_total", "VMs that crashed or were lost with their node."),
    [MEASURE_COMMANDS] = PLAIN("raft_commands_total", "Commands that the member proposed."),
    [MEASURE_LOG_LINES_DROPPED] =
        PLAIN("log_lines_dropped_total", "Log lines that could not be written."),
    [MEASURE_NODE_CONNECTIONS] = GAUGE("node_connections", "Connections from registered nodes."),
    [MEASURE_RESIDENT_BYTES] = GAUGE("member_resident_bytes", "Resident memory of tcd."),
    [MEASURE_RESPONSES] = RESPONSE("notify"),
    RESPONSE("migrate"),
    RESPONSE("suspend"),
    RESPONSE("terminate"),
#define X(kind, name, ...)                                                                         \
    VERDICT(name, "healthy"), VERDICT(name, "unknown"), VERDICT(name, "unhealthy"),
    HEALTH_PROPERTY_LIST(X)
#undef X
};
_Static_assert(ARRAY_SIZE(measure_infos) == MEASURE_COUNT, "each measure has a row");

static const struct measure_info timing_infos[TIMING_COUNT] = {
    [TIMING_COMMIT] =
        PLAIN("raft_commit_seconds", "Time to replicate and apply a batch of commands."),
    [TIMING_SYNC] = PLAIN("raft_sync_seconds", "Time to write log entries to the member's disk."),
    [TIMING_VERIFY_WAIT] =
        PLAIN("verify_wait_seconds", "Time that evidence waited for a verifier thread."),
    [TIMING_MIGRATION] = PLAIN("migration_seconds", "Duration of successful migrations."),
};

enum measure measure_of_response(enum health_response response)
{
    return MEASURE_RESPONSES + (response - HEALTH_NOTIFY);
}

enum measure measure_of_verdict(enum health_property property, enum health_verdict verdict)
{
    return MEASURE_VERDICTS + property * (VERDICT_COUNT - 1) + (verdict - VERDICT_HEALTHY);
}

const struct measure_info *measure_info(enum measure measure)
{
    return &measure_infos[measure];
}

const struct measure_info *timing_info(enum timing timing)
{
    return &timing_infos[timing];
}

void measures_to_message(struct measures *measures, struct measures_message *ret_message)
{
    for (unsigned i = 0; i < MEASURE_COUNT; i++) {
        Tccp__MetricValue *value = ret_message->value_pointers[i] = &ret_message->values[i];

        tccp__metric_value__init(value);
        value->name = protobuf_string(measure_infos[i].name);
        value->value = measures->values[i];
    }
    for (unsigned i = 0; i < TIMING_COUNT; i++) {
        Tccp__MetricHistogram *timing = ret_message->timing_pointers[i] = &ret_message->timings[i];

        tccp__metric_histogram__init(timing);
        timing->name = protobuf_string(timing_infos[i].name);
        timing->n_counts = HISTOGRAM_BUCKET_COUNT;
        timing->counts = measures->timings[i].counts;
        timing->sum_us = measures->timings[i].sum_us;
    }
    tccp__metrics_reply__init(&ret_message->reply);
    ret_message->reply.n_values = MEASURE_COUNT;
    ret_message->reply.values = ret_message->value_pointers;
    ret_message->reply.n_histograms = TIMING_COUNT;
    ret_message->reply.histograms = ret_message->timing_pointers;
}

/* Returns `count` for an unknown name. */
static unsigned info_find(const struct measure_info *infos, unsigned count, const char *name)
{
    unsigned i = 0;

    while (i < count && strcmp(infos[i].name, name) != 0) {
        i++;
    }
    return i;
}

void measures_of_message(const Tccp__MetricsReply *reply, struct measures *ret_measures)
{
    *ret_measures = (struct measures){0};
    for (size_t i = 0; i < reply->n_values; i++) {
        const unsigned found = info_find(measure_infos, MEASURE_COUNT, reply->values[i]->name);

        if (found < MEASURE_COUNT) {
            ret_measures->values[found] = reply->values[i]->value;
        }
    }
    for (size_t i = 0; i < reply->n_histograms; i++) {
        const Tccp__MetricHistogram *message = reply->histograms[i];
        const unsigned found = info_find(timing_infos, TIMING_COUNT, message->name);

        if (found < TIMING_COUNT && message->n_counts == HISTOGRAM_BUCKET_COUNT) {
            struct histogram *timing = &ret_measures->timings[found];

            memcpy(timing->counts, message->counts, sizeof timing->counts);
            timing->sum_us = message->sum_us;
        }
    }
}
