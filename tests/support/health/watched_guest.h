/* A throwaway guest with tests/guest/modules, in a QEMU of the test's own, and a scanner on it. */
#ifndef TCCP_TESTS_SUPPORT_WATCHED_GUEST_H
#define TCCP_TESTS_SUPPORT_WATCHED_GUEST_H

#include "lib/scan/scan.h"

#include <stdio.h>
#include <sys/types.h>

enum { WATCHED_CPU_COUNT = 2 };

struct watched_guest {
    pid_t qemu;
    FILE *console, *qmp;
    int memory_fd, state_fd;
    struct bytes profile_file;
    struct kernel_profiles profiles;
    struct scanner *scanner;
    struct scan_cpu cpus[WATCHED_CPU_COUNT];
    struct scan_guest seen; /* its memory, and the last registers */
};

/* Begins to boot. The options replace those that make an emulated boot quick, unless NULL. */
void watched_guest_start(struct watched_guest *guest, unsigned memory_mib,
                         const char *kernel_options);
void watched_guest_stop(struct watched_guest *guest);

/* Waits until its shell is ready; whether it is. */
void watched_guest_wait(struct watched_guest *guest);
bool watched_guest_is_ready(struct watched_guest *guest);
/* A line for that shell, which has to succeed. */
PRINTF_LIKE(2, 3) void watched_guest_run(struct watched_guest *guest, const char *format, ...);
/* A QMP command without arguments. */
void watched_guest_tell(struct watched_guest *guest, const char *command);

/* One scan. Without patience its looks follow each other at once. */
const struct scan_result *watched_guest_scan(struct watched_guest *guest, bool is_patient);

#endif
