/*
 * Dialing: the name first, then its addresses. Each is tried a moment after the one before it,
 * which goes on meanwhile; the first whose process answers the handshake is taken. So neither a
 * host that is off nor a process that sleeps keeps anybody from the others.
 */
#include "lib/base/descriptor.h"
#include "lib/transport/connection_internal.h"
#include "lib/transport/timer.h"

#include <errno.h>
#include <netdb.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

enum {
    ATTEMPT_MAX = 8, /* addresses of a name */
    ATTEMPT_STAGGER_MS = 250,
};

/* One address. It answers to the dial only while it is in its list. */
struct attempt {
    uv_poll_t poll; /* of fd */
    struct connection *connection;
    struct attempt *next;
    struct tls *tls;
    int fd;
    bool is_connected; /* the hello was sent */
};

struct dial {
    struct address address;
    uv_connect_t request; /* of a unix socket */
    uv_getaddrinfo_t resolution;
    bool is_resolving;
    struct addrinfo *addresses, *next; /* next: to be tried */
    unsigned left;                     /* that may still be tried */
    struct attempt *attempts;          /* that go on */
    struct timer *timer;               /* until the next one */
    unsigned stagger_ms;
    int last_error; /* UV_E... */
    struct tls_context *tls;
    tls_verify verify; /* NULL: the context's own */
    void *verify_argument;
    void (*on_answer)(struct connection *connection, void *argument);
};

static enum status status_of_error(int error)
{
    return error == UV_ETIMEDOUT ? STATUS_TIMEOUT : STATUS_IO;
}

/* --- one address --- */

static void on_attempt_closed(uv_handle_t *handle)
{
    free(handle->data);
}

/* Takes it out of the list. The socket and the TLS are the caller's. */
static void attempt_remove(struct attempt *attempt)
{
    struct attempt **at = &attempt->connection->dial->attempts;

    while (*at != attempt) {
        at = &(*at)->next;
    }
    *at = attempt->next;
    uv_close((uv_handle_t *)&attempt->poll, on_attempt_closed);
}

static void attempt_give_up(struct attempt *attempt)
{
    attempt_remove(attempt);
    tls_free(attempt->tls);
    (void)close(attempt->fd);
}

static void on_event(uv_poll_t *poll, int error, int events);

/* Connected, or not: 0, or UV_E... */
static int say_hello(struct attempt *attempt)
{
    struct view hello;
    int error = 0;
    socklen_t size = sizeof error;

    if (getsockopt(attempt->fd, SOL_SOCKET, SO_ERROR, &error, &size) != 0 || error != 0) {
        return error != 0 ? -error : -errno;
    }
    if (tls_feed(attempt->tls, (struct view){NULL, 0}) != STATUS_OK) {
        return UV_ENOMEM;
    }
    hello = tls_output(attempt->tls);
    /* A socket that was never written to takes it whole. */
    if (send(attempt->fd, hello.data, hello.size, MSG_NOSIGNAL) != (ssize_t)hello.size) {
        return errno != 0 ? -errno : UV_EIO;
    }
    tls_output_sent(attempt->tls, hello.size);
    attempt->is_connected = true;
    return uv_poll_start(&attempt->poll, UV_READABLE, on_event);
}

/* Whether there is an answer, which is left to be read: 0, UV_EAGAIN, or another error. */
static int look_for_answer(const struct attempt *attempt)
{
    char byte;
    ssize_t size = recv(attempt->fd, &byte, sizeof byte, MSG_PEEK);

    return size > 0 ? 0 : size == 0 ? UV_ECONNRESET : -errno;
}

/* --- all of them --- */

void dial_cancel(struct connection *connection)
{
    struct dial *dial = connection->dial;

    if (!dial) {
        return;
    }
    if (dial->is_resolving) {
        /* Its callback runs in any case, and counts as a part that is done. */
        (void)uv_cancel((uv_req_t *)&dial->resolution);
    }
    while (dial->attempts) {
        attempt_give_up(dial->attempts);
    }
    timer_free(TAKE(dial->timer));
}

void dial_free(struct dial *dial)
{
    if (dial) {
        uv_freeaddrinfo(dial->addresses);
        tls_context_release(dial->tls);
        free(dial);
    }
}

static void give_up(struct connection *connection, int error)
{
    char text[ADDRESS_TEXT_SIZE];

    address_format(&connection->dial->address, text);
    connection_drop(connection, status_of_error(error), "cannot connect to %s: %s", text,
                    uv_strerror(error));
}

void dial_timed_out(struct connection *connection)
{
    char text[ADDRESS_TEXT_SIZE];
    bool is_connected = false;

    for (const struct attempt *at = connection->dial->attempts; at; at = at->next) {
        is_connected |= at->is_connected;
    }
    address_format(&connection->dial->address, text);
    connection_drop(connection, STATUS_TIMEOUT,
                    is_connected ? "%s takes connections, but does not answer"
                                 : "cannot connect to %s: timed out",
                    text);
}

/* The connection goes on with the socket that answered. */
static void take(struct attempt *attempt)
{
    struct connection *connection = attempt->connection;
    int fd = attempt->fd, error;

    connection->tls = TAKE(attempt->tls);
    attempt_remove(attempt);
    dial_cancel(connection);
    error = uv_tcp_open(&connection->socket.tcp, fd);
    if (error != 0) {
        (void)close(fd);
        give_up(connection, error);
        return;
    }
    if (connection->dial->on_answer) {
        connection->dial->on_answer(connection, connection->argument);
    }
    dial_free(TAKE(connection->dial));
    connection_start(connection);
}

static enum status attempt_new(struct connection *connection, const struct addrinfo *address)
{
    struct dial *dial = connection->dial;
    struct attempt *attempt = calloc(1, sizeof *attempt);

    if (!attempt || tls_new(dial->tls, &attempt->tls) != STATUS_OK) {
        free(attempt);
        return STATUS_NO_MEMORY;
    }
    if (dial->verify) {
        tls_set_verify(attempt->tls, dial->verify, dial->verify_argument);
    }
    attempt->fd = socket(address->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (attempt->fd < 0 ||
        (connect(attempt->fd, address->ai_addr, address->ai_addrlen) != 0 &&
         errno != EINPROGRESS) ||
        uv_poll_init(connection->timer.loop, &attempt->poll, attempt->fd) != 0) {
        dial->last_error = -errno;
        fd_close(&attempt->fd);
        tls_free(attempt->tls);
        free(attempt);
        return STATUS_IO;
    }
    attempt->poll.data = attempt;
    attempt->connection = connection;
    attempt->next = dial->attempts;
    dial->attempts = attempt;
    (void)uv_poll_start(&attempt->poll, UV_WRITABLE, on_event);
    return STATUS_OK;
}

static void try_next(void *argument)
{
    struct connection *connection = argument;
    struct dial *dial = connection->dial;
    enum status status = STATUS_IO;

    while (dial->next && dial->left > 0 && status == STATUS_IO) {
        struct addrinfo *address = dial->next;

        dial->next = address->ai_next;
        dial->left--;
        if (address->ai_family == AF_INET6) {
            ((struct sockaddr_in6 *)address->ai_addr)->sin6_port = htons(dial->address.port);
        } else {
            ((struct sockaddr_in *)address->ai_addr)->sin_port = htons(dial->address.port);
        }
        status = attempt_new(connection, address);
    }
    if (!dial->attempts) {
        give_up(connection, status == STATUS_NO_MEMORY ? UV_ENOMEM : dial->last_error);
    } else if (dial->next && dial->left > 0) {
        timer_start(dial->timer, dial->stagger_ms);
    }
}

static void on_event(uv_poll_t *poll, int error, int events)
{
    struct attempt *attempt = poll->data;
    struct connection *connection = attempt->connection;
    const bool is_answer = attempt->is_connected;
    int socket_error = is_answer ? look_for_answer(attempt) : say_hello(attempt);

    (void)events;
    if (socket_error == 0 && is_answer) {
        take(attempt);
    } else if (error != 0 || (socket_error != 0 && socket_error != UV_EAGAIN)) {
        /* The socket knows better than libuv what is wrong with it. */
        connection->dial->last_error = socket_error != 0 ? socket_error : error;
        attempt_give_up(attempt);
        try_next(connection);
    }
}

/* --- the name --- */

static void addresses_try(struct connection *connection, struct addrinfo *addresses)
{
    struct dial *dial = connection->dial;
    unsigned share_ms;

    dial->addresses = dial->next = addresses;
    for (const struct addrinfo *at = addresses; at && dial->left < ATTEMPT_MAX; at = at->ai_next) {
        dial->left++;
    }
    /* The last one, too, gets its share of the time there is. */
    share_ms = connection->limits.handshake_timeout_ms / (dial->left + 1);
    dial->stagger_ms = share_ms < ATTEMPT_STAGGER_MS ? share_ms : ATTEMPT_STAGGER_MS;
    try_next(connection);
}

static void on_resolved(uv_getaddrinfo_t *request, int error, struct addrinfo *addresses)
{
    struct connection *connection = request->data;
    struct dial *dial = connection->dial;

    dial->is_resolving = false;
    if (connection->phase == PHASE_GONE) {
        uv_freeaddrinfo(addresses);
        connection_part_done(connection);
        return;
    }
    connection->handles_open--;
    if (error != 0) {
        give_up(connection, error);
    } else {
        addresses_try(connection, addresses);
    }
}

static void on_unix_connect(uv_connect_t *request, int error)
{
    struct connection *connection = request->handle->data;

    if (connection->phase == PHASE_GONE) {
        return;
    }
    if (error == 0) {
        dial_free(TAKE(connection->dial));
        connection_start(connection);
    } else {
        give_up(connection, error);
    }
}

static enum status begin(struct connection *connection)
{
    struct dial *dial = connection->dial;
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICHOST}, *addresses;

    if (dial->address.is_unix) {
        uv_pipe_connect(&dial->request, &connection->socket.pipe, dial->address.host,
                        on_unix_connect);
        return STATUS_OK;
    }
    TRY(timer_new(connection->timer.loop, try_next, connection, &dial->timer));
    /* A numeric address needs no resolver thread: those are busy with the disk in a coordinator. */
    if (getaddrinfo(dial->address.host, NULL, &hints, &addresses) == 0) {
        addresses_try(connection, addresses);
        return STATUS_OK;
    }
    hints.ai_flags = 0;
    dial->resolution.data = connection;
    if (uv_getaddrinfo(connection->timer.loop, &dial->resolution, on_resolved, dial->address.host,
                       NULL, &hints) != 0) {
        return STATUS_IO;
    }
    dial->is_resolving = true;
    connection->handles_open++;
    return STATUS_OK;
}

enum status connection_dial(const struct dial_config *config, struct connection **ret_connection)
{
    struct connection *connection;
    struct address address;

    TRY(address_parse(config->address, &address));
    ASSERT(address.is_unix == !config->tls);
    TRY(connection_new(config->loop, address.is_unix, &config->limits, &config->callbacks,
                       config->argument, &connection));
    connection->dial = calloc(1, sizeof *connection->dial);
    if (!connection->dial) {
        connection_drop(connection, STATUS_NO_MEMORY, "out of memory");
    } else {
        connection->dial->address = address;
        connection->dial->tls = config->tls ? tls_context_hold(config->tls) : NULL;
        connection->dial->verify = config->verify;
        connection->dial->verify_argument = config->verify_argument;
        connection->dial->on_answer = config->on_answer;
        if (begin(connection) != STATUS_OK) {
            connection_drop(connection, STATUS_IO, "cannot resolve %s", address.host);
        }
    }
    /* Failures so far are reported by on_close, like later ones. */
    *ret_connection = connection;
    return STATUS_OK;
}
