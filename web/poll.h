/*
 * One poll of the coordinator.
 *
 * Invariant: each poll makes new connections, so each verifies the members against the pinned
 * perimeter id again, and none is affected by the failure of an earlier one.
 */
#ifndef TCCP_WEB_POLL_H
#define TCCP_WEB_POLL_H

#include "web/snapshot.h"

#include "lib/settings/user_settings.h"

struct web_poll;

/* A copy of the settings' context for a worker thread. It prints nothing, has a short timeout, and
 * puts its failures into *failure. */
struct client_context web_context_of(const struct user_settings *settings,
                                     struct client_failure *failure);
/* A bare session is for enrolling. */
enum exit_code web_session_open(const struct user_settings *settings, bool bare,
                                struct client_session **ret_session);

/* Blocks, and only reads `previous`, which may be NULL. Returns NULL if memory has run out. */
struct web_poll *web_poll_run(const struct user_settings *settings, const struct web_poll *previous,
                              bool with_lists);
/* If the poll was run without the page's lists, this moves them over from the previous one. */
void web_poll_inherit(struct web_poll *poll, struct web_poll *previous);
/* Both accept NULL. The snapshot points into the poll. */
struct web_snapshot web_poll_snapshot(const struct web_poll *poll);
void web_poll_free(struct web_poll *poll);

#endif
