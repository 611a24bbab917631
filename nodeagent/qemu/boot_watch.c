#include "nodeagent/qemu/boot_watch.h"

void boot_watch_reset(struct boot_watch *watch)
{
    watch->was_reset = true;
}

void boot_watch_tick(struct boot_watch *watch, bool has_printed)
{
    watch->has_printed = has_printed;
    if (watch->silent_ticks < BOOT_WATCH_SILENT_TICKS) {
        watch->silent_ticks++;
    }
    if (watch->was_reset) {
        watch->was_reset = false;
        watch->calm_ticks = 0;
        watch->reset_count += watch->reset_count < BOOT_WATCH_LOOP_RESETS;
    } else if (watch->reset_count > 0 && ++watch->calm_ticks == BOOT_WATCH_CALM_TICKS) {
        watch->reset_count = 0;
    }
}

bool boot_watch_needs_ticks(const struct boot_watch *watch)
{
    return !watch->has_printed || watch->was_reset || watch->reset_count > 0;
}

bool boot_watch_is_looping(const struct boot_watch *watch)
{
    return watch->reset_count == BOOT_WATCH_LOOP_RESETS;
}

bool boot_watch_is_silent(const struct boot_watch *watch)
{
    return !watch->has_printed && watch->silent_ticks == BOOT_WATCH_SILENT_TICKS;
}
