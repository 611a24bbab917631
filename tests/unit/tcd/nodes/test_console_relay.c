/* The relay, between users and nodes that are made by hand. */
#include "tcd/nodes/console_relay.h"

#include "tests/support/base/test.h"

enum { NODE = 5, OTHER_NODE = 6, USERS_NUMBER = 77 };

/* What one side was sent. */
struct side {
    unsigned count;
    struct console_frame last; /* without its data */
};

struct person {
    struct console_user user;
    struct side heard;
};

static struct console_relay *relay;
static struct person people[CONSOLE_OF_LEADER_MAX + 1], *const carol = people;
static struct side node;
static struct console_route route;
static bool is_owner, is_node_busy;
static struct refusal refusal;
static uint64_t now_ms;

static void hear(void *argument, const struct console_frame *frame)
{
    struct side *side = argument;

    side->count++;
    side->last = *frame;
}

static enum status on_route(void *argument, const struct digest *user, const struct digest *vm,
                            struct console_route *ret_route, struct refusal *ret_refusal)
{
    (void)argument, (void)user, (void)vm;
    *ret_route = route;
    return is_owner ? STATUS_OK : refuse(ret_refusal, REFUSAL_NOT_FOUND, "no such VM");
}

static enum status on_send(void *argument, uint64_t registration, const struct console_frame *frame)
{
    (void)argument;
    assert_int_equal(registration, NODE);
    if (is_node_busy && frame->kind != CONSOLE_CLOSE) {
        return STATUS_BUSY;
    }
    hear(&node, frame);
    return STATUS_OK;
}

static struct digest digest_of(size_t number)
{
    return (struct digest){{(uint8_t)number, (uint8_t)(number >> 8)}};
}

static int begin(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(people); i++) {
        people[i] = (struct person){
            .user = {.key_id = digest_of(i), .send = hear, .argument = &people[i].heard}};
    }
    node = (struct side){0};
    route = (struct console_route){.registration = NODE, .start_generation = 3};
    is_owner = true;
    is_node_busy = false;
    assert_ok(console_relay_new(
        &(struct console_relay_config){on_route, on_send, .first_number = UINT64_MAX}, &relay));
    return 0;
}

static int end(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(people); i++) {
        console_relay_user_gone(relay, &people[i].user);
    }
    console_relay_free(relay);
    return 0;
}

TESTS_HAVE(.before_each = begin, .after_each = end);

static enum status user_says(struct person *person, struct console_frame frame)
{
    frame.channel = frame.channel ? frame.channel : USERS_NUMBER;
    return console_relay_from_user(relay, &person->user, &frame, now_ms, &refusal);
}

static enum status user_opens(struct person *person, size_t vm)
{
    now_ms += CONSOLE_OPEN_INTERVAL_MS;
    return user_says(person, (struct console_frame){.kind = CONSOLE_OPEN, .vm = digest_of(vm)});
}

static void node_says(uint64_t registration, struct console_frame frame)
{
    OWN(bytes) struct bytes payload = {0};

    frame.channel = node.last.channel;
    assert_ok(console_frame_pack(&frame, &payload));
    console_relay_from_node(relay, registration, bytes_view(&payload));
}

static struct console_frame data(size_t size)
{
    static const uint8_t bytes[CONSOLE_DATA_SIZE_MAX];

    return (struct console_frame){.kind = CONSOLE_DATA, .data = {bytes, size}};
}

static void assert_closed(enum console_close_reason reason, bool is_node_told)
{
    assert_null(carol->user.channel);
    assert_int_equal(carol->heard.last.kind, CONSOLE_CLOSE);
    assert_int_equal(carol->heard.last.reason, reason);
    assert_int_equal(node.last.kind == CONSOLE_CLOSE, is_node_told);
}

TEST(who_is_no_owner_reaches_no_node)
{
    is_owner = false;
    assert_refused(user_opens(carol, 1), refusal, REFUSAL_NOT_FOUND);
    assert_ok(user_says(carol, data(1)));
    assert_int_equal(node.count + carol->heard.count, 0);
}

TEST(nobody_speaks_on_anothers_channel)
{
    assert_ok(user_opens(carol, 1));
    assert_ok(user_says(&people[1], data(1)));
    assert_ok(user_says(
        &people[1], (struct console_frame){.kind = CONSOLE_CLOSE, .channel = node.last.channel}));
    node_says(OTHER_NODE, data(1));
    node_says(OTHER_NODE, (struct console_frame){.kind = CONSOLE_CLOSE});
    assert_int_equal(node.count, 1);
    assert_int_equal(carol->heard.count, 1);
}

TEST(neither_side_sends_beyond_its_window)
{
    assert_ok(user_opens(carol, 1));
    assert_ok(user_says(carol, data(CONSOLE_WINDOW_TO_NODE - CONSOLE_FRAME_COST)));
    assert_ok(user_says(carol, data(1)));
    assert_closed(CONSOLE_REFUSED, true);
    assert_ok(user_opens(carol, 1));
    for (int i = 0; i < CONSOLE_WINDOW_TO_OWNER / CONSOLE_DATA_SIZE_MAX; i++) {
        assert_non_null(carol->user.channel);
        node_says(NODE, data(CONSOLE_DATA_SIZE_MAX));
    }
    assert_closed(CONSOLE_REFUSED, true);
    assert_ok(user_opens(carol, 1));
    assert_ok(user_says(carol, (struct console_frame){.kind = CONSOLE_CREDIT, .credit = 20000}));
    assert_closed(CONSOLE_REFUSED, true);
}

TEST(channels_are_limited_for_a_vm_a_user_and_the_leader)
{
    size_t count = 0;

    while (count < CONSOLE_OF_VM_MAX) {
        assert_ok(user_opens(&people[count++], 0));
    }
    assert_refused(user_opens(&people[count], 0), refusal, REFUSAL_LIMIT);
    for (int i = 0; i < CONSOLE_OF_USER_MAX; i++, count++) {
        people[count].user.key_id = digest_of(9999);
        assert_ok(user_opens(&people[count], count));
    }
    people[count].user.key_id = digest_of(9999);
    assert_refused(user_opens(&people[count], count), refusal, REFUSAL_LIMIT);
    people[count].user.key_id = digest_of(count);
    for (; count < CONSOLE_OF_LEADER_MAX; count++) {
        assert_ok(user_opens(&people[count], count));
    }
    assert_refused(user_opens(&people[count], count), refusal, REFUSAL_LIMIT);
    /* One in the place of its own is no more. */
    assert_ok(user_opens(carol, 0));
    assert_int_equal(carol->heard.last.kind, CONSOLE_OPENED);
}

TEST(a_node_is_spared_who_opens_too_often_and_what_it_cannot_take)
{
    assert_ok(user_opens(carol, 1));
    now_ms--;
    assert_ok(user_says(carol, (struct console_frame){.kind = CONSOLE_OPEN}));
    assert_closed(CONSOLE_BUSY, true);
    now_ms++;
    assert_ok(user_opens(carol, 1));
    is_node_busy = true;
    assert_ok(user_says(carol, data(1)));
    assert_closed(CONSOLE_BUSY, true);
}

TEST(a_channel_ends_with_its_owners_right_its_node_or_its_start)
{
    for (int change = 0; change < 3; change++) {
        const struct console_route before = route;

        assert_ok(user_opens(carol, 1));
        route.has_ended = true;
        console_relay_review(relay);
        assert_non_null(carol->user.channel);
        is_owner = change != 0;
        route.registration += change == 1;
        route.start_generation += change == 2;
        console_relay_review(relay);
        assert_closed(CONSOLE_AGAIN, true);
        is_owner = true;
        route = before;
    }
}

TEST(each_side_learns_that_the_other_is_gone)
{
    assert_ok(user_opens(carol, 1));
    console_relay_node_gone(relay, OTHER_NODE);
    assert_non_null(carol->user.channel);
    console_relay_node_gone(relay, NODE);
    assert_closed(CONSOLE_AGAIN, false);
    assert_ok(user_opens(carol, 1));
    console_relay_user_gone(relay, &carol->user);
    assert_int_equal(node.last.kind, CONSOLE_CLOSE);
}

TEST(the_leader_and_not_the_node_says_that_a_vm_has_ended)
{
    assert_ok(user_opens(carol, 1));
    node_says(NODE, (struct console_frame){
                        .kind = CONSOLE_CLOSE, .reason = CONSOLE_ABSENT, .has_ended = true});
    assert_closed(CONSOLE_ABSENT, false);
    assert_false(carol->heard.last.has_ended);
    route = (struct console_route){.reason = CONSOLE_NODE_OUT, .has_ended = true};
    assert_ok(user_opens(carol, 1));
    assert_closed(CONSOLE_NODE_OUT, false);
    assert_true(carol->heard.last.has_ended);
}

TEST(frames_pass_under_each_sides_number_and_credit_opens_the_window_again)
{
    assert_ok(user_opens(carol, 1));
    assert_int_equal(node.last.start_generation, 3);
    for (int i = 0; i < 10; i++) {
        node_says(NODE, data(CONSOLE_DATA_SIZE_MAX));
        assert_int_equal(carol->heard.last.kind, CONSOLE_DATA);
        assert_int_equal(carol->heard.last.channel, USERS_NUMBER);
        assert_ok(user_says(carol, (struct console_frame){.kind = CONSOLE_CREDIT,
                                                          .credit = CONSOLE_DATA_SIZE_MAX}));
        assert_int_equal(node.last.kind, CONSOLE_CREDIT);
    }
    /* Of a channel before. */
    assert_ok(user_says(
        carol, (struct console_frame){.kind = CONSOLE_CLOSE, .channel = USERS_NUMBER - 1}));
    assert_non_null(carol->user.channel);
}
