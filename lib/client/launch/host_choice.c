#include "lib/client/launch/host_choice.h"

#include <stddef.h>

enum host_choice host_choice_make(const struct launch_facts *facts)
{
    if (facts->wish == WISH_CLOSED) {
        return HOSTS_CLOSED_BY_WISH;
    }
    if (facts->wish == WISH_ORDINARY) {
        return HOSTS_ANY_BY_WISH;
    }
    if (facts->context_demands) {
        return HOSTS_CLOSED_BY_CONTEXT;
    }
    /* Release 0.3 documents this way out. A policy file may be shared, hence the warning. */
    if (facts->wish == WISH_DROPPED) {
        return HOSTS_ANY_AFTER_WARNING;
    }
    if (facts->image >= PROTECTION_REQUIRED) {
        return HOSTS_CLOSED_BY_IMAGE;
    }
    switch (facts->perimeter) {
    case PERIMETER_OPEN:
        return HOSTS_ANY_BY_DEFAULT;
    case PERIMETER_MIXED:
        return facts->image == PROTECTION_UNKNOWN ? HOSTS_CLOSED_BY_DOUBT : HOSTS_ANY_AFTER_WARNING;
    case PERIMETER_CLOSED:
        return HOSTS_CLOSED_BY_PERIMETER;
    case PERIMETER_UNPROVEN:
        break;
    }
    return HOSTS_CLOSED_BY_STATEMENT;
}

const char *host_choice_reason(enum host_choice choice)
{
    switch (choice) {
    case HOSTS_CLOSED_BY_WISH:
        return "its policy says so";
    case HOSTS_CLOSED_BY_CONTEXT:
        return "the context sets needs-host-profile or needs-strict";
    case HOSTS_CLOSED_BY_IMAGE:
        return "its image or backup is reserved for closed hosts";
    case HOSTS_CLOSED_BY_DOUBT:
        return "the file `settings` or a launch record in its image's directory cannot be read";
    case HOSTS_CLOSED_BY_PERIMETER:
        return "that is the default where all hosts are closed";
    case HOSTS_CLOSED_BY_STATEMENT:
        return "this perimeter has claimed to have closed members";
    case HOSTS_ANY_BY_DEFAULT:
    case HOSTS_ANY_AFTER_WARNING:
    case HOSTS_ANY_BY_WISH:
        break;
    }
    return NULL;
}
