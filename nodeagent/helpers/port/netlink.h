/* Requests to the kernel and news from it, over libmnl. After a failure errno says why. */
#ifndef TCCP_NODEAGENT_PORT_NETLINK_H
#define TCCP_NODEAGENT_PORT_NETLINK_H

#include "lib/base/status.h"

#include <stddef.h>
#include <stdint.h>

struct nlattr;
struct nlmsghdr;
struct netlink;

typedef void (*netlink_visit)(const struct nlmsghdr *message, void *argument);

/* bus: NETLINK_...; groups: of which news are wanted, as bits; 0 in a socket for requests. */
WARN_UNUSED enum status netlink_open(int bus, unsigned groups, struct netlink **ret_netlink);
void netlink_close(struct netlink *netlink);
int netlink_fd(const struct netlink *netlink);

/* Starts the one request that a socket has at a time, with a copy of `head` behind its header. The
 * caller adds attributes, a few hundred bytes at most. */
struct nlmsghdr *netlink_begin(struct netlink *netlink, uint16_t type, uint16_t flags,
                               const void *head, size_t head_size);
/* Sends it, and shows `visit` (which may be NULL, and must not use this socket) each message of the
 * answer. STATUS_NOT_FOUND where the kernel knows no such object. A list may lack what changed
 * while it was made. */
WARN_UNUSED enum status netlink_ask(struct netlink *netlink, netlink_visit visit, void *argument);

/* Shows `visit` (which may be NULL) the news that wait. STATUS_UNKNOWN where some were lost. */
WARN_UNUSED enum status netlink_read_news(struct netlink *netlink, netlink_visit visit,
                                          void *argument);

/* The attribute of this type, behind a head of this size or inside another; NULL if none. */
const struct nlattr *netlink_find(const struct nlmsghdr *message, size_t head_size, uint16_t type);
const struct nlattr *netlink_find_inside(const struct nlattr *nest, uint16_t type);
/* Of an attribute that may be NULL; 0 and "" if it is, or holds something else. */
uint32_t netlink_u32(const struct nlattr *attribute);
const char *netlink_text(const struct nlattr *attribute);

#endif
