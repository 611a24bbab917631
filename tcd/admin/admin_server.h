/*
 * People and their tools (tccpctl): requests and answers over an admin connection. Reads are
 * answered from the state after it was confirmed that this member still leads; changes become
 * commands, and are answered after their commit.
 */
#ifndef TCCP_TCD_ADMIN_SERVER_H
#define TCCP_TCD_ADMIN_SERVER_H

#include "tcd/admin/admin.h"
#include "tcd/nodes/shares.h"

/* Connections with one user's key at the same time: each may hold several of the largest frames. */
enum { ADMIN_CONNECTION_OF_USER_MAX = 16 };

/* A session for a connection of the local socket, or whose application protocol is ALPN_ADMIN; NULL
 * when memory runs out. `users` counts connections by key, and outlives them. */
struct api_session *admin_session_new(const struct admin *admin, struct shares *users,
                                      struct connection *connection,
                                      const struct connection_peer *peer);

#endif
