#include "nodeagent/qemu/run_watch.h"

#include <string.h>

bool run_watch_tick(struct run_watch *watch, bool disk_owes_answer)
{
    watch->disk_ticks = disk_owes_answer ? watch->disk_ticks + 1 : 0;
    if (watch->awaits_qemu) {
        watch->qemu_ticks++;
        return false;
    }
    watch->awaits_qemu = true;
    return true;
}

void run_watch_answer(struct run_watch *watch, const char *state)
{
    watch->awaits_qemu = false;
    watch->qemu_ticks = 0;
    /* Panics and disk errors have their own reports, and the agent causes the other pauses. */
    watch->is_halted = state && strcmp(state, "internal-error") == 0;
}

Tccp__RunCondition run_watch_condition(const struct run_watch *watch)
{
    /* The disk comes first, because a QEMU that waits for it may fall silent too. */
    if (watch->disk_ticks >= RUN_WATCH_SILENT_TICKS) {
        return TCCP__RUN_CONDITION__RUN_CONDITION_DISK_SILENT;
    }
    if (watch->qemu_ticks >= RUN_WATCH_SILENT_TICKS) {
        return TCCP__RUN_CONDITION__RUN_CONDITION_QEMU_SILENT;
    }
    return watch->is_halted ? TCCP__RUN_CONDITION__RUN_CONDITION_HALTED
                            : TCCP__RUN_CONDITION__RUN_CONDITION_NONE;
}

bool run_watch_disk_is_late(const struct run_watch *watch)
{
    return watch->disk_ticks > 0;
}
