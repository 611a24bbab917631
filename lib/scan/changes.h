/* Names for what differs from a kernel's file: which function or system call, and where it leads.
 */
#ifndef TCCP_SCAN_CHANGES_H
#define TCCP_SCAN_CHANGES_H

#include "lib/scan/look.h"

/* Suspects what was changed in a page that does not match; `normalized` is the guest's. */
void changes_suspect_page(struct look *look, size_t index, const struct kernel_window *normalized,
                          enum suspicion_kind kind);
/* Suspects the code at an address of the guest. target: where it leads now; 0: not known. */
void changes_suspect_code(struct look *look, uint64_t address, uint64_t target,
                          enum suspicion_kind kind);

/* "kill" of "__x64_sys_kill"; NULL for a function that is no system call. */
const char *changes_system_call_of(const char *symbol);
/* Where a call or jump with a distance of 32 bits leads, which stands at `address`; 0 for any other
 * code. */
uint64_t changes_branch_target(struct view code, uint64_t address);

#endif
