#include "appliance/host/dhcp_client.h"

#include <string.h>
#include <sys/param.h>

enum {
    BOOTP_REQUEST = 1,
    BOOTP_REPLY = 2,
    BOOTP_ETHERNET = 1,
    BOOTP_BROADCAST = 0x8000,
    BOOTP_HEADER_SIZE = 236,
    BOOTP_SIZE_MIN = 300, /* Some relays drop shorter messages. */
    MAGIC_COOKIE = 0x63825363,
};

enum { TYPE_DISCOVER = 1, TYPE_OFFER = 2, TYPE_REQUEST = 3, TYPE_ACK = 5, TYPE_NAK = 6 };

enum {
    OPTION_PAD = 0,
    OPTION_MASK = 1,
    OPTION_ROUTER = 3,
    OPTION_NAME_SERVERS = 6,
    OPTION_HOST_NAME = 12,
    OPTION_ADDRESS = 50,
    OPTION_LIFETIME = 51,
    OPTION_TYPE = 53,
    OPTION_SERVER = 54,
    OPTION_WANTED = 55,
    OPTION_END = 255,
};

enum {
    PAUSE_MIN_S = 2,
    PAUSE_MAX_S = 16,
    REQUEST_COUNT_MAX = 4,
    LIFETIME_MIN_S = 10,
    LIFETIME_MAX_S = 30 * 86400,
};

/* --- messages --- */

static void zeroes_write(struct writer *message, size_t end)
{
    for (size_t at = message->size; at < end; at++) {
        writer_u8(message, 0);
    }
}

static void option_write(struct writer *message, uint8_t code, struct view value)
{
    writer_u8(message, code);
    writer_u8(message, (uint8_t)value.size);
    writer_view(message, value);
}

static void message_write(const struct dhcp_client *client, struct writer *message)
{
    static const uint8_t wanted[] = {OPTION_MASK, OPTION_ROUTER, OPTION_NAME_SERVERS};
    const uint8_t type = client->phase == DHCP_SELECTING ? TYPE_DISCOVER : TYPE_REQUEST;

    writer_u8(message, BOOTP_REQUEST);
    writer_u8(message, BOOTP_ETHERNET);
    writer_u8(message, MAC_SIZE);
    writer_u8(message, 0); /* hops */
    writer_u32(message, client->transaction);
    writer_u16(message, 0); /* secs */
    writer_u16(message, client->phase == DHCP_RENEWING ? 0 : BOOTP_BROADCAST);
    writer_view(message, VIEW_OF_ARRAY(client->lease.address));
    zeroes_write(message, message->size + 3 * (size_t)IP4_SIZE);
    writer_view(message, VIEW_OF_ARRAY(client->mac));
    zeroes_write(message, BOOTP_HEADER_SIZE);
    writer_u32(message, MAGIC_COOKIE);
    option_write(message, OPTION_TYPE, (struct view){&type, 1});
    if (client->phase == DHCP_REQUESTING) {
        option_write(message, OPTION_ADDRESS, VIEW_OF_ARRAY(client->offered));
        option_write(message, OPTION_SERVER, VIEW_OF_ARRAY(client->server));
    }
    option_write(message, OPTION_HOST_NAME, view_string(client->host_name));
    option_write(message, OPTION_WANTED, VIEW_OF_ARRAY(wanted));
    writer_u8(message, OPTION_END);
    zeroes_write(message, BOOTP_SIZE_MIN);
}

struct server_reply {
    uint8_t type, server[IP4_SIZE];
    struct dhcp_lease lease;
};

static bool is_unicast(const uint8_t address[IP4_SIZE])
{
    return address[0] != 0 && address[0] != 127 && address[0] < 224;
}

/* Leaves the address absent if the option has no further one, or an unusable one. */
static void address_read(struct reader *option, uint8_t ret_address[IP4_SIZE])
{
    reader_copy(option, ret_address, IP4_SIZE);
    if (!is_unicast(ret_address)) {
        memset(ret_address, 0, IP4_SIZE);
    }
}

static void option_read(uint8_t code, struct reader option, struct server_reply *reply)
{
    switch (code) {
    case OPTION_MASK:
        reply->lease.prefix_length = 0;
        for (uint32_t mask = reader_u32(&option); mask >> 31; mask <<= 1) {
            reply->lease.prefix_length++;
        }
        break;
    case OPTION_ROUTER:
        address_read(&option, reply->lease.router);
        break;
    case OPTION_NAME_SERVERS:
        for (size_t i = 0; i < DHCP_NAME_SERVER_COUNT; i++) {
            address_read(&option, reply->lease.name_servers[i]);
        }
        break;
    case OPTION_LIFETIME:
        reply->lease.lifetime_s = reader_u32(&option);
        break;
    case OPTION_TYPE:
        reply->type = reader_u8(&option);
        break;
    case OPTION_SERVER:
        reader_copy(&option, reply->server, IP4_SIZE);
        break;
    default: /* the server's other options */
        break;
    }
}

static bool reply_read(const struct dhcp_client *client, struct view packet,
                       struct server_reply *ret_reply)
{
    struct reader reader = reader_of(packet);
    struct reader header = reader_of(reader_view(&reader, BOOTP_HEADER_SIZE));
    struct dhcp_lease *lease = &ret_reply->lease;

    *ret_reply = (struct server_reply){0};
    reader_require(&reader, reader_u8(&header) == BOOTP_REPLY);
    (void)reader_view(&header, 3); /* htype, hlen and hops */
    reader_require(&reader, reader_u32(&header) == client->transaction);
    (void)reader_view(&header, 4 + IP4_SIZE); /* secs, flags and ciaddr */
    address_read(&header, lease->address);
    (void)reader_view(&header, 2 * (size_t)IP4_SIZE); /* siaddr and giaddr */
    reader_require(&reader, view_equal(reader_view(&header, MAC_SIZE), VIEW_OF_ARRAY(client->mac)));
    reader_require(&reader, reader_u32(&reader) == MAGIC_COOKIE);
    for (uint8_t code;
         !reader.bad && reader.left > 0 && (code = reader_u8(&reader)) != OPTION_END;) {
        if (code != OPTION_PAD) {
            option_read(code, reader_of(reader_view(&reader, reader_u8(&reader))), ret_reply);
        }
    }
    /* Without a mask, everything goes through the router. */
    lease->prefix_length = lease->prefix_length == 0 ? 8 * IP4_SIZE : lease->prefix_length;
    lease->lifetime_s = MAX(MIN(lease->lifetime_s, LIFETIME_MAX_S), LIFETIME_MIN_S);
    return !reader.bad && (ret_reply->type == TYPE_NAK || dhcp_lease_exists(lease));
}

/* --- the exchange --- */

static void phase_enter(struct dhcp_client *client, enum dhcp_phase phase, uint64_t due_s)
{
    client->phase = phase;
    client->attempts = 0;
    client->due_s = due_s;
}

/* Returns whether there was a lease. */
static bool start_over(struct dhcp_client *client, uint64_t due_s)
{
    const bool had_lease = dhcp_lease_exists(&client->lease);

    client->lease = (struct dhcp_lease){0};
    phase_enter(client, DHCP_SELECTING, due_s);
    return had_lease;
}

bool dhcp_client_tick(struct dhcp_client *client, uint64_t now_s, uint32_t random,
                      struct writer *message)
{
    const bool has_ended =
        dhcp_lease_exists(&client->lease) && now_s >= client->end_s && start_over(client, now_s);

    if (now_s < client->due_s) {
        return has_ended;
    }
    if (client->phase == DHCP_BOUND) {
        phase_enter(client, DHCP_RENEWING, now_s);
    } else if (client->phase == DHCP_REQUESTING && client->attempts == REQUEST_COUNT_MAX) {
        (void)start_over(client, now_s);
    }
    /* A request continues the transaction of its offer. A repetition accepts a late reply. */
    if (client->attempts == 0 && client->phase != DHCP_REQUESTING) {
        client->transaction = random;
    }
    message_write(client, message);
    client->sent_s = now_s;
    client->due_s = now_s + MIN((unsigned)PAUSE_MIN_S << MIN(client->attempts, 8), PAUSE_MAX_S);
    client->attempts++;
    return has_ended;
}

bool dhcp_client_parse(struct dhcp_client *client, struct view packet)
{
    struct server_reply reply;

    if (client->attempts == 0 || !reply_read(client, packet, &reply)) {
        return false;
    }
    if (client->phase == DHCP_SELECTING) {
        if (reply.type == TYPE_OFFER) {
            memcpy(client->offered, reply.lease.address, IP4_SIZE);
            memcpy(client->server, reply.server, IP4_SIZE);
            phase_enter(client, DHCP_REQUESTING, 0);
        }
        return false;
    }
    /* Every server hears a renewal, but only the one that has made the offer can take it back. */
    if (reply.type == TYPE_NAK && memcmp(reply.server, client->server, IP4_SIZE) == 0) {
        return start_over(client, client->sent_s + PAUSE_MIN_S);
    }
    if (reply.type != TYPE_ACK ||
        (client->phase == DHCP_RENEWING &&
         memcmp(reply.lease.address, client->lease.address, IP4_SIZE) != 0)) {
        return false;
    }
    client->lease = reply.lease;
    memcpy(client->server, reply.server, IP4_SIZE);
    client->end_s = client->sent_s + reply.lease.lifetime_s;
    phase_enter(client, DHCP_BOUND, client->sent_s + reply.lease.lifetime_s / 2);
    return true;
}
