/*
 * Keeps the details of the VMs whose pages somebody has open, and renews them on a worker thread.
 *
 * Invariants:
 * - A reader never waits for the coordinator.
 * - One VM is fetched at a time, with a pause after each. The load on the coordinator is therefore
 *   bounded, whatever the number of VMs and readers.
 * - A detail that could not be renewed in time is not shown.
 */
#ifndef TCCP_WEB_WATCHER_H
#define TCCP_WEB_WATCHER_H

#include "web/detail.h"

#include "lib/settings/user_settings.h"

struct uv_loop_s;
struct web_watcher;

/* Borrows `settings`. */
WARN_UNUSED enum status web_watcher_open(struct uv_loop_s *loop,
                                         const struct user_settings *settings, unsigned interval_s,
                                         struct web_watcher **ret_watcher);
/* Waits for the fetch that is running. */
void web_watcher_close(struct web_watcher *watcher);

/* Has the VM watched for a while. Returns NULL until its detail has arrived. The result is valid
 * until the caller returns to the loop. */
const struct web_detail *web_watcher_visit(struct web_watcher *watcher, const struct digest *vm);

#endif
