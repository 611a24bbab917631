/*
 * Notices a guest that does not boot although its QEMU runs. This is a hint for people: a guest can
 * cause or avoid either condition, and nothing is decided by it. Time is counted in ticks during
 * which the guest may run, so a frozen guest is not blamed. Pure.
 */
#ifndef TCCP_NODEAGENT_QEMU_BOOT_WATCH_H
#define TCCP_NODEAGENT_QEMU_BOOT_WATCH_H

#include <stdbool.h>

enum {
    BOOT_WATCH_TICK_MS = 1000,
    BOOT_WATCH_SILENT_TICKS = 60, /* without a byte on the console */
    /* A loop is this many ticks with a reset, with no calm period between them. One reboot can be
     * two resets, because SeaBIOS resets the machine again. */
    BOOT_WATCH_LOOP_RESETS = 6,
    BOOT_WATCH_CALM_TICKS = 120,
};

/* All zeroes at first, and again after a reboot that was asked for. */
struct boot_watch {
    bool has_printed, was_reset;
    unsigned silent_ticks, calm_ticks, reset_count;
};

void boot_watch_reset(struct boot_watch *watch);
/* has_printed: the console's log is not empty. */
void boot_watch_tick(struct boot_watch *watch, bool has_printed);
/* False if ticks change nothing before the next reset. */
bool boot_watch_needs_ticks(const struct boot_watch *watch);

bool boot_watch_is_looping(const struct boot_watch *watch);
bool boot_watch_is_silent(const struct boot_watch *watch);

#endif
