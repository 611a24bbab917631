/* The settings of launcher_plain that tests depend on. */
#ifndef TCCP_TESTS_SUPPORT_TOOLS_LAUNCHER_PLAIN_H
#define TCCP_TESTS_SUPPORT_TOOLS_LAUNCHER_PLAIN_H

/* The time from the expiry of a grant until the launcher kills the VM. */
enum { PLAIN_FENCE_MS = 3000 };

#endif
