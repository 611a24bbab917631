/* The kprobes in a kernel's text, with the bytes that it keeps to put back. */
#ifndef TCCP_SCAN_PROBES_H
#define TCCP_SCAN_PROBES_H

#include "lib/profile/kernel_profile.h"

enum { PROBE_COUNT_MAX = 8192, PROBE_JUMP_SIZE = 5 };

struct probe {
    uint64_t address;
    uint64_t detour; /* where it jumps to if it is optimized; 0: it cannot be */
    uint8_t kept[PROBE_JUMP_SIZE];
};

struct probes {
    size_t count;
    struct probe items[PROBE_COUNT_MAX]; /* by address */
};

/* Puts back what armed probes have replaced in a copy of the guest's page at `page`. The digest of
 * the page then tells whether the kept bytes are the file's. True if there was any. */
bool probes_undo(const struct probes *probes, uint64_t page, struct kernel_window *window);

#endif
