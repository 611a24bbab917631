#include "bench/hand_guest.h"

#include "lib/protocol/cloudinit/boot_volume.h"
#include "lib/protocol/vm/vm_secret.h"

#include <fcntl.h>
#include <linux/if_tun.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <poll.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

int hand_volume_new(const struct guest_card *card, const char *user_data)
{
    static const uint8_t key[VM_KEY_SIZE];
    static uint8_t volume[BOOT_VOLUME_SIZE];
    const struct boot_volume_content content = {
        .key = VIEW_OF_ARRAY(key),
        .data = {.host_name = view_string("by-hand"), .user_data = view_string(user_data)},
        .cards = card,
        .card_count = 1,
    };
    int fd = memfd_create("volume", MFD_CLOEXEC | MFD_ALLOW_SEALING);

    if (boot_volume_make(&content, volume) != STATUS_OK ||
        write(fd, volume, sizeof volume) != sizeof volume ||
        fcntl(fd, F_ADD_SEALS, F_SEAL_WRITE | F_SEAL_GROW | F_SEAL_SHRINK | F_SEAL_SEAL) != 0) {
        (void)close(fd);
        return -1;
    }
    return fd;
}

int hand_tap_new(const char *bridge)
{
    struct ifreq tap = {.ifr_name = "hand%d", .ifr_flags = IFF_TAP | IFF_NO_PI | IFF_VNET_HDR};
    struct ifreq port = {0};
    int fd = open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC);
    int control = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    bool is_made = ioctl(fd, TUNSETIFF, &tap) == 0;

    (void)snprintf(port.ifr_name, sizeof port.ifr_name, "%s", bridge);
    port.ifr_ifindex = (int)if_nametoindex(tap.ifr_name);
    tap.ifr_flags = IFF_UP | IFF_BROADCAST | IFF_MULTICAST;
    is_made = is_made && ioctl(control, SIOCBRADDIF, &port) == 0 &&
              ioctl(control, SIOCSIFFLAGS, &tap) == 0;
    (void)close(control);
    if (!is_made) {
        (void)close(fd);
        return -1;
    }
    return fd;
}

bool hand_console_await(int console, const char *text, int patience_ms)
{
    size_t matched = 0;
    char letter;

    while (text[matched] &&
           poll(&(struct pollfd){.fd = console, .events = POLLIN}, 1, patience_ms) == 1 &&
           read(console, &letter, 1) == 1) {
        matched = letter == text[matched] ? matched + 1 : letter == text[0];
    }
    return !text[matched];
}

static bool copy(int from, int to)
{
    char data[4096];
    ssize_t size = read(from, data, sizeof data);

    return size > 0 && write(to, data, (size_t)size) == size;
}

void hand_console_serve(int console)
{
    struct pollfd ends[] = {{.fd = STDIN_FILENO, .events = POLLIN},
                            {.fd = console, .events = POLLIN}};

    while (poll(ends, ARRAY_SIZE(ends), -1) > 0 &&
           (!ends[0].revents || copy(STDIN_FILENO, console)) &&
           (!ends[1].revents || copy(console, STDOUT_FILENO))) {
    }
}
