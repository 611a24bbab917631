/*
 * The agent's end of a guest's token port. It relays requests to the leader, which alone decides.
 *
 * Invariants:
 * - A request names the VM on whose socket it arrived. The guest has no say in that.
 * - A request says how long ago the guest was last reset, because its kernel may be another since.
 * - A guest costs at most one read and one request in each TOKEN_PORT_PACE_MS. If it writes more,
 *   its own writes block.
 * - The agent never waits for a guest. It drops a reply for which the socket has no room.
 */
#ifndef TCCP_NODEAGENT_TOKEN_PORT_H
#define TCCP_NODEAGENT_TOKEN_PORT_H

#include "nodeagent/common/uplink.h"

enum { TOKEN_PORT_PACE_MS = 250 };

struct token_port;

/* Takes ownership of `fd`, a stream socket, even if it fails. */
WARN_UNUSED enum status token_port_open(struct uv_loop_s *loop, const struct uplink *uplink,
                                        const struct digest *vm, int fd,
                                        struct token_port **ret_port);
/* NULL is ignored. */
void token_port_close(struct token_port *port);

void token_port_reply(struct token_port *port, const Tccp__TokenReply *reply);
/* NULL is ignored. */
void token_port_note_reset(struct token_port *port);

#endif
