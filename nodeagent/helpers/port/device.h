/* The host's network devices, over a socket of NETLINK_ROUTE. After a failure errno says why. */
#ifndef TCCP_NODEAGENT_PORT_DEVICE_H
#define TCCP_NODEAGENT_PORT_DEVICE_H

#include "nodeagent/helpers/port/netlink.h"

#include "lib/base/net/ip.h"

enum { NET_DEVICE_NAME_SIZE = 16 };

enum net_device_kind { NET_DEVICE_OTHER, NET_DEVICE_BRIDGE, NET_DEVICE_TAP, NET_DEVICE_IFB };

struct net_device {
    char name[NET_DEVICE_NAME_SIZE];
    enum net_device_kind kind;
    uint32_t index, master; /* master 0: it is on no bridge */
    uint32_t mtu;
    uint8_t mac[MAC_SIZE];
    bool is_up, has_rate;
};

/* STATUS_NOT_FOUND also where the device of that name is of another kind. */
WARN_UNUSED enum status net_device_find(struct netlink *route, const char *name,
                                        enum net_device_kind kind, struct net_device *ret_device);
/* `visit` must not use this socket. */
WARN_UNUSED enum status net_device_list(struct netlink *route,
                                        void (*visit)(const struct net_device *, void *),
                                        void *argument);

/* A tap that is down, and lives as long as its descriptor. */
WARN_UNUSED enum status net_device_make_tap(const char *name, int *ret_fd);
WARN_UNUSED enum status net_device_make_ifb(struct netlink *route, const char *name);
/* Also a tap whose descriptor is open. */
WARN_UNUSED enum status net_device_delete(struct netlink *route, uint32_t index);

/* Before it is first up: the host takes no address on it and asks for none. `alias` is for people.
 */
WARN_UNUSED enum status net_device_silence(struct netlink *route, const struct net_device *device,
                                           const char *alias);
/* What is sent on it waits for this many bits a second. */
WARN_UNUSED enum status net_device_limit(struct netlink *route, uint32_t index, uint64_t rate);
WARN_UNUSED enum status net_device_set_up(struct netlink *route, uint32_t index, bool is_up);
/* Has the tap on the bridge and up, with the bridge's MAC and MTU as they are. Changes nothing
 * where that is so. */
WARN_UNUSED enum status net_device_plug(struct netlink *route, const struct net_device *tap,
                                        const struct net_device *bridge);

/* The host's side of every tap. A bridge takes the lowest MAC of its ports, and this is the highest
 * that there is. */
#define TAP_MAC                                                                                    \
    {                                                                                              \
        0xfe, 0xff, 0xff, 0xff, 0xff, 0xff                                                         \
    }

#endif
