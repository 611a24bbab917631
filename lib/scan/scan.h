/*
 * Looks at a guest's memory from outside, and says whether its kernel is as its file was
 * (docs/reference/health-properties.md, runtime-integrity). No I/O and no clock: the caller maps
 * the memory, reads the registers, and waits. The guest is hostile, and runs while it is read.
 *
 * A single look lies, since an honest kernel always has something in transit. So a scan is one look
 * or several (lib/scan/suspicion.h):
 *
 *     scanner_begin(scanner);
 *     for (next = SCAN_FIRST; !next.is_done; next = scanner_look(scanner, &guest))
 *         wait next.pause_ms; if next.needs_cpus, read the registers into guest, else cpu_count = 0
 *     scanner_result(scanner)
 *
 * As a rule it takes one look, and some 0.4 s where something is found. It always ends, after at
 * most SCAN_LOOK_COUNT_MAX looks and SCAN_PAUSES_MS_MAX of pauses.
 */
#ifndef TCCP_SCAN_SCAN_H
#define TCCP_SCAN_SCAN_H

#include "lib/health/finding.h"
#include "lib/profile/kernel_profile.h"

enum {
    SCAN_CPU_COUNT_MAX = 1024,
    SCAN_KEY_SIZE = 32,
    SCAN_LOOK_COUNT_MAX = 40,
    SCAN_PAUSES_MS_MAX = 4000,
};

/* The registers of one CPU. */
struct scan_cpu {
    uint64_t cr0, cr3, cr4, efer;
    uint64_t lstar, cstar,
        sysenter_eip; /* where system calls enter; 0 for the last two: not known */
    uint64_t idt_base;
    uint64_t dr[4], dr7; /* hardware breakpoints; 0: none, or not known */
    bool is_elsewhere;   /* in a nested guest or in SMM: these are not the kernel's registers */
};

struct scan_guest {
    /* All of its RAM. The first low_size bytes lie at address 0, the others at 4 GiB. */
    struct view memory;
    uint64_t low_size;
    const struct scan_cpu *cpus; /* all of them, read just now */
    size_t cpu_count;
    /* It has run for so long since its last reset that its kernel's word "booting" is not taken. */
    bool is_overdue;
    /* Its host has kept one of its CPUs waiting for much of this scan, so how long a state has
     * lasted says nothing against it. */
    bool is_starved;
};

/* What the caller does before the next look. */
struct scan_next {
    bool is_done; /* there is none */
    bool needs_cpus;
    unsigned pause_ms;
};
#define SCAN_FIRST ((struct scan_next){.needs_cpus = true})

struct scan_result {
    struct health_findings findings;
    /* Whether the next two were read. Both are secrets of the guest, and stay the same until it
     * boots again: also in another scanner, and after a migration. */
    bool has_boot;
    struct digest place;     /* of where the kernel has put itself */
    struct digest constants; /* of all that it has set at boot: data, and patches of its code */
    unsigned look_count;
};

/* Keep one for the life of a guest: it remembers which pages were good, by a keyed hash. */
struct scanner;

/* `profiles` has to outlive it; the guest may run any of its kernels. key: SCAN_KEY_SIZE random
 * bytes, which the guest never learns. */
WARN_UNUSED enum status scanner_new(const struct kernel_profiles *profiles, struct view key,
                                    struct scanner **ret_scanner);
/* NULL is fine. */
void scanner_free(struct scanner *scanner);
DEFINE_OWN_POINTER(scanner, scanner_free)

/* Begins a scan, and drops one that is not done. */
void scanner_begin(struct scanner *scanner);
/* Cannot fail: what goes wrong is a finding that weighs `unknown`, such as no-registers where they
 * were asked for and cpu_count is 0. */
struct scan_next scanner_look(struct scanner *scanner, const struct scan_guest *guest);
/* Of a scan that is done; valid until the next begins. */
const struct scan_result *scanner_result(const struct scanner *scanner);

#endif
