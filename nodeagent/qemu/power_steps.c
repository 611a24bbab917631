#include "nodeagent/qemu/power_steps.h"

#include "lib/base/arithmetic.h"

#include <string.h>

static uint64_t grace_end_ms(uint64_t grace_ms, uint64_t now_ms)
{
    return now_ms + min_u64(grace_ms, UINT64_MAX - now_ms);
}

/* Asked for again, its grace can only get shorter. */
static void goal_set(struct power_state *state, enum power_goal goal, uint64_t grace_ms,
                     uint64_t now_ms)
{
    const uint64_t until_ms = grace_end_ms(grace_ms, now_ms);

    if (state->goal == goal) {
        state->grace_ms = min_u64(state->grace_ms, grace_ms);
        state->until_ms = min_u64(state->until_ms, until_ms);
    } else if (state->goal < goal) {
        state->goal = goal;
        state->grace_ms = grace_ms;
        state->until_ms = until_ms;
        state->press_at_ms = now_ms;
    }
}

void power_state_inherit(struct power_state *state, uint64_t now_ms)
{
    state->at_shutdown = AT_SHUTDOWN_UNKNOWN;
    state->must_look = true;
    goal_set(state, GOAL_INHERITED, POWER_INHERIT_MS, now_ms);
}

void power_state_stop(struct power_state *state, uint64_t grace_ms, uint64_t now_ms)
{
    goal_set(state, GOAL_STOP, grace_ms, now_ms);
}

void power_state_reboot(struct power_state *state, uint64_t grace_ms, uint64_t now_ms)
{
    goal_set(state, GOAL_REBOOT, grace_ms, now_ms);
}

void power_state_extend(struct power_state *state, uint64_t now_ms)
{
    state->until_ms = grace_end_ms(state->grace_ms, now_ms);
}

void power_state_event(struct power_state *state, const char *name)
{
    if (strcmp(name, "SHUTDOWN") == 0) {
        /* It is the same whether QEMU ends or pauses. */
        state->is_down |= state->at_shutdown == AT_SHUTDOWN_PAUSE && !state->was_reset;
        state->must_look |= state->at_shutdown == AT_SHUTDOWN_UNKNOWN;
    }
    /* The second comes from a kernel that goes on to write a dump. */
    state->owes_panic |=
        strcmp(name, "GUEST_PANICKED") == 0 || strcmp(name, "GUEST_CRASHLOADED") == 0;
}

void power_state_answer(struct power_state *state, bool succeeded, const char *run_state,
                        uint64_t now_ms)
{
    const enum power_step command = state->command;

    state->command = POWER_WAIT;
    if (!succeeded) {
        state->must_look = true;
        state->retry_at_ms = now_ms + POWER_RETRY_MS;
    } else if (command == POWER_LOOK && run_state && strcmp(run_state, "shutdown") == 0) {
        state->is_down = true;
        state->was_reset = false;
    } else if (command == POWER_PAUSE_AT_SHUTDOWN) {
        state->at_shutdown = AT_SHUTDOWN_PAUSE;
    } else if (command == POWER_END_AT_SHUTDOWN) {
        state->at_shutdown = AT_SHUTDOWN_END;
    } else if (command == POWER_RESET) {
        state->was_reset = true;
    } else if (command == POWER_CONTINUE && state->goal == GOAL_REBOOT) {
        state->is_down = state->was_reset = false;
        state->goal = GOAL_NONE;
        state->owes_reboot = true;
    }
}

static enum power_step reboot_command(const struct power_state *state, uint64_t now_ms)
{
    if (state->was_reset) {
        return state->at_shutdown == AT_SHUTDOWN_END ? POWER_CONTINUE : POWER_END_AT_SHUTDOWN;
    }
    if (state->is_down || now_ms >= state->until_ms) {
        return POWER_RESET;
    }
    if (state->at_shutdown != AT_SHUTDOWN_PAUSE) {
        return POWER_PAUSE_AT_SHUTDOWN;
    }
    return now_ms >= state->press_at_ms ? POWER_PRESS : POWER_WAIT;
}

static enum power_step command_choose(const struct power_state *state, bool may_run,
                                      uint64_t now_ms)
{
    if (state->must_look) {
        return POWER_LOOK;
    }
    switch (state->goal) {
    case GOAL_REBOOT:
        return may_run ? reboot_command(state, now_ms) : POWER_WAIT;
    case GOAL_NONE:
    case GOAL_STOP:
        if (state->at_shutdown != AT_SHUTDOWN_END) {
            return POWER_END_AT_SHUTDOWN;
        }
        return state->goal == GOAL_STOP && may_run && now_ms >= state->press_at_ms ? POWER_PRESS
                                                                                   : POWER_WAIT;
    case GOAL_INHERITED:
    case GOAL_STOPPED:
        break;
    }
    return POWER_WAIT;
}

enum power_step power_state_step(struct power_state *state, bool may_run, uint64_t now_ms)
{
    if (state->owes_panic && now_ms >= state->panic_at_ms) {
        state->owes_panic = false;
        state->panic_at_ms = now_ms + POWER_PANIC_MS;
        return POWER_TELL_PANIC;
    }
    if (state->owes_reboot) {
        state->owes_reboot = false;
        return POWER_TELL_REBOOTED;
    }
    /* Whether QEMU answers or not. A guest that is down, or was just reset, has nothing to lose. */
    if (state->goal == GOAL_STOP &&
        (now_ms >= state->until_ms || state->is_down || state->was_reset)) {
        state->goal = GOAL_STOPPED;
        return POWER_TELL_STOP_DUE;
    }
    if (state->is_down) {
        goal_set(state, GOAL_REBOOT, 0, now_ms);
    } else if (state->goal == GOAL_INHERITED && now_ms >= state->until_ms) {
        state->goal = GOAL_NONE;
    }
    if (state->command != POWER_WAIT || now_ms < state->retry_at_ms) {
        return POWER_WAIT;
    }
    state->command = command_choose(state, may_run, now_ms);
    state->must_look = false;
    if (state->command == POWER_PRESS) {
        state->press_at_ms = now_ms + POWER_PRESS_MS;
    } else if (state->command == POWER_PAUSE_AT_SHUTDOWN ||
               state->command == POWER_END_AT_SHUTDOWN) {
        state->at_shutdown = AT_SHUTDOWN_UNKNOWN;
    }
    return state->command;
}

/* What is over has been acted on, or waits for something else. */
static uint64_t if_ahead(uint64_t time_ms, uint64_t now_ms)
{
    return time_ms > now_ms ? time_ms : UINT64_MAX;
}

uint64_t power_state_next_ms(const struct power_state *state, uint64_t now_ms)
{
    uint64_t next_ms = min_u64(if_ahead(state->retry_at_ms, now_ms),
                               state->owes_panic ? state->panic_at_ms : UINT64_MAX);

    if (state->goal != GOAL_NONE && state->goal != GOAL_STOPPED) {
        next_ms = min_u64(next_ms, if_ahead(state->until_ms, now_ms));
    }
    /* Nobody says when a guest may run again. */
    if (state->goal == GOAL_REBOOT || state->goal == GOAL_STOP) {
        next_ms = min_u64(next_ms, now_ms + POWER_RETRY_MS);
    }
    return next_ms;
}
