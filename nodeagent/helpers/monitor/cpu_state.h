/*
 * The CPUs' registers, out of the state of a machine's devices as QEMU writes it for a migration.
 * PURE.
 *
 * Its sections have no lengths, so those of the CPUs are searched for by their heads. A guest can
 * write such a head into a register or a device. It cannot remove the true one, and so is noticed.
 */
#ifndef TCCP_NODEAGENT_MONITOR_CPU_STATE_H
#define TCCP_NODEAGENT_MONITOR_CPU_STATE_H

#include "lib/scan/scan.h"

enum { CPU_STATE_SIZE_MAX = 16 << 20 }; /* bytes */

/* STATUS_MALFORMED unless it has exactly one section for each of so many CPUs, in their order. */
WARN_UNUSED enum status cpu_state_parse(struct view state, unsigned cpu_count,
                                        struct scan_cpu *ret_cpus);

#endif
