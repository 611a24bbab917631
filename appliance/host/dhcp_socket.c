#include "appliance/host/dhcp_socket.h"

#include "lib/base/descriptor.h"
#include "lib/base/log.h"
#include "lib/crypto/entropy.h"
#include "lib/transport/timer.h"

#include <net/if.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

/* The socket is polled, which bounds the work that a flood of packets can cause. */
enum { ASKING_TICK_MS = 200, BOUND_TICK_MS = 1000, FAILED_TICK_MS = 10000, PACKETS_PER_TICK = 256 };

static bool socket_make(struct dhcp_socket *dhcp)
{
    const struct sockaddr_in any = {.sin_family = AF_INET, .sin_port = htons(DHCP_CLIENT_PORT)};
    const char *interface = dhcp->machine->facts.init.dhcp_interface;
    OWN(fd) int fd = socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    struct ifreq request = {0};

    (void)snprintf(request.ifr_name, sizeof request.ifr_name, "%s", interface);
    if (fd < 0 || ioctl(fd, SIOCGIFHWADDR, &request) != 0 ||
        setsockopt(fd, SOL_SOCKET, SO_BROADCAST, &(int){1}, sizeof(int)) != 0 ||
        setsockopt(fd, SOL_SOCKET, SO_BINDTODEVICE, request.ifr_name, IFNAMSIZ) != 0 ||
        bind(fd, (const struct sockaddr *)&any, sizeof any) != 0) {
        log_event(LOG_ERROR, "dhcp-failed", "interface=%s error=\"%s\"", interface,
                  strerror(errno));
        return false;
    }
    memcpy(dhcp->client.mac, request.ifr_hwaddr.sa_data, MAC_SIZE);
    log_event(LOG_NOTICE, "dhcp-asking", "interface=%s mac=%s", interface,
              mac_show(dhcp->client.mac).text);
    dhcp->fd = fd_take(&fd);
    return true;
}

static bool replies_receive(struct dhcp_socket *dhcp)
{
    uint8_t packet[DHCP_PACKET_SIZE_MAX];
    bool has_changed = false;
    ssize_t size;

    for (unsigned i = 0;
         i < PACKETS_PER_TICK && (size = recv(dhcp->fd, packet, sizeof packet, 0)) >= 0; i++) {
        has_changed |= dhcp_client_parse(&dhcp->client, (struct view){packet, (size_t)size});
    }
    return has_changed;
}

static void on_tick(void *argument)
{
    const struct sockaddr_in servers = {.sin_family = AF_INET,
                                        .sin_port = htons(DHCP_SERVER_PORT),
                                        .sin_addr.s_addr = htonl(INADDR_BROADCAST)};
    struct dhcp_socket *dhcp = argument;
    const struct dhcp_lease *lease = &dhcp->client.lease;
    OWN(writer) struct writer message = writer_new(DHCP_PACKET_SIZE_MAX);
    uint32_t random;
    bool has_changed;

    if (dhcp->fd < 0 && !socket_make(dhcp)) {
        timer_start(dhcp->timer, FAILED_TICK_MS);
        return;
    }
    has_changed = replies_receive(dhcp);
    entropy_fill(&random, sizeof random);
    has_changed |= dhcp_client_tick(&dhcp->client, time_boot_ms() / 1000, random, &message);
    /* Sending fails while the link is down. The client repeats the message. */
    if (message.size > 0) {
        (void)sendto(dhcp->fd, message.data, message.size, 0, (const struct sockaddr *)&servers,
                     sizeof servers);
    }
    /* init logs the lease, and its own failure. */
    if (has_changed) {
        (void)!host_machine_ask(dhcp->machine, INIT_LEASE,
                                (struct view){(const uint8_t *)lease, sizeof *lease}, NULL, NULL);
    }
    timer_start(dhcp->timer, dhcp->client.phase == DHCP_BOUND ? BOUND_TICK_MS : ASKING_TICK_MS);
}

enum status dhcp_socket_open(struct dhcp_socket *dhcp, struct uv_loop_s *loop,
                             struct host_machine *machine)
{
    *dhcp = (struct dhcp_socket){.machine = machine, .fd = -1};
    if (!*machine->facts.init.dhcp_interface) {
        return STATUS_OK;
    }
    (void)snprintf(dhcp->client.host_name, sizeof dhcp->client.host_name, "%.63s",
                   host_settings_word(&machine->settings, SETTING_NAME, 0).text);
    TRY(timer_new(loop, on_tick, dhcp, &dhcp->timer));
    timer_start(dhcp->timer, 0);
    return STATUS_OK;
}

void dhcp_socket_close(struct dhcp_socket *dhcp)
{
    timer_free(TAKE(dhcp->timer));
    fd_close(&dhcp->fd);
}
