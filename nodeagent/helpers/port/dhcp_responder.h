/*
 * The process that tells guests their IPv4 address. It alone reads what guests send, so it has no
 * capability and can do nothing but read and write the sockets that it is handed, one for each tap.
 */
#ifndef TCCP_NODEAGENT_PORT_DHCP_RESPONDER_H
#define TCCP_NODEAGENT_PORT_DHCP_RESPONDER_H

#include "lib/protocol/net/guest_card.h"

#include <sys/types.h>

enum { PORT_CARD_COUNT_MAX = 4096 }; /* of one node */

/* As root, before anything else is opened that the child must not have. It ends when ret_fd is
 * closed, and ret_fd hangs up when it has ended. */
WARN_UNUSED enum status dhcp_responder_start(uid_t uid, int agent_fd, int *ret_fd);
/* Has it answer on this tap for as long as that exists. After a failure errno says why. */
WARN_UNUSED enum status dhcp_responder_serve(int fd, uint32_t tap, const struct guest_card *card);

#endif
