/* Two ends of a connection on one loop, and the listener between them, for tests of lib/transport.
 * Each end notes what it sees. */
#ifndef TCCP_TESTS_SUPPORT_NET_FIXTURE_H
#define TCCP_TESTS_SUPPORT_NET_FIXTURE_H

#include "lib/transport/connection.h"

#include <uv.h>

#define ALPN "tccp-test/1"

enum { WAIT_MS = 10000 };

/* One end of a connection as the test sees it. */
struct end {
    struct fixture *fixture;
    struct connection *connection;
    bool is_open, is_closed, has_enough, is_drained;
    bool pause_on_frame;
    enum status reason;
    char detail[200];
    char peer_address[64];
    size_t frames, bytes, frames_wanted;
    uint8_t last;
    bool is_order_broken;
    bool has_certificate;
    uid_t uid;
};

struct fixture {
    uv_loop_t loop;
    struct tls_context *server_tls, *client_tls;
    struct listener *listener;
    struct listener_config config;
    struct end server; /* the last connection that was accepted */
    struct end client;
    bool echo;
    struct view answer; /* instead of the echo; empty: none */
    unsigned work_us;   /* that a frame makes the server */
    bool listener_is_closed;
    char address[64];
    int accepted_fd; /* of the last raw socket */
    bool has_socket;
};

/* For the group: both ends' identities, "server" and "client". */
int make_credentials(void **state);
int free_credentials(void **state);

/* Does not listen yet, so that `config` can be changed. */
struct fixture *fixture_new(void);
/* Listens, for raw sockets: the server's end is there after adopt(). */
struct fixture *raw_fixture_new(void);
void fixture_listen(struct fixture *fixture);
void fixture_stop_listening(struct fixture *fixture);
/* Fails the test where a handle is left on the loop. */
void fixture_free(struct fixture *fixture);

/* What dial() takes, for the client's end. */
struct dial_config dial_config(struct fixture *fixture);
void dial(struct fixture *fixture);
/* Dials, and waits until both ends are open. */
void connect_both(struct fixture *fixture);

/* What adopt() takes, for the server's end. */
struct adopt_config adopt_config(struct fixture *fixture);
/* Waits for a raw socket and makes a connection of it. */
void adopt(struct fixture *fixture);

/* An on_close for a server with many connections: an end expects but one. */
void ignore_close(struct connection *connection, void *argument, enum status reason,
                  const char *detail);

#endif
