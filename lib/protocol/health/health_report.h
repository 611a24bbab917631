/* The coordinator's word about a VM's health, and the file in which an owner keeps it
 * (docs/internals/health-protocol.md). */
#ifndef TCCP_PROTOCOL_HEALTH_REPORT_H
#define TCCP_PROTOCOL_HEALTH_REPORT_H

#include "lib/health/verdict.h"
#include "lib/protocol/health/health_details.h"
#include "lib/protocol/order/launch_order.h"

enum {
    HEALTH_FILE_ITEM_COUNT_MAX = 16,
    HEALTH_FILE_SIZE_MAX = 4 * 1024 * 1024, /* bytes: a bundle may be large */
};

struct health_report {
    struct digest vm;
    uint64_t generation;
    char property[HEALTH_NAME_LENGTH_MAX + 1]; /* it may be of a later release */
    enum health_verdict verdict;
    struct finding_names findings;
    struct digest details, measurement, nonce; /* each zero where there is none */
    uint64_t sequence, time_s;
    uint32_t period_s, cpu_percent;
    uint8_t pseudonym[NODE_PSEUDONYM_SIZE];
    bool development;
};
WARN_UNUSED enum status health_report_make(const struct health_report *report,
                                           const struct scope *scope, const struct signer *tc_sign,
                                           struct bytes *ret_bytes);

/* What its reader knows by itself. Each of the last three may be NULL: any will do. */
struct health_report_expectation {
    struct scope scope;
    const struct public_key *tc_sign; /* endorsed */
    const struct digest *vm, *nonce;
    const char *property;
};
/* Refusals: MALFORMED, BAD_SIGNATURE; PROOF (another VM, request or property). */
WARN_UNUSED enum status health_report_check(struct view bytes,
                                            const struct health_report_expectation *expectation,
                                            struct health_report *ret_report,
                                            struct refusal *refusal);
/* The details in the clear, which are empty where the report has none. REFUSAL_PROOF: they are not
 * the report's. REFUSAL_MALFORMED. */
WARN_UNUSED enum status health_report_details(const struct health_report *report,
                                              struct view details,
                                              struct health_details *ret_details,
                                              struct refusal *refusal);

/* All zeroes: empty. It owns its bytes. */
struct health_file {
    struct bytes bundle; /* a PerimeterBundle */
    uint64_t kept_at_s;  /* when that was in force */
    unsigned count;
    struct health_file_item {
        struct bytes report, details;
    } items[HEALTH_FILE_ITEM_COUNT_MAX];
};
void health_file_free(struct health_file *file);
DEFINE_OWN_VALUE(health_file, health_file_free)
WARN_UNUSED enum status health_file_build(const struct health_file *file, struct bytes *ret_bytes);
/* It has at least one report; nothing is verified yet. REFUSAL_MALFORMED. */
WARN_UNUSED enum status health_file_parse(struct view bytes, struct health_file *ret_file,
                                          struct refusal *refusal);

#endif
