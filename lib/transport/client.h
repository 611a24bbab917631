/*
 * The client's side of finding the coordinator: given the addresses of some members it keeps one
 * connection to one of them, follows "I do not lead, ask that one", and comes back after failures
 * with backoff and jitter.
 *
 * It moves frames and knows no message: whoever uses it sends its outstanding requests (again) in
 * on_open, and says client_redirect() when an answer names another member.
 */
#ifndef TCCP_NET_CLIENT_H
#define TCCP_NET_CLIENT_H

#include "lib/transport/connection.h"

enum {
    CLIENT_ADDRESS_MAX = 16,
    CLIENT_REDIRECT_MAX = 8, /* in a row, without client_confirm() between, before it backs off */
};

struct client;

struct client_callbacks {
    /* A connection is open. */
    void (*on_open)(struct client *client, void *argument, const struct connection_peer *peer);
    void (*on_frame)(struct client *client, void *argument, struct view frame);
    /* The connection or the attempt failed; what was asked and not answered has an unknown
     * outcome. The client goes on by itself unless `is_final`: attempt_max was reached. `detail`
     * names address and reason. */
    void (*on_failure)(struct client *client, void *argument, enum status reason,
                       const char *detail, bool is_final);
    /* As a connection's. May be NULL. */
    void (*on_drain)(struct client *client, void *argument);
};

struct client_config {
    struct uv_loop_s *loop;
    const char *const *addresses; /* 1 to CLIENT_ADDRESS_MAX, copied */
    size_t address_count;
    struct tls_context *tls; /* NULL when all addresses are unix sockets */
    tls_verify verify;       /* NULL: the context's own */
    void *verify_argument;
    struct connection_limits limits;
    unsigned backoff_base_ms, backoff_max_ms; /* 0: 50, 5,000; applies once all addresses failed */
    unsigned attempt_max;                     /* failures in a row before giving up; 0: never */
    /* For who is waited for by a person: so long after a member first said that it does not lead,
     * an election may end at any moment, and the pauses do not grow. */
    unsigned election_ms;
    /* For the same: when a member has not begun to answer after so long, the next is dialed beside
     * it, and the first to answer is taken; until the first failure. 0: each has all of its time.
     */
    unsigned rival_ms;
    /* How long the next attempt, or the pause before it, may take at most, for who has to be served
     * by a certain time; UINT_MAX: as the limits and the backoff say. May be NULL. */
    unsigned (*patience_ms)(void *argument);
    struct client_callbacks callbacks;
    void *argument;
};

/* STATUS_MALFORMED when an address is. The first attempt starts at once, at a random address so
 * that many clients spread. */
WARN_UNUSED enum status client_open(const struct client_config *config, struct client **ret_client);
/* The connection, while one is open; NULL otherwise. */
struct connection *client_connection(const struct client *client);
/* The address tried or connected to now. */
const char *client_address(const struct client *client);
/* As connection_send(); STATUS_NOT_READY while no connection is open. */
WARN_UNUSED enum status client_send(struct client *client, struct view content);
/*
 * The peer does not lead. With an address (host:port, which need not be among the configured
 * ones): goes there at once; with "" or NULL: nobody leads now, tries the next one after a pause.
 * on_failure is not called. STATUS_MALFORMED, and the next one is tried, when the address is not
 * one.
 */
enum status client_redirect(struct client *client, const char *address);
/* The peer serves us: forget the failures so far. */
void client_confirm(struct client *client);
/*
 * For clients of which there are very many: after the loss of a connection that served us, or its
 * redirection, the next attempt waits for a random part of this long, so that they do not come back
 * together; and of what is left until until_ms (time_boot_ms(); 0: for ever), if that is less. 0,
 * the default: none.
 */
void client_set_spread(struct client *client, unsigned spread_ms, uint64_t until_ms);
/*
 * For on_failure, when all clients have lost what let them resume cheaply. The next attempt waits
 * for a random part of CLIENT_START_OVER_SPREADS spreads, but not beyond until_ms. The backoff of a
 * client whose spread has no deadline grows to the same length. Otherwise the handshakes of those
 * who were turned away would leave the members no time to serve anybody. Until until_ms, a pause
 * takes only about half of the time that is left.
 */
enum { CLIENT_START_OVER_SPREADS = 5 };
void client_start_over(struct client *client, uint64_t until_ms);
/* Makes no new connection, and goes on where it was. One that is open stays. Idempotent. */
void client_pause(struct client *client);
void client_resume(struct client *client);
/* From the next connection on. */
void client_set_tls(struct client *client, struct tls_context *tls);
/* Ends everything without further callbacks; memory is freed by the loop's next turns. */
void client_close(struct client *client);

#endif
