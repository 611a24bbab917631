/*
 * What a member counts and times, and how that travels in a MetricsReply.
 *
 * Invariants:
 * - Each measure has a fixed name, which mentions no VM, customer or node.
 * - A reader keeps only the names that it knows, so no text from a member reaches its output.
 */
#ifndef TCCP_PROTOCOL_MEASURES_H
#define TCCP_PROTOCOL_MEASURES_H

#include "lib/base/histogram.h"
#include "lib/health/verdict.h"

#include "proto/admin.pb-c.h"

/* The measures of one family are adjacent. */
enum measure {
    MEASURE_REGISTRATIONS_ACCEPTED,
    MEASURE_REGISTRATIONS_REFUSED,
    MEASURE_RENEWALS_ACCEPTED,
    MEASURE_RENEWALS_REFUSED,
    MEASURE_LEASES_EXPIRED,
    MEASURE_LAUNCHES_DONE,
    MEASURE_LAUNCHES_FAILED,
    MEASURE_MIGRATIONS_DONE,
    MEASURE_MIGRATIONS_ABORTED,
    MEASURE_SNAPSHOTS_DONE,
    MEASURE_SNAPSHOTS_FAILED,
    MEASURE_TOKENS_ISSUED,
    MEASURE_TOKENS_REFUSED,
    MEASURE_TOKEN_BARRIERS,
    MEASURE_VMS_LOST,
    MEASURE_COMMANDS,
    MEASURE_LOG_LINES_DROPPED,
    MEASURE_NODE_CONNECTIONS,
    MEASURE_RESIDENT_BYTES,
    MEASURE_RESPONSES, /* the first of measure_of_response() */
    MEASURE_VERDICTS = MEASURE_RESPONSES + HEALTH_RESPONSE_COUNT - 1,
    MEASURE_COUNT = MEASURE_VERDICTS + PROPERTY_COUNT * (VERDICT_COUNT - 1),
};
/* Not for HEALTH_IGNORE. */
enum measure measure_of_response(enum health_response response);
/* Not for VERDICT_NONE. */
enum measure measure_of_verdict(enum health_property property, enum health_verdict verdict);

enum timing { TIMING_COMMIT, TIMING_SYNC, TIMING_VERIFY_WAIT, TIMING_MIGRATION, TIMING_COUNT };

struct measures {
    uint64_t values[MEASURE_COUNT];
    struct histogram timings[TIMING_COUNT];
};

struct measure_info {
    const char *name;   /* in a MetricsReply */
    const char *family; /* the name of the Prometheus metric, without "tccp_" */
    const char *labels; /* each with a comma before it */
    const char *help;
    bool is_gauge;
};
const struct measure_info *measure_info(enum measure measure);
const struct measure_info *timing_info(enum timing timing);

/* A MetricsReply and its parts. It points into the measures from which it was filled. */
struct measures_message {
    Tccp__MetricsReply reply;
    Tccp__MetricValue values[MEASURE_COUNT], *value_pointers[MEASURE_COUNT];
    Tccp__MetricHistogram timings[TIMING_COUNT], *timing_pointers[TIMING_COUNT];
};
void measures_to_message(struct measures *measures, struct measures_message *ret_message);
/* What the reply lacks is 0. */
void measures_of_message(const Tccp__MetricsReply *reply, struct measures *ret_measures);

#endif
