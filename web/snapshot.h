/*
 * What tccp-web has learned in one poll of the coordinator. The renderers of the page and of the
 * metrics are pure functions of it.
 *
 * Invariants: a snapshot borrows all that it points to. A reply is NULL unless the latest attempt
 * to get it succeeded, so an old answer is never shown as the current one.
 */
#ifndef TCCP_WEB_SNAPSHOT_H
#define TCCP_WEB_SNAPSHOT_H

#include "lib/client/vm/vm_verify.h"
#include "lib/protocol/console/vm_usage.h"
#include "lib/protocol/health/health_report.h"

#include "proto/admin.pb-c.h"

#include <string.h>

enum { WEB_MEMBER_COUNT_MAX = 16, WEB_VERIFIED_VM_COUNT_MAX = 20 };

struct web_member {
    const char *name, *address;        /* remembered while no member answers */
    const Tccp__StatusReply *status;   /* NULL: it was not reached, or is not trusted */
    const Tccp__MetricsReply *metrics; /* also NULL for a member of an earlier release */
    const char *failure;               /* why there is no status */
};

/* A health report whose signature was verified on this machine, for an owner of the VM. */
struct web_report {
    const Tccp__VmStatus *vm;
    char failure[512]; /* why it could not be verified; if this is set, the content is empty */
    struct health_report content;
    bool is_stale;
};

/* What a running VM uses, as its node has reported it to an owner. */
struct web_usage {
    const Tccp__VmStatus *vm;
    char failure[512]; /* why there is no content; empty if there is */
    struct vm_usage content;
};

struct web_snapshot {
    uint64_t polled_at_s;       /* 0: the first poll has not finished */
    const char *failure, *hint; /* why a reply of the leader is missing, or NULL */
    bool is_staff;              /* the identity is an operator's or an auditor's */
    struct digest caller;       /* the identity's key id */

    struct web_member members[WEB_MEMBER_COUNT_MAX];
    size_t member_count; /* 0 until a member has answered once */

    /* From the leader, or else from any member. */
    const Tccp__StatusReply *status;
    const Tccp__MembersReply *membership;

    /* From the leader. */
    const Tccp__NodesReply *nodes;
    const Tccp__NetworksReply *networks;
    const Tccp__ReferencesReply *references;

    /* For the page and the customers' metrics. Long lists are fetched less often while nobody looks
     * at the page. */
    uint64_t listed_at_s;
    const Tccp__VmsReply *vms;
    const struct vm_verification *verifications; /* one for each VM; NULL for staff */
    const Tccp__DisksReply *disks;
    const Tccp__QuotasReply *quotas;
    const Tccp__EventsReply *events;
    const struct web_report *reports;
    size_t report_count;
    const struct web_usage *usages;
    size_t usage_count;
};

/* What this machine has verified about the VM at this index of the list. */
static inline struct vm_verification web_verification_at(const struct web_snapshot *snapshot,
                                                         size_t index)
{
    return snapshot->verifications ? snapshot->verifications[index]
                                   : (struct vm_verification){.has_bad_labels = false};
}

/* What the leader knows about the member, or NULL. */
static inline const Tccp__MemberStatus *web_member_listed(const struct web_snapshot *snapshot,
                                                          const struct web_member *member)
{
    for (size_t i = 0; snapshot->membership && i < snapshot->membership->n_members; i++) {
        if (strcmp(snapshot->membership->members[i]->name, member->name) == 0) {
            return snapshot->membership->members[i];
        }
    }
    return NULL;
}

#endif
