/*
 * Renders a snapshot in Prometheus's text format. Pure. docs/operate/monitoring.md lists the
 * metrics.
 *
 * Invariants:
 * - No series names a VM or a node, and none tells how many VMs a node has. Only those of
 *   web_customer_metrics_write() name customers.
 * - A count that is known is written even if it is 0. One that is not known is left out, so that a
 *   coordinator that does not answer never looks healthy.
 * - Text from the coordinator appears only in the values of labels, as escaped printable ASCII.
 */
#ifndef TCCP_WEB_METRICS_H
#define TCCP_WEB_METRICS_H

#include "web/snapshot.h"

#include "lib/base/bytes.h"

void web_metrics_write(struct writer *writer, const struct web_snapshot *snapshot);
/* What is allocated to each customer. */
void web_customer_metrics_write(struct writer *writer, const struct web_snapshot *snapshot);

#endif
