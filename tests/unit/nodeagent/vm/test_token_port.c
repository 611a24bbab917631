/* The agent's end of a token port, with the test as its guest. */
#include "tests/support/base/test.h"
#include "tests/support/transport/loop.h"

#include "lib/protocol/token/token_line.h"
#include "lib/transport/timer.h"
#include "nodeagent/health/token_port.h"

#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum { PATIENCE_MS = 30000 };

static const struct digest vm = {{7}};
static struct {
    uv_loop_t loop;
    struct uplink uplink;
    struct token_port *port;
    int guest;
    bool has_request;
    unsigned request_count;
    uint64_t since_reset_ms;
    char request[TOKEN_LINE_LENGTH_MAX];
} world;

static enum status on_send(UNUSED void *argument, Tccp__NodeMessageKind kind, struct view payload)
{
    Tccp__TokenRequest *request = tccp__token_request__unpack(NULL, payload.size, payload.data);

    assert_int_equal(kind, TCCP__NODE_MESSAGE_KIND__TOKEN_REQUEST);
    assert_memory_equal(request->vm.data, vm.bytes, sizeof vm.bytes);
    (void)snprintf(world.request, sizeof world.request, "%s|%s|%s", request->id, request->audience,
                   request->nonce);
    world.since_reset_ms = request->since_reset_ms;
    world.has_request = true;
    world.request_count++;
    tccp__token_request__free_unpacked(request, NULL);
    return STATUS_OK;
}

static int start(UNUSED void **state)
{
    int ends[2];

    memset(&world, 0, sizeof world);
    world.uplink.send = on_send;
    assert_int_equal(uv_loop_init(&world.loop), 0);
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends), 0);
    world.guest = ends[0];
    assert_ok(token_port_open(&world.loop, &world.uplink, &vm, ends[1], &world.port));
    return 0;
}

static int stop(UNUSED void **state)
{
    token_port_close(world.port);
    (void)close(world.guest);
    return loop_finish(&world.loop) ? 0 : -1;
}

TESTS_HAVE(.before_each = start, .after_each = stop);

static bool guest_writes(const char *text)
{
    return write(world.guest, text, strlen(text)) > 0;
}

static const char *next_request(void)
{
    world.has_request = false;
    assert_true(loop_until(&world.loop, &world.has_request, PATIENCE_MS));
    return world.request;
}

TEST(a_malformed_request_is_refused_on_the_node)
{
    char too_long[1024];
    const char *const lines[] = {"1\n",          "1 a\"b\n", "1 a short\n", "1 a 12345678 more\n",
                                 "1 \xc3\xa4\n", too_long};

    (void)snprintf(too_long, sizeof too_long, "1 %0900d\n", 0);
    for (size_t i = 0; i < ARRAY_SIZE(lines); i++) {
        char reply[64] = "";

        assert_true(guest_writes(lines[i]));
        while (world.request_count == 0 && read(world.guest, reply, sizeof reply - 1) < 0) {
            loop_for(&world.loop, 10);
        }
        assert_string_equal(reply, "1 refused malformed\n");
    }
}

TEST(only_the_last_request_counts_and_it_may_arrive_in_parts)
{
    assert_true(guest_writes("1 old\n2 vault\nnoise\n3 https://a/"));
    assert_string_equal(next_request(), "2|vault|");
    assert_true(guest_writes("b 12345678\r\n"));
    assert_string_equal(next_request(), "3|https://a/b|12345678");
}

TEST(a_request_says_how_long_ago_the_guest_was_reset)
{
    const uint64_t opened_ms = time_boot_ms();
    uint64_t reset_ms;

    /* The port's pace lets time pass. */
    for (unsigned i = 0; i < 3; i++) {
        assert_true(guest_writes("1 vault\n"));
        (void)next_request();
        assert_true(world.since_reset_ms > 0);
    }
    reset_ms = time_boot_ms();
    assert_true(reset_ms > opened_ms + 1);
    token_port_note_reset(world.port);
    assert_true(guest_writes("2 vault\n"));
    (void)next_request();
    assert_in_range(world.since_reset_ms, 1, time_boot_ms() - reset_ms + 1);
}

TEST(a_flood_is_relayed_at_the_pace)
{
    uint64_t begun_ms = uv_now(&world.loop);

    for (unsigned i = 1; i <= 4; i++) {
        while (guest_writes("1 flood\n")) {
        }
        assert_string_equal(next_request(), "1|flood|");
        assert_int_equal(world.request_count, i);
    }
    assert_true(uv_now(&world.loop) - begun_ms >= UINT64_C(3) * TOKEN_PORT_PACE_MS);
}

TEST(replies_that_the_guest_does_not_read_are_dropped_whole)
{
    enum { REPLY_COUNT = 100000 };
    Tccp__TokenReply reply = TCCP__TOKEN_REPLY__INIT;
    char id[] = "1", token[] = "token", line[sizeof "1 ok token\n"] = "";
    unsigned count = 0;

    reply.id = id;
    reply.token = token;
    for (unsigned i = 0; i < REPLY_COUNT; i++) {
        token_port_reply(world.port, &reply);
    }
    for (; read(world.guest, line, sizeof line - 1) > 0; count++) {
        assert_string_equal(line, "1 ok token\n");
    }
    assert_in_range(count, 1, REPLY_COUNT - 1);
}

TEST(a_request_for_peers_is_relayed_and_the_longest_lists_arrive_whole)
{
    enum { REPLY_COUNT = 1000 };
    static char list[TOKEN_REPLY_SIZE_MAX - sizeof "1 ok \n" + 1], line[TOKEN_REPLY_SIZE_MAX - 1];
    Tccp__TokenReply reply = {.id = (char[]){"1"}, .token = list};
    unsigned count = 0;
    ssize_t size;

    assert_true(guest_writes("1 +peers1 0123456789abcdef\n"));
    assert_string_equal(next_request(), "1|+peers1|0123456789abcdef");
    memset(list, 'x', sizeof list - 1);
    for (unsigned i = 0; i < REPLY_COUNT; i++) {
        token_port_reply(world.port, &reply);
    }
    for (; (size = read(world.guest, line, sizeof line)) > 0; count++) {
        assert_int_equal(size, sizeof line);
        assert_int_equal(line[size - 1], '\n');
    }
    assert_true(count > 0);
}
