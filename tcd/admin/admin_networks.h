/* Inside the admin server: what the status says of networks. */
#ifndef TCCP_TCD_ADMIN_NETWORKS_H
#define TCCP_TCD_ADMIN_NETWORKS_H

#include "tcd/admin/admin_call.h"

enum { NETWORK_TROUBLE_COUNT_MAX = 16 };

/* What the reply points into. */
struct network_troubles {
    char *without_node[NETWORK_TROUBLE_COUNT_MAX], *nearly_full[NETWORK_TROUBLE_COUNT_MAX];
};
void admin_networks_look(const struct registry *registry, struct network_troubles *troubles,
                         Tccp__StatusReply *reply);

#endif
