/* Draws a VM's usage over time as a table cell. Pure. */
#ifndef TCCP_WEB_PAGE_GRAPH_H
#define TCCP_WEB_PAGE_GRAPH_H

#include "lib/protocol/console/vm_usage.h"

enum page_graph { GRAPH_CPU, GRAPH_DISK, GRAPH_NETWORK, GRAPH_COUNT };

/* The width spans all samples. The cell also gives the latest rates and the peak as text. */
void page_graph_write(struct writer *out, const struct vm_usage *usage, enum page_graph graph);

#endif
