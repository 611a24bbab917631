#include "nodeagent/helpers/port/device.h"

#include "lib/base/descriptor.h"

#include <errno.h>
#include <fcntl.h>
#include <libmnl/libmnl.h>
#include <linux/if.h>
#include <linux/if_tun.h>
#include <linux/pkt_sched.h>
#include <linux/rtnetlink.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>

/* A limited device may send 10 ms of its rate at once, and holds 50 ms more; in bytes, within: */
enum { BURSTS_A_SECOND = 100, QUEUES_A_SECOND = 20 };
enum { BURST_SIZE_MIN = 16 * 1024, QUEUE_SIZE_MIN = 64 * 1024, QUEUE_SIZE_MAX = 64 * 1024 * 1024 };

static const char *const kind_names[] = {
    [NET_DEVICE_OTHER] = "",
    [NET_DEVICE_BRIDGE] = "bridge",
    [NET_DEVICE_TAP] = "tun",
    [NET_DEVICE_IFB] = "ifb",
};

static struct nlmsghdr *link_begin(struct netlink *route, uint16_t type, uint16_t flags,
                                   struct ifinfomsg head)
{
    return netlink_begin(route, type, flags, &head, sizeof head);
}

static struct nlmsghdr *change_begin(struct netlink *route, uint32_t index)
{
    return link_begin(route, RTM_SETLINK, 0, (struct ifinfomsg){.ifi_index = (int)index});
}

static void device_read(const struct nlmsghdr *message, void *ret_device)
{
    const struct ifinfomsg *head = mnl_nlmsg_get_payload(message);
    const struct nlattr *mac = netlink_find(message, sizeof *head, IFLA_ADDRESS);
    const char *kind = netlink_text(
        netlink_find_inside(netlink_find(message, sizeof *head, IFLA_LINKINFO), IFLA_INFO_KIND));
    struct net_device device = {
        .index = (uint32_t)head->ifi_index,
        .master = netlink_u32(netlink_find(message, sizeof *head, IFLA_MASTER)),
        .mtu = netlink_u32(netlink_find(message, sizeof *head, IFLA_MTU)),
        .is_up = head->ifi_flags & IFF_UP,
        .has_rate = !strcmp(netlink_text(netlink_find(message, sizeof *head, IFLA_QDISC)), "tbf"),
    };

    (void)snprintf(device.name, sizeof device.name, "%s",
                   netlink_text(netlink_find(message, sizeof *head, IFLA_IFNAME)));
    for (size_t i = 0; i < ARRAY_SIZE(kind_names); i++) {
        if (strcmp(kind, kind_names[i]) == 0) {
            device.kind = (enum net_device_kind)i;
        }
    }
    if (mac && mnl_attr_get_payload_len(mac) == MAC_SIZE) {
        memcpy(device.mac, mnl_attr_get_payload(mac), MAC_SIZE);
    }
    *(struct net_device *)ret_device = device;
}

enum status net_device_find(struct netlink *route, const char *name, enum net_device_kind kind,
                            struct net_device *ret_device)
{
    mnl_attr_put_strz(link_begin(route, RTM_GETLINK, 0, (struct ifinfomsg){0}), IFLA_IFNAME, name);
    *ret_device = (struct net_device){0};
    TRY(netlink_ask(route, device_read, ret_device));
    errno = ENODEV;
    return ret_device->kind == kind ? STATUS_OK : STATUS_NOT_FOUND;
}

struct listing {
    void (*visit)(const struct net_device *, void *);
    void *argument;
};

static void listing_visit(const struct nlmsghdr *message, void *argument)
{
    const struct listing *listing = argument;
    struct net_device device;

    device_read(message, &device);
    listing->visit(&device, listing->argument);
}

enum status net_device_list(struct netlink *route, void (*visit)(const struct net_device *, void *),
                            void *argument)
{
    mnl_attr_put_u32(link_begin(route, RTM_GETLINK, NLM_F_DUMP, (struct ifinfomsg){0}),
                     IFLA_EXT_MASK, RTEXT_FILTER_SKIP_STATS);
    return netlink_ask(route, listing_visit, &(struct listing){visit, argument});
}

enum status net_device_make_tap(const char *name, int *ret_fd)
{
    struct ifreq request = {.ifr_flags =
                                (short)(IFF_TAP | IFF_NO_PI | IFF_VNET_HDR | IFF_TUN_EXCL)};
    OWN(fd) int fd = open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC);

    ASSERT(strlen(name) < sizeof request.ifr_name);
    memcpy(request.ifr_name, name, strlen(name));
    if (fd < 0 || ioctl(fd, TUNSETIFF, &request) != 0) {
        return STATUS_IO;
    }
    *ret_fd = fd_take(&fd);
    return STATUS_OK;
}

enum status net_device_make_ifb(struct netlink *route, const char *name)
{
    struct nlmsghdr *request =
        link_begin(route, RTM_NEWLINK, NLM_F_CREATE | NLM_F_EXCL, (struct ifinfomsg){0});
    struct nlattr *info;

    mnl_attr_put_strz(request, IFLA_IFNAME, name);
    info = mnl_attr_nest_start(request, IFLA_LINKINFO);
    mnl_attr_put_strz(request, IFLA_INFO_KIND, kind_names[NET_DEVICE_IFB]);
    mnl_attr_nest_end(request, info);
    return netlink_ask(route, NULL, NULL);
}

enum status net_device_delete(struct netlink *route, uint32_t index)
{
    enum status status;

    (void)link_begin(route, RTM_DELLINK, 0, (struct ifinfomsg){.ifi_index = (int)index});
    status = netlink_ask(route, NULL, NULL);
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

enum status net_device_silence(struct netlink *route, const struct net_device *device,
                               const char *alias)
{
    struct nlmsghdr *request = link_begin(route, RTM_SETLINK, 0,
                                          (struct ifinfomsg){.ifi_index = (int)device->index,
                                                             .ifi_flags = IFF_NOARP,
                                                             .ifi_change = IFF_NOARP});
    struct nlattr *families, *family;
    enum status status;

    /* At once, since udev replaces a MAC that the kernel chose. */
    if (device->kind == NET_DEVICE_TAP) {
        mnl_attr_put(request, IFLA_ADDRESS, MAC_SIZE, (uint8_t[])TAP_MAC);
    }
    mnl_attr_put(request, IFLA_IFALIAS, strlen(alias), alias);
    TRY(netlink_ask(route, NULL, NULL));

    request = change_begin(route, device->index);
    families = mnl_attr_nest_start(request, IFLA_AF_SPEC);
    family = mnl_attr_nest_start(request, AF_INET6);
    mnl_attr_put_u8(request, IFLA_INET6_ADDR_GEN_MODE, IN6_ADDR_GEN_MODE_NONE);
    mnl_attr_nest_end(request, family);
    mnl_attr_nest_end(request, families);
    status = netlink_ask(route, NULL, NULL);
    return status == STATUS_IO && errno == EAFNOSUPPORT ? STATUS_OK : status;
}

static uint32_t within(uint64_t value, uint32_t least, uint32_t most)
{
    return value < least ? least : value > most ? most : (uint32_t)value;
}

enum status net_device_limit(struct netlink *route, uint32_t index, uint64_t rate)
{
    const uint64_t bytes = rate / 8;
    const uint32_t burst = within(bytes / BURSTS_A_SECOND, BURST_SIZE_MIN, QUEUE_SIZE_MAX);
    const struct tc_tbf_qopt bucket = {
        .rate = {.rate = within(bytes, 1, UINT32_MAX), .linklayer = TC_LINKLAYER_ETHERNET},
        .limit = burst + within(bytes / QUEUES_A_SECOND, QUEUE_SIZE_MIN, QUEUE_SIZE_MAX),
    };
    const struct tcmsg head = {.tcm_ifindex = (int)index, .tcm_parent = TC_H_ROOT};
    struct nlmsghdr *request =
        netlink_begin(route, RTM_NEWQDISC, NLM_F_CREATE | NLM_F_REPLACE, &head, sizeof head);
    struct nlattr *options;

    mnl_attr_put_strz(request, TCA_KIND, "tbf");
    options = mnl_attr_nest_start(request, TCA_OPTIONS);
    mnl_attr_put(request, TCA_TBF_PARMS, sizeof bucket, &bucket);
    mnl_attr_put_u64(request, TCA_TBF_RATE64, bytes);
    mnl_attr_put_u32(request, TCA_TBF_BURST, burst);
    mnl_attr_nest_end(request, options);
    return netlink_ask(route, NULL, NULL);
}

enum status net_device_set_up(struct netlink *route, uint32_t index, bool is_up)
{
    (void)link_begin(route, RTM_SETLINK, 0,
                     (struct ifinfomsg){.ifi_index = (int)index,
                                        .ifi_flags = is_up ? IFF_UP : 0,
                                        .ifi_change = IFF_UP});
    return netlink_ask(route, NULL, NULL);
}

static enum status mac_set(struct netlink *route, uint32_t index, const uint8_t mac[MAC_SIZE])
{
    mnl_attr_put(change_begin(route, index), IFLA_ADDRESS, MAC_SIZE, mac);
    return netlink_ask(route, NULL, NULL);
}

static enum status number_set(struct netlink *route, uint32_t index, uint16_t type, uint32_t value)
{
    mnl_attr_put_u32(change_begin(route, index), type, value);
    return netlink_ask(route, NULL, NULL);
}

struct port_search {
    uint32_t bridge;
    bool is_found;
};

static void port_search_visit(const struct net_device *device, void *argument)
{
    struct port_search *search = argument;

    search->is_found |= device->master == search->bridge;
}

/* A bridge without ports would take even the highest MAC, unless its own was set. Setting it
 * empties the bridge's table of neighbours, so others are left alone. One whose last port has left
 * has no MAC to keep. */
static enum status bridge_keep_mac(struct netlink *route, const struct net_device *bridge)
{
    struct port_search search = {.bridge = bridge->index};

    TRY(net_device_list(route, port_search_visit, &search));
    if (search.is_found || view_is_zero(VIEW_OF_ARRAY(bridge->mac))) {
        return STATUS_OK;
    }
    return mac_set(route, bridge->index, bridge->mac);
}

enum status net_device_plug(struct netlink *route, const struct net_device *tap,
                            const struct net_device *bridge)
{
    const uint8_t mac[MAC_SIZE] = TAP_MAC;

    if (memcmp(tap->mac, mac, sizeof mac) != 0) {
        TRY(mac_set(route, tap->index, mac));
    }
    /* A bridge also takes the lowest MTU of its ports. */
    if (tap->mtu != bridge->mtu) {
        TRY(number_set(route, tap->index, IFLA_MTU, bridge->mtu));
    }
    if (tap->master != bridge->index) {
        TRY(bridge_keep_mac(route, bridge));
        TRY(number_set(route, tap->index, IFLA_MASTER, bridge->index));
    }
    return tap->is_up ? STATUS_OK : net_device_set_up(route, tap->index, true);
}
