/*
 * Finds out which CPU this node's QEMU can give a guest.
 *
 * The launcher starts the smallest machine as it would start any VM, so that QEMU is sandboxed and
 * fenced. That machine has no disk and gets no grant, so it never runs. Its id begins with zeroes.
 * The result is kept until QEMU's file changes.
 */
#ifndef TCCP_NODEAGENT_CPU_PROBE_H
#define TCCP_NODEAGENT_CPU_PROBE_H

#include "nodeagent/qemu/launcher_client.h"

struct cpu_probe;

/* Returns NULL if the launcher is too old to set a guest's features. The other functions accept
 * NULL. `on_done` is called from the loop at the end of each probe, also of one that has failed. */
struct cpu_probe *cpu_probe_new(struct uv_loop_s *loop, struct launcher_client *launcher,
                                void (*on_done)(void *argument), void *argument);
void cpu_probe_free(struct cpu_probe *probe);

/* Starts a probe, unless one is running or the result is still valid. */
void cpu_probe_refresh(struct cpu_probe *probe);
/* The same for periodic calls: it does not repeat a failed probe at once. */
void cpu_probe_poll(struct cpu_probe *probe);
/* Must be called with each notice of the launcher. */
void cpu_probe_on_notice(struct cpu_probe *probe, const struct launcher_notice *notice);

/* While it runs, it counts against the launcher's limits on VMs and memory. */
bool cpu_probe_is_running(const struct cpu_probe *probe);
/* A valid description (lib/base/cpu_description.h), or empty if the CPU is not known. */
struct view cpu_probe_result(const struct cpu_probe *probe);

#endif
