/*
 * Whether the memory of VMs can come to lie on a disk of this host: as a core of a QEMU that
 * crashed, or by swapping. Root changes either at any time, so it is asked before each start.
 */
#ifndef TCCP_NODEAGENT_HOST_MEMORY_H
#define TCCP_NODEAGENT_HOST_MEMORY_H

#include "lib/base/bytes.h"

#include <stdbool.h>

enum {
    HOST_MEMORY_WHY_SIZE = 160
}; /* characters, with the NUL: as much as is kept of a VM's end */

/*
 * PURE. dumpable and swaps: what /proc/sys/fs/suid_dumpable and /proc/swaps hold; compressed memory
 * (zram) is no disk. Where it stays in memory, true; otherwise ret_why names the setting, and says
 * what to do.
 */
bool host_memory_stays(struct view dumpable, struct view swaps, char *ret_why);

/* The same of this host, as it is now. */
bool host_memory_stays_here(char *ret_why);

#endif
