/*
 * What to do next about a guest's power, from what was asked for, what QEMU said, and a clock that
 * is handed in. PURE; power.h carries it out.
 *
 * A reboot is a shutdown at which QEMU pauses instead of ending, then a reset. QEMU is told to
 * pause only during a reboot: so a guest in the state `shutdown` waits for its reset, whoever began
 * that.
 */
#ifndef TCCP_NODEAGENT_QEMU_POWER_STEPS_H
#define TCCP_NODEAGENT_QEMU_POWER_STEPS_H

#include <stdbool.h>
#include <stdint.h>

enum {
    POWER_PRESS_MS = 2000, /* a guest that boots misses its button: it is pressed so often */
    POWER_RETRY_MS = 250,  /* after a command failed, and while the guest may not run */
    POWER_PANIC_MS = 5000, /* a guest can report panics without end: one is told in so long */
    /* For so long after a new agent came, a reboot that the last one began can still end as one. */
    POWER_INHERIT_MS = 120 * 1000,
};

enum power_step {
    POWER_WAIT,
    /* Commands: one at a time, each followed by power_state_answer(). */
    POWER_LOOK,
    POWER_PAUSE_AT_SHUTDOWN,
    POWER_END_AT_SHUTDOWN,
    POWER_PRESS,
    POWER_RESET,
    POWER_CONTINUE,
    /* For the owner. */
    POWER_TELL_REBOOTED,
    POWER_TELL_STOP_DUE,
    POWER_TELL_PANIC,
};

/* Each gives way to those after it. */
enum power_goal { GOAL_NONE, GOAL_INHERITED, GOAL_REBOOT, GOAL_STOP, GOAL_STOPPED };
enum power_at_shutdown { AT_SHUTDOWN_END, AT_SHUTDOWN_PAUSE, AT_SHUTDOWN_UNKNOWN };

/* All zeroes for a QEMU that has just started. */
struct power_state {
    enum power_goal goal;
    uint64_t grace_ms, until_ms; /* the length and the end of the goal's grace period */
    enum power_at_shutdown at_shutdown;
    enum power_step command; /* that was not answered yet */
    bool must_look, is_down, was_reset;
    bool owes_reboot, owes_panic;
    uint64_t press_at_ms, retry_at_ms, panic_at_ms;
};

void power_state_inherit(struct power_state *state, uint64_t now_ms);
void power_state_stop(struct power_state *state, uint64_t grace_ms, uint64_t now_ms);
void power_state_reboot(struct power_state *state, uint64_t grace_ms, uint64_t now_ms);
/* The guest is held up through no fault of its own, so its grace period starts again. */
void power_state_extend(struct power_state *state, uint64_t now_ms);
void power_state_event(struct power_state *state, const char *name);
/* run_state: QEMU's, in answer to POWER_LOOK; may be NULL. */
void power_state_answer(struct power_state *state, bool succeeded, const char *run_state,
                        uint64_t now_ms);

/* may_run: the guest has a grant, and nothing else keeps it stopped. */
enum power_step power_state_step(struct power_state *state, bool may_run, uint64_t now_ms);
/* After POWER_WAIT: when to step again unless something happens before; UINT64_MAX: never. */
uint64_t power_state_next_ms(const struct power_state *state, uint64_t now_ms);

#endif
