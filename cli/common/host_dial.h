/*
 * Connects to a closed host's tccp-host, for requests or for the relay.
 *
 * Invariant: nothing is sent until the host has proved a pinned key and has greeted us.
 */
#ifndef TCCP_CLI_HOST_DIAL_H
#define TCCP_CLI_HOST_DIAL_H

#include "cli/common/known_hosts.h"

#include "lib/base/text.h"
#include "lib/transport/client.h"

#include "proto/host.pb-c.h"

/* Start from all zeroes. It must not move once it is prepared. */
struct host_dial {
    const struct cli *cli;
    struct known_host host;
    struct tls_context *tls;
    struct hex_digest seen_key;
    bool is_proven, is_greeted; /* Both are about the present connection. */
    unsigned failures, wrong_keys;
    bool was_denied, was_declined;
};
void host_dial_free(struct host_dial *dial);

/* If `key` is NULL, the user's identity is loaded. */
enum exit_code host_dial_prepare(struct host_dial *dial, const struct cli *cli, const char *name,
                                 const struct private_key *key, const char *alpn);
enum exit_code host_dial_start(struct host_dial *dial, struct uv_loop_s *loop,
                               const struct client_callbacks *callbacks, void *argument,
                               struct client **ret_client);

/* Returns NULL if the frame is malformed. The texts that go into messages are made printable. */
Tccp__HostReply *host_reply_read(struct view frame);
/* Handles a connection's first frame. If the host declines, the connection fails. */
bool host_dial_greet(struct host_dial *dial, struct client *client, struct view frame);
/* Call it for each failed connection. Waiting does not help against a wrong key on either side. */
bool host_dial_gives_up(struct host_dial *dial, enum status reason, bool waits);
enum exit_code host_dial_report(const struct host_dial *dial, const char *detail);

#endif
