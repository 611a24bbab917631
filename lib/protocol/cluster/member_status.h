/*
 * Converts the names with which proto/admin.proto describes a member to enums. A name that is not
 * known here converts to ..._OTHER and is no error, because a newer member may send it.
 */
#ifndef TCCP_PROTOCOL_MEMBER_STATUS_H
#define TCCP_PROTOCOL_MEMBER_STATUS_H

#include "lib/base/bytes.h"

#include <string.h>

/* The index of `name` among `names`, or 0. The first entry stands for all other names. */
static inline unsigned wire_name_index(const char *const *names, size_t count, const char *name)
{
    for (unsigned i = 1; *name && i < count; i++) {
        if (strcmp(names[i], name) == 0) {
            return i;
        }
    }
    return 0;
}

/* MemberStatus.role. */
enum wire_role { WIRE_ROLE_OTHER, WIRE_ROLE_VOTER, WIRE_ROLE_ABSENT };

static inline enum wire_role wire_role_of(const char *name)
{
    static const char *const names[] = {[WIRE_ROLE_VOTER] = "voter", [WIRE_ROLE_ABSENT] = "absent"};

    return wire_name_index(names, ARRAY_SIZE(names), name);
}

/* MemberStatus.contact. */
enum wire_contact {
    WIRE_CONTACT_OTHER,
    WIRE_CONTACT_ANSWERS,
    WIRE_CONTACT_BEHIND,
    WIRE_CONTACT_SILENT
};

static inline enum wire_contact wire_contact_of(const char *name)
{
    static const char *const names[] = {
        [WIRE_CONTACT_ANSWERS] = "answers",
        [WIRE_CONTACT_BEHIND] = "behind",
        [WIRE_CONTACT_SILENT] = "silent",
    };

    return wire_name_index(names, ARRAY_SIZE(names), name);
}

/* StatusReply.phase. */
enum wire_phase {
    WIRE_PHASE_OTHER,
    WIRE_PHASE_ENDORSEMENT_EXPIRED,
    WIRE_PHASE_RUNNING,
    WIRE_PHASE_EMPTY,
    WIRE_PHASE_HANDED_OVER,
    WIRE_PHASE_AWAITING_ENDORSEMENT
};

static inline enum wire_phase wire_phase_of(const char *name)
{
    static const char *const names[] = {
        [WIRE_PHASE_ENDORSEMENT_EXPIRED] = "endorsement-expired",
        [WIRE_PHASE_RUNNING] = "running",
        [WIRE_PHASE_EMPTY] = "empty",
        [WIRE_PHASE_HANDED_OVER] = "handed-over",
        [WIRE_PHASE_AWAITING_ENDORSEMENT] = "awaiting-endorsement",
    };

    return wire_name_index(names, ARRAY_SIZE(names), name);
}

#endif
