/*
 * The leader's relay of consoles (docs/internals/protocol.md, "Console"): joins an owner's
 * connection to that of the VM's node, and passes on TLS that it cannot read. All of it is in this
 * member's memory.
 *
 * It queues nothing itself. The windows bound what a channel has on its way, and a node that does
 * not keep up loses channels, not its connection.
 */
#ifndef TCCP_TCD_CONSOLE_RELAY_H
#define TCCP_TCD_CONSOLE_RELAY_H

#include "lib/base/refusal.h"
#include "lib/protocol/console/console_frame.h"

enum {
    /* Channels. Each takes one of its user's connections, of which some stay for other commands. */
    CONSOLE_OF_VM_MAX = 8,
    CONSOLE_OF_USER_MAX = 12,
    CONSOLE_OF_LEADER_MAX = 1000,
    /* On one connection: each costs the node a handshake. */
    CONSOLE_OPEN_INTERVAL_MS = 50,
};

/* Where a VM's console is for somebody, now. */
struct console_route {
    uint64_t registration;            /* of the node; 0: there is none to ask */
    enum console_close_reason reason; /* why not */
    uint64_t start_generation;
    bool has_ended;
};

struct console_relay_config {
    /* Refuses whoever may not have this console. */
    enum status (*route)(void *argument, const struct digest *user, const struct digest *vm,
                         struct console_route *ret_route, struct refusal *ret_refusal);
    /* STATUS_BUSY: too much waits for that node already. A CLOSE is never refused for that. */
    enum status (*send)(void *argument, uint64_t registration, const struct console_frame *frame);
    void *argument;
    uint64_t first_number; /* random: a node may still hold channels of the leader before */
};

/* A user's connection, which has one channel at most. */
struct console_user {
    struct digest key_id;
    void (*send)(void *argument, const struct console_frame *frame);
    void *argument;
    /* The relay's; zero at first. */
    struct relayed_channel *channel;
    uint64_t next_open_ms;
};

struct console_relay;

WARN_UNUSED enum status console_relay_new(const struct console_relay_config *config,
                                          struct console_relay **ret_relay);
/* When all users are gone. NULL is ignored. */
void console_relay_free(struct console_relay *relay);

/* STATUS_REFUSED: that is the answer to an OPEN. STATUS_MALFORMED: no user sends such a frame. */
WARN_UNUSED enum status console_relay_from_user(struct console_relay *relay,
                                                struct console_user *user,
                                                const struct console_frame *frame, uint64_t now_ms,
                                                struct refusal *ret_refusal);
void console_relay_from_node(struct console_relay *relay, uint64_t registration,
                             struct view payload);

/* Their connections have ended, or were replaced. */
void console_relay_user_gone(struct console_relay *relay, struct console_user *user);
void console_relay_node_gone(struct console_relay *relay, uint64_t registration);
/* Closes each channel that would be refused now, or would lead elsewhere. */
void console_relay_review(struct console_relay *relay);

#endif
