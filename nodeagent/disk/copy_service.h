/*
 * Answers the coordinator's requests to list, read and discard stored copies of disks
 * (docs/internals/disk-protocol.md, "Copies").
 *
 * Invariants:
 * - Nothing is kept between two requests, so either side can restart at any time.
 * - The local and the shared directory each have a thread that nothing else waits for.
 * - A disk that a VM holds is not discarded.
 */
#ifndef TCCP_NODEAGENT_COPY_SERVICE_H
#define TCCP_NODEAGENT_COPY_SERVICE_H

#include "nodeagent/disk/disk_service.h"

struct copy_service;

/* The disk service must outlive the result. */
struct copy_service *copy_service_new(const struct disk_service *disks);
/* Waits for the threads. Accepts NULL. */
void copy_service_free(struct copy_service *service);
/* Handles a CopyRequest. */
void copy_service_handle(struct copy_service *service, struct view payload);

#endif
