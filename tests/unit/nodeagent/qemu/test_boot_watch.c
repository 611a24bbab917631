#include "nodeagent/qemu/boot_watch.h"

#include "tests/support/base/test.h"

static void run(struct boot_watch *watch, unsigned ticks, bool has_printed)
{
    for (unsigned i = 0; i < ticks && boot_watch_needs_ticks(watch); i++) {
        boot_watch_tick(watch, has_printed);
    }
}

TEST(a_guest_is_silent_after_a_while_and_until_it_prints)
{
    struct boot_watch watch = {0};

    run(&watch, BOOT_WATCH_SILENT_TICKS - 1, false);
    assert_false(boot_watch_is_silent(&watch));
    run(&watch, 1000, false);
    assert_true(boot_watch_is_silent(&watch));
    run(&watch, 1, true);
    assert_false(boot_watch_is_silent(&watch));
    assert_false(boot_watch_needs_ticks(&watch));
}

TEST(resets_are_a_loop_until_the_guest_stays_up)
{
    struct boot_watch watch = {0};

    for (unsigned i = 1; i <= 2 * BOOT_WATCH_LOOP_RESETS; i++) {
        boot_watch_reset(&watch);
        run(&watch, BOOT_WATCH_CALM_TICKS, true);
        assert_int_equal(boot_watch_is_looping(&watch), i >= BOOT_WATCH_LOOP_RESETS);
    }
    run(&watch, 1, true);
    assert_false(boot_watch_is_looping(&watch));
    assert_false(boot_watch_needs_ticks(&watch));
}

TEST(occasional_reboots_are_no_loop)
{
    struct boot_watch watch = {0};

    for (unsigned i = 0; i < 2 * BOOT_WATCH_LOOP_RESETS; i++) {
        boot_watch_reset(&watch);
        boot_watch_reset(&watch);
        run(&watch, 1, true);
        assert_false(boot_watch_is_looping(&watch));
        run(&watch, BOOT_WATCH_CALM_TICKS, true);
    }
}
