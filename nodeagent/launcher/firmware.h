/*
 * What QEMU puts into a guest of its own accord: the BIOS or UEFI, and the ROMs that they run. QEMU
 * would read them as the VM's user, which IMA's rules do not look at; so they are read here, as
 * root.
 */
#ifndef TCCP_NODEAGENT_LAUNCHER_FIRMWARE_H
#define TCCP_NODEAGENT_LAUNCHER_FIRMWARE_H

#include "lib/protocol/vm/guest_machine.h"

/* Where a sandboxed QEMU finds them; it has no other place to look. */
#define FIRMWARE_FOLDER "/firmware"

/*
 * For the child that is to become `qemu` (its absolute path), while the new root is put together at
 * `root`: makes FIRMWARE_FOLDER there, of sealed copies under descriptors from fd_min on, which
 * QEMU inherits, and hides the folders that QEMU would look into besides. A file that this QEMU
 * came without is left out. The display's ROM is read only for a board that has one, so other VMs
 * start under a policy that does not list it. Returns the name of the step that failed, NULL on
 * success.
 */
const char *firmware_add(const char *qemu, const struct guest_board *board, const char *root,
                         int fd_min);
/* For the same child before that, or a tccp-disk's: the files of UEFI that the board names, under
 * QEMU_FD_FLASH_.... The variables are a copy of the VM's own. */
const char *firmware_add_flash(const char *qemu, const struct guest_board *board);

/* Bit n: the files of the enum guest_firmware n lie beside this QEMU. */
unsigned firmware_installed(const char *qemu);
/* The highest guest version whose ROMs lie beside this QEMU. */
unsigned firmware_guest_version(const char *qemu);

#endif
