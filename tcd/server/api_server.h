/*
 * The member's ports: the API over mutual TLS for nodes and users, and the local socket for the
 * machine's own administrator. Which protocol a connection speaks is agreed on in its handshake
 * (ALPN); each has its own sessions.
 */
#ifndef TCCP_TCD_API_SERVER_H
#define TCCP_TCD_API_SERVER_H

#include "tcd/server/tcd.h"

struct api_server;

/* For struct admin. The call has passed authorize(), which lets only known requests through. */
void api_server_dispatch(struct admin_call *call);

/* The member, for the handlers in this directory. */
struct tcd *tcd_of_call(const struct admin_call *call);

/* Opens the local socket. *ret_refusal's detail says what failed. */
WARN_UNUSED enum status api_server_new(struct tcd *tcd, struct api_server **ret_server,
                                       struct refusal *ret_refusal);
/* Opens the API port, with the credentials; called again it only takes the new credentials over.
 */
WARN_UNUSED enum status api_server_listen(struct api_server *server, struct refusal *ret_refusal);
/* After api_server_listen(): also listens on this address. As listener_group_add(). */
WARN_UNUSED enum status api_server_listen_on(struct api_server *server, const char *address,
                                             char *ret_error);
/* Closes ports and connections, then calls on_closed and frees itself. */
void api_server_close(struct api_server *server, void (*on_closed)(void *argument), void *argument);

#endif
