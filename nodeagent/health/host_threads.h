/* What the host's kernel says about the threads of one QEMU: how long its CPUs ran and waited,
 * whether somebody traces it, and whether its memory can be swapped. */
#ifndef TCCP_NODEAGENT_HOST_THREADS_H
#define TCCP_NODEAGENT_HOST_THREADS_H

#include "lib/protocol/vm/guest_machine.h"

enum {
    /* Below this share of the time, waiting is what every wakeup costs. */
    CPU_WAIT_PERCENT_MIN = 5,
};

struct thread_facts {
    uint64_t inner_id; /* in QEMU's own namespace, as QEMU names it */
    bool is_traced, is_runnable;
    uint64_t run_ns, wait_ns; /* on a CPU, and for one: also while its cgroup is throttled */
    uint64_t arrival_count;   /* how often it has got a CPU */
    uint64_t outer_id;        /* as the host names it */
};
/* PURE. What a thread's files `status` and `schedstat` hold. STATUS_MALFORMED. */
WARN_UNUSED enum status thread_facts_parse(struct view status, struct view schedstat,
                                           struct thread_facts *ret_facts);

struct host_threads {
    uint64_t at_ms; /* time_boot_ms() */
    bool is_traced;
    unsigned cpu_count;
    struct thread_facts cpus[GUEST_VCPUS_MAX];
};
/* folder_fd: of LAUNCHER_INSPECT. cpu_ids: the inner ids of the CPUs' threads, each once.
 * STATUS_NOT_FOUND where one of them is missing. */
WARN_UNUSED enum status host_threads_read(int folder_fd, const uint64_t *cpu_ids,
                                          unsigned cpu_count, struct host_threads *ret_threads);

/* PURE. Of the time between two readings in which the CPUs wanted to run, they did: 0 to 100. */
uint32_t host_threads_cpu_percent(const struct host_threads *before,
                                  const struct host_threads *after);

/* PURE. Whether one of the CPUs has waited for more than half of the time between two readings. One
 * is enough: much of what a kernel frees has to wait until all of its CPUs have run. */
bool host_threads_are_starved(const struct host_threads *before, const struct host_threads *after);

/* To a disk, by the rule of host_memory.h. */
WARN_UNUSED enum status host_swaps(bool *ret_swaps);

#endif
