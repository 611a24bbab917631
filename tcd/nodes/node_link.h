/*
 * How other parts reach a node: by its registration, over the one connection that the registration
 * has to this member. The node server provides the link, and unit tests bring their own.
 */
#ifndef TCCP_TCD_NODE_LINK_H
#define TCCP_TCD_NODE_LINK_H

#include "lib/base/bytes.h"
#include "lib/protocol/disk/storage_space.h"

#include "proto/node.pb-c.h"

struct node_link {
    bool (*reaches)(void *argument, uint64_t registration_id);
    size_t (*queued_size)(void *argument, uint64_t registration_id);
    enum status (*send)(void *argument, uint64_t registration_id, Tccp__NodeMessageKind kind,
                        struct view payload);
    struct storage_space (*space)(void *argument, uint64_t registration_id);
    void *argument;
};

/* Does the node of this registration have a connection to this member? */
static inline bool node_link_reaches(const struct node_link *link, uint64_t registration_id)
{
    return link->reaches(link->argument, registration_id);
}

/* The bytes that wait to be sent on that connection; 0 if there is none. */
static inline size_t node_link_queued_size(const struct node_link *link, uint64_t registration_id)
{
    return link->queued_size(link->argument, registration_id);
}

/* The free space that was last reported on that connection; zeroes if there is none. */
static inline struct storage_space node_link_space(const struct node_link *link,
                                                   uint64_t registration_id)
{
    return link->space(link->argument, registration_id);
}

/* STATUS_NOT_FOUND while the node has no connection to this member. */
WARN_UNUSED static inline enum status node_link_send(const struct node_link *link,
                                                     uint64_t registration_id,
                                                     Tccp__NodeMessageKind kind,
                                                     struct view payload)
{
    return link->send(link->argument, registration_id, kind, payload);
}

#endif
