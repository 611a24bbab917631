/*
 * The HTTP server of tccp-ec2, with a thread for each connection.
 *
 * Invariants:
 * - It listens only on a loopback address, because a signature neither hides a request nor
 *   authenticates its response.
 * - A body is decoded only after its signature has been verified.
 * - Only signed requests count towards the rate, so a stranger cannot use it up.
 */
#ifndef TCCP_CLI_EC2_SERVER_H
#define TCCP_CLI_EC2_SERVER_H

#include "cli/ec2/service/keeper.h"

#include "lib/transport/address.h"

/* Port 0 chooses a free one. *ret_address is the address that clients have to use. */
enum exit_code ec2_server_listen(const struct client_context *client, const char *text,
                                 int *ret_socket, struct address *ret_address);
/* Serves requests on that socket until the process ends. */
bool ec2_server_start(const struct ec2_site *site, struct ec2_keeper *keeper, int socket);

#endif
