/* tccp-port's loop: the agent's requests, the kernel's news, and the VMs that it knows of. */
#ifndef TCCP_NODEAGENT_PORT_PORT_SERVER_H
#define TCCP_NODEAGENT_PORT_PORT_SERVER_H

#include "nodeagent/helpers/port/wiring.h"

struct port_server;

/* Of `host` it fills in the sockets. The descriptors stay the caller's. */
WARN_UNUSED enum status port_server_new(const struct port_host *host, int agent_fd,
                                        struct port_server **ret_server);
/* Until stop_fd is readable. STATUS_CLOSED when the launcher or the DHCP responder is gone. */
WARN_UNUSED enum status port_server_run(struct port_server *server, int stop_fd);
/* Cards whose taps are still open stay as they are. */
void port_server_free(struct port_server *server);
DEFINE_OWN_POINTER(port_server, port_server_free)

#endif
