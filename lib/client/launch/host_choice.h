/*
 * Decides whether a new VM requires the host profile (docs/adr/0073-host-profile.md). Pure.
 *
 * Invariants:
 * - Only the owner's explicit choice lets a VM of a protected image run on ordinary hosts.
 * - Nothing that the coordinator sends or withholds lifts the requirement of an image or a context.
 * - Without any sign of closed hosts, a launch is neither changed nor commented on.
 */
#ifndef TCCP_CLIENT_HOST_CHOICE_H
#define TCCP_CLIENT_HOST_CHOICE_H

#include "lib/client/image/image_protection.h"

enum host_wish {
    WISH_NONE,
    WISH_CLOSED,   /* --needs-host-profile, or a policy that says the same */
    WISH_ORDINARY, /* --allow-ordinary-hosts */
    WISH_DROPPED,  /* The policy file of an import or a copy turns the backup's requirement off. */
};

enum perimeter_hosts {
    PERIMETER_OPEN,     /* This client has never seen a statement on closed members. */
    PERIMETER_MIXED,    /* The members are closed, but the manifest allows ordinary nodes. */
    PERIMETER_CLOSED,   /* The members are closed, and no node is known to be ordinary. */
    PERIMETER_UNPROVEN, /* The statement is invalid, or was seen earlier and is now missing. */
};

struct launch_facts {
    enum host_wish wish;
    bool context_demands;
    enum image_protection image;
    enum perimeter_hosts perimeter;
};

enum host_choice {
    HOSTS_ANY_BY_DEFAULT,
    HOSTS_ANY_AFTER_WARNING,
    HOSTS_ANY_BY_WISH,
    HOSTS_CLOSED_BY_WISH,
    HOSTS_CLOSED_BY_CONTEXT,
    HOSTS_CLOSED_BY_IMAGE,
    HOSTS_CLOSED_BY_DOUBT,
    HOSTS_CLOSED_BY_PERIMETER,
    HOSTS_CLOSED_BY_STATEMENT,
};

/* If the result for PERIMETER_OPEN is not HOSTS_ANY_BY_DEFAULT, it is the same for every perimeter.
 * The caller then need not examine the perimeter. */
enum host_choice host_choice_make(const struct launch_facts *facts);

/* Returns why the VM requires the profile, or NULL if it does not. */
const char *host_choice_reason(enum host_choice choice);

#endif
