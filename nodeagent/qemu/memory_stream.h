/* QEMU's side of a suspension: a migration to or from a socket of the VM's own tccp-disk. */
#ifndef TCCP_NODEAGENT_MEMORY_STREAM_H
#define TCCP_NODEAGENT_MEMORY_STREAM_H

#include "nodeagent/qmp/qmp_script.h"

/* Adds the commands that begin it. `fd` stays the caller's. Once the stream is complete, QEMU needs
 * the keys of the disks before the guest can run (vm_run()). */
void memory_stream_script(struct qmp_script *script, int fd, bool is_saving);

#endif
