#include "nodeagent/launcher/command.h"

#include "nodeagent/launcher/firmware.h"

#include "lib/base/text.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

PRINTF_LIKE(2, 3) static void add(struct qemu_command *command, const char *format, ...)
{
    char *text = NULL;
    va_list list;

    if (command->count > QEMU_ARGUMENTS_MAX) {
        return;
    }
    va_start(list, format);
    if (command->count == QEMU_ARGUMENTS_MAX || vasprintf(&text, format, list) < 0) {
        /* Marks the command as failed; builders need no checks of their own. */
        command->count = QEMU_ARGUMENTS_MAX + 1;
    } else {
        command->arguments[command->count++] = text;
    }
    va_end(list);
}

static void add_confinement(struct qemu_command *command, const struct guest_machine *machine)
{
    add(command, "-nodefaults");
    add(command, "-no-user-config");
    add(command, "-L");
    add(command, FIRMWARE_FOLDER);
    add(command, "-display");
    add(command, "none");
    add(command, "-sandbox");
    add(command, "on,obsolete=deny,elevateprivileges=deny,spawn=deny,resourcecontrol=deny");
    if (guest_machine_has_setup(machine)) {
        /* It reboots in this QEMU, under its grant, and decides itself what follows a panic. */
        add(command, "-action");
        add(command, "reboot=reset,shutdown=poweroff,panic=none");
    } else {
        /* A guest that reboots is started again by the coordinator's word only. */
        add(command, "-no-reboot");
    }
    /* CPUs stopped until `cont`. */
    add(command, "-S");
}

static void add_machine(struct qemu_command *command, enum accelerator accelerator,
                        const struct guest_machine *machine, const struct guest_board *board)
{
    add(command, "-accel");
    add(command, accelerator == ACCELERATOR_KVM ? "kvm" : "tcg");
    add(command, "-cpu");
    add(command, "%s", accelerator == ACCELERATOR_KVM ? board->cpu_with_kvm : board->cpu_emulated);
    add(command, "-machine");
    add(command, "%s,memory-backend=ram,%s,dump-guest-core=off%s", board->type, board->options,
        board->flash_code ? ",pflash0=flash-code,pflash1=flash-variables" : "");
    add(command, "-m");
    add(command, "%uM", machine->memory_mib);
    add(command, "-object");
    add(command, "memory-backend-file,id=ram,size=%uM,mem-path=/proc/self/fd/%d,share=on",
        machine->memory_mib, QEMU_FD_MEMORY);
    add(command, "-smp");
    add(command, "%u,sockets=1,cores=%u,threads=1", machine->vcpus, machine->vcpus);
    if (accelerator == ACCELERATOR_TCG && machine->vcpus == 1) {
        /* QEMU emulates a single CPU without its memory barriers: the thread that serves disks
         * could go to sleep without seeing a request, and the guest could believe it awake. So the
         * CPU's own thread takes the requests. */
        add(command, "-global");
        add(command, "%s.ioeventfd=off", board->disk_driver);
        if (machine->card_count) {
            add(command, "-global");
            add(command, "virtio-net-pci.ioeventfd=off");
        }
    }
}

static void add_device(struct qemu_command *command, const struct guest_device *device)
{
    if (device->backend) {
        add(command, "%s", device->backend_option);
        add(command, "%s", device->backend);
    }
    add(command, "%s", device->option);
    add(command, "%s", device->value);
}

static void add_monitor(struct qemu_command *command, const char *id, int fd)
{
    add(command, "-chardev");
    add(command, "socket,id=%s,fd=%d", id, fd);
    add(command, "-mon");
    add(command, "chardev=%s,mode=control", id);
}

static void add_file(struct qemu_command *command, const char *name, int fd, bool is_writable)
{
    add(command, "-add-fd");
    add(command, "fd=%d,set=%d", fd, fd);
    add(command, "-blockdev");
    add(command, "driver=file,node-name=%s,filename=/dev/fdset/%d,locking=off,read-only=%s", name,
        fd, is_writable ? "off" : "on");
}

/* What the descriptors of guest version 2 serve. */
static void add_setup(struct qemu_command *command, const struct launcher_request *start,
                      const struct guest_board *board)
{
    add(command, "-chardev");
    add(command, "socket,id=console,fd=%d", QEMU_FD_CONSOLE);
    add_file(command, "boot-data", QEMU_FD_BOOT_DATA, false);
    if (board->flash_code) {
        add_file(command, "flash-code", QEMU_FD_FLASH_CODE, false);
    }
    if (board->flash_variables && start->has_disk) {
        add(command, "-blockdev");
        add(command, "driver=nbd,node-name=flash-variables,server.type=fd,server.str=%d",
            QEMU_FD_FLASH_VARIABLES);
    } else if (board->flash_variables) {
        add_file(command, "flash-variables", QEMU_FD_FLASH_VARIABLES, true);
    }
    for (unsigned i = 0; i < start->machine.card_count; i++) {
        add(command, "-netdev");
        add(command, "tap,id=card%u,fd=%u", i, QEMU_FD_CARD_FIRST + i);
        add(command, "-device");
        add(command, "%s", guest_machine_card(&start->machine, i).text);
    }
}

enum status qemu_command_build(const char *program, enum accelerator accelerator,
                               const struct launcher_request *start,
                               struct qemu_command *ret_command)
{
    const struct guest_machine *machine = &start->machine;
    const struct guest_board board = guest_machine_board(machine);
    OWN(qemu_command) struct qemu_command command = {0};

    add(&command, "%s", program);
    add(&command, "-name");
    add(&command, "tccp-%.8s", hex_short(digest_view(&start->vm)).text);
    add_confinement(&command, machine);
    add_machine(&command, accelerator, machine, &board);
    add_monitor(&command, "qmp", QEMU_FD_QMP);
    add_monitor(&command, "witness", QEMU_FD_WITNESS);
    for (size_t i = 0; i < board.device_count; i++) {
        add_device(&command, &board.devices[i]);
    }
    if (guest_machine_has_setup(machine)) {
        add_setup(&command, start, &board);
    }
    if (machine->version >= GUEST_VERSION_DISPLAY) {
        add(&command, "-device");
        add(&command, "%s", board.display);
        add(&command, "-uuid");
        add(&command, "%s", guest_machine_uuid(&start->vm).text);
    }
    if (machine->has_kernel) {
        add(&command, "-kernel");
        add(&command, "/proc/self/fd/%d", QEMU_FD_KERNEL);
        add(&command, "-initrd");
        add(&command, "/proc/self/fd/%d", QEMU_FD_INITRD);
        add(&command, "-append");
        add(&command, "%.*s", (int)machine->command_line.size,
            machine->command_line.size ? (const char *)machine->command_line.data : "");
    }
    if (start->is_incoming) {
        add(&command, "-incoming");
        add(&command, "defer");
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
