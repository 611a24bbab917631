/*
 * The nodes' connections to the leader, and the sockets over which they move disks.
 *
 * A connection keeps the order of its messages, as TLS does, and loses them only when it breaks.
 * Both ends rely on that.
 */
#include "lib/base/arithmetic.h"
#include "lib/base/descriptor.h"
#include "nodeagent/migration/disk_stream.h"
#include "nodeagent/migration/migration_port.h"
#include "tests/simulation/storage/world.h"

#include <poll.h>
#include <string.h>
#include <sys/socket.h>

enum direction { TO_NODE, TO_LEADER, DIRECTION_COUNT };

struct message {
    unsigned node, connection;
    enum direction direction;
    Tccp__NodeMessageKind kind;
    size_t size;
    max_align_t data[];
};

static struct wires {
    struct link {
        unsigned connection;   /* counts them */
        uint64_t registration; /* 0 while there is no connection */
        uint64_t cut_until_ms, last_arrival_ms[DIRECTION_COUNT];
    } links[NODE_COUNT];
    unsigned loss_percent;
    struct migration_expected *expected;
} network;

void network_begin(void)
{
    network = (struct wires){0};
}

void network_set_losses(unsigned percent)
{
    network.loss_percent = percent;
}

void network_open(unsigned node, uint64_t registration)
{
    struct link *link = &network.links[node];

    *link = (struct link){.connection = link->connection + 1, .registration = registration};
}

void network_break(unsigned node, uint64_t outage_ms)
{
    network_open(node, 0);
    network.links[node].cut_until_ms = now_ms() + outage_ms;
}

bool network_is_open(unsigned node)
{
    return network.links[node].registration != 0;
}

bool network_may_open(unsigned node)
{
    return now_ms() >= network.links[node].cut_until_ms;
}

/* --- messages --- */

static void message_arrive(void *argument)
{
    const struct message *message = argument;
    const struct view payload = {(const uint8_t *)message->data, message->size};

    if (message->connection != network.links[message->node].connection) {
        return;
    }
    if (chance(network.loss_percent) && chance(25)) {
        trace("node %u loses its connection", message->node);
        network_break(message->node, 0);
    } else if (message->direction == TO_NODE) {
        agent_receive(message->node, message->kind, payload);
    } else {
        coordinator_receive(message->node, message->kind, payload);
    }
}

static void message_send(unsigned node, enum direction direction, Tccp__NodeMessageKind kind,
                         struct view payload)
{
    struct message *message = scheduler_allocate(sizeof *message + payload.size);
    struct link *link = &network.links[node];
    uint64_t *arrival_ms = &link->last_arrival_ms[direction];

    *message = (struct message){node, link->connection, direction, kind, payload.size};
    if (payload.size > 0) {
        memcpy(message->data, payload.data, payload.size);
    }
    do {
        const uint64_t delay_ms = draw_delay();

        *arrival_ms = max_u64(*arrival_ms, now_ms() + delay_ms);
        later(*arrival_ms - now_ms(), message_arrive, message);
    } while (chance(network.loss_percent));
}

enum status network_send_up(unsigned node, Tccp__NodeMessageKind kind, struct view payload)
{
    if (!network_is_open(node)) {
        return STATUS_CLOSED;
    }
    message_send(node, TO_LEADER, kind, payload);
    return STATUS_OK;
}

static unsigned node_of(uint64_t registration)
{
    unsigned node = 0;

    while (node < NODE_COUNT && network.links[node].registration != registration) {
        node++;
    }
    return registration == 0 ? NODE_COUNT : node;
}

static bool link_reaches(UNUSED void *argument, uint64_t registration)
{
    return node_of(registration) < NODE_COUNT;
}

static size_t link_queued_size(UNUSED void *argument, UNUSED uint64_t registration)
{
    return 0;
}

static enum status link_send(UNUSED void *argument, uint64_t registration,
                             Tccp__NodeMessageKind kind, struct view payload)
{
    const unsigned node = node_of(registration);

    if (node == NODE_COUNT) {
        return STATUS_NOT_FOUND;
    }
    message_send(node, TO_NODE, kind, payload);
    return STATUS_OK;
}

/* The simulated nodes do not report their free space. */
static struct storage_space link_space(UNUSED void *argument, UNUSED uint64_t registration_id)
{
    return (struct storage_space){0};
}

struct node_link network_link(void)
{
    return (struct node_link){link_reaches, link_queued_size, link_send, link_space, NULL};
}

/* --- moves of disks --- */

REPLACE(migration_port_expect);
enum status replaced_migration_port_expect(UNUSED struct migration_port *port,
                                           struct migration_expected *expected)
{
    expected->next = network.expected;
    network.expected = expected;
    return STATUS_OK;
}

REPLACE(migration_port_forget);
void replaced_migration_port_forget(UNUSED struct migration_port *port,
                                    struct migration_expected *expected)
{
    struct migration_expected **link = &network.expected;

    while (*link != expected) {
        link = &(*link)->next;
    }
    *link = expected->next;
}

struct greeting {
    struct digest token;
    int socket;
};

static void greeting_arrive(void *argument)
{
    struct greeting *greeting = argument;

    for (struct migration_expected *at = network.expected; at; at = at->next) {
        if (digest_equal(&at->tokens[CHANNEL_DISK], &greeting->token)) {
            at->on_channel(at->argument, CHANNEL_DISK, greeting->socket);
            return;
        }
    }
    fd_close(&greeting->socket);
}

REPLACE(disk_stream_connect);
enum status replaced_disk_stream_connect(struct disk_stream *stream, UNUSED const char *address)
{
    struct greeting *greeting = scheduler_allocate(sizeof *greeting);
    int ends[2];

    if (chance(network.loss_percent) || socketpair(AF_UNIX, SOCK_STREAM, 0, ends) != 0) {
        return STATUS_CLOSED;
    }
    stream->socket = ends[0];
    *greeting = (struct greeting){disk_stream_token(stream), ends[1]};
    later(draw_delay(), greeting_arrive, greeting);
    return STATUS_OK;
}

/* Waits in simulated time, and now and then stalls or cuts the stream. */
REPLACE(poll);
int replaced_poll(struct pollfd *wanted, nfds_t count, int timeout_ms)
{
    int ready;

    if (chance(10)) {
        thread_pause(draw_delay());
    }
    if (chance(network.loss_percent) && chance(10)) {
        (void)shutdown(wanted->fd, SHUT_RDWR);
    }
    ready = ppoll(wanted, count, &(struct timespec){0}, NULL);
    if (ready == 0) {
        thread_pause((uint64_t)timeout_ms);
    }
    return ready;
}
