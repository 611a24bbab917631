/*
 * One end of a console's channel, without sockets: messages in TLS, and TLS in the relay's frames,
 * as far as the windows allow. The owner is TLS's client, the agent its server.
 */
#ifndef TCCP_NET_CONSOLE_TUNNEL_H
#define TCCP_NET_CONSOLE_TUNNEL_H

#include "lib/base/canonical.h"
#include "lib/protocol/console/console_frame.h"
#include "lib/protocol/console/console_session.h"
#include "lib/transport/frame.h"
#include "lib/transport/tls.h"

struct console_tunnel {
    uint64_t channel;
    struct tls *tls;
    struct frame_decoder decoder;
    struct console_window in, out;
    struct bytes storage; /* of the last message that came */
};

/* Settings for many channels. An owner shows a bare certificate of its identity key, an agent its
 * TK's. Whom they take is decided for each channel. */
WARN_UNUSED enum status console_tls_of_owner(const struct private_key *identity, uint64_t now_s,
                                             struct tls_context **ret_context);
WARN_UNUSED enum status console_tls_of_agent(struct view certificate,
                                             const struct private_key *tk_sign,
                                             struct tls_context **ret_context);

/* For their verify functions: the chain is a bare certificate of one of these keys (by their ids);
 * it is a node's, of this perimeter. */
WARN_UNUSED enum status console_owner_check(const struct view *chain, size_t count,
                                            const struct digest *owners, size_t owner_count,
                                            uint64_t now_s, struct refusal *ret_refusal);
WARN_UNUSED enum status console_agent_check(const struct view *chain, size_t count,
                                            struct view tc_sign, const struct scope *scope,
                                            struct refusal *ret_refusal);

/* The tunnel is zeroes before, and is to be freed whatever the result. */
WARN_UNUSED enum status console_tunnel_open(struct console_tunnel *tunnel, uint64_t channel,
                                            enum tls_role role, struct tls_context *context,
                                            tls_verify verify, void *argument);
void console_tunnel_free(struct console_tunnel *tunnel);

/* A frame of data or credit. STATUS_MALFORMED: it is neither, or breaks a window; otherwise as
 * tls_feed(). */
WARN_UNUSED enum status console_tunnel_take(struct console_tunnel *tunnel,
                                            const struct console_frame *frame);
/* To be called after each frame until it says STATUS_NOT_READY. The message's data lives until the
 * next call. */
WARN_UNUSED enum status console_tunnel_next(struct console_tunnel *tunnel,
                                            struct console_message *ret_message);

/* Both need tls_is_open(). */
WARN_UNUSED enum status console_tunnel_exporter(const struct console_tunnel *tunnel,
                                                struct digest *ret_exporter);
WARN_UNUSED enum status console_tunnel_write(struct console_tunnel *tunnel,
                                             const struct console_message *message);

/* Hands credit that is due and data that may go to `send`. A frame that it does not take stays for
 * the next time, and its status is the result. */
typedef enum status (*console_sender)(void *argument, const struct console_frame *frame);
WARN_UNUSED enum status console_tunnel_flush(struct console_tunnel *tunnel, console_sender send,
                                             void *argument);
/* Nothing that was written waits for credit. */
bool console_tunnel_is_flushed(const struct console_tunnel *tunnel);

#endif
