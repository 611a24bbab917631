/* The DHCP client's timing and its distrust. tests/hosts/closed_hardware.bats has a real server. */
#include "appliance/host/dhcp_client.h"
#include "tests/support/base/test.h"

#include <string.h>

enum { DISCOVER = 1, OFFER = 2, REQUEST = 3, ACK = 5, NAK = 6 };
/* Offsets in a packet. */
enum { AT_CLIENT_ADDRESS = 12, AT_YOUR_ADDRESS = 16, AT_OPTIONS = 240, AT_TYPE = 242 };

struct exchange {
    struct dhcp_client client;
    uint8_t sent[DHCP_PACKET_SIZE_MAX];
    bool has_ended;
};

/* Returns the type of the message that the client sends, or 0. */
static unsigned tick(struct exchange *exchange, uint64_t now_s)
{
    OWN(writer) struct writer message = writer_new(DHCP_PACKET_SIZE_MAX);

    exchange->has_ended = dhcp_client_tick(&exchange->client, now_s, (uint32_t)now_s, &message);
    if (message.size == 0) {
        return 0;
    }
    memcpy(exchange->sent, message.data, message.size);
    return exchange->sent[AT_TYPE];
}

/* A server at 10.0.0.SERVER answers with FIRST.0.0.5/24, for 600 seconds. */
static bool answer(struct exchange *exchange, uint8_t type, uint8_t server, uint8_t first)
{
    const uint8_t options[] = {53,  1,   type, 0, 54, 4,  10, 0, 0, server, 1, 4,  255,
                               255, 255, 0,    3, 4,  10, 0,  0, 1, 6,      8, 10, 0,
                               0,   53,  127,  0, 0,  1,  51, 4, 0, 0,      2, 88, 255};
    uint8_t packet[AT_OPTIONS + sizeof options];

    memcpy(packet, exchange->sent, AT_OPTIONS);
    memcpy(packet + AT_OPTIONS, options, sizeof options);
    memcpy(packet + AT_YOUR_ADDRESS, (uint8_t[]){first, 0, 0, 5}, IP4_SIZE);
    packet[0] = 2;
    return dhcp_client_parse(&exchange->client, VIEW_OF_ARRAY(packet));
}

static struct exchange bound(void)
{
    struct exchange exchange = {.client = {.mac = {2, 0, 0, 0, 0, 1}, .host_name = "n1"}};

    assert_int_equal(tick(&exchange, 100), DISCOVER);
    assert_false(answer(&exchange, OFFER, 1, 10));
    assert_int_equal(tick(&exchange, 100), REQUEST);
    assert_true(answer(&exchange, ACK, 1, 10));
    return exchange;
}

TEST(a_lease_is_renewed_at_half_time_and_ends_if_nobody_answers)
{
    struct exchange exchange = bound();

    assert_string_equal(dhcp_lease_show(&exchange.client.lease).text, "10.0.0.5/24");
    assert_int_equal(exchange.client.lease.name_servers[0][3], 53);
    assert_int_equal(dhcp_address_of(exchange.client.lease.name_servers[1]).size, 0);
    assert_int_equal(tick(&exchange, 399), 0);
    assert_int_equal(tick(&exchange, 400), REQUEST);
    assert_int_equal(exchange.sent[AT_CLIENT_ADDRESS], 10);
    assert_true(answer(&exchange, ACK, 1, 10));
    assert_int_equal(tick(&exchange, 999), REQUEST);
    assert_false(exchange.has_ended);
    assert_int_equal(tick(&exchange, 1000), DISCOVER);
    assert_true(exchange.has_ended);
    assert_int_equal(exchange.sent[AT_CLIENT_ADDRESS], 0);
}

TEST(only_the_own_server_takes_a_lease_back_and_only_when_it_was_asked)
{
    struct exchange exchange = bound();

    assert_false(answer(&exchange, NAK, 1, 0));
    assert_false(answer(&exchange, ACK, 1, 11));
    assert_int_equal(tick(&exchange, 400), REQUEST);
    assert_false(answer(&exchange, NAK, 2, 0));
    assert_true(answer(&exchange, NAK, 1, 0));
    assert_false(dhcp_lease_exists(&exchange.client.lease));
    assert_int_equal(tick(&exchange, 400), 0);
    assert_int_equal(tick(&exchange, 402), DISCOVER);
}

TEST(another_transaction_and_an_unusable_address_are_ignored)
{
    struct exchange exchange = bound();

    assert_int_equal(tick(&exchange, 400), REQUEST);
    assert_false(answer(&exchange, ACK, 1, 127));
    assert_false(answer(&exchange, ACK, 1, 224));
    assert_false(answer(&exchange, ACK, 1, 11));
    exchange.sent[4] ^= 1;
    assert_false(answer(&exchange, ACK, 1, 10));
}

TEST(a_server_that_falls_silent_after_its_offer_is_given_up)
{
    struct exchange exchange = {.client.host_name = "n1"};
    uint64_t now_s = 0;

    assert_int_equal(tick(&exchange, now_s), DISCOVER);
    assert_false(answer(&exchange, OFFER, 1, 10));
    while (tick(&exchange, ++now_s) != DISCOVER) {
        assert_in_range(now_s, 0, 60);
    }
}
