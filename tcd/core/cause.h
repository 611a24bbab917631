/*
 * Stable names for the causes that clients act on, but that share a refusal code. Pure.
 *
 * Invariant: each phrase is written only here, so the name that a member sends with a detail does
 * not depend on its wording. Clients up to 0.3 still look for these words. Details also enter the
 * audit log, so all members must change one at the same command level.
 */
#ifndef TCCP_CORE_CAUSE_H
#define TCCP_CORE_CAUSE_H

#include "lib/base/refusal.h"

#define PHRASE_MIGRATION_FORBIDDEN "its policy forbids migration"
#define PHRASE_RESTART_FORBIDDEN "its policy does not allow a new start after a loss"
#define PHRASE_COPY_REMAINS "an earlier copy is still to be destroyed"
#define PHRASE_GRANT_PENDING "its node is just being granted it"
#define PHRASE_DISK_COPY_REMAINS "still to erase an earlier copy of its disk"
#define PHRASE_QUARANTINE "quarantine of node "
#define PHRASE_REVOCATION "revocation of node "
#define PHRASE_UNCONFIRMED "it may no longer be running: "
#define PHRASE_REGISTRATION_REPLACED " was replaced"
#define PHRASE_MEMBER_REPLACED "member "

/* `code` is REFUSAL_NONE for the detail of a VM. Returns "other" if the cause has no name. */
const char *cause_name(enum refusal_code code, const char *detail);

#endif
