#include "nodeagent/net/card_name.h"
#include "nodeagent/net/port_message.h"
#include "nodeagent/net/tap_traffic.h"

#include "tests/support/base/hex.h"
#include "tests/support/base/test.h"

#define CARD(last) "220d0a036c616e12060200010000" last
#define NONE "2a046e6f6e65"

static enum status request_status(const char *hex)
{
    OWN_HEX(bytes, hex);
    struct port_request request;

    return port_request_parse(bytes_view(&bytes), &request);
}

static enum status answer_status(const char *hex)
{
    OWN_HEX(bytes, hex);
    struct port_answer answer;

    return port_answer_parse(bytes_view(&bytes), &answer);
}

TEST(a_request_needs_a_kind_a_firewall_and_one_to_eight_different_cards)
{
#define EIGHT                                                                                      \
    CARD("01") CARD("02") CARD("03") CARD("04") CARD("05") CARD("06") CARD("07") CARD("08")
    assert_ok(request_status("0802" EIGHT NONE));
    assert_status(request_status("0802" EIGHT CARD("09") NONE), STATUS_MALFORMED);
    assert_status(request_status("0802" NONE), STATUS_MALFORMED);
    assert_status(request_status("0802" CARD("01") CARD("01") NONE), STATUS_MALFORMED);
    assert_status(request_status("08022200" NONE), STATUS_MALFORMED);
    assert_status(request_status("0802" CARD("01") "2a017d"), STATUS_MALFORMED);
    assert_status(request_status(CARD("01") NONE), STATUS_MALFORMED);
    assert_status(request_status("0804" CARD("01") NONE), STATUS_MALFORMED);
}

TEST(an_answer_needs_a_kind_a_life_and_a_short_printable_problem)
{
    char long_problem[16 + 2 * REFUSAL_DETAIL_SIZE] = "080410012a8002";

    memset(long_problem + strlen(long_problem), '4', (size_t)2 * REFUSAL_DETAIL_SIZE);
    assert_ok(answer_status("080410012a0141"));
    assert_status(answer_status("080410012a011b"), STATUS_MALFORMED);
    assert_status(answer_status(long_problem), STATUS_MALFORMED);
    assert_status(answer_status("0804"), STATUS_MALFORMED);
    assert_status(answer_status("1001"), STATUS_MALFORMED);
    assert_status(answer_status("08051001"), STATUS_MALFORMED);
}

TEST(a_field_of_a_later_release_is_passed_over)
{
    assert_ok(request_status("0803" CARD("01") NONE "7801"));
    assert_ok(answer_status("080110017801"));
}

/* A tccp-port of the next release has to find the taps of this one. */
TEST(a_name_tells_instance_and_mac_and_no_other_name_is_a_cards)
{
    const struct card_id id = {4194304, {2, 0, 1, 0, 0, 10}};
    const char *const others[] = {"tg", "tg0", "tgIAAAAAABAAAAU", "tgiaaaaaabaaaav",
                                  "triaaaaaabaaaau"};
    struct card_id seen;

    assert_string_equal(card_name(&id, CARD_TAP).text, "tgiaaaaaabaaaau");
    assert_true(card_name_parse("tccp_tgiaaaaaabaaaau", CARD_FILTER, &seen));
    assert_int_equal(seen.instance, id.instance);
    assert_memory_equal(seen.mac, id.mac, MAC_SIZE);
    for (size_t i = 0; i < ARRAY_SIZE(others); i++) {
        assert_false(card_name_parse(others[i], CARD_TAP, &seen));
    }
}

TEST(a_guest_receives_what_its_tap_transmits)
{
    const struct view devices =
        view_string("Inter-|   Receive                            |  Transmit\n"
                    " tap10: 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16\n"
                    "  tap1:5000000000 2 3 4 5 6 7 8      900 10 11 12 13 14 15 16\n"
                    "  tap2: 1 2\n");
    struct tap_traffic traffic;

    assert_ok(tap_traffic_parse(devices, "tap1", &traffic));
    assert_int_equal(traffic.sent, 5000000000);
    assert_int_equal(traffic.received, 900);
    assert_status(tap_traffic_parse(devices, "tap2", &traffic), STATUS_MALFORMED);
    assert_status(tap_traffic_parse(devices, "tap", &traffic), STATUS_NOT_FOUND);
}
