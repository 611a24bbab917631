#include "nodeagent/qemu/registers.h"

#include "lib/base/descriptor.h"
#include "lib/base/log.h"
#include "nodeagent/qmp/qmp_script.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

enum {
    FD_SET = 1000, /* above those of vm.c and of the command line */
    COMMAND_TIMEOUT_MS = 10000,
};

struct registers {
    struct qmp *qmp;
    struct registers_handlers handlers;
    void *argument;
    int writer, reader; /* QEMU has the first too, and shares its offset */
    struct qmp_script *script;
    bool is_handed_over, stops_guest;
};

static void finish(struct registers *registers, enum status status, const char *error)
{
    if (error) {
        log_event(LOG_WARNING, "registers-not-read", "error=\"%s\"", error);
    }
    registers->handlers.on_saved(registers->argument, status,
                                 status == STATUS_OK ? registers->reader : -1);
}

static void on_written(void *argument, const struct qmp_reply *reply)
{
    struct registers *registers = argument;

    registers->stops_guest = false;
    finish(registers, reply->status, reply->status == STATUS_OK ? NULL : reply->error);
}

static void on_status(void *argument, const struct qmp_reply *reply)
{
    struct registers *registers = argument;
    const char *state = qmp_value_string(reply->value, "status");
    struct qmp_arguments *arguments;

    if (reply->status != STATUS_OK) {
        finish(registers, reply->status, reply->error);
    } else if (!registers->handlers.may_stop(registers->argument)) {
        finish(registers, STATUS_BUSY, NULL);
    } else if (!state || strcmp(state, "running") != 0) {
        finish(registers, STATUS_NOT_READY, NULL);
    } else {
        registers_wipe(registers);
        arguments = qmp_arguments_new();
        qmp_arguments_format(arguments, "filename", "/dev/fdset/%d", FD_SET);
        /* Otherwise QEMU would give up the disks of a guest that it finds stopped. */
        qmp_arguments_flag(arguments, "live", false);
        registers->stops_guest = true;
        qmp_execute(registers->qmp, "xen-save-devices-state", arguments, -1, COMMAND_TIMEOUT_MS,
                    on_written, registers);
    }
}

static void on_handed_over(void *argument, enum status status, const char *error)
{
    struct registers *registers = argument;

    registers->script = NULL;
    registers->is_handed_over = status == STATUS_OK;
    if (status == STATUS_OK) {
        registers_save(registers);
    } else {
        finish(registers, status, error);
    }
}

void registers_save(struct registers *registers)
{
    if (registers->is_handed_over) {
        qmp_execute(registers->qmp, "query-status", NULL, -1, COMMAND_TIMEOUT_MS, on_status,
                    registers);
        return;
    }
    registers->script = qmp_script_new(COMMAND_TIMEOUT_MS);
    /* That of an earlier agent. */
    qmp_script_remove_fds(registers->script, FD_SET);
    qmp_script_add_fd(registers->script, registers->writer, FD_SET, 0);
    qmp_script_run(registers->script, registers->qmp, on_handed_over, registers);
}

bool registers_stop_guest(const struct registers *registers)
{
    return registers->stops_guest;
}

void registers_wipe(struct registers *registers)
{
    (void)!ftruncate(registers->writer, 0);
    (void)lseek(registers->writer, 0, SEEK_SET);
}

enum status registers_new(struct qmp *qmp, const struct registers_handlers *handlers,
                          void *argument, struct registers **ret_registers)
{
    struct registers *registers = malloc(sizeof *registers);
    OWN(fd) int fd = memfd_create("registers", MFD_CLOEXEC);

    if (!registers) {
        return STATUS_NO_MEMORY;
    }
    /* QEMU takes from a set only a descriptor with the very mode that it asks for. */
    *registers = (struct registers){.qmp = qmp,
                                    .handlers = *handlers,
                                    .argument = argument,
                                    .writer = fd_reopen(fd, O_WRONLY),
                                    .reader = fd_reopen(fd, O_RDONLY)};
    if (registers->writer < 0 || registers->reader < 0) {
        registers_free(registers);
        return STATUS_IO;
    }
    *ret_registers = registers;
    return STATUS_OK;
}

void registers_free(struct registers *registers)
{
    if (registers) {
        qmp_script_cancel(registers->script);
        qmp_forget(registers->qmp, registers);
        registers_wipe(registers);
        (void)close(registers->writer);
        (void)close(registers->reader);
        free(registers);
    }
}
