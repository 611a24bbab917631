/* An HTTP server on one socket: libmicrohttpd on the libuv loop, without a thread of its own. */
#ifndef TCCP_WEB_SERVER_H
#define TCCP_WEB_SERVER_H

#include "web/poller.h"
#include "web/route.h"
#include "web/watcher.h"

#include "lib/transport/connection.h"

struct web_server;

/* Borrows the poller, the watcher and the site's path. */
WARN_UNUSED enum status web_server_open(struct uv_loop_s *loop, const char *address,
                                        struct web_site site, struct web_poller *poller,
                                        struct web_watcher *watcher, struct web_server **ret_server,
                                        char ret_error[LISTENER_ERROR_SIZE]);
uint16_t web_server_port(const struct web_server *server);
void web_server_close(struct web_server *server);

#endif
