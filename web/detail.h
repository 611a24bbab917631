/*
 * What tccp-web has fetched and verified for the page of one VM.
 *
 * Invariant: zeroes mean "not checked". The value beside a check may be read only if it has held.
 */
#ifndef TCCP_WEB_DETAIL_H
#define TCCP_WEB_DETAIL_H

#include "web/snapshot.h"

#include "lib/client/audit/audit_history.h"

enum web_outcome {
    OUTCOME_UNCHECKED, /* It was not tried, or the coordinator gave no answer to check. */
    OUTCOME_HELD,
    OUTCOME_FAILED, /* The answer was wrong. */
};

struct web_check {
    enum web_outcome outcome;
    char reason[512]; /* why it has not held; it is empty if it was not tried */
};

struct web_detail {
    uint64_t at_s;

    /* The coordinator has proved its keys, and has listed the VM. Nothing else is set otherwise. */
    struct web_check session;
    struct cluster_trust trust;
    const Tccp__VmStatus *vm;
    struct vm_verification verification;

    struct web_check manifest;
    uint64_t manifest_version;
    size_t member_count, node_count;

    struct web_check proof;
    struct launch_report report;

    struct web_check audit;
    struct key_releases releases;

    struct web_check backup;
    const Tccp__VmBackups *backups;

    struct web_check health;
    struct web_report *reports;
    size_t report_count;

    struct web_usage *usage;
    size_t usage_count; /* 0 or 1 */

    Tccp__AdminResponse *listing, *backup_answer; /* `vm` and `backups` point into these. */
};

#endif
