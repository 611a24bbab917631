#include "nodeagent/helpers/port/dhcp_message.h"

#include "tests/support/base/hex.h"
#include "tests/support/base/test.h"
#include "tests/support/net/dhcp_frames.h"

#define MAC "02000100000a"
#define REQUEST(options) "ffffffffffff" MAC DHCP_AFTER_MACS(MAC, options)

enum { AT_FLAGS = 52, AT_HAS = 54, AT_YOURS = 58, AT_OPTIONS = 282 };

static const struct guest_card card = {
    .mac = {2, 0, 1, 0, 0, 10},
    .ip4 = {{{IP4_SIZE, {10, 9, 0, 10}}, 23}, {IP4_SIZE, {10, 9, 0, 1}}},
    .dns_count = 3,
    .dns = {{IP4_SIZE, {10, 9, 0, 53}}, {IP6_SIZE, {0xfd}}, {IP4_SIZE, {10, 9, 0, 54}}},
    .mtu = 1400,
};

static struct dhcp_frame answer_to(const struct bytes *frame, const struct guest_card *of)
{
    struct dhcp_request request;
    struct dhcp_frame answer;

    assert_true(dhcp_request_parse(bytes_view(frame), &request));
    assert_true(dhcp_answer(&request, of, &answer));
    return answer;
}

#define assert_at(frame, at, hex)                                                                  \
    assert_view_hex(((struct view){(frame).data + (at), strlen(hex) / 2}), hex)

TEST(what_is_no_plain_request_of_its_sender_is_not_read)
{
    /* Ether type, IP's options, a fragment, TCP, the port, a size, a reply, the MAC, the cookie, an
     * offer, an option that ends behind the message. */
    const uint16_t flips[][2] = {{13, 6}, {14, 3}, {20, 0x20}, {23, 23}, {37, 7},    {38, 2},
                                 {42, 3}, {75, 1}, {281, 1},   {284, 3}, {286, 0x20}};
    struct dhcp_request request;

    for (size_t i = 0; i < ARRAY_SIZE(flips); i++) {
        OWN_HEX(frame, REQUEST("3501010c0161"));

        assert_true(dhcp_request_parse(bytes_view(&frame), &request));
        frame.data[flips[i][0]] ^= (uint8_t)flips[i][1];
        assert_false(dhcp_request_parse(bytes_view(&frame), &request));
    }
}

TEST(a_request_that_is_cut_short_is_not_read)
{
    OWN_HEX(frame, REQUEST("350101ff"));
    struct dhcp_request request;

    for (size_t size = 0; size < AT_OPTIONS + 16; size++) {
        assert_false(dhcp_request_parse((struct view){frame.data, size}, &request));
    }
}

TEST(another_card_gets_no_answer)
{
    struct dhcp_frame answer;

    assert_false(dhcp_answer(&(struct dhcp_request){DHCP_DISCOVER, .mac = {2, 0, 1, 0, 0, 11}},
                             &card, &answer));
}

TEST(a_request_for_another_address_is_refused_to_everybody)
{
    OWN_HEX(frame, REQUEST("35010332040a09000bff"));
    const struct dhcp_frame answer = answer_to(&frame, &card);

    assert_at(answer, 0, "ffffffffffff");
    assert_at(answer, AT_YOURS, "00000000");
    assert_at(answer, AT_OPTIONS, "35010636040a090001ff");
}

TEST(an_offer_has_all_that_the_card_has_of_ip4)
{
    OWN_HEX(frame, REQUEST("00350101ff"));
    const struct dhcp_frame answer = answer_to(&frame, &card);

    assert_int_equal(answer.size, 342);
    assert_at(answer, 0,
              MAC "feffffffffff0800"
                  "4500014800000000401165890a0900010a09000a"
                  "0043004401340000"
                  "020106001234567800000000000000000a09000a");
    assert_at(answer, AT_OPTIONS,
              "35010236040a090001330400093a800104fffffe0003040a0900011a020578"
              "06080a0900350a090036ff");
}

TEST(a_lease_is_renewed_and_sent_to_everybody_on_request)
{
    OWN_HEX(frame, REQUEST("350103ff"));
    struct dhcp_frame answer;

    memcpy(frame.data + AT_HAS, card.ip4.own.address.bytes, IP4_SIZE);
    frame.data[AT_FLAGS] = 0x80;
    answer = answer_to(&frame, &card);
    assert_at(answer, 0, "ffffffffffff");
    assert_at(answer, AT_FLAGS, "80000a09000a0a09000a");
    assert_at(answer, AT_OPTIONS, "350105");
}

TEST(who_asks_for_settings_gets_no_lease_and_no_gateway_that_there_is_not)
{
    OWN_HEX(frame, REQUEST("350108ff"));
    const struct guest_card plain = {.mac = {2, 0, 1, 0, 0, 10}, .ip4.own = card.ip4.own};
    const struct dhcp_frame answer = answer_to(&frame, &plain);

    assert_at(answer, AT_YOURS, "00000000");
    assert_at(answer, AT_OPTIONS, "35010536040a0900000104fffffe001a0205dcff");
}
