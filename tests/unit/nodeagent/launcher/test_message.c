#include "tests/support/base/test.h"

#include "nodeagent/launcher/message.h"

#include <string.h>

static const struct digest vm = {{1, 2, 3}};

static struct launcher_request start_request(void)
{
    return (struct launcher_request){
        .kind = LAUNCHER_START,
        .tag = 9,
        .vm = vm,
        .generation = 4,
        .prepare_ms = 1000,
        .machine = {.memory_mib = 128,
                    .vcpus = 2,
                    .has_kernel = true,
                    .command_line = view_string("console=ttyS0")},
    };
}

static enum status parse_again(const struct launcher_request *request)
{
    OWN(bytes) struct bytes message = {0};
    struct launcher_request parsed;

    assert_ok(launcher_request_encode(request, &message));
    return launcher_request_parse(bytes_view(&message), &parsed);
}

static struct launcher_request setup_request(void)
{
    struct launcher_request request = start_request();

    request.machine.version = GUEST_VERSION_SETUP;
    request.machine.platform = (struct guest_platform){FIRMWARE_UEFI, CPU_V3, BOARD_Q35_7_2};
    request.machine.card_count = GUEST_CARD_COUNT_MAX;
    request.machine.cards[7] = (struct machine_card){{2, 3, 4, 5, 6, 7}, CARD_MTU_MAX};
    return request;
}

TEST(a_start_carries_its_guest_version)
{
    struct launcher_request request = setup_request(), parsed;
    OWN(bytes) struct bytes message = {0};

    request.machine.version = GUEST_VERSION_DISPLAY;
    assert_ok(launcher_request_encode(&request, &message));
    assert_ok(launcher_request_parse(bytes_view(&message), &parsed));
    assert_int_equal(parsed.machine.version, GUEST_VERSION_DISPLAY);
    request.machine.version = GUEST_VERSION_LATEST + 1;
    assert_status(parse_again(&request), STATUS_MALFORMED);
}

TEST(cpu_flags_can_only_switch_features_of_an_incoming_guest)
{
    static const char *const wrong[] = {"x", ",aes", ",+level=1", ",+aes,,", ",+aes -S"};
    struct launcher_request request = setup_request();

    request.cpu_flags = view_string(",+sse4.1,-sha-ni");
    assert_status(parse_again(&request), STATUS_MALFORMED);
    request.is_incoming = true;
    assert_ok(parse_again(&request));
    for (unsigned i = 0; i < ARRAY_SIZE(wrong); i++) {
        request.cpu_flags = view_string(wrong[i]);
        assert_status(parse_again(&request), STATUS_MALFORMED);
    }
}

TEST(a_setup_that_no_node_serves_is_malformed)
{
    struct launcher_request wrong[7];

    for (unsigned i = 0; i < ARRAY_SIZE(wrong); i++) {
        wrong[i] = setup_request();
    }
    wrong[0].machine.platform.firmware = FIRMWARE_COUNT;
    wrong[1].machine.platform.cpu = CPU_LEVEL_COUNT;
    wrong[2].machine.platform.board = BOARD_COUNT;
    wrong[3].machine.platform = (struct guest_platform){.firmware = FIRMWARE_UEFI_SECURE_BOOT};
    wrong[4].machine.cards[7].mac[0] = 3;
    wrong[5].machine.cards[7].mtu = CARD_MTU_MAX + 1;
    wrong[6].machine.cards[7].mtu = CARD_MTU_MIN - 1;
    for (unsigned i = 0; i < ARRAY_SIZE(wrong); i++) {
        assert_status(parse_again(&wrong[i]), STATUS_MALFORMED);
    }
}

TEST(only_a_guest_of_version_2_has_a_disk_that_lasts)
{
    struct launcher_request first = start_request(), second = setup_request();

    first.has_disk = second.has_disk = true;
    assert_status(parse_again(&first), STATUS_MALFORMED);
    assert_ok(parse_again(&second));
}

TEST(a_setup_comes_through_whole_and_not_with_one_card_more)
{
    const struct launcher_request request = setup_request();
    OWN(bytes) struct bytes message = {0};
    struct launcher_request parsed;

    assert_ok(launcher_request_encode(&request, &message));
    assert_ok(launcher_request_parse(bytes_view(&message), &parsed));
    assert_int_equal(launcher_request_fd_count(&parsed), LAUNCHER_FDS_MAX);
    assert_memory_equal(&parsed.machine.platform, &request.machine.platform,
                        sizeof parsed.machine.platform);
    assert_memory_equal(parsed.machine.cards, request.machine.cards, sizeof parsed.machine.cards);
    message.data[message.size - sizeof parsed.machine.cards - 1]++;
    assert_status(launcher_request_parse(bytes_view(&message), &parsed), STATUS_MALFORMED);
}

/* As the first release has them: its launcher kills an agent that says anything else. */
TEST(requests_of_the_first_version_keep_their_bytes)
{
    const struct launcher_request start = start_request(), list = {.kind = LAUNCHER_LIST};
    OWN(bytes) struct bytes first = {0};
    OWN(bytes) struct bytes second = {0};

    assert_ok(launcher_request_encode(&start, &first));
    assert_int_equal(first.size, 71);
    assert_memory_equal(first.data + 55, "\2\0\15console=ttyS0", 16);
    assert_ok(launcher_request_encode(&list, &second));
    assert_int_equal(second.size, 5);
}

TEST(every_cut_of_a_message_is_malformed)
{
    const struct launcher_request request = start_request();
    const struct launcher_notice notice = {.kind = LAUNCHER_GONE, .vm = vm, .detail = "exit 1"};
    OWN(bytes) struct bytes first = {0};
    OWN(bytes) struct bytes second = {0};
    struct launcher_request parsed_request;
    struct launcher_notice parsed_notice;

    assert_ok(launcher_request_encode(&request, &first));
    assert_ok(launcher_notice_encode(&notice, &second));
    for (size_t size = 0; size < first.size; size++) {
        assert_status(launcher_request_parse((struct view){first.data, size}, &parsed_request),
                      STATUS_MALFORMED);
    }
    for (size_t size = 0; size < second.size; size++) {
        assert_status(launcher_notice_parse((struct view){second.data, size}, &parsed_notice),
                      STATUS_MALFORMED);
    }
}

TEST(what_follows_a_message_makes_it_malformed)
{
    const uint8_t list[] = {LAUNCHER_LIST, 0, 0, 0, 1}, longer[] = {LAUNCHER_LIST, 0, 0, 0, 1, 0};
    struct launcher_request parsed;

    assert_ok(launcher_request_parse(VIEW_OF_ARRAY(list), &parsed));
    assert_status(launcher_request_parse(VIEW_OF_ARRAY(longer), &parsed), STATUS_MALFORMED);
}

TEST(a_kind_that_does_not_exist_is_malformed)
{
    const uint8_t zero[] = {0, 0, 0, 0, 1}, next[] = {LAUNCHER_TOKEN_PORT + 1, 0, 0, 0, 1};
    struct launcher_request parsed;

    assert_status(launcher_request_parse(VIEW_OF_ARRAY(zero), &parsed), STATUS_MALFORMED);
    assert_status(launcher_request_parse(VIEW_OF_ARRAY(next), &parsed), STATUS_MALFORMED);
}

TEST(a_machine_outside_its_limits_is_malformed)
{
    struct launcher_request request = start_request();

    assert_ok(parse_again(&request));
    request.machine.memory_mib = GUEST_MEMORY_MIB_MIN - 1;
    assert_status(parse_again(&request), STATUS_MALFORMED);
    request = start_request();
    request.machine.memory_mib = GUEST_MEMORY_MIB_MAX + 1;
    assert_status(parse_again(&request), STATUS_MALFORMED);
    request = start_request();
    request.machine.vcpus = 0;
    assert_status(parse_again(&request), STATUS_MALFORMED);
    request.machine.vcpus = GUEST_VCPUS_MAX + 1;
    assert_status(parse_again(&request), STATUS_MALFORMED);
    request = start_request();
    request.generation = 0;
    assert_status(parse_again(&request), STATUS_MALFORMED);
    request = start_request();
    request.prepare_ms = 0;
    assert_status(parse_again(&request), STATUS_MALFORMED);
    request = start_request();
    request.machine.has_kernel = false;
    assert_status(parse_again(&request), STATUS_MALFORMED);
}

TEST(a_command_line_that_would_be_cut_short_is_malformed)
{
    static const uint8_t line[] = {'a', 0, 'b'};
    static const uint8_t longer[GUEST_COMMAND_LINE_SIZE_MAX + 1];
    struct launcher_request request = start_request();

    request.machine.command_line = VIEW_OF_ARRAY(line);
    assert_status(parse_again(&request), STATUS_MALFORMED);
    request.machine.command_line = VIEW_OF_ARRAY(longer);
    assert_status(parse_again(&request), STATUS_MALFORMED);
}

TEST(a_request_comes_through_as_it_was)
{
    const struct launcher_request request = start_request();
    OWN(bytes) struct bytes message = {0};
    struct launcher_request parsed;

    assert_ok(launcher_request_encode(&request, &message));
    assert_ok(launcher_request_parse(bytes_view(&message), &parsed));
    assert_int_equal(parsed.kind, LAUNCHER_START);
    assert_int_equal(parsed.tag, 9);
    assert_true(digest_equal(&parsed.vm, &vm));
    assert_int_equal(parsed.generation, 4);
    assert_int_equal(parsed.machine.memory_mib, 128);
    assert_int_equal(parsed.machine.vcpus, 2);
    assert_true(parsed.machine.has_kernel);
    assert_false(parsed.is_incoming);
    assert_true(view_equal(parsed.machine.command_line, view_string("console=ttyS0")));
    assert_int_equal(launcher_request_fd_count(&parsed), 2);
}

TEST(a_refusal_comes_through_with_its_reason)
{
    struct launcher_notice notice = {.kind = LAUNCHER_ANSWER, .tag = 3, .status = STATUS_REFUSED};
    OWN(bytes) struct bytes message = {0};
    struct launcher_notice parsed;

    assert_status(refuse(&notice.refusal, REFUSAL_GENERATION, "grant of generation 1"),
                  STATUS_REFUSED);
    assert_ok(launcher_notice_encode(&notice, &message));
    assert_ok(launcher_notice_parse(bytes_view(&message), &parsed));
    assert_int_equal(parsed.tag, 3);
    assert_int_equal(parsed.status, STATUS_REFUSED);
    assert_int_equal(parsed.refusal.code, REFUSAL_GENERATION);
    assert_string_equal(parsed.refusal.detail, "grant of generation 1");
}

TEST(an_answer_without_a_count_of_resets_keeps_its_bytes)
{
    struct launcher_notice notice = {.kind = LAUNCHER_ANSWER}, parsed;
    OWN(bytes) struct bytes plain = {0};
    OWN(bytes) struct bytes counted = {0};

    assert_ok(launcher_notice_encode(&notice, &plain));
    notice.reset_count = 5;
    assert_ok(launcher_notice_encode(&notice, &counted));
    assert_int_equal(counted.size, plain.size + sizeof notice.reset_count);
    assert_ok(launcher_notice_parse(bytes_view(&counted), &parsed));
    assert_int_equal(parsed.reset_count, 5);
}
