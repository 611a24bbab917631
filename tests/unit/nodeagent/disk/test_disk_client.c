/* The control messages, and the agent's client before a store that the test plays. */
#include "tests/support/disk/disk_world.h"

#include "nodeagent/launcher/channel.h"

#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

static struct {
    uv_loop_t loop;
    struct disk_client *client;
    int store_fd;
    enum status answers[4];
    unsigned count, count_wanted;
    bool is_enough, is_closed, closes;
} agent;

static void on_answer(UNUSED void *argument, const struct disk_answer *answer)
{
    assert_false(agent.is_closed);
    assert_true(agent.count < ARRAY_SIZE(agent.answers));
    agent.answers[agent.count++] = answer->status;
    agent.is_enough = agent.count == agent.count_wanted;
    if (agent.closes) {
        disk_client_close(TAKE(agent.client));
    }
}

static void on_closed(UNUSED void *argument)
{
    assert_false(agent.is_closed);
    agent.is_closed = true;
}

static int agent_open(UNUSED void **state)
{
    int ends[2];

    memset(&agent, 0, sizeof agent);
    assert_int_equal(uv_loop_init(&agent.loop), 0);
    assert_ok(channel_pair(ends));
    assert_ok(disk_client_open(&agent.loop, ends[0], on_closed, NULL, &agent.client));
    agent.store_fd = ends[1];
    return 0;
}

static int agent_close(UNUSED void **state)
{
    disk_client_close(agent.client);
    (void)close(agent.store_fd);
    (void)uv_run(&agent.loop, UV_RUN_DEFAULT);
    return uv_loop_close(&agent.loop);
}

TESTS_HAVE(.before_each = agent_open, .after_each = agent_close);

static void store_answer(enum status status)
{
    uint8_t data[DISK_CONTROL_SIZE_MAX];
    const ssize_t size = read(agent.store_fd, data, sizeof data);
    OWN(bytes) struct bytes message = {0};
    struct disk_request request;

    assert_true(size > 0);
    assert_ok(disk_request_parse((struct view){data, (size_t)size}, &request));
    assert_ok(
        disk_reply_encode(&(struct disk_reply){.tag = request.tag, .status = status}, &message));
    assert_ok(channel_send(agent.store_fd, bytes_view(&message), NULL, 0));
}

static void wait_for(unsigned count)
{
    agent.count_wanted = count;
    agent.is_enough = false;
    loop_wait(&agent.loop, &agent.is_enough, DISK_PATIENCE_MS);
}

TEST(every_cut_of_a_message_and_a_size_that_no_disk_has_are_malformed)
{
    struct disk_request request = {.kind = DISK_REQUEST_SETUP,
                                   .size = 512,
                                   .state = {1, 2, {{3}}, true},
                                   .key = view_string(TEST_DISK_KEY)};
    struct disk_reply reply = {.status = STATUS_REFUSED,
                               .refusal = {.code = REFUSAL_DISK_OLDER, .detail = "a\nb"}};
    OWN(secret) struct secret first = {0};
    OWN(bytes) struct bytes second = {0};

    assert_ok(disk_request_encode(&request, &first));
    assert_ok(disk_reply_encode(&reply, &second));
    for (size_t size = 0; size < first.size; size++) {
        assert_status(disk_request_parse((struct view){first.data, size}, &request),
                      STATUS_MALFORMED);
    }
    for (size_t size = 0; size < second.size; size++) {
        assert_status(disk_reply_parse((struct view){second.data, size}, &reply), STATUS_MALFORMED);
    }
    assert_ok(disk_reply_parse(bytes_view(&second), &reply));
    assert_string_equal(reply.refusal.detail, "a?b");
    assert_ok(disk_request_parse(secret_view(&first), &request));
    assert_true(view_equal(request.key, view_string(TEST_DISK_KEY)));
    first.data[1 + 8 + 7] = 1;
    assert_status(disk_request_parse(secret_view(&first), &request), STATUS_MALFORMED);
}

static enum status reparse(struct disk_request request)
{
    OWN(secret) struct secret message = {0};

    assert_ok(disk_request_encode(&request, &message));
    return disk_request_parse(secret_view(&message), &request);
}

TEST(only_a_second_disk_is_dropped_and_none_has_an_id_of_zeroes)
{
    const uint8_t of_zeroes[1 + 8 + SHA256_SIZE] = {0x80 | DISK_REQUEST_NOTE};
    struct disk_request request;

    assert_ok(reparse((struct disk_request){.kind = DISK_REQUEST_DROP, .disk = {{1}}}));
    assert_status(reparse((struct disk_request){.kind = DISK_REQUEST_DROP}), STATUS_MALFORMED);
    assert_status(reparse((struct disk_request){.kind = DISK_REQUEST_LIST, .disk = {{1}}}),
                  STATUS_MALFORMED);
    assert_status(disk_request_parse(VIEW_OF_ARRAY(of_zeroes), &request), STATUS_MALFORMED);
}

TEST(a_reply_lists_no_more_disks_than_there_can_be)
{
    enum { HEAD_SIZE = 8 + 1 + 49 + 18 + 2 };
    uint8_t data[HEAD_SIZE + (DISK_SECOND_STORES_MAX + 1) * SHA256_SIZE] = {0};
    struct disk_reply reply;

    memset(data + HEAD_SIZE, 1, sizeof data - HEAD_SIZE);
    assert_ok(disk_reply_parse((struct view){data, sizeof data - SHA256_SIZE}, &reply));
    assert_int_equal(reply.seconds.count, DISK_SECOND_STORES_MAX);
    assert_status(disk_reply_parse(VIEW_OF_ARRAY(data), &reply), STATUS_MALFORMED);
    assert_status(disk_reply_parse((struct view){data, HEAD_SIZE + 1}, &reply), STATUS_MALFORMED);
}

TEST(a_store_that_does_not_know_the_list_serves_only_the_first_disk)
{
    disk_client_ask(agent.client, DISK_REQUEST_LIST, on_answer, NULL);
    disk_client_ask(agent.client, DISK_REQUEST_NOTE, on_answer, NULL);
    store_answer(STATUS_MALFORMED);
    store_answer(STATUS_OK);
    wait_for(2);
    assert_status(agent.answers[0], STATUS_UNSUPPORTED);
    assert_ok(agent.answers[1]);
}

TEST(a_client_outlives_the_others_and_gets_none_of_their_answers)
{
    struct disk_client *second;

    assert_ok(disk_client_open_second(agent.client, &(struct digest){{1}}, &second));
    disk_client_ask(agent.client, DISK_REQUEST_NOTE, on_answer, NULL);
    disk_client_ask(second, DISK_REQUEST_NOTE, on_answer, NULL);
    disk_client_ask(second, DISK_REQUEST_NOTE, on_answer, NULL);
    disk_client_forget(agent.client, NULL);
    disk_client_ask(agent.client, DISK_REQUEST_NOTE, on_answer, NULL);
    disk_client_close(agent.client);
    agent.client = second;
    store_answer(STATUS_BUSY);
    store_answer(STATUS_OK);
    assert_int_equal(shutdown(agent.store_fd, SHUT_RDWR), 0);
    wait_for(2);
    assert_true(agent.count == 2 && !agent.is_closed);
    assert_ok(agent.answers[0]);
    assert_status(agent.answers[1], STATUS_CLOSED);
}

TEST(the_last_answer_of_a_store_counts_and_its_end_comes_after_all)
{
    disk_client_ask(agent.client, DISK_REQUEST_RELEASE, on_answer, NULL);
    disk_client_ask(agent.client, DISK_REQUEST_NOTE, on_answer, NULL);
    store_answer(STATUS_OK);
    (void)close(agent.store_fd);
    agent.store_fd = -1;
    disk_client_ask(agent.client, DISK_REQUEST_NOTE, on_answer, NULL);
    assert_int_equal(agent.count, 0);
    loop_wait(&agent.loop, &agent.is_closed, DISK_PATIENCE_MS);
    assert_int_equal(agent.count, 3);
    assert_ok(agent.answers[0]);
    assert_status(agent.answers[1], STATUS_CLOSED);
    assert_status(agent.answers[2], STATUS_CLOSED);
}

TEST(a_request_that_cannot_be_sent_is_answered_in_its_turn)
{
    const struct disk_setup setup = {.key = view_string(TEST_DISK_KEY), .nbd_fd = -1};

    disk_client_ask(agent.client, DISK_REQUEST_NOTE, on_answer, NULL);
    disk_client_setup(agent.client, &setup, on_answer, NULL);
    disk_client_ask(agent.client, DISK_REQUEST_NOTE, on_answer, NULL);
    loop_run_for(&agent.loop, 10);
    assert_int_equal(agent.count, 0);
    store_answer(STATUS_NOT_READY);
    store_answer(STATUS_OK);
    wait_for(3);
    assert_status(agent.answers[0], STATUS_NOT_READY);
    assert_status(agent.answers[1], STATUS_IO);
    assert_ok(agent.answers[2]);
}

TEST(a_store_that_talks_nonsense_has_ended)
{
    disk_client_ask(agent.client, DISK_REQUEST_NOTE, on_answer, NULL);
    assert_ok(channel_send(agent.store_fd, view_string("?"), NULL, 0));
    loop_wait(&agent.loop, &agent.is_closed, DISK_PATIENCE_MS);
    assert_status(agent.answers[0], STATUS_CLOSED);
}

TEST(nothing_comes_after_a_close_from_inside_an_answer)
{
    agent.closes = true;
    for (unsigned i = 0; i < 2; i++) {
        disk_client_ask(agent.client, DISK_REQUEST_NOTE, on_answer, NULL);
        store_answer(STATUS_OK);
    }
    assert_int_equal(shutdown(agent.store_fd, SHUT_RDWR), 0);
    wait_for(1);
    (void)uv_run(&agent.loop, UV_RUN_DEFAULT);
    assert_true(agent.count == 1 && !agent.is_closed);
}
