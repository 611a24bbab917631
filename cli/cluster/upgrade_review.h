/*
 * Decides from the coordinator's answers whether hosts can be restarted one at a time. Pure.
 *
 * Invariant: a member counts towards a majority only if it has the log up to `fresh_index`. For
 * some seconds after a member has failed, the leader still says that it answers.
 */
#ifndef TCCP_CLI_UPGRADE_REVIEW_H
#define TCCP_CLI_UPGRADE_REVIEW_H

#include "cli/common/value.h"

#include "proto/admin.pb-c.h"

struct upgrade_facts {
    const Tccp__StatusReply *status;
    const Tccp__MembersReply *members;
    uint64_t fresh_index; /* An entry that was committed for this review. */
    const char *member;   /* The only member to be restarted, or NULL for all hosts. */
    /* The rest is used only for all hosts. */
    const Tccp__NodesReply *nodes;
    const Tccp__VmsReply *vms;
    bool may_stop_vms;
};

/* Two lists of objects with the keys code, subject, text and next. The caller owns them. */
struct upgrade_findings {
    struct value *obstacles, *warnings;
};

unsigned upgrade_current_members(const struct upgrade_facts *facts);
struct upgrade_findings upgrade_review(const struct upgrade_facts *facts);

#endif
