/*
 * Sends a node a request about its stored copies of disks, and waits for the reply.
 *
 * Invariants:
 * - Each request that was sent ends with exactly one call of its callback.
 * - Only the registration that was asked can answer.
 * - A node has few open requests, so the replies cannot delay the renewal of its lease.
 */
#ifndef TCCP_TCD_COPY_REQUESTS_H
#define TCCP_TCD_COPY_REQUESTS_H

#include "tcd/reconcile/base/context.h"

/* The reply is NULL unless the status is STATUS_OK. STATUS_BUSY: the node did not answer. */
typedef void (*copy_replied)(void *argument, enum status status, const Tccp__CopyReply *reply);

struct copy_requests *copy_requests_new(struct reconcile_context *context);
/* Fills in the request's number. Returns false, and does not call back, if it cannot be sent now.
 */
bool copy_requests_send(struct copy_requests *requests, const struct node *node,
                        Tccp__CopyRequest *message, copy_replied done, void *argument);
void copy_requests_receive(struct copy_requests *requests, const struct node *node,
                           struct view message);
void copy_requests_tick(struct copy_requests *requests);
void copy_requests_clear(struct copy_requests *requests, enum status status);

#endif
