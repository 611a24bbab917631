/*
 * Finds the running kernel. The search begins at the CPUs, and goes through their page tables: a
 * guest can leave a clean copy anywhere in its memory.
 */
#ifndef TCCP_SCAN_LOCATE_H
#define TCCP_SCAN_LOCATE_H

#include "lib/scan/look.h"

struct location {
    struct kernel_place place;
    /* A copy of the highest page table, since that of a process goes away with it. */
    uint64_t top[GUEST_TABLE_ENTRY_COUNT];
};

enum locate_outcome {
    LOCATE_FOUND,
    LOCATE_NO_KERNEL, /* no CPU takes system calls */
    LOCATE_OTHER_KERNEL,
    LOCATE_STALE, /* the CPUs' page tables have been freed since their registers were read */
};
/* facts: one for each kernel. Changes `location` only where it is found. */
enum locate_outcome locate_kernel(const struct guest_memory *memory, const struct scan_guest *guest,
                                  const struct kernel_profiles *profiles,
                                  const struct kernel_facts *facts, struct location *location);
/* Takes the kernel's own table anew. False if the kernel is not there any more. */
bool locate_again(const struct guest_memory *memory, struct location *location);
struct address_space locate_space(const struct guest_memory *memory,
                                  const struct location *location);

/* Whether it is in 64-bit mode and has an entry for system calls; of its page tables. */
bool locate_runs_a_kernel(const struct scan_cpu *cpu);
unsigned locate_levels(const struct scan_cpu *cpu);

#endif
