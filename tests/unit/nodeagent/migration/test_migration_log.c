/* A console's log on its way from the source of a migration to the destination. */
#include "nodeagent/migration/migration_log.h"

#include "tests/support/console/console_fixture.h"
#include "tests/support/migration/migration_link_fixture.h"
#include "tests/support/transport/loop.h"

#include <stdlib.h>

static struct fixture *fixture;
static struct site source, destination;
static struct reader_end follower, latecomer;

static int begin(void **state)
{
    fixture = fixture_new(state);
    site_open(&source, fixture->vm, &fixture->loop);
    site_open(&destination, fixture->vm, &fixture->loop);
    follower = (struct reader_end){.client = {.line_count = CONSOLE_ALL_LINES, .follows = true}};
    latecomer = follower;
    guest_say(&source, "booted\n");
    reader_dial(&follower, &source);
    reader_expect(&follower, "booted\n");
    return 0;
}

static int end(void **state)
{
    (void)state;
    reader_free(&follower);
    reader_free(&latecomer);
    migration_link_close(TAKE(fixture->source.link));
    migration_link_close(TAKE(fixture->destination.link));
    site_close(&source);
    site_close(&destination);
    fixture_free(fixture);
    return 0;
}

TESTS_HAVE(.before_all = vm_set_up, .after_all = vm_tear_down, .before_each = begin,
           .after_each = end);

static void turn_until_it_has(uint64_t size)
{
    while (console_drain(destination.console)->end < size) {
        assert_false(fixture->destination.is_failed);
        loop_for(&fixture->loop, 1);
    }
}

static void link_both(void)
{
    struct migration_link_config config = config_of(fixture, &fixture->destination);

    config.console = destination.console;
    assert_ok(migration_link_expect(fixture->port, &config, &fixture->destination.link));
    config = config_of(fixture, &fixture->source);
    config.console = source.console;
    assert_ok(migration_link_dial(&config, fixture->address, &fixture->source.link));
    become_ready(fixture);
    turn_until_it_has(strlen("booted\n"));
    assert_true(migration_link_awaits_log(fixture->destination.link));
}

/* The follower has seen a line of which the destination knows nothing. */
static void run_ahead(void)
{
    link_both();
    migration_link_close(TAKE(fixture->source.link));
    guest_say(&source, "last at the source\n");
    reader_expect(&follower, "last at the source\n");
}

TEST(a_link_that_breaks_leaves_a_gap_of_which_every_reader_is_told)
{
    run_ahead();
    turn_until(fixture, &fixture->destination.is_failed);
    guest_say(&destination, "first\n");
    reader_dial(&follower, &destination);
    reader_expect(&follower, "<gap>first\n");
    reader_dial(&latecomer, &destination);
    reader_expect(&latecomer, "booted\n<gap>first\n");
    /* Once. */
    reader_dial(&follower, &destination);
    guest_say(&destination, "second\n");
    reader_expect(&follower, "second\n");
}

TEST(a_source_that_never_finishes_does_not_keep_the_guest_from_writing)
{
    link_both();
    guest_say(&destination, "first\n");
    reader_dial(&follower, &destination);
    reader_expect(&follower, "<gap>first\n");
    /* Too late, and no reason to fail. */
    guest_say(&source, "late\n");
    migration_link_finish_log(fixture->source.link);
    loop_for(&fixture->loop, SHORT_MS);
    guest_say(&destination, "second\n");
    reader_expect(&follower, "second\n");
    assert_false(fixture->destination.is_failed);
}

TEST(a_new_agent_gives_up_what_the_one_before_awaited)
{
    console_await(destination.console, 7);
    site_reopen(&destination);
    site_give_keys(&destination, SITE_START_GENERATION);
    guest_say(&destination, "first\n");
    reader_dial(&follower, &destination);
    reader_expect(&follower, "<gap>first\n");
    reader_dial(&latecomer, &destination);
    reader_expect(&latecomer, "<gap>first\n");
}

TEST(what_is_no_piece_ends_the_waiting)
{
    console_await(destination.console, 7);
    console_receive(destination.console, view_string("no piece"));
    assert_false(console_is_awaiting(destination.console));
}

TEST(no_line_is_missing_or_twice_even_if_the_guest_overtakes_the_last_piece)
{
    link_both();
    guest_say(&source, "last at the source\n");
    reader_expect(&follower, "last at the source\n");
    reader_dial(&follower, &destination);
    reader_exchange(&follower);
    guest_say(&source, "unseen\n");
    migration_link_finish_log(fixture->source.link);
    guest_say(&destination, "first\n");
    reader_expect(&follower, "unseen\nfirst\n");
    assert_false(migration_link_awaits_log(fixture->destination.link));
    reader_dial(&latecomer, &destination);
    reader_expect(&latecomer, "booted\nlast at the source\nunseen\nfirst\n");
}

TEST(a_log_that_has_gone_round_its_ring_arrives_whole)
{
    enum { SIZE = CONSOLE_LOG_SIZE + 100000 };
    OWN(bytes) struct bytes text = {malloc(SIZE), SIZE};
    const struct console_log *there = console_drain(destination.console);

    for (size_t i = 0; i < SIZE; i++) {
        text.data[i] = (uint8_t)(i % 251);
    }
    guest_write(&source, bytes_view(&text));
    link_both();
    migration_link_finish_log(fixture->source.link);
    migration_link_close(TAKE(fixture->source.link));
    turn_until(fixture, &fixture->destination.is_failed);
    assert_int_equal(there->branch, 0);
    assert_int_equal(there->end, SIZE + strlen("booted\n"));
    assert_int_equal(console_log_begin(there), there->end - CONSOLE_LOG_SIZE);
    assert_memory_equal(there->ring, console_drain(source.console)->ring, CONSOLE_LOG_SIZE);
}
