/* Asks the nodes what a customer's running VMs use. */
#ifndef TCCP_WEB_USAGES_H
#define TCCP_WEB_USAGES_H

#include "web/snapshot.h"

#include "lib/client/session/session.h"

/* A node that does not answer is no failure of the poll. The usages point into `vms`, and the
 * caller frees them in either case. The session's context must capture failures. */
enum exit_code web_usages_ask(struct client_session *session, const Tccp__VmsReply *vms,
                              struct web_usage **ret_usages, size_t *ret_count);

#endif
