/*
 * Passes each message of a node about its VMs to the part that it concerns. It keeps no state.
 *
 * Invariant: an event of a known VM or disk counts only for its current generation. The exception
 * is an end at a later one, which only a rollback explains.
 */
#ifndef TCCP_TCD_NODE_MESSAGES_H
#define TCCP_TCD_NODE_MESSAGES_H

#include "tcd/reconcile/reconciler.h"

/* The message came over the connection of the node's live registration. Returns false if its kind
 * is not for the reconciler, which is the argument. */
bool node_messages_dispatch(void *argument, const struct node *node, Tccp__NodeMessageKind kind,
                            struct view message);

#endif
