#include "nodeagent/qemu/drive.h"

#include "lib/image/qcow2.h"
#include "lib/protocol/disk/disk_layout.h"
#include "lib/protocol/types/disk_state.h"

#include <stdio.h>

struct drive_name drive_name(unsigned slot)
{
    struct drive_name name = {"overlay"};

    if (slot > 0) {
        (void)snprintf(name.text, sizeof name.text, "second%u", slot);
    }
    return name;
}

struct drive_name drive_base_name(unsigned slot)
{
    struct drive_name name = {"base"};

    if (slot > 0) {
        (void)snprintf(name.text, sizeof name.text, "base%u", slot);
    }
    return name;
}

struct drive_name drive_device_id(unsigned slot)
{
    struct drive_name id;

    (void)snprintf(id.text, sizeof id.text, "disk%u", slot);
    return id;
}

/* Released programs cannot open a disk after a discard, and they may have to run older VMs. */
static bool passes_discards(const struct guest_machine *machine)
{
    return guest_format_has(machine->version, FEATURE_DISCARD);
}

void drive_add_discard(struct qmp_arguments *node, const struct guest_machine *machine)
{
    if (passes_discards(machine)) {
        qmp_arguments_string(node, "discard", "unmap");
    }
}

void drive_script_open(struct qmp_script *script, const struct guest_machine *machine,
                       unsigned slot, int fd, bool has_base)
{
    const struct drive_name name = drive_name(slot);
    struct qmp_arguments *arguments = qmp_arguments_new();

    qmp_script_get_fd(script, fd, name.text);
    qmp_arguments_format(arguments, "node-name", "%s-file", name.text);
    qmp_arguments_string(arguments, "driver", "nbd");
    qmp_arguments_string(arguments, "server.type", "fd");
    qmp_arguments_string(arguments, "server.str", name.text);
    drive_add_discard(arguments, machine);
    qmp_script_add(script, "blockdev-add", arguments);

    arguments = qmp_arguments_of("node-name", name.text);
    qmp_arguments_string(arguments, "driver", "qcow2");
    qmp_arguments_format(arguments, "file", "%s-file", name.text);
    drive_add_discard(arguments, machine);
    if (has_base) {
        qmp_arguments_string(arguments, "backing", drive_base_name(slot).text);
    } else {
        qmp_arguments_null(arguments, "backing");
    }
    qmp_script_add(script, "blockdev-add", arguments);
}

static void script_remove(struct qmp_script *script, const char *name)
{
    static const char *const suffixes[] = {"", "-file"};

    for (size_t i = 0; i < ARRAY_SIZE(suffixes); i++) {
        struct qmp_arguments *arguments = qmp_arguments_new();

        qmp_arguments_format(arguments, "node-name", "%s%s", name, suffixes[i]);
        qmp_script_add_cleanup(script, "blockdev-del", arguments);
    }
}

void drive_script_close(struct qmp_script *script, unsigned slot)
{
    script_remove(script, drive_name(slot).text);
    script_remove(script, drive_base_name(slot).text);
}

static struct qmp_arguments *device_of(const struct guest_machine *machine, unsigned slot,
                                       bool has_store)
{
    const struct guest_board board = guest_machine_board(machine);
    struct qmp_arguments *arguments = qmp_arguments_of("driver", board.disk_driver);

    qmp_arguments_string(arguments, "drive", drive_name(slot).text);
    if (board.disk_bus) {
        qmp_arguments_string(arguments, "bus", board.disk_bus);
    }
    if (has_store) {
        qmp_arguments_string(arguments, "werror", "stop");
        qmp_arguments_string(arguments, "rerror", "stop");
    }
    if (passes_discards(machine)) {
        /* QEMU ignores the size limit of an NBD server here. Writing zeroes can free clusters too.
         */
        qmp_arguments_number(arguments, "max-discard-sectors",
                             DISK_DISCARD_SIZE_MAX / DISK_SECTOR_SIZE);
        qmp_arguments_number(arguments, "max-write-zeroes-sectors",
                             DISK_DISCARD_SIZE_MAX / DISK_SECTOR_SIZE);
        qmp_arguments_number(arguments, "discard_granularity", QCOW2_CLUSTER_SIZE);
    }
    return arguments;
}

void drive_script_plug_first(struct qmp_script *script, const struct guest_machine *machine,
                             unsigned slot, bool has_store, bool has_second_disks)
{
    const struct guest_board board = guest_machine_board(machine);
    struct qmp_arguments *arguments = device_of(machine, slot, has_store);

    qmp_arguments_string(arguments, "id", "disk");
    qmp_arguments_string(arguments, "addr", board.disk_address);
    if (has_second_disks && !guest_platform_plugs_disks(&machine->platform)) {
        qmp_arguments_flag(arguments, "multifunction", true);
    }
    if (guest_machine_has_setup(machine)) {
        /* After a kernel, which has 0. */
        qmp_arguments_number(arguments, "bootindex", 1);
    }
    qmp_script_add(script, "device_add", arguments);
    if (guest_machine_has_setup(machine)) {
        /* Only at a reset does QEMU tell the firmware what to boot from, and give a port power. */
        qmp_script_add(script, "system_reset", NULL);
    }
}

/* Without a bootindex: it is not in the boot order. */
void drive_script_plug_second(struct qmp_script *script, const struct guest_machine *machine,
                              unsigned slot, const char *serial)
{
    struct qmp_arguments *arguments = device_of(machine, slot, true);

    qmp_arguments_string(arguments, "id", drive_device_id(slot).text);
    qmp_arguments_string(arguments, "addr", guest_machine_disk_address(machine, slot).text);
    qmp_arguments_string(arguments, "serial", serial);
    qmp_script_add(script, "device_add", arguments);
}
