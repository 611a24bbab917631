/* The checks of a look, each in the file of its name, and what they do for each other. */
#ifndef TCCP_SCAN_CHECKS_H
#define TCCP_SCAN_CHECKS_H

#include "lib/scan/look.h"

/* Modules by three views. Fills look->owners with them. */
void check_modules(struct look *look);
/* Searches for the record of a module that is in no view, and whose code begins at `address`. If
 * there is one, it is suspect and an owner. */
bool check_modules_unmask(struct look *look, uint64_t address);

/* Adds the other honest owners of code: BPF, ftrace, kprobes, kexec. */
void check_generated_code(struct look *look);

/* Each executable page of the kernel's half has an owner, and is not writable. */
void check_executable(struct look *look);
/* Whether a page holds nothing but traps and jumps through registers, as the kernel makes them
 * against Indirect Target Selection. */
bool check_executable_is_thunks(struct look *look, uint64_t page);

/* Lists kprobes, and fills look->probes. */
void check_probes(struct look *look);
/* Lists what ftrace calls. */
void check_ftrace(struct look *look);
/* Whether ftrace says that it has made the function at `site` call `target` directly. */
bool check_ftrace_is_direct(struct look *look, uint64_t site, uint64_t target);

/* Text and constants are the file's. Fills look->pages. */
void check_code(struct look *look);
/* The places in a page of text that the kernel patches itself; `window` has the guest's bytes. True
 * if the answer stays the same as long as they do. */
bool check_sites(struct look *look, uint64_t page, const struct kernel_window *window);
/* The digest of those that it patches only at boot. */
struct digest check_sites_digest(const struct look *look, uint64_t page,
                                 const struct kernel_window *window);

/* Interrupt gates lead to the kernel's entries. */
void check_gates(struct look *look);
/* The registers of each CPU lead to the kernel that is checked. */
void check_cpus(struct look *look);
/* Tasks by their views, and their page tables. */
void check_tasks(struct look *look);

#endif
