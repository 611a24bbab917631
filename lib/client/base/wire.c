#include "lib/client/base/wire.h"

#include "lib/protocol/cluster/member_status.h"

#include <stdio.h>
#include <string.h>

enum wire_failure wire_failure_of(const char *reason)
{
    static const char *const names[] = {
        [WIRE_FAILURE_NOT_LEADER] = "not-leader",
        [WIRE_FAILURE_NO_QUORUM] = "no-quorum",
        [WIRE_FAILURE_OUTCOME_UNKNOWN] = "outcome-unknown",
    };

    return wire_name_index(names, ARRAY_SIZE(names), reason);
}

/* These are the words of the releases up to 0.3, so they never change. */
static enum wire_cause cause_of_wording(const struct refusal *refusal)
{
    const char *detail = refusal->detail;

    if (refusal->code == REFUSAL_UNDECLARED_REPLACEMENT &&
        view_begins_with(view_string(detail), "member ")) {
        return WIRE_CAUSE_MEMBER_REPLACED;
    }
    if (refusal->code == REFUSAL_NO_PLACEMENT &&
        strcmp(detail, "its policy forbids migration") == 0) {
        return WIRE_CAUSE_MIGRATION_FORBIDDEN;
    }
    if (refusal->code == REFUSAL_NO_PLACEMENT &&
        strcmp(detail, "its policy does not allow a new start after a loss") == 0) {
        return WIRE_CAUSE_RESTART_FORBIDDEN;
    }
    if (refusal->code == REFUSAL_TICKET && strcmp(detail, "policy") == 0) {
        return WIRE_CAUSE_POLICY_UNKNOWN;
    }
    if ((refusal->code == REFUSAL_WRONG_STATE &&
         (strcmp(detail, "an earlier copy is still to be destroyed") == 0 ||
          strcmp(detail, "its node is just being granted it") == 0)) ||
        (refusal->code == REFUSAL_NO_PLACEMENT &&
         strstr(detail, "still to erase an earlier copy of its disk")) ||
        (refusal->code == REFUSAL_REGISTRATION && strstr(detail, " was replaced"))) {
        return WIRE_CAUSE_TRANSIENT;
    }
    return WIRE_CAUSE_OTHER;
}

enum wire_cause wire_cause_of(const struct refusal *refusal)
{
    static const char *const names[] = {
        [WIRE_CAUSE_MEMBER_REPLACED] = "member-replaced",
        [WIRE_CAUSE_MIGRATION_FORBIDDEN] = "migration-forbidden",
        [WIRE_CAUSE_RESTART_FORBIDDEN] = "restart-forbidden",
        [WIRE_CAUSE_POLICY_UNKNOWN] = "policy-unknown",
        [WIRE_CAUSE_CPU_LACKING] = "cpu-lacking",
        [WIRE_CAUSE_TRANSIENT] = "transient",
    };

    if (!*refusal->finding.subject) {
        return cause_of_wording(refusal);
    }
    return wire_name_index(names, ARRAY_SIZE(names), refusal->finding.subject);
}

struct refusal wire_refusal_of(const Tccp__Failure *failure, Tccp__AdminRequest__KindCase asked)
{
    struct refusal refusal = {.code = refusal_of_name(failure->reason)};
    const char *detail = failure->detail;

    /* The first release calls a request that it does not know malformed. */
    if (!*failure->cause && refusal.code == REFUSAL_MALFORMED &&
        view_begins_with(view_string(detail), "unknown kind of request")) {
        refusal.code = REFUSAL_VERSION;
    }
    /* Members below level 3 answer this way when their state cannot hold a launch. tccpctl has
     * already checked the names, so only --after can be the cause. */
    if (!*failure->cause && refusal.code == REFUSAL_NOT_READY &&
        asked == TCCP__ADMIN_REQUEST__KIND_VM_LAUNCH &&
        strcmp(detail, status_text(STATUS_MALFORMED)) == 0) {
        refusal.code = REFUSAL_LEVEL;
        detail = "--after of more than 24h needs command level 3";
    }
    (void)snprintf(refusal.detail, sizeof refusal.detail, "%s", detail);
    (void)snprintf(refusal.finding.subject, sizeof refusal.finding.subject, "%s", failure->cause);
    return refusal;
}
