/*
 * Allocates a guest's memory on a worker thread, in huge pages where the kernel has them. A QEMU
 * that loads saved memory touches every page, and would otherwise spend most of its time in page
 * faults.
 *
 * It never changes the memory's contents, so it may run beside QEMU, and its failures do no harm.
 */
#ifndef TCCP_NODEAGENT_PREALLOCATION_H
#define TCCP_NODEAGENT_PREALLOCATION_H

#include "lib/daemon/worker.h"

struct preallocation;

/* `memory_fd` stays the caller's, and may be read-only. Returns NULL if it cannot begin. */
struct preallocation *preallocation_start(struct worker *worker, int memory_fd);
/* Gives up what is left. NULL is fine. */
void preallocation_free(struct preallocation *preallocation);

#endif
