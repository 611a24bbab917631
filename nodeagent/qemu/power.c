#include "nodeagent/qemu/power.h"

#include "nodeagent/qemu/power_steps.h"

#include "lib/transport/timer.h"

#include <stdlib.h>

struct power {
    struct qmp *qmp;
    struct power_handlers handlers;
    void *argument;
    struct timer *timer; /* every step is taken from it */
    struct power_state state;
};

static void on_reply(void *argument, const struct qmp_reply *reply)
{
    struct power *power = argument;

    power_state_answer(&power->state, reply->status == STATUS_OK,
                       qmp_value_string(reply->value, "status"), time_boot_ms());
    timer_start(power->timer, 0);
}

/* at_shutdown: the one argument that any of them has, or NULL. */
static void command_send(struct power *power, const char *command, const char *at_shutdown)
{
    struct qmp_arguments *arguments =
        at_shutdown ? qmp_arguments_of("shutdown", at_shutdown) : NULL;

    qmp_execute(power->qmp, command, arguments, -1, VM_COMMAND_TIMEOUT_MS, on_reply, power);
}

static void wait_from(struct power *power, uint64_t now_ms)
{
    const uint64_t next_ms = power_state_next_ms(&power->state, now_ms);

    if (next_ms == UINT64_MAX) {
        timer_stop(power->timer);
    } else {
        timer_start(power->timer, next_ms - now_ms);
    }
}

static void on_timer(void *argument)
{
    struct power *power = argument;
    const uint64_t now_ms = time_boot_ms();

    /* Before a handler, after which the power may be gone. */
    timer_start(power->timer, 1);
    if (power->handlers.waits_for_disk(power->argument)) {
        power_state_extend(&power->state, now_ms);
    }
    switch (power_state_step(&power->state, power->handlers.may_run(power->argument), now_ms)) {
    case POWER_WAIT:
        wait_from(power, now_ms);
        break;
    case POWER_LOOK:
        command_send(power, "query-status", NULL);
        break;
    case POWER_PAUSE_AT_SHUTDOWN:
        command_send(power, "set-action", "pause");
        break;
    case POWER_END_AT_SHUTDOWN:
        command_send(power, "set-action", "poweroff");
        break;
    case POWER_PRESS:
        command_send(power, "system_powerdown", NULL);
        break;
    case POWER_RESET:
        command_send(power, "system_reset", NULL);
        break;
    case POWER_CONTINUE:
        command_send(power, "cont", NULL);
        break;
    case POWER_TELL_REBOOTED:
        power->handlers.on_rebooted(power->argument);
        break;
    case POWER_TELL_STOP_DUE:
        power->handlers.on_stop_due(power->argument);
        break;
    case POWER_TELL_PANIC:
        power->handlers.on_panicked(power->argument);
        break;
    }
}

enum status power_new(struct uv_loop_s *loop, struct vm_handle *vm, enum qmp_start start,
                      const struct power_handlers *handlers, void *argument,
                      struct power **ret_power)
{
    struct power *power = calloc(1, sizeof *power);

    if (!power) {
        return STATUS_NO_MEMORY;
    }
    *power = (struct power){.qmp = vm_qmp(vm), .handlers = *handlers, .argument = argument};
    if (timer_new(loop, on_timer, power, &power->timer) != STATUS_OK) {
        free(power);
        return STATUS_NO_MEMORY;
    }
    if (start == QMP_RESUMED) {
        power_state_inherit(&power->state, time_boot_ms());
        timer_start(power->timer, 0);
    }
    *ret_power = power;
    return STATUS_OK;
}

void power_free(struct power *power)
{
    if (power) {
        qmp_forget(power->qmp, power);
        timer_free(power->timer);
        free(power);
    }
}

void power_on_event(struct power *power, const char *name)
{
    power_state_event(&power->state, name);
    timer_start(power->timer, 0);
}

void power_stop(struct power *power, uint64_t grace_ms)
{
    power_state_stop(&power->state, grace_ms, time_boot_ms());
    timer_start(power->timer, 0);
}

void power_reboot(struct power *power, uint64_t grace_ms)
{
    power_state_reboot(&power->state, grace_ms, time_boot_ms());
    timer_start(power->timer, 0);
}

bool power_is_rebooting(const struct power *power)
{
    return power->state.goal == GOAL_REBOOT;
}
