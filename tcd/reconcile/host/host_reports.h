/*
 * Brings the resources and capabilities that nodes report into the state.
 *
 * Invariants:
 * - A proposal holds only the fields that the current command level allows.
 * - A report is kept until the state has all of it, or its registration is gone.
 */
#ifndef TCCP_TCD_HOST_REPORTS_H
#define TCCP_TCD_HOST_REPORTS_H

#include "tcd/reconcile/base/context.h"

struct host_reports *host_reports_new(struct reconcile_context *context);
/* Callers that wait get the status. */
void host_reports_clear(struct host_reports *hosts, enum status status);
void host_reports_receive(struct host_reports *hosts, const struct node *node,
                          const Tccp__HostReport *message);
void host_reports_tick(struct host_reports *hosts);

/* Returns true if the state is about to learn a node's resources. `done` is then called at the next
 * tick, or with a failure if the leadership ends first. */
typedef void (*hosts_awaited)(void *argument, enum status status);
bool host_reports_await(struct host_reports *hosts, hosts_awaited done, void *argument);
/* The node's last report, with what the command level keeps out of the state. For display only. */
const struct host_resources *host_reports_latest(const struct host_reports *hosts,
                                                 const struct node *node);

#endif
