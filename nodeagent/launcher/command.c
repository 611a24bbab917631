#include "nodeagent/launcher/command.h"

#include "nodeagent/launcher/firmware.h"

#include "lib/base/text.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void add(struct qemu_command *command, const char *text)
{
    char *copy = text && command->count < QEMU_ARGUMENTS_MAX ? strdup(text) : NULL;

    if (copy) {
        command->arguments[command->count++] = copy;
    } else {
        /* Marks the command as failed; builders need no checks of their own. */
        command->count = QEMU_ARGUMENTS_MAX + 1;
    }
}

PRINTF_LIKE(3, 4)
static void add_option(struct qemu_command *command, const char *option, const char *format, ...)
{
    char *value;
    va_list list;

    va_start(list, format);
    if (vasprintf(&value, format, list) < 0) {
        value = NULL;
    }
    va_end(list);
    add(command, option);
    add(command, value);
    free(value);
}

static void add_confinement(struct qemu_command *command, const struct guest_machine *machine)
{
    add(command, "-nodefaults");
    add(command, "-no-user-config");
    add_option(command, "-L", FIRMWARE_FOLDER);
    add_option(command, "-display", "none");
    add_option(command, "-sandbox",
               "on,obsolete=deny,elevateprivileges=deny,spawn=deny,resourcecontrol=deny");
    if (guest_machine_has_setup(machine)) {
        /* It reboots in this QEMU, under its grant, and decides itself what follows a panic. */
        add_option(command, "-action", "reboot=reset,shutdown=poweroff,panic=none");
    } else {
        /* A guest that reboots is started again by the coordinator's word only. */
        add(command, "-no-reboot");
    }
    /* CPUs stopped until `cont`. */
    add(command, "-S");
}

static void add_machine(struct qemu_command *command, enum accelerator accelerator,
                        const struct guest_machine *machine, const struct guest_board *board,
                        struct view cpu_flags)
{
    add_option(command, "-accel", accelerator == ACCELERATOR_KVM ? "kvm" : "tcg");
    add_option(command, "-cpu", "%s%s%.*s",
               accelerator == ACCELERATOR_KVM ? board->cpu_with_kvm : board->cpu_emulated,
               cpu_flags.size ? ",enforce" : "", (int)cpu_flags.size,
               cpu_flags.size ? (const char *)cpu_flags.data : "");
    add_option(command, "-machine", "%s,memory-backend=ram,%s,dump-guest-core=off%s", board->type,
               board->options,
               board->flash_code ? ",pflash0=flash-code,pflash1=flash-variables" : "");
    add_option(command, "-m", "%uM", machine->memory_mib);
    /* Without the alignment, QEMU could not map the huge pages that a resume allocates. */
    add_option(command, "-object",
               "memory-backend-file,id=ram,size=%uM,mem-path=/proc/self/fd/%d,share=on%s",
               machine->memory_mib, QEMU_FD_MEMORY,
               guest_format_has(machine->version, FEATURE_SUSPEND) ? ",align=2M" : "");
    add_option(command, "-smp", "%u,sockets=1,cores=%u,threads=1", machine->vcpus, machine->vcpus);
    if (accelerator == ACCELERATOR_TCG && machine->vcpus == 1) {
        /* QEMU emulates a single CPU without its memory barriers: the thread that serves disks
         * could go to sleep without seeing a request, and the guest could believe it awake. So the
         * CPU's own thread takes the requests. */
        add_option(command, "-global", "%s.ioeventfd=off", board->disk_driver);
        if (machine->card_count) {
            add_option(command, "-global", "virtio-net-pci.ioeventfd=off");
        }
    }
}

static void add_device(struct qemu_command *command, const struct guest_device *device)
{
    if (device->backend) {
        add_option(command, device->backend_option, "%s", device->backend);
    }
    add_option(command, device->option, "%s", device->value);
}

static void add_monitor(struct qemu_command *command, const char *id, int fd)
{
    add_option(command, "-chardev", "socket,id=%s,fd=%d", id, fd);
    add_option(command, "-mon", "chardev=%s,mode=control", id);
}

static void add_file(struct qemu_command *command, const char *name, int fd, bool is_writable)
{
    add_option(command, "-add-fd", "fd=%d,set=%d", fd, fd);
    add_option(command, "-blockdev",
               "driver=file,node-name=%s,filename=/dev/fdset/%d,locking=off,read-only=%s", name, fd,
               is_writable ? "off" : "on");
}

/* What the descriptors of guest version 2 serve. */
static void add_setup(struct qemu_command *command, const struct launcher_request *start,
                      const struct guest_board *board)
{
    add_option(command, "-chardev", "socket,id=console,fd=%d", QEMU_FD_CONSOLE);
    add_file(command, "boot-data", QEMU_FD_BOOT_DATA, false);
    if (start->machine.has_token_port) {
        add_option(command, "-chardev", "socket,id=token,fd=%d", QEMU_FD_TOKEN);
        add_option(command, "-device", TOKEN_BUS_DEVICE);
        add_option(command, "-device", TOKEN_PORT_DEVICE);
    }
    if (board->flash_code) {
        add_file(command, "flash-code", QEMU_FD_FLASH_CODE, false);
    }
    if (board->flash_variables && start->has_disk) {
        add_option(command, "-blockdev",
                   "driver=nbd,node-name=flash-variables,server.type=fd,server.str=%d",
                   QEMU_FD_FLASH_VARIABLES);
    } else if (board->flash_variables) {
        add_file(command, "flash-variables", QEMU_FD_FLASH_VARIABLES, true);
    }
    for (unsigned i = 0; i < start->machine.card_count; i++) {
        add_option(command, "-netdev", "tap,id=card%u,fd=%u", i, QEMU_FD_CARD_FIRST + i);
        add_option(command, "-device", "%s", guest_machine_card(&start->machine, i).text);
    }
}

enum status qemu_command_build(const char *program, enum accelerator accelerator,
                               const struct launcher_request *start,
                               struct qemu_command *ret_command)
{
    const struct guest_machine *machine = &start->machine;
    const struct guest_board board = guest_machine_board(machine);
    OWN(qemu_command) struct qemu_command command = {0};

    add(&command, program);
    add_option(&command, "-name", "tccp-%.8s", hex_short(digest_view(&start->vm)).text);
    add_confinement(&command, machine);
    add_machine(&command, accelerator, machine, &board, start->cpu_flags);
    add_monitor(&command, "qmp", QEMU_FD_QMP);
    add_monitor(&command, "witness", QEMU_FD_WITNESS);
    for (size_t i = 0; i < board.device_count; i++) {
        add_device(&command, &board.devices[i]);
    }
    if (guest_machine_has_setup(machine)) {
        add_setup(&command, start, &board);
    }
    if (guest_format_has(machine->version, FEATURE_DISPLAY)) {
        add_option(&command, "-device", "%s", board.display);
        add_option(&command, "-uuid", "%s", guest_machine_uuid(&start->vm).text);
    }
    if (machine->options & MACHINE_VTPM) {
        add_option(&command, "-chardev", "socket,id=tpm,fd=%d", QEMU_FD_TPM);
        add_option(&command, "-tpmdev", "emulator,id=tpm,chardev=tpm");
    }
    for (unsigned i = 0; guest_machine_option_device(machine, i); i++) {
        add_option(&command, "-device", "%s", guest_machine_option_device(machine, i));
    }
    if (machine->has_kernel) {
        add_option(&command, "-kernel", "/proc/self/fd/%d", QEMU_FD_KERNEL);
        add_option(&command, "-initrd", "/proc/self/fd/%d", QEMU_FD_INITRD);
        add_option(&command, "-append", "%.*s", (int)machine->command_line.size,
                   machine->command_line.size ? (const char *)machine->command_line.data : "");
    }
    if (start->is_incoming) {
        add_option(&command, "-incoming", "defer");
    }
    if (command.count > QEMU_ARGUMENTS_MAX) {
        return STATUS_NO_MEMORY;
    }
    *ret_command = TAKE(command);
    return STATUS_OK;
}

void qemu_command_free(struct qemu_command *command)
{
    for (unsigned i = 0; i < QEMU_ARGUMENTS_MAX; i++) {
        free(command->arguments[i]);
    }
    *command = (struct qemu_command){0};
}
