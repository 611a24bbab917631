/*
 * The power of a guest of version 2: its button, reboots in its QEMU, panics. It uses the VM's
 * monitor beside the sequences of vm.h, and never makes one of them fail. No handler is called from
 * inside one of these functions; a handler may free the power.
 */
#ifndef TCCP_NODEAGENT_QEMU_POWER_H
#define TCCP_NODEAGENT_QEMU_POWER_H

#include "nodeagent/qemu/vm.h"

struct power;

struct power_handlers {
    /* Whether the guest is meant to run now: vm_run() has ended under its present grant, and it
     * neither migrates nor is frozen. While not, nothing is pressed, reset or resumed. It only
     * answers. */
    bool (*may_run)(void *argument);
    /* Whether the grace period has to wait for the guest's disk. It only answers. */
    bool (*waits_for_disk)(void *argument);
    /* The guest starts anew; the SHUTDOWN that came before was not its end. Also after a reboot
     * that an earlier agent began. */
    void (*on_rebooted)(void *argument);
    /* Once: the grace of a stop is over, or the guest is down in a QEMU that goes on. Have it
     * destroyed. A guest that follows its button ends its QEMU, and this never comes. */
    void (*on_stop_due)(void *argument);
    /* Its kernel said that it panicked; it does what its own `panic=` says. */
    void (*on_panicked)(void *argument);
};

/* When the monitor is ready; `start` is that of vm_open(). To be freed before vm_close(). */
WARN_UNUSED enum status power_new(struct uv_loop_s *loop, struct vm_handle *vm,
                                  enum qmp_start start, const struct power_handlers *handlers,
                                  void *argument, struct power **ret_power);
/* NULL is fine. */
void power_free(struct power *power);

/* With each event of the monitor. */
void power_on_event(struct power *power, const char *name);

/* Presses the button until QEMU ends or the grace is over. It takes the place of a reboot. Asked
 * for again, the earlier end of a grace holds. */
void power_stop(struct power *power, uint64_t grace_ms);
/* Presses the button, and resets the guest when it is down or the grace is over; with 0 at once.
 * Asked for again, it is one reboot with the earlier end of a grace. Nothing during a stop. */
void power_reboot(struct power *power, uint64_t grace_ms);
/* A guest must not migrate now: at the destination its shutdown would be its end. */
bool power_is_rebooting(const struct power *power);

#endif
