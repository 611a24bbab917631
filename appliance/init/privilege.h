/*
 * Who may do what on a closed host. The table in privilege.c is the complete list.
 *
 * Invariants, once the drivers are loaded:
 * - Only init and the launcher are root.
 * - No process, init included, can trace another, load a module or a kernel, use BPF or add swap.
 */
#ifndef TCCP_APPLIANCE_PRIVILEGE_H
#define TCCP_APPLIANCE_PRIVILEGE_H

#include <stdbool.h>

/* The image's passwd and group files name the first two. No process runs as HOST_NOBODY_UID. */
enum {
    HOST_KVM_GID = 992,
    HOST_CHRONY_UID = 993,
    HOST_FILE_SYSTEM_UID = 994,
    HOST_NETWORK_UID = 995,
    HOST_NOBODY_UID = 65534
};

enum privilege {
    PRIVILEGE_MODPROBE, /* Only before init has taken PRIVILEGE_INIT. */
    PRIVILEGE_INIT,
    PRIVILEGE_LAUNCHER,
    PRIVILEGE_SERVICE,
    PRIVILEGE_ADMIN,
    PRIVILEGE_CLOCK,
    PRIVILEGE_NETWORK,
    PRIVILEGE_FILE_SYSTEM,
};

/* Gives up everything else, for this process and all that it starts. Sets errno on failure. */
bool privilege_reduce(enum privilege privilege);

#endif
