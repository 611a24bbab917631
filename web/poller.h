/*
 * Polls the coordinator on a worker thread, and keeps the latest snapshot for the loop's thread.
 *
 * Invariants: one poll runs at a time, with a pause after each. A reader never waits for a poll and
 * never starts one, so the load on the coordinator does not grow with the number of readers.
 */
#ifndef TCCP_WEB_POLLER_H
#define TCCP_WEB_POLLER_H

#include "web/snapshot.h"

#include "lib/settings/user_settings.h"

struct uv_loop_s;
struct web_poller;

/* Borrows `settings`. VMs, disks, quotas and events are listed only with `wants_lists`. */
WARN_UNUSED enum status web_poller_open(struct uv_loop_s *loop,
                                        const struct user_settings *settings, unsigned interval_s,
                                        bool wants_lists, struct web_poller **ret_poller);
/* Waits for the poll that is running. */
void web_poller_close(struct web_poller *poller);

/* Valid until the caller returns to the loop. */
const struct web_snapshot *web_poller_snapshot(const struct web_poller *poller);
/* Makes the next polls fetch even long lists, because somebody is looking at the page. */
void web_poller_note_visit(struct web_poller *poller);
/* Whether a poll is overdue by more than its timeouts can explain. */
bool web_poller_is_stuck(const struct web_poller *poller);

#endif
