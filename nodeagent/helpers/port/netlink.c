#include "nodeagent/helpers/port/netlink.h"

#include <errno.h>
#include <libmnl/libmnl.h>
#include <stdalign.h>
#include <stdlib.h>
#include <string.h>

enum {
    REQUEST_SIZE_MAX = 1024,
    ANSWER_SIZE_MAX = 64 * 1024,
    NEWS_BUFFER_SIZE = 8 * 1024 * 1024,
    NEWS_AT_ONCE = 4096, /* datagrams */
};

struct netlink {
    struct mnl_socket *socket;
    uint32_t sequence;
    alignas(struct nlmsghdr) char request[REQUEST_SIZE_MAX];
    alignas(struct nlmsghdr) char answer[ANSWER_SIZE_MAX];
};

enum status netlink_open(int bus, unsigned groups, struct netlink **ret_netlink)
{
    const int size = NEWS_BUFFER_SIZE;
    struct netlink *netlink = calloc(1, sizeof *netlink);

    if (!netlink) {
        return STATUS_NO_MEMORY;
    }
    netlink->socket = mnl_socket_open2(bus, SOCK_CLOEXEC | (groups ? SOCK_NONBLOCK : 0));
    if (!netlink->socket || mnl_socket_bind(netlink->socket, groups, MNL_SOCKET_AUTOPID) != 0) {
        netlink_close(netlink);
        return STATUS_IO;
    }
    /* With less room news are lost sooner, which is noticed. */
    if (groups) {
        (void)setsockopt(netlink_fd(netlink), SOL_SOCKET, SO_RCVBUFFORCE, &size, sizeof size);
    }
    *ret_netlink = netlink;
    return STATUS_OK;
}

void netlink_close(struct netlink *netlink)
{
    if (netlink && netlink->socket) {
        (void)mnl_socket_close(netlink->socket);
    }
    free(netlink);
}

int netlink_fd(const struct netlink *netlink)
{
    return mnl_socket_get_fd(netlink->socket);
}

struct nlmsghdr *netlink_begin(struct netlink *netlink, uint16_t type, uint16_t flags,
                               const void *head, size_t head_size)
{
    struct nlmsghdr *request;

    memset(netlink->request, 0, sizeof netlink->request);
    request = mnl_nlmsg_put_header(netlink->request);
    request->nlmsg_type = type;
    request->nlmsg_flags = NLM_F_REQUEST | NLM_F_ACK | flags;
    request->nlmsg_seq = ++netlink->sequence;
    memcpy(mnl_nlmsg_put_extra_header(request, head_size), head, head_size);
    return request;
}

/* Both kinds of last message begin with a negative errno, or 0. */
static enum status outcome_of(const struct nlmsghdr *last)
{
    int error = 0;

    if (mnl_nlmsg_get_payload_len(last) >= sizeof error) {
        memcpy(&error, mnl_nlmsg_get_payload(last), sizeof error);
    }
    errno = -error;
    return error == 0 ? STATUS_OK : errno == ENODEV ? STATUS_NOT_FOUND : STATUS_IO;
}

enum status netlink_ask(struct netlink *netlink, netlink_visit visit, void *argument)
{
    const struct nlmsghdr *request = (const struct nlmsghdr *)netlink->request;

    ASSERT(request->nlmsg_len <= sizeof netlink->request);
    if (mnl_socket_sendto(netlink->socket, request, request->nlmsg_len) < 0) {
        return STATUS_IO;
    }
    for (;;) {
        int left = (int)mnl_socket_recvfrom(netlink->socket, netlink->answer, ANSWER_SIZE_MAX);

        if (left < 0) {
            return STATUS_IO;
        }
        for (const struct nlmsghdr *message = (const struct nlmsghdr *)netlink->answer;
             mnl_nlmsg_ok(message, left); message = mnl_nlmsg_next(message, &left)) {
            if (message->nlmsg_seq != request->nlmsg_seq) {
                continue;
            }
            if (message->nlmsg_type == NLMSG_ERROR || message->nlmsg_type == NLMSG_DONE) {
                return outcome_of(message);
            }
            if (visit) {
                visit(message, argument);
            }
        }
    }
}

enum status netlink_read_news(struct netlink *netlink, netlink_visit visit, void *argument)
{
    enum status status = STATUS_OK;

    for (unsigned i = 0; i < NEWS_AT_ONCE; i++) {
        int left = (int)mnl_socket_recvfrom(netlink->socket, netlink->answer, ANSWER_SIZE_MAX);

        if (left < 0 && errno == EAGAIN) {
            break;
        }
        if (left < 0) {
            status = STATUS_UNKNOWN;
            continue;
        }
        for (const struct nlmsghdr *message = (const struct nlmsghdr *)netlink->answer;
             visit && mnl_nlmsg_ok(message, left); message = mnl_nlmsg_next(message, &left)) {
            visit(message, argument);
        }
    }
    return status;
}

static const struct nlattr *find_between(const void *first, const void *end, uint16_t type)
{
    for (const struct nlattr *attribute = first;
         mnl_attr_ok(attribute, (int)((const char *)end - (const char *)attribute));
         attribute = mnl_attr_next(attribute)) {
        if (mnl_attr_get_type(attribute) == type) {
            return attribute;
        }
    }
    return NULL;
}

const struct nlattr *netlink_find(const struct nlmsghdr *message, size_t head_size, uint16_t type)
{
    return find_between(mnl_nlmsg_get_payload_offset(message, head_size),
                        mnl_nlmsg_get_payload_tail(message), type);
}

const struct nlattr *netlink_find_inside(const struct nlattr *nest, uint16_t type)
{
    const char *first = nest ? mnl_attr_get_payload(nest) : NULL;

    return nest ? find_between(first, first + mnl_attr_get_payload_len(nest), type) : NULL;
}

uint32_t netlink_u32(const struct nlattr *attribute)
{
    return attribute && mnl_attr_validate(attribute, MNL_TYPE_U32) == 0
               ? mnl_attr_get_u32(attribute)
               : 0;
}

const char *netlink_text(const struct nlattr *attribute)
{
    return attribute && mnl_attr_validate(attribute, MNL_TYPE_NUL_STRING) == 0
               ? mnl_attr_get_str(attribute)
               : "";
}
