/* The agent's consoles, against owners who speak the true protocol and some who do not. */
#include "nodeagent/console/console.h"

#include "lib/transport/timer.h"
#include "tests/support/console/console_fixture.h"
#include "tests/support/transport/loop.h"

#include <signal.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

static uv_loop_t loop;
static struct site site;
static struct reader_end owner;

static int begin(void **state)
{
    assert_int_equal(uv_loop_init(&loop), 0);
    site_open(&site, *state, &loop);
    owner = (struct reader_end){.client = {.line_count = CONSOLE_ALL_LINES, .follows = true}};
    return 0;
}

static int end(void **state)
{
    (void)state;
    reader_free(&owner);
    site_close(&site);
    return loop_finish(&loop) ? 0 : -1;
}

TESTS_HAVE(.before_all = vm_set_up, .after_all = vm_tear_down, .before_each = begin,
           .after_each = end);

static void attach(void)
{
    reader_dial(&owner, &site);
    reader_exchange(&owner);
}

static void type(struct view input)
{
    const struct console_message message = console_client_type(&owner.client, input);

    reader_write(&owner, &message);
}

static void assert_guest_got(const char *text)
{
    char got[64] = "";

    (void)!read(site.guest_fd, got, sizeof got - 1);
    assert_string_equal(got, text);
}

static void assert_closed(enum console_close_reason reason)
{
    reader_exchange(&owner);
    assert_true(owner.is_closed);
    assert_int_equal(owner.reason, reason);
    assert_int_equal(owner.text.size, 0);
}

/* No piece of it is like another. */
static struct bytes pattern_of(size_t size)
{
    struct bytes pattern = {malloc(size), size};

    assert_non_null(pattern.data);
    for (size_t i = 0; i < size; i++) {
        pattern.data[i] = (uint8_t)((i / 4) >> (i % 4 * 8));
    }
    return pattern;
}

/* --- refusals --- */

TEST(another_key_gets_nothing_even_with_k_vm)
{
    guest_say(&site, "secret\n");
    owner.identity = site.vm->stranger;
    attach();
    assert_closed(CONSOLE_REFUSED);
    assert_false(owner.client.is_proven);
}

TEST(a_key_that_is_no_administrator_any_more_loses_its_console)
{
    const struct digest former = public_key_id(site.vm->cust_public),
                        other = public_key_id(site.vm->peer_public);
    struct owner_table table = owner_table_initial(&site.vm->vm, &former, &other);

    attach();
    console_set_owners(site.console, &table);
    reader_exchange(&owner);
    assert_false(owner.is_closed);
    assert_true(owner_table_set(&table, &former, OWNER_POWER));
    console_set_owners(site.console, &table);
    guest_say(&site, "secret\n");
    assert_closed(CONSOLE_AGAIN);
    reader_free(&owner);
    owner = (struct reader_end){.client = {.line_count = CONSOLE_ALL_LINES}};
    attach();
    assert_closed(CONSOLE_REFUSED);
}

TEST(an_owners_key_without_k_vm_gets_nothing)
{
    guest_say(&site, "secret\n");
    owner.vm_key = view_string("thirty-two bytes of another key.");
    attach();
    reader_write(&owner, &(struct console_message){.kind = CONSOLE_ATTACH,
                                                   .proof = owner.client.owner_proof});
    assert_closed(CONSOLE_REFUSED);
}

TEST(a_node_without_k_vm_is_told_nothing)
{
    owner.vm_key = view_string("thirty-two bytes of another key.");
    attach();
    assert_status(owner.status, STATUS_UNTRUSTED);
    assert_false(owner.client.is_proven);
    assert_int_equal(console_client_room(&owner.client), 0);
}

TEST(a_certificate_that_is_no_nodes_of_this_perimeter_is_refused)
{
    const struct vm_fixture *vm = site.vm;

    for (int i = 0; i < 2; i++) {
        bytes_free(&site.certificate);
        site.certificate = vm_certificate(vm, i ? ROLE_NODE : ROLE_MEMBER, 5, vm->tk_public,
                                          i ? vm->tk_point : NULL, i ? vm->stranger : vm->tc_sign);
        consoles_reset(site.consoles);
        owner.status = STATUS_OK;
        attach();
        assert_status(owner.status, STATUS_REFUSED);
        assert_int_equal(tls_refusal(owner.tunnel.tls)->code,
                         i ? REFUSAL_CERTIFICATE_CHAIN : REFUSAL_CERTIFICATE_ROLE);
    }
}

TEST(a_repeated_frame_ends_the_channel_and_is_not_typed_twice)
{
    attach();
    type(view_string("reboot\n"));
    reader_send(&owner,
                (struct console_frame){.kind = CONSOLE_DATA, .data = bytes_view(&owner.last_sent)});
    assert_closed(CONSOLE_REFUSED);
    assert_guest_got("reboot\n");
}

TEST(a_changed_frame_ends_the_channel_in_either_direction)
{
    struct console_message message;
    OWN(bytes) struct bytes record = {0};

    attach();
    message = console_client_type(&owner.client, view_string("ls\n"));
    assert_ok(console_tunnel_write(&owner.tunnel, &message));
    assert_ok(bytes_copy(tls_output(owner.tunnel.tls), &record));
    record.data[record.size / 2] ^= 1;
    reader_send(&owner, (struct console_frame){.kind = CONSOLE_DATA, .data = bytes_view(&record)});
    assert_closed(CONSOLE_REFUSED);
    assert_guest_got("");

    attach();
    guest_say(&site, "all is well\n");
    while (owner.inbox.size == 0) {
        loop_for(&loop, 1);
    }
    owner.inbox.data[owner.inbox.size - 20] ^= 1;
    reader_exchange(&owner);
    assert_status(owner.status, STATUS_UNTRUSTED);
    assert_int_equal(owner.text.size, 0);
}

TEST(credit_that_was_not_earned_ends_the_channel)
{
    attach();
    reader_send(&owner, (struct console_frame){.kind = CONSOLE_CREDIT, .credit = 32 * 1024});
    assert_closed(CONSOLE_REFUSED);
}

TEST(there_is_no_channel_before_the_order_or_to_another_start)
{
    owner.start_generation = SITE_START_GENERATION + 1;
    attach();
    assert_closed(CONSOLE_ABSENT);
    site_reopen(&site);
    guest_say(&site, "before the order\n");
    owner.start_generation = 0;
    attach();
    assert_closed(CONSOLE_ABSENT);
    site_give_keys(&site, SITE_START_GENERATION);
    attach();
    reader_expect(&owner, "before the order\n");
}

/* --- reading and typing --- */

TEST(both_owners_read_and_the_relay_sees_no_text)
{
    struct reader_end second = {.client = {.line_count = 1}, .identity = site.vm->peer_sign};

    guest_say(&site, "marked one\nmarked two\n");
    attach();
    reader_expect(&owner, "marked one\nmarked two\n");
    type(view_string("marked three\n"));
    assert_guest_got("marked three\n");
    assert_int_equal(console_client_detach(&owner.client), 0);
    assert_false(view_contains((struct view){owner.wire.data, owner.wire.size}, "marked"));
    assert_false(view_contains(bytes_view(&owner.last_sent), "marked"));
    reader_dial(&second, &site);
    reader_expect(&second, "marked two\n");
    assert_true(second.client.is_over);
    reader_free(&second);
}

TEST(a_reader_goes_on_at_its_byte_after_a_new_connection_and_a_new_agent)
{
    attach();
    guest_say(&site, "one\ntw");
    reader_expect(&owner, "one\ntw");
    consoles_reset(site.consoles);
    guest_say(&site, "o\n");
    assert_closed(CONSOLE_AGAIN);
    attach();
    reader_expect(&owner, "o\n");
    assert_int_equal(write(site.guest_fd, "three\n", 6), 6);
    site_reopen(&site);
    site_give_keys(&site, SITE_START_GENERATION);
    assert_closed(CONSOLE_AGAIN);
    attach();
    reader_expect(&owner, "three\n");
}

TEST(a_follower_gets_all_that_qemu_wrote_and_then_its_end)
{
    uint8_t last[8];

    attach();
    type(view_string("never read")); /* The socket is reset by that. */
    assert_int_equal(write(site.guest_fd, "Kernel panic\n", 13), 13);
    assert_int_equal(close(site.guest_fd), 0);
    site.guest_fd = -1;
    console_ended(site.console);
    reader_expect(&owner, "Kernel panic\n");
    assert_true(owner.client.is_over);
    assert_int_equal(console_last(site.console, last, 6), 6);
    assert_memory_equal(last, "panic\n", 6);
    owner.client.position = (struct console_position){0};
    attach();
    reader_expect(&owner, "Kernel panic\n");
}

TEST(a_reader_that_stalls_holds_a_window_and_not_the_guest)
{
    enum { SIZE = CONSOLE_LOG_SIZE + 300000 };
    OWN(bytes) struct bytes pattern = pattern_of(SIZE);
    uint8_t last[SIZE - CONSOLE_LOG_SIZE + 100];
    char mark[64];
    size_t seen;

    attach();
    owner.gives_no_credit = true;
    guest_write(&site, bytes_view(&pattern));
    loop_for(&loop, 10);
    reader_exchange(&owner);
    assert_in_range(owner.wire.size, CONSOLE_WINDOW_TO_OWNER / 2, CONSOLE_WINDOW_TO_OWNER);
    assert_int_equal(console_last(site.console, last, sizeof last), sizeof last);
    assert_memory_equal(last, pattern.data + SIZE - sizeof last, sizeof last);

    owner.gives_no_credit = false;
    reader_await(&owner, CONSOLE_LOG_SIZE);
    for (seen = 0; owner.text.data[seen] == pattern.data[seen];) {
        seen++;
    }
    (void)snprintf(mark, sizeof mark, "<overwritten %zu>", SIZE - CONSOLE_LOG_SIZE - seen);
    assert_int_equal(owner.text.size, seen + strlen(mark) + CONSOLE_LOG_SIZE);
    assert_memory_equal(owner.text.data + seen, mark, strlen(mark));
    assert_memory_equal(owner.text.data + seen + strlen(mark),
                        pattern.data + SIZE - CONSOLE_LOG_SIZE, CONSOLE_LOG_SIZE);
}

TEST(nothing_is_lost_while_the_nodes_connection_is_busy)
{
    attach();
    site.is_busy = true;
    guest_say(&site, "one\n");
    guest_say(&site, "two\n");
    site.is_busy = false;
    reader_expect(&owner, "one\ntwo\n");
    site.is_busy = true;
    site_reopen(&site);
    site.is_busy = false;
    while (owner.inbox.size == 0) {
        loop_for(&loop, 1);
    }
    assert_closed(CONSOLE_AGAIN);
}

TEST(an_echo_waits_for_no_timer_and_a_loud_guest_gets_few_frames)
{
    enum { COUNT = 5000 };
    uint64_t begun_ms;

    attach();
    guest_say(&site, "x");
    assert_true(owner.inbox.size > 0);
    owner.frame_count = 0;
    begun_ms = time_boot_ms();
    for (int i = 1; i < COUNT; i++) {
        guest_say(&site, "x");
        reader_exchange(&owner);
    }
    reader_await(&owner, COUNT);
    /* Five in 5 ms, and now and then one in answer to credit. */
    assert_in_range(owner.frame_count, 1, 2 * (time_boot_ms() - begun_ms) + 20);
}

TEST(input_waits_for_a_guest_that_does_not_read)
{
    enum { SIZE = 600000 };
    OWN(bytes) struct bytes pattern = pattern_of(SIZE);
    OWN(bytes) struct bytes got = {malloc(SIZE), 0};
    size_t typed = 0, stalls = 0;

    assert_int_equal(setsockopt(site.agent_fd, SOL_SOCKET, SO_SNDBUF, &(int){65536}, sizeof(int)),
                     0);
    attach();
    while (got.size < SIZE) {
        const size_t room = console_client_room(&owner.client);
        const size_t size = room < SIZE - typed ? room : SIZE - typed;
        ssize_t count;

        assert_false(owner.is_closed);
        if (size > 0) {
            type((struct view){pattern.data + typed, size});
            typed += size;
            continue;
        }
        stalls += room == 0;
        count = read(site.guest_fd, got.data + got.size, SIZE - got.size);
        assert_true(count > 0);
        got.size += (size_t)count;
        (void)uv_run(&loop, UV_RUN_NOWAIT);
        reader_exchange(&owner);
    }
    assert_true(stalls > 0);
    assert_memory_equal(got.data, pattern.data, SIZE);
}

TEST(nothing_is_typed_into_a_guest_that_may_go_on_elsewhere)
{
    attach();
    console_set_frozen(site.console, true);
    type(view_string("crossed"));
    assert_int_equal(console_client_room(&owner.client), 0);
    assert_guest_got("");
    console_set_frozen(site.console, false);
    reader_exchange(&owner);
    assert_int_equal(console_client_room(&owner.client), CONSOLE_INPUT_SIZE_MAX);
    assert_guest_got("crossed");
    console_set_frozen(site.console, true);
    attach();
    assert_true(owner.client.is_attached);
    assert_int_equal(console_client_room(&owner.client), 0);
}

/* --- queries --- */

static bool count_query(void *argument, UNUSED enum console_query query)
{
    ++*(unsigned *)argument;
    return true;
}

TEST(a_query_is_turned_away_while_nobody_can_answer_it)
{
    unsigned count = 0;

    owner.client.query = QUERY_USAGE;
    attach();
    assert_closed(CONSOLE_ABSENT);
    console_set_answerer(site.console, count_query, &count);
    attach();
    assert_int_equal(count, 1);
    console_answer(site.console, QUERY_SCREENSHOT, view_string("for another query"));
    console_set_answerer(site.console, NULL, NULL);
    assert_closed(CONSOLE_ABSENT);
}

TEST(an_answer_is_encrypted_and_those_that_are_not_read_are_bounded)
{
    OWN(bytes) struct bytes answer = pattern_of(CONSOLE_ANSWER_SIZE_MAX / 2 + 1);
    struct reader_end second = {.client.query = QUERY_SCREENSHOT};
    unsigned count = 0;

    memcpy(answer.data, "marked", sizeof "marked");
    console_set_answerer(site.console, count_query, &count);
    owner.client.query = QUERY_SCREENSHOT;
    attach();
    console_answer(site.console, QUERY_SCREENSHOT, bytes_view(&answer));
    reader_dial(&second, &site);
    reader_exchange(&second);
    console_answer(site.console, QUERY_SCREENSHOT, bytes_view(&answer));
    reader_exchange(&second);
    assert_true(second.is_closed);
    assert_int_equal(second.reason, CONSOLE_BUSY);

    reader_await(&owner, answer.size);
    assert_memory_equal(owner.text.data, answer.data, answer.size);
    assert_false(view_contains((struct view){owner.wire.data, owner.wire.size}, "marked"));
    assert_int_equal(count, 2);
    reader_dial(&second, &site);
    reader_exchange(&second);
    console_answer(site.console, QUERY_SCREENSHOT, bytes_view(&answer));
    reader_await(&second, answer.size);
    reader_free(&second);
}

/* --- an agent that is killed --- */

static void run_agent(void)
{
    struct consoles *consoles;
    struct console *console;
    uv_loop_t own;

    if (uv_loop_init(&own) == 0 &&
        consoles_new(&(struct consoles_config){.loop = &own}, &consoles) == STATUS_OK &&
        console_open(consoles, &site.vm->vm, site.agent_fd, site.area, &console) == STATUS_OK) {
        (void)uv_run(&own, UV_RUN_DEFAULT);
    }
    _exit(1);
}

TEST(an_agent_that_is_killed_while_it_reads_loses_and_repeats_no_byte)
{
    enum { ROUNDS = 60, EACH = 2000, SIZE = ROUNDS * EACH };
    OWN(bytes) struct bytes pattern = pattern_of(SIZE);
    OWN(bytes) struct bytes kept = {malloc(SIZE + 1), 0};
    size_t at = 0;

    console_free(TAKE(site.console));
    for (size_t round = 1; round <= ROUNDS; round++) {
        const pid_t agent = fork();

        assert_true(agent >= 0);
        if (agent == 0) {
            run_agent();
        }
        while (at < round * EACH) {
            if (write(site.guest_fd, pattern.data + at, 1) == 1) {
                at++;
            } else {
                (void)usleep(50);
            }
        }
        assert_int_equal(kill(agent, SIGKILL), 0);
        assert_int_equal(waitpid(agent, NULL, 0), agent);
    }
    site_reopen(&site);
    assert_int_equal(console_last(site.console, kept.data, SIZE + 1), SIZE);
    assert_memory_equal(kept.data, pattern.data, SIZE);
}
