/* tccp-host's periodic work: it asks tcd for its status, writes the diagnosis to the console, and
 * gives up a network through which nobody has connected. */
#ifndef TCCP_APPLIANCE_WATCH_H
#define TCCP_APPLIANCE_WATCH_H

#include "appliance/host/machine.h"

struct machine_watch {
    struct uv_loop_s *loop;
    struct host_machine *machine;
    const char *member_address;
    struct timer *timer;
    struct connection *member;
    Tccp__AdminResponse *member_status;
    const char *logged_code;
    uint64_t started_s, logged_s;
    struct digest logged_nics, logged_drives;
    bool has_logged_identity;
};

/* The caller has set the first three fields. */
WARN_UNUSED enum status machine_watch_open(struct machine_watch *watch);
void machine_watch_close(struct machine_watch *watch);

#endif
