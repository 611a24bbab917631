/*
 * Which events of a boot are the kernel, its load options and its initrd, by the ways in which boot
 * loaders label them. Pure. Labels are claims: this is for learning from a boot that is known to be
 * good, and no appraisal asks it.
 */
#ifndef TCCP_ATTEST_EVENT_ROLE_H
#define TCCP_ATTEST_EVENT_ROLE_H

#include "lib/attest/event_log.h"

/* Where GRUB and Linux measure an initrd. */
enum { PCR_INITRD = 9 };

/* What must not be missing from any boot that is accepted: without these a kernel was started past
 * the firmware's measurements (QEMU's -kernel under Secure Boot, for one). */
enum event_role {
    EVENT_ROLE_NONE,
    EVENT_ROLE_KERNEL,       /* an application that the firmware started: boot loader, kernel */
    EVENT_ROLE_LOAD_OPTIONS, /* the kernel's command line */
    EVENT_ROLE_INITRD,
};
enum { EVENT_ROLE_COUNT = 4 };
const char *event_role_name(enum event_role role);

/* `last`: of each PCR the last event before this one; all zeroes where there is none. */
enum event_role event_role_of(const struct event *event, const struct event last[PCR_COUNT]);

/* Whether the log tells of an initrd, be it measured or only named by a command or a command line.
 */
bool event_log_tells_of_initrd(struct view log);

#endif
