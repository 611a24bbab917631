/*
 * The launcher's own eye on a guest: a second QMP monitor, on which it says nothing but the
 * handshake (and WITNESS_BUTTON when it ends itself) and looks for the event RESUME: the guest
 * runs. So a guest that runs without a grant (an agent's mistake, or QEMU's own resumption after a
 * failed migration) is stopped at once. It also counts RESET, of which an agent that restarts
 * would miss some. PURE.
 *
 * This is no JSON parser: QEMU writes each event as one line, and a quotation mark inside a string
 * is always escaped there, so the text of an event cannot come from a guest.
 */
#ifndef TCCP_NODEAGENT_LAUNCHER_WITNESS_H
#define TCCP_NODEAGENT_LAUNCHER_WITNESS_H

#include "lib/base/bytes.h"

#define WITNESS_HELLO "{\"execute\":\"qmp_capabilities\"}\n"
/* An agent may have been in the middle of a reboot. */
#define WITNESS_BUTTON                                                                             \
    "{\"execute\":\"set-action\",\"arguments\":{\"shutdown\":\"poweroff\"}}\n"                     \
    "{\"execute\":\"system_powerdown\"}\n"

/* All zeroes at the start. */
struct guest_witness {
    size_t resume_matched, reset_matched; /* how much of each event's text has been seen */
    bool has_run;
    /* Since then. One that sets the machine up, also for a guest that moves in, is no reboot. */
    uint64_t reset_count;
};

/* Takes in what came; the number of RESUME events in it. */
unsigned guest_witness_read(struct guest_witness *witness, struct view data);

#endif
