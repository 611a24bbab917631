/* The agent's side, with the test as a monitor that its guest has taken over. */
#include "tests/support/base/test.h"

#include "nodeagent/health/monitor_client.h"
#include "nodeagent/launcher/channel.h"

#include <string.h>
#include <unistd.h>
#include <uv.h>

static struct fixture {
    uv_loop_t loop;
    struct monitor_client *client;
    int monitor;
    bool has_come, is_broken;
    struct monitor_answer answer;
} fixture;

static const struct monitor_answer nothing_found = {.kind = MONITOR_RESULT};

static void on_answer(UNUSED void *argument, const struct monitor_answer *answer)
{
    fixture.has_come = true;
    fixture.is_broken = !answer;
    if (answer) {
        fixture.answer = *answer;
    }
}

static int each_open(UNUSED void **state)
{
    int ends[2];

    fixture = (struct fixture){0};
    assert_int_equal(uv_loop_init(&fixture.loop), 0);
    assert_ok(channel_pair(ends));
    assert_ok(monitor_client_open(&fixture.loop, ends[0], on_answer, NULL, &fixture.client));
    fixture.monitor = ends[1];
    return 0;
}

static int each_close(UNUSED void **state)
{
    monitor_client_close(fixture.client);
    (void)close(fixture.monitor);
    (void)uv_run(&fixture.loop, UV_RUN_DEFAULT);
    return uv_loop_close(&fixture.loop);
}

TESTS_HAVE(.before_each = each_open, .after_each = each_close);

static void ask(enum monitor_request_kind kind)
{
    assert_ok(monitor_client_send(fixture.client, &(struct monitor_request){.kind = kind}, -1));
}

/* Whether the client lets it through. */
static bool says(const struct monitor_answer *answer, unsigned fd_count)
{
    OWN(bytes) struct bytes message = {0};

    assert_ok(monitor_answer_encode(answer, &message));
    assert_ok(channel_send(fixture.monitor, bytes_view(&message), &fixture.monitor, fd_count));
    for (fixture.has_come = false; !fixture.has_come;) {
        (void)uv_run(&fixture.loop, UV_RUN_ONCE);
    }
    return !fixture.is_broken;
}

TEST(an_answer_that_nobody_has_asked_for_ends_it)
{
    ask(MONITOR_SCAN);
    assert_true(says(&nothing_found, 0));
    assert_false(says(&nothing_found, 0));
}

TEST(a_descriptor_ends_it)
{
    ask(MONITOR_SCAN);
    assert_false(says(&nothing_found, 1));
}

TEST(it_cannot_have_its_guest_stopped_without_end)
{
    const struct monitor_answer wants = {.kind = MONITOR_WANTS_REGISTERS};

    ask(MONITOR_SCAN);
    for (unsigned i = 1; i < SCAN_LOOK_COUNT_MAX; i++) {
        assert_true(says(&wants, 0));
        ask(MONITOR_REGISTERS);
    }
    assert_false(says(&wants, 0));
}

TEST(only_a_starved_guest_lengthens_the_request_that_release_0_3_knows)
{
    struct monitor_request request = {.kind = MONITOR_REGISTERS};
    OWN(bytes) struct bytes plain = {0};
    OWN(bytes) struct bytes starved = {0};

    assert_ok(monitor_request_encode(&request, &plain));
    assert_int_equal(plain.size, 1);
    request.is_starved = true;
    assert_ok(monitor_request_encode(&request, &starved));
    assert_ok(monitor_request_parse(bytes_view(&plain), &request));
    assert_false(request.is_starved);
    assert_ok(monitor_request_parse(bytes_view(&starved), &request));
    assert_true(request.is_starved);
}

TEST(it_cannot_accuse_the_host)
{
    struct monitor_answer answer = nothing_found;

    health_findings_add(&answer.result.findings, FOUND_NODE_NOT_GOOD, NULL);
    ask(MONITOR_SCAN);
    assert_false(says(&answer, 0));
}

TEST(a_result_comes_through_whole_and_printable)
{
    struct monitor_answer answer = {
        MONITOR_RESULT, {.has_boot = true, .place = {{1}}, .constants = {{2}}, .look_count = 3}};
    const struct scan_result *result = &fixture.answer.result;

    health_findings_add(&answer.result.findings, FOUND_BOOTING, NULL);
    for (char name[] = "a"; name[0] <= 'z'; name[0]++) {
        health_findings_add(&answer.result.findings, FOUND_HIDDEN_TASK, name);
    }
    strcpy(answer.result.findings.items[0].subject, "\033[2J");
    ask(MONITOR_SCAN);
    assert_true(says(&answer, 0));
    assert_true(result->has_boot && result->findings.has[FOUND_BOOTING]);
    assert_true(result->place.bytes[0] == 1 && result->constants.bytes[0] == 2);
    assert_int_equal(result->findings.count, HEALTH_ITEM_COUNT_MAX);
    assert_int_equal(result->findings.left_out, 26 - HEALTH_ITEM_COUNT_MAX);
    assert_string_equal(result->findings.items[0].subject, "?[2J");
    assert_string_equal(result->findings.items[1].subject, "b");
}

TEST(a_monitor_cannot_say_what_only_its_node_or_the_coordinator_finds)
{
    static const enum health_finding others[] = {
        FOUND_NOT_RUNNING,  FOUND_NODE_UNFIT,  FOUND_NODE_NOT_BELIEVED, FOUND_MOVED_BY_BAD_NODE,
        FOUND_KERNEL_MOVED, FOUND_CPU_STARVED, FOUND_HOST_SWAPS,        FOUND_QEMU_TRACED,
    };

    for (size_t i = 0; i < ARRAY_SIZE(others); i++) {
        struct monitor_answer answer = {.kind = MONITOR_RESULT};
        OWN(bytes) struct bytes message = {0};

        health_findings_add(&answer.result.findings, others[i], NULL);
        assert_ok(monitor_answer_encode(&answer, &message));
        assert_int_equal(monitor_answer_parse(bytes_view(&message), &answer), STATUS_MALFORMED);
    }
}
