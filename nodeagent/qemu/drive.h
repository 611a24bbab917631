/*
 * A guest's disks in QEMU's words, as steps of a script: the nodes of a store, and the devices.
 * Slot 0 is the first disk's.
 */
#ifndef TCCP_NODEAGENT_DRIVE_H
#define TCCP_NODEAGENT_DRIVE_H

#include "lib/protocol/types/disk_state.h"
#include "lib/protocol/vm/guest_machine.h"
#include "nodeagent/qmp/qmp_script.h"

enum { DRIVE_SLOT_RESCUE = DISK_SLOT_COUNT }; /* names the nodes of a rescue image */

/* Of the node that a slot's device has; BLOCK_IO_ERROR names it. */
struct drive_name {
    char text[24];
};
struct drive_name drive_name(unsigned slot);
/* Of the sealed disk that it may rest on. */
struct drive_name drive_base_name(unsigned slot);
/* The id of a data disk's device. */
struct drive_name drive_device_id(unsigned slot);

/* fd: a socket to a store that speaks NBD, and holds a qcow2 in the clear. has_base: that node is
 * there. */
void drive_script_open(struct qmp_script *script, const struct guest_machine *machine,
                       unsigned slot, int fd, bool has_base);
/* Makes a writable node pass the guest's discards on, if the VM's format has them. */
void drive_add_discard(struct qmp_arguments *node, const struct guest_machine *machine);
/* Removes the slot's nodes, its base's too, as far as they are there and no device has them. */
void drive_script_close(struct qmp_script *script, unsigned slot);

/* Resets a machine of guest version 2. has_second_disks: they were plugged before it. The guest
 * boots from `slot`, which is 0 or DRIVE_SLOT_RESCUE. */
void drive_script_plug_first(struct qmp_script *script, const struct guest_machine *machine,
                             unsigned slot, bool has_store, bool has_second_disks);
void drive_script_plug_second(struct qmp_script *script, const struct guest_machine *machine,
                              unsigned slot, const char *serial);

#endif
