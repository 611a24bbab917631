/*
 * Notices a guest that makes no progress although it may run: its QEMU or its disk engine does not
 * answer, or QEMU has halted it. Nothing is ended because of it.
 *
 * Time is counted in ticks during which the guest may run. So neither a guest that the launcher has
 * frozen nor an agent that was itself held up raises an alarm. Pure.
 */
#ifndef TCCP_NODEAGENT_QEMU_RUN_WATCH_H
#define TCCP_NODEAGENT_QEMU_RUN_WATCH_H

#include "proto/node.pb-c.h"

#include <stdbool.h>

enum { RUN_WATCH_TICK_MS = 5000, RUN_WATCH_SILENT_TICKS = 5 };

/* All zeroes at first. */
struct run_watch {
    bool awaits_qemu, is_halted;
    unsigned qemu_ticks, disk_ticks; /* for which each has owed an answer */
};

/* Returns true if QEMU is to be asked for its run state now. */
bool run_watch_tick(struct run_watch *watch, bool disk_owes_answer);
/* `state` is that of QEMU's query-status, or NULL if it has answered something else. */
void run_watch_answer(struct run_watch *watch, const char *state);
Tccp__RunCondition run_watch_condition(const struct run_watch *watch);
/* True from the first missed answer on, so long before the condition says so. */
bool run_watch_disk_is_late(const struct run_watch *watch);

#endif
