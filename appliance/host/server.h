/*
 * The port for operators. A connection either carries requests, or is relayed to tcd's socket.
 *
 * Invariant: a frame is used only if its sender's key is in the configuration at that moment.
 */
#ifndef TCCP_APPLIANCE_SERVER_H
#define TCCP_APPLIANCE_SERVER_H

#include "appliance/host/machine.h"
#include "lib/transport/connection.h"

struct operator_server {
    struct uv_loop_s *loop;
    struct host_machine *machine;
    const char *member_address;
    struct listener *listeners[2];
};

/* The caller has set the first three fields. Without an address, it listens on all of the host's.
 * ret_error has LISTENER_ERROR_SIZE characters. */
WARN_UNUSED enum status operator_server_open(struct operator_server *server, const char *address,
                                             char *ret_error);
void operator_server_close(struct operator_server *server);

#endif
