/* What the agent does with orders, grants and commands, by what it knows of a VM. */
#include "tests/support/base/test.h"

#include "nodeagent/common/vm_record.h"

#include <string.h>

static const struct digest vm = {{5}};
enum { GENERATION = 7, REGISTRATION = 3 };

/* The way from an order with its key to each state; those of a migration branch off. */
static const struct {
    enum record_state state;
    enum record_step steps[7];
    unsigned count;
} ways[RECORD_STATE_COUNT] = {
    {RECORD_AWAITING_KEY, {0}, 0},
    {RECORD_FETCHING, {0}, 0},
    {RECORD_STARTING, {RECORD_FETCHED}, 1},
    {RECORD_ATTACHING, {RECORD_FETCHED, RECORD_STARTED}, 2},
    {RECORD_PREPARED, {RECORD_FETCHED, RECORD_STARTED, RECORD_ATTACHED}, 3},
    {RECORD_GRANTING, {RECORD_FETCHED, RECORD_STARTED, RECORD_ATTACHED, RECORD_GRANTED}, 4},
    {RECORD_RUNNING,
     {RECORD_FETCHED, RECORD_STARTED, RECORD_ATTACHED, RECORD_GRANTED, RECORD_RESUMED},
     5},
    {RECORD_INCOMING, {RECORD_FETCHED, RECORD_STARTED, RECORD_EXPECTED}, 3},
    {RECORD_LOADED, {RECORD_FETCHED, RECORD_STARTED, RECORD_EXPECTED, RECORD_COMPLETED}, 4},
    {RECORD_LEAVING,
     {RECORD_FETCHED, RECORD_STARTED, RECORD_ATTACHED, RECORD_GRANTED, RECORD_RESUMED,
      RECORD_LEAVES},
     6},
    {RECORD_ENDING, {RECORD_END}, 1},
    {RECORD_OVER, {RECORD_END, RECORD_GONE}, 2},
};

static struct vm_record record_in(enum record_state state)
{
    struct vm_record record = record_new(&vm, GENERATION, REGISTRATION);

    if (state != RECORD_AWAITING_KEY) {
        assert_true(record_move(&record, RECORD_KEYED));
    }
    for (unsigned i = 0; i < ways[state].count; i++) {
        if (ways[state].steps[i] == RECORD_END) {
            assert_true(record_end(&record, RECORD_FAILED, "it broke"));
        } else {
            assert_true(record_move(&record, ways[state].steps[i]));
        }
    }
    assert_int_equal(record.state, state);
    return record;
}

TEST(a_step_out_of_place_changes_nothing)
{
    /* How many steps each state has. */
    static const unsigned counts[RECORD_STATE_COUNT] = {2, 2, 2, 3, 2, 4, 4, 2, 2, 3, 1, 0};

    for (unsigned i = 0; i < RECORD_STATE_COUNT; i++) {
        unsigned count = 0;

        for (unsigned step = 0; step < RECORD_STEP_COUNT; step++) {
            struct vm_record record = record_in((enum record_state)i), before = record;

            if (record_move(&record, (enum record_step)step)) {
                count++;
                assert_int_not_equal(record.state, before.state);
            } else {
                assert_memory_equal(&record, &before, sizeof record);
            }
        }
        assert_int_equal(count, counts[i]);
    }
}

TEST(a_pause_of_an_older_generation_is_not_heeded)
{
    for (unsigned i = 0; i < RECORD_STATE_COUNT; i++) {
        struct vm_record record = record_in((enum record_state)i);

        if (i != RECORD_OVER) {
            assert_int_equal(record_take_pause(&record, GENERATION - 1), PAUSE_IGNORE);
        }
    }
}

TEST(a_pause_freezes_what_there_is_something_to_lose_of)
{
    static const enum pause_answer answers[RECORD_STATE_COUNT] = {
        [RECORD_FETCHING] = PAUSE_END,       [RECORD_STARTING] = PAUSE_END,
        [RECORD_ATTACHING] = PAUSE_END,      [RECORD_PREPARED] = PAUSE_END,
        [RECORD_GRANTING] = PAUSE_END,       [RECORD_RUNNING] = PAUSE_FREEZE,
        [RECORD_INCOMING] = PAUSE_END,       [RECORD_LOADED] = PAUSE_FREEZE,
        [RECORD_LEAVING] = PAUSE_FIRST_STAY, [RECORD_ENDING] = PAUSE_IGNORE,
        [RECORD_OVER] = PAUSE_REPORT,        [RECORD_AWAITING_KEY] = PAUSE_END,
    };
    struct vm_record record;

    assert_int_equal(record_take_pause(NULL, GENERATION), PAUSE_REPORT);
    for (unsigned i = 0; i < RECORD_STATE_COUNT; i++) {
        record = record_in((enum record_state)i);
        assert_int_equal(record_take_pause(&record, GENERATION), answers[i]);
        assert_int_equal(record_take_pause(&record, GENERATION + 1), answers[i]);
    }
    record = record_adopted(&vm, GENERATION);
    assert_int_equal(record_take_pause(&record, GENERATION), PAUSE_FREEZE);
}

TEST(a_paused_vm_waits_for_a_newer_grant)
{
    struct vm_record record = record_in(RECORD_RUNNING);

    assert_true(record_move(&record, RECORD_PAUSED));
    assert_int_equal(record.state, RECORD_PREPARED);
    assert_true(record_survives(&record));
    record.generation = GENERATION + 1;
    assert_int_equal(record_take_grant(&record, GENERATION), GRANT_IGNORE);
    assert_int_equal(record_take_grant(&record, GENERATION + 2), GRANT_APPLY);
}

TEST(nothing_runs_before_it_was_granted)
{
    for (unsigned i = 0; i < RECORD_STATE_COUNT; i++) {
        struct vm_record record = record_in((enum record_state)i);

        assert_int_equal(record_move(&record, RECORD_RESUMED), i == RECORD_GRANTING);
    }
}

/* In any other state the guest does not run, and a health order for it must get that answer. */
TEST(only_a_guest_that_can_run_awaits_a_grant)
{
    for (enum record_state i = 0; i < RECORD_STATE_COUNT; i++) {
        struct vm_record record = record_in(i);

        record.granted_generation = GENERATION;
        assert_false(record_awaits_grant(&record, GENERATION));
        assert_int_equal(record_awaits_grant(&record, GENERATION + 1),
                         i == RECORD_PREPARED || i == RECORD_GRANTING || i == RECORD_RUNNING);
    }
}

TEST(the_first_outcome_counts)
{
    struct vm_record record = record_in(RECORD_RUNNING);

    assert_true(record_end(&record, RECORD_ENDED, "stopped by %s", "carol"));
    assert_false(record_end(&record, RECORD_FAILED, "QEMU ended"));
    assert_int_equal(record.outcome, RECORD_ENDED);
    assert_string_equal(record.detail, "stopped by carol");
}

TEST(a_detail_that_is_too_long_is_cut)
{
    struct vm_record record = record_in(RECORD_RUNNING);

    assert_true(record_end(&record, RECORD_FAILED, "%0400d", 1));
    assert_int_equal(strlen(record.detail), RECORD_DETAIL_SIZE - 1);
}

TEST(an_older_order_starts_nothing)
{
    for (unsigned i = 0; i < RECORD_STATE_COUNT; i++) {
        struct vm_record record = record_in((enum record_state)i);

        assert_int_equal(record_take_order(&record, ORDER_LAUNCH, GENERATION - 1), ORDER_STALE);
        assert_int_equal(record_take_order(&record, ORDER_READOPT, GENERATION - 1), ORDER_STALE);
        assert_int_equal(record_take_order(&record, ORDER_MIGRATE, GENERATION - 1), ORDER_STALE);
    }
}

TEST(a_repeated_order_starts_no_second_copy)
{
    for (unsigned i = 0; i < RECORD_STATE_COUNT; i++) {
        struct vm_record record = record_in((enum record_state)i);

        assert_int_equal(record_take_order(&record, ORDER_LAUNCH, GENERATION),
                         i == RECORD_OVER     ? ORDER_REPORT
                         : i == RECORD_ENDING ? ORDER_WAIT
                                              : ORDER_TAKE);
    }
}

TEST(a_newer_order_waits_until_the_older_copy_is_gone)
{
    for (unsigned i = 0; i < RECORD_STATE_COUNT; i++) {
        struct vm_record record = record_in((enum record_state)i);

        assert_int_equal(record_take_order(&record, ORDER_LAUNCH, GENERATION + 1),
                         i == RECORD_OVER     ? ORDER_BEGIN
                         : i == RECORD_ENDING ? ORDER_WAIT
                                              : ORDER_REPLACE);
    }
    assert_int_equal(record_take_order(NULL, ORDER_LAUNCH, 1), ORDER_BEGIN);
}

TEST(only_what_is_here_is_readopted)
{
    struct vm_record running = record_adopted(&vm, GENERATION), over = record_in(RECORD_OVER);

    assert_int_equal(record_take_order(NULL, ORDER_READOPT, GENERATION), ORDER_MISSING);
    assert_int_equal(record_take_order(&over, ORDER_READOPT, GENERATION + 1), ORDER_REPORT);
    assert_int_equal(record_take_order(&running, ORDER_READOPT, GENERATION + 1), ORDER_TAKE);
}

TEST(what_a_migration_brings_begins_like_a_launch)
{
    struct vm_record over = record_in(RECORD_OVER), incoming = record_in(RECORD_INCOMING);

    assert_int_equal(record_take_order(NULL, ORDER_MIGRATE, GENERATION), ORDER_BEGIN);
    assert_int_equal(record_take_order(&over, ORDER_MIGRATE, GENERATION + 1), ORDER_BEGIN);
    assert_int_equal(record_take_order(&over, ORDER_MIGRATE, GENERATION), ORDER_REPORT);
    assert_int_equal(record_take_order(&incoming, ORDER_MIGRATE, GENERATION), ORDER_TAKE);
}

/* A loaded state is nothing that may run before the coordinator gave the VM to it, and a frozen
 * source nothing that may go on as if nothing had been. */
TEST(a_migration_ends_where_only_a_grant_leads_on)
{
    struct vm_record loaded = record_in(RECORD_LOADED), leaving = record_in(RECORD_LEAVING);

    assert_false(record_move(&loaded, RECORD_GRANTED));
    assert_true(record_move(&loaded, RECORD_DECIDED));
    assert_int_equal(loaded.state, RECORD_PREPARED);
    assert_false(record_move(&leaving, RECORD_GRANTED));
    assert_true(record_move(&leaving, RECORD_FROZEN));
    assert_int_equal(leaving.state, RECORD_PREPARED);
}

TEST(a_grant_is_applied_only_to_what_is_prepared)
{
    static const enum grant_answer answers[RECORD_STATE_COUNT] = {
        [RECORD_FETCHING] = GRANT_KEEP,  [RECORD_STARTING] = GRANT_KEEP,
        [RECORD_ATTACHING] = GRANT_KEEP, [RECORD_PREPARED] = GRANT_APPLY,
        [RECORD_GRANTING] = GRANT_KEEP,  [RECORD_RUNNING] = GRANT_APPLY,
        [RECORD_INCOMING] = GRANT_KEEP,  [RECORD_LOADED] = GRANT_KEEP,
        [RECORD_LEAVING] = GRANT_KEEP,   [RECORD_ENDING] = GRANT_IGNORE,
        [RECORD_OVER] = GRANT_REPORT,    [RECORD_AWAITING_KEY] = GRANT_KEEP,
    };

    assert_int_equal(record_take_grant(NULL, GENERATION), GRANT_REPORT);
    for (unsigned i = 0; i < RECORD_STATE_COUNT; i++) {
        struct vm_record record = record_in((enum record_state)i);

        assert_int_equal(record_take_grant(&record, GENERATION - 1), GRANT_IGNORE);
        assert_int_equal(record_take_grant(&record, GENERATION), answers[i]);
        assert_int_equal(record_take_grant(&record, GENERATION + 1), answers[i]);
    }
}

TEST(an_older_command_ends_nothing)
{
    struct vm_record running = record_in(RECORD_RUNNING), ending = record_in(RECORD_ENDING),
                     over = record_in(RECORD_OVER);

    assert_int_equal(record_take_command(&running, GENERATION - 1), COMMAND_IGNORE);
    assert_int_equal(record_take_command(&running, GENERATION), COMMAND_END);
    assert_int_equal(record_take_command(&ending, GENERATION), COMMAND_IGNORE);
    assert_int_equal(record_take_command(&over, GENERATION), COMMAND_REPORT);
    assert_int_equal(record_take_command(NULL, GENERATION), COMMAND_REPORT);
}

TEST(what_is_not_whole_does_not_survive_its_registration)
{
    struct vm_record adopted = record_adopted(&vm, GENERATION), running = record_in(RECORD_RUNNING);

    for (unsigned i = 0; i < RECORD_STATE_COUNT; i++) {
        struct vm_record record = record_in((enum record_state)i);

        assert_int_equal(record_survives(&record),
                         i == RECORD_RUNNING || i == RECORD_LOADED || i == RECORD_LEAVING);
    }
    assert_true(record_survives(&adopted));
    assert_true(record_end(&running, RECORD_FAILED, "it broke"));
    assert_false(record_survives(&running));
}
