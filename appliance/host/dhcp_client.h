/*
 * A DHCP client (RFC 2131) without I/O. Pure.
 *
 * It broadcasts all its messages, also renewals, and asks for broadcast replies. It therefore works
 * on an ordinary UDP socket, and needs no capability.
 *
 * Invariant: the server may be hostile. It can choose only the numbers of a `struct dhcp_lease`,
 * and changes the lease at most once for each message that the client has sent.
 */
#ifndef TCCP_APPLIANCE_DHCP_CLIENT_H
#define TCCP_APPLIANCE_DHCP_CLIENT_H

#include "lib/appliance/dhcp_lease.h"

enum { DHCP_SERVER_PORT = 67, DHCP_CLIENT_PORT = 68, DHCP_PACKET_SIZE_MAX = 1500 };

enum dhcp_phase { DHCP_SELECTING, DHCP_REQUESTING, DHCP_BOUND, DHCP_RENEWING };

/* Set the first two fields, and leave the others zero. Times are seconds of a monotonic clock. */
struct dhcp_client {
    uint8_t mac[MAC_SIZE];
    char host_name[64];
    enum dhcp_phase phase;
    unsigned attempts;
    uint32_t transaction;
    uint64_t due_s, sent_s, end_s;
    uint8_t offered[IP4_SIZE], server[IP4_SIZE];
    struct dhcp_lease lease;
};

/* Writes the message that is due, if there is one. Returns whether the lease has ended. */
bool dhcp_client_tick(struct dhcp_client *client, uint64_t now_s, uint32_t random,
                      struct writer *message);
/* Takes a packet from the network. Returns whether it has granted, renewed or ended the lease. */
bool dhcp_client_parse(struct dhcp_client *client, struct view packet);

#endif
