/*
 * What a QEMU is locked into before it runs its first instruction: own namespaces (a root that
 * holds /usr read-only and little else, no network, no other process), own user, no capability, no
 * way to gain one, no core. QEMU's own seccomp filter comes on top (command.h). A
 * helper gets the same, without a folder of firmware.
 */
#ifndef TCCP_NODEAGENT_LAUNCHER_SANDBOX_H
#define TCCP_NODEAGENT_LAUNCHER_SANDBOX_H

#include "nodeagent/launcher/command.h"

#include <sys/types.h>

struct sandbox {
    uid_t uid;
    gid_t gid;
    bool needs_kvm;           /* /dev/kvm is visible, and its group is kept */
    bool lacks_proc;          /* else /proc shows it itself */
    const char *qemu;         /* absolute path */
    struct guest_board board; /* whose files of UEFI it is given, from beside that */
};

/* Descriptors for the child, in the order of QEMU_FD_...; -1 where there is none. */
struct qemu_descriptors {
    int inherited[QEMU_FD_END];
};

struct qemu_process {
    pid_t pid;
    int pidfd;
    int output; /* what QEMU says on its standard output and error; non-blocking */
};

/*
 * Starts QEMU in the sandbox; the descriptors stay the caller's. It dies with the thread that
 * called this (PDEATHSIG). A failure in the child shows as its end, with a line on `output`.
 */
WARN_UNUSED enum status sandbox_start(const struct sandbox *sandbox,
                                      const struct qemu_command *command,
                                      const struct qemu_descriptors *descriptors,
                                      struct qemu_process *ret_process);

/* Descriptors that a helper is started with, under these numbers. The second ends at exec(). For
 * tccp-disk: QEMU's socket for UEFI variables, whose template is QEMU_FD_FLASH_VARIABLES. For
 * tccp-monitor: the guest's memory. */
enum { SANDBOX_FD_CONTROL = 3, SANDBOX_FD_PROGRAM, SANDBOX_FD_VARIABLES, SANDBOX_FD_MEMORY };
/* For tccp-tpm, QEMU's socket and an empty directory in memory. The other end of its control socket
 * is the SANDBOX_FD_TPM of tccp-disk. */
enum { SANDBOX_FD_TPM = SANDBOX_FD_MEMORY + 1, SANDBOX_FD_TPM_DIRECTORY };

/* The same for a helper, whose program may lie anywhere. It has no `output`, but writes to the
 * launcher's log. */
WARN_UNUSED enum status sandbox_start_helper(const struct sandbox *sandbox,
                                             const char *const *arguments,
                                             const struct qemu_descriptors *descriptors,
                                             struct qemu_process *ret_process);

/* Like fork(), with these CLONE_NEW flags. The launcher and the child each get the other's pidfd.
 * The launcher has one thread. */
pid_t sandbox_fork(unsigned long namespaces, int *ret_pidfd);

/*
 * For a child of the launcher, before it becomes QEMU or the agent: from here on it ends with the
 * launcher, also if the launcher has ended already. `launcher` is the pidfd from sandbox_fork().
 * Returns the name of the step that failed, NULL on success.
 */
const char *sandbox_end_with_launcher(int launcher);

/* After exec() root has no capabilities but these: bit n is the capability n. */
const char *sandbox_bound_capabilities(uint64_t kept);
/* What the agent gets: its own user, no capability; used in its child by the supervisor. Returns
 * the name of the step that failed, NULL on success. */
const char *sandbox_drop_privileges(uid_t uid, gid_t gid, const gid_t *groups, size_t group_count);

#endif
