/*
 * How members of the replicated log talk to each other: libraft's transport over mutual TLS 1.3
 * (ALPN "tccp-raft/1"). Each direction between two members is a connection of its own, made by the
 * sender; the member that was dialed says on it only what replica_talk gives it to say. Whose
 * certificate a connection shows is asked of the caller; a connection whose
 * certificate names another member than the one that was dialed is closed. The address that libraft
 * gives for a member is ignored: see address_book.h.
 */
#ifndef TCCP_TCD_RAFT_TRANSPORT_H
#define TCCP_TCD_RAFT_TRANSPORT_H

#include "lib/transport/tls.h"
#include "tcd/replication/replica.h"

struct raft_uv_transport;
struct raft_transport;

struct raft_transport_config {
    struct uv_loop_s *loop;
    const char *listen_address; /* NULL: the address that raft announces */
    struct tls_context *server_tls, *client_tls;
    replica_identify identify;
    void *identify_argument;
    /* The raft configuration. libraft dials for ever whom it has once spoken to. Who is no member
     * (any more) is dialed only as long as a connection that it made itself is open. */
    size_t (*members)(void *argument, struct replica_member ret_members[REPLICA_MEMBER_MAX]);
    /* What was sent to this member before may not have arrived; from now on it does. */
    void (*on_connected)(void *argument, uint64_t raft_id);
    void *argument;
    struct replica_talk talk;
};

WARN_UNUSED enum status raft_transport_new(const struct raft_transport_config *config,
                                           struct raft_transport **ret_transport);
/* After libraft has closed it. */
void raft_transport_free(struct raft_transport *transport);
/* For raft_uv_init(). */
struct raft_uv_transport *raft_transport_interface(struct raft_transport *transport);
/* Why listening failed: a status and one line of text; STATUS_OK when it did not. */
enum status raft_transport_error(const struct raft_transport *transport, const char **ret_text);
void raft_transport_set_tls(struct raft_transport *transport, struct tls_context *server_tls,
                            struct tls_context *client_tls);
/* As replica_set_addresses() and replica_listen_on(). */
void raft_transport_set_addresses(struct raft_transport *transport,
                                  const struct replica_address *addresses, size_t count);
WARN_UNUSED enum status raft_transport_listen_on(struct raft_transport *transport,
                                                 const char *address, char *ret_error);
/* What libraft has written goes to the network now, before whatever else the loop has to do. */
void raft_transport_flush(struct raft_transport *transport);
/* Says what there is to say to all that dialed this member. */
void raft_transport_say(struct raft_transport *transport);
/* Drops the connections with this member. */
void raft_transport_drop(struct raft_transport *transport, uint64_t raft_id);

#endif
