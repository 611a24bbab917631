/* The listeners of one service whose address can change while it runs. The earlier addresses stay
 * open, so that no connection is lost if the new one turns out to be unreachable. */
#ifndef TCCP_NET_LISTENER_GROUP_H
#define TCCP_NET_LISTENER_GROUP_H

#include "lib/transport/connection.h"

enum { LISTENER_GROUP_COUNT_MAX = 8 };

/* Start from all zeroes. It must not move while it has listeners. */
struct listener_group {
    size_t count;
    struct listener *listeners[LISTENER_GROUP_COUNT_MAX];
    char *addresses[LISTENER_GROUP_COUNT_MAX];
    void (*on_closed)(void *argument);
    void *argument;
};

/* Like listener_open(), but does nothing if the group listens on that address already.
 * STATUS_TOO_LARGE if the group is full. ret_error holds LISTENER_ERROR_SIZE characters. */
WARN_UNUSED enum status listener_group_add(struct listener_group *group,
                                           const struct listener_config *config, char *ret_error);
void listener_group_set_tls(struct listener_group *group, struct tls_context *tls);
/* Closes all listeners. When the last one is gone, `count` is 0 and on_closed runs. The group must
 * not be empty. */
void listener_group_close(struct listener_group *group, void (*on_closed)(void *argument),
                          void *argument);

#endif
