/*
 * QEMU's command line. PURE. The launcher makes it from a bounded machine and its own settings, so
 * that an agent that was taken over cannot start QEMU outside its sandbox. Nothing secret is in it:
 * keys and disks come later, over QMP.
 */
#ifndef TCCP_NODEAGENT_LAUNCHER_COMMAND_H
#define TCCP_NODEAGENT_LAUNCHER_COMMAND_H

#include "nodeagent/launcher/message.h"

/* Descriptors that QEMU inherits, under these numbers. */
enum {
    QEMU_FD_QMP = 3, /* the agent's monitor */
    QEMU_FD_WITNESS, /* the launcher's monitor */
    QEMU_FD_MEMORY,  /* the guest's memory, a sealed memfd */
    QEMU_FD_SECRETS, /* a folder in memory that only the agent and this QEMU reach */
    QEMU_FD_KERNEL,  /* present where the machine has a kernel */
    QEMU_FD_INITRD,
    QEMU_FD_CONSOLE,         /* this and all below: of guest version 2 */
    QEMU_FD_TOKEN,           /* present where it has a token port */
    QEMU_FD_FLASH_CODE = 11, /* present where it has UEFI */
    QEMU_FD_FLASH_VARIABLES, /* a file; where its disk lasts, a socket to its tccp-disk */
    QEMU_FD_BOOT_DATA,
    QEMU_FD_TPM = 15,        /* swtpm's control channel, where it has a vTPM */
    QEMU_FD_CARD_FIRST = 16, /* a tap for each card */
    QEMU_FD_END = QEMU_FD_CARD_FIRST + GUEST_CARD_COUNT_MAX,
    QEMU_ARGUMENTS_MAX = 160,
};

enum accelerator { ACCELERATOR_TCG, ACCELERATOR_KVM };

struct qemu_command {
    char *arguments[QEMU_ARGUMENTS_MAX + 1]; /* NULL-terminated, for execve(2) */
    unsigned count;
};

/* The VM's id becomes the process's name in listings: its first eight hex digits. */
WARN_UNUSED enum status qemu_command_build(const char *program, enum accelerator accelerator,
                                           const struct launcher_request *start,
                                           struct qemu_command *ret_command);
void qemu_command_free(struct qemu_command *command);
DEFINE_OWN_VALUE(qemu_command, qemu_command_free)

#endif
