#include "lib/attest/event_role.h"

const char *event_role_name(enum event_role role)
{
    static const char *const names[EVENT_ROLE_COUNT] = {
        [EVENT_ROLE_NONE] = "event",
        [EVENT_ROLE_KERNEL] = "kernel or boot loader",
        [EVENT_ROLE_LOAD_OPTIONS] = "load options",
        [EVENT_ROLE_INITRD] = "initrd",
    };

    return names[role];
}
