/* Follows the kernel's log, and passes on what kernel_message.h lets through. */
#ifndef TCCP_APPLIANCE_KERNEL_LOG_H
#define TCCP_APPLIANCE_KERNEL_LOG_H

#include "lib/appliance/init_link.h"

/* Call this before the kernel is closed. Returns -1 on failure. */
int kernel_log_open(void);
/* Logs the new messages, and counts each drive's errors. It does not wait. */
void kernel_log_read(int log, struct drive_errors counters[DRIVE_ERRORS_COUNT_MAX]);

#endif
