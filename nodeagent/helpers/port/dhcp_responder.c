#include "nodeagent/helpers/port/dhcp_responder.h"

#include "nodeagent/helpers/port/dhcp_message.h"
#include "nodeagent/helpers/port/privileges.h"
#include "nodeagent/launcher/channel.h"

#include "lib/base/descriptor.h"
#include "lib/base/log.h"
#include "lib/transport/timer.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/filter.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum {
    PERIOD_MS = 1000,
    REQUESTS_A_PERIOD = 10, /* of one card; more wait in its socket, or find no room there */
    SOCKET_BUFFER_SIZE = 8192,
    PARENT = 0, /* the first of the descriptors */
};

struct responder {
    struct channel_message message;
    unsigned count;
    struct pollfd fds[1 + PORT_CARD_COUNT_MAX];
    struct listener_of_card {
        struct guest_card card;
        int tap;
        unsigned requests; /* in this period */
    } cards[1 + PORT_CARD_COUNT_MAX];
};

/* Not positive once the tap is gone. */
static int tap_of(int fd)
{
    struct sockaddr_ll address = {0};
    socklen_t size = sizeof address;

    return getsockname(fd, (struct sockaddr *)&address, &size) == 0 ? address.sll_ifindex : -1;
}

/* Those whose tap is gone, and that of this one. */
static void sockets_prune(struct responder *responder, int tap)
{
    for (unsigned i = responder->count - 1; i > PARENT; i--) {
        if (responder->cards[i].tap == tap || tap_of(responder->fds[i].fd) <= 0) {
            (void)close(responder->fds[i].fd);
            responder->count--;
            responder->fds[i] = responder->fds[responder->count];
            responder->cards[i] = responder->cards[responder->count];
        }
    }
}

/* The message is a struct guest_card as it lies in the memory of the same program. False at the
 * end. */
static bool socket_take(struct responder *responder)
{
    struct channel_message *message = &responder->message;
    const enum status status = channel_receive(responder->fds[PARENT].fd, message);

    if (status == STATUS_OK && message->fd_count == 1 &&
        message->size == sizeof(struct guest_card)) {
        struct listener_of_card added = {.tap = tap_of(message->fds[0])};

        memcpy(&added.card, message->data, sizeof added.card);
        sockets_prune(responder, added.tap);
        if (responder->count < ARRAY_SIZE(responder->fds)) {
            responder->cards[responder->count] = added;
            responder->fds[responder->count++] = (struct pollfd){message->fds[0], POLLIN, 0};
            message->fd_count = 0;
        }
    }
    channel_message_close_fds(message);
    return status != STATUS_CLOSED;
}

static void frame_answer(struct pollfd *socket, struct listener_of_card *listener)
{
    uint8_t frame[DHCP_FRAME_SIZE_MAX];
    const ssize_t size = read(socket->fd, frame, sizeof frame);
    struct dhcp_request request;
    struct dhcp_frame answer;

    if (++listener->requests >= REQUESTS_A_PERIOD) {
        socket->events = 0;
    }
    if (size > 0 && dhcp_request_parse((struct view){frame, (size_t)size}, &request) &&
        dhcp_answer(&request, &listener->card, &answer)) {
        /* A client asks again. */
        UNUSED const ssize_t written = write(socket->fd, answer.data, answer.size);
    }
}

static void responder_run(struct responder *responder)
{
    uint64_t period_end_ms = 0;

    while (poll(responder->fds, responder->count, responder->count > 1 ? PERIOD_MS : -1) >= 0 ||
           errno == EINTR) {
        for (unsigned i = PARENT + 1; i < responder->count; i++) {
            if (responder->fds[i].revents) {
                frame_answer(&responder->fds[i], &responder->cards[i]);
            }
        }
        if (responder->fds[PARENT].revents && !socket_take(responder)) {
            return;
        }
        if (time_boot_ms() >= period_end_ms) {
            period_end_ms = time_boot_ms() + PERIOD_MS;
            sockets_prune(responder, 0);
            for (unsigned i = PARENT + 1; i < responder->count; i++) {
                responder->cards[i].requests = 0;
                responder->fds[i].events = POLLIN;
            }
        }
    }
}

static _Noreturn void child_main(uid_t uid, pid_t parent, int fd)
{
    struct responder *responder = calloc(1, sizeof *responder);

    if (!responder || channel_message_new(&responder->message) != STATUS_OK ||
        privileges_drop(uid, PRIVILEGES_OF_RESPONDER, parent) != STATUS_OK) {
        log_event(LOG_ERROR, "responder-failed", "error=\"%s\"", strerror(errno));
        _exit(EXIT_FAILURE);
    }
    /* It has nothing to say, and so cannot write into the log. */
    for (int standard = STDIN_FILENO; standard <= STDERR_FILENO; standard++) {
        (void)close(standard);
    }
    if (privileges_filter_calls(PRIVILEGES_OF_RESPONDER) != STATUS_OK) {
        _exit(EXIT_FAILURE);
    }
    responder->fds[responder->count++] = (struct pollfd){fd, POLLIN, 0};
    responder_run(responder);
    _exit(EXIT_SUCCESS);
}

enum status dhcp_responder_start(uid_t uid, int agent_fd, int *ret_fd)
{
    const pid_t parent = getpid();
    int ends[2];
    pid_t child;

    TRY(channel_pair(ends));
    child = fork();
    if (child == 0) {
        (void)close(agent_fd);
        (void)close(ends[0]);
        child_main(uid, parent, ends[1]);
    }
    (void)close(ends[1]);
    if (child < 0) {
        (void)close(ends[0]);
        return STATUS_IO;
    }
    *ret_fd = ends[0];
    return STATUS_OK;
}

/* A socket for all protocols sees the guest's frames before the filter, which drops these. */
static bool socket_attach(int fd, uint32_t tap)
{
    struct sock_filter code[] = {
        BPF_STMT(BPF_LD | BPF_B | BPF_ABS, 23), /* IP's protocol */
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, IPPROTO_UDP, 0, 5),
        BPF_STMT(BPF_LD | BPF_H | BPF_ABS, 12), /* Ethernet's type */
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, ETH_P_IP, 0, 3),
        BPF_STMT(BPF_LD | BPF_H | BPF_ABS, 36), /* to which port, if IP has no options */
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, DHCP_SERVER_PORT, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, DHCP_FRAME_SIZE_MAX),
        BPF_STMT(BPF_RET | BPF_K, 0),
    };
    const struct sock_fprog program = {ARRAY_SIZE(code), code};
    const struct sockaddr_ll address = {
        .sll_family = AF_PACKET, .sll_protocol = htons(ETH_P_ALL), .sll_ifindex = (int)tap};
    const int yes = 1, size = SOCKET_BUFFER_SIZE;

    return setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof program) == 0 &&
           setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &size, sizeof size) == 0 &&
           setsockopt(fd, SOL_PACKET, PACKET_IGNORE_OUTGOING, &yes, sizeof yes) == 0 &&
           bind(fd, (const struct sockaddr *)&address, sizeof address) == 0;
}

enum status dhcp_responder_serve(int fd, uint32_t tap, const struct guest_card *card)
{
    OWN(fd) int packets = socket(AF_PACKET, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

    if (packets < 0 || !socket_attach(packets, tap)) {
        return STATUS_IO;
    }
    return channel_send(fd, (struct view){(const uint8_t *)card, sizeof *card}, &packets, 1);
}
