/*
 * One VM's runtime-integrity, as the agent gets it: has the launcher start a tccp-monitor when
 * there is none, hands that the CPUs' registers as often as it wants them, and takes its findings.
 */
#ifndef TCCP_NODEAGENT_KERNEL_PROBE_H
#define TCCP_NODEAGENT_KERNEL_PROBE_H

#include "lib/scan/scan.h"
#include "nodeagent/qemu/launcher_client.h"
#include "nodeagent/qmp/qmp.h"

enum {
    /* For a whole scan. A monitor that takes longer is killed. */
    KERNEL_PROBE_PATIENCE_MS = 20000,
    /* A guest that has run for so long is not believed to be booting. */
    KERNEL_BOOT_MS_MAX = 10 * 60 * 1000,
};

/* The VM that a probe looks at. What it points to outlasts the probe. */
struct probed_vm {
    struct uv_loop_s *loop;
    struct launcher_client *launcher;
    struct qmp *qmp;
    struct digest id;
    enum board_type board;
    uint32_t memory_mib;
    unsigned cpu_count;
    unsigned patience_ms;             /* KERNEL_PROBE_PATIENCE_MS */
    bool (*may_stop)(void *argument); /* see registers.h */
    void *argument;
};

struct kernel_probe;

struct kernel_probe_handlers {
    /* Whether the guest was starved since kernel_probe_scan(); see struct scan_guest. */
    bool (*is_starved)(void *argument);
    /* It may free the probe. */
    void (*on_done)(void *argument, const struct scan_result *result);
};

WARN_UNUSED enum status kernel_probe_new(const struct probed_vm *vm,
                                         struct kernel_probe_handlers handlers, void *argument,
                                         struct kernel_probe **ret_probe);
/* Its monitor ends. NULL is fine. */
void kernel_probe_free(struct kernel_probe *probe);

/* One at a time. on_done() follows once, never from inside this call; what goes wrong is a finding.
 * profile_fd: the same in every call, and open as long as the probe is there. */
void kernel_probe_scan(struct kernel_probe *probe, int profile_fd, bool is_overdue);
/* As registers_stop_guest(). */
bool kernel_probe_stops_guest(const struct kernel_probe *probe);

#endif
