/*
 * PURE. What a member remembers of the commands that it has applied: the recent events, and counts
 * for the metrics. All of it is in memory only, and no decision depends on it.
 *
 * Invariants:
 * - Every member derives the same events, and numbers them by their entries in the audit log. A
 *   reader can therefore continue on another member without losing or repeating one.
 * - A reader whose position is no longer remembered is told of the gap.
 * - Only the member that has proposed a command counts it, even if it no longer leads. The sum over
 *   all members has each command at most once, even after a member has replayed its log.
 */
#ifndef TCCP_TCD_ACTIVITY_H
#define TCCP_TCD_ACTIVITY_H

#include "lib/protocol/cluster/measures.h"
#include "tcd/state/event.h"

enum { ACTIVITY_EVENT_COUNT = 4096, EVENT_PAGE_COUNT_MAX = 256 };

struct activity;
WARN_UNUSED enum status activity_new(struct activity **ret_activity);
void activity_free(struct activity *activity);

/* After each command. `is_own`: this process has proposed it. `now_ms`: of any monotonic clock. */
void activity_applied(struct activity *activity, const struct registry *registry,
                      const struct command *command, const struct outcome *outcome, bool is_own,
                      uint64_t now_ms);
/* The state was replaced by a snapshot, which holds no events. */
void activity_restored(struct activity *activity, const struct registry *registry);

/* Those that do not follow from commands are 0. */
const struct measures *activity_measures(const struct activity *activity);

/* These have the meanings of EventsGet and EventsReply in proto/admin.proto. */
struct event_cursor {
    uint64_t era, index;
};
struct event_query {
    const struct digest *customer;   /* NULL: all events */
    const struct event_cursor *from; /* NULL: begin with the last `tail` events */
    unsigned tail;
};
struct event_page {
    size_t count;
    const struct cluster_event *events[EVENT_PAGE_COUNT_MAX]; /* valid until the next command */
    struct event_cursor next;
    bool has_more, has_gap;
};
void activity_events(const struct activity *activity, const struct registry *registry,
                     const struct event_query *query, struct event_page *ret_page);

#endif
