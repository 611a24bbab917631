/*
 * A guest's memory: a memfd that can neither shrink nor grow, so that whoever maps it (QEMU,
 * tccp-monitor) never faults on it.
 */
#ifndef TCCP_NODEAGENT_LAUNCHER_GUEST_MEMORY_H
#define TCCP_NODEAGENT_LAUNCHER_GUEST_MEMORY_H

#include "lib/base/status.h"

#include <signal.h>
#include <stdint.h>
#include <sys/wait.h>

/* Openable by `uid` alone. Both descriptors are close-on-exec and the caller's: one for QEMU, and
 * one that can only read, for tccp-monitor. */
WARN_UNUSED enum status guest_memory_new(uint32_t size_mib, uid_t uid, gid_t gid, int *ret_fd,
                                         int *ret_readable_fd);
/* The last close frees the memory, which takes seconds for a large VM. So that no other VM's fence
 * waits, a child does it. That child ends with GUEST_MEMORY_SIGNAL, and must then be reaped. */
enum { GUEST_MEMORY_SIGNAL = SIGURG };
void guest_memory_close(int fd);
void guest_memory_reap(int wait_options);

/*
 * An empty folder in memory, close-on-exec: a file system of its own that is mounted nowhere and
 * ends with its last descriptor. Files that `writer` makes in it belong to the group `reader`, and
 * nobody else gets in. STATUS_DENIED without the privilege to mount.
 */
WARN_UNUSED enum status secrets_folder_new(uid_t writer, gid_t reader, int *ret_fd);

/* Zeroes of this size, which it keeps: see VM_FD_NOTES. */
WARN_UNUSED enum status guest_notes_new(size_t size, int *ret_fd);

#endif
