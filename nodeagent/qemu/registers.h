/*
 * The registers of a running guest's CPUs, in a file that only tccp-monitor reads. No command of
 * QEMU shows MSR_LSTAR, so this takes the state of all devices, as a migration would send it.
 *
 * For that QEMU stops the guest, flushes its disks, and lets it go on by itself, with the events
 * STOP and RESUME. It obeys commands in their order, so a `stop` that is sent later holds.
 */
#ifndef TCCP_NODEAGENT_QEMU_REGISTERS_H
#define TCCP_NODEAGENT_QEMU_REGISTERS_H

#include "nodeagent/qmp/qmp.h"

struct registers;

struct registers_handlers {
    /* Asked just before the guest is stopped: it has a grant, and no migration has begun. A RESUME
     * after it was settled would have the launcher freeze it. It only answers. */
    bool (*may_stop)(void *argument);
    /* STATUS_NOT_READY: the guest does not run. STATUS_BUSY: may_stop() said no. With STATUS_OK
     * `fd` can only read, and stays the registers'. It may free them. */
    void (*on_saved)(void *argument, enum status status, int fd);
};

/* To be freed before the monitor is closed. */
WARN_UNUSED enum status registers_new(struct qmp *qmp, const struct registers_handlers *handlers,
                                      void *argument, struct registers **ret_registers);
/* NULL is fine. */
void registers_free(struct registers *registers);

/* One at a time. on_saved() follows once, never from inside this call. */
void registers_save(struct registers *registers);
/* A STOP that comes now is followed by a RESUME. */
bool registers_stop_guest(const struct registers *registers);
/* Empties the file: it is as secret as the guest's memory. */
void registers_wipe(struct registers *registers);

#endif
