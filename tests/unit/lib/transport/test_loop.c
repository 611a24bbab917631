/* The waits that the other tests here are made of (tests/support/transport/loop.h). */
#include "tests/support/transport/loop.h"

#include "tests/support/base/test.h"

enum { FAR_MS = 60000 };

/* What a busy machine does to a process: its time is over before the loop has begun to wait. */
static void dawdle(uv_timer_t *timer)
{
    uv_sleep(50);
    uv_update_time(timer->loop);
}

static void ring(uv_timer_t *timer)
{
    *(bool *)timer->data = true;
}

static void count(uv_check_t *check)
{
    ++*(unsigned *)check->data;
}

TEST(what_was_under_way_has_its_turns_however_short_the_time_was)
{
    unsigned turns = 0;
    uv_check_t check = {.data = &turns};
    uv_loop_t loop;

    assert_int_equal(uv_loop_init(&loop), 0);
    assert_int_equal(uv_check_init(&loop, &check), 0);
    assert_int_equal(uv_check_start(&check, count), 0);
    loop_for(&loop, 0);
    assert_true(turns >= 10);
    uv_close((uv_handle_t *)&check, NULL);
    assert_true(loop_finish(&loop));
}

TEST(a_time_that_is_over_before_the_loop_waits_needs_no_other_event)
{
    bool has_rung = false;
    uv_timer_t first, far = {.data = &has_rung};
    uv_loop_t loop;

    assert_int_equal(uv_loop_init(&loop), 0);
    assert_int_equal(uv_timer_init(&loop, &first), 0);
    assert_int_equal(uv_timer_init(&loop, &far), 0);
    assert_int_equal(uv_timer_start(&first, dawdle, 0, 0), 0);
    assert_int_equal(uv_timer_start(&far, ring, FAR_MS, 0), 0);
    loop_for(&loop, 10);
    assert_false(has_rung);
    uv_close((uv_handle_t *)&first, NULL);
    uv_close((uv_handle_t *)&far, NULL);
    assert_true(loop_finish(&loop));
}
