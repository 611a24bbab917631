/* Runs the DHCP client on the interface that init names, and hands each lease to init. */
#ifndef TCCP_APPLIANCE_DHCP_SOCKET_H
#define TCCP_APPLIANCE_DHCP_SOCKET_H

#include "appliance/host/dhcp_client.h"
#include "appliance/host/machine.h"

struct uv_loop_s;

struct dhcp_socket {
    struct host_machine *machine;
    struct dhcp_client client;
    struct timer *timer;
    int fd;
};

/* Does nothing if the host does not use DHCP. */
WARN_UNUSED enum status dhcp_socket_open(struct dhcp_socket *dhcp, struct uv_loop_s *loop,
                                         struct host_machine *machine);
void dhcp_socket_close(struct dhcp_socket *dhcp);

#endif
