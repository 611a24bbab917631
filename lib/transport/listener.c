#include "lib/transport/connection_internal.h"

#include "lib/base/descriptor.h"
#include "lib/base/log.h"

#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

enum { BACKLOG = 1024, CONNECTION_MAX_DEFAULT = 1024, FULL_LOG_INTERVAL_MS = 10000 };

/* So long do handshakes, which cost signatures, and all other input go on before the loop's other
 * work has its turn. */
enum { HANDSHAKE_SLICE_NS = 5 * 1000 * 1000, INPUT_SLICE_NS = 2 * 1000 * 1000 };
/* The connections in the queue share a slice, but in no more parts than this. */
enum { INPUT_SHARE_COUNT_MAX = 16 };

enum { PRIORITY_TURN_COUNT_MAX = 3 }; /* of one handshake, whose flights may come in pieces */

static void maybe_closed(struct listener *listener)
{
    if (!listener->is_closing || listener->handles_open > 0 || listener->connections) {
        return;
    }
    if (listener->on_closed) {
        listener->on_closed(listener->on_closed_argument);
    }
    tls_context_release(listener->tls);
    free(listener);
}

/* --- turns --- */

static struct connection *waiting_pop(struct listener *listener)
{
    struct connection *connection = listener->waiting_first;

    listener->waiting_first = connection->waiting_next;
    if (!listener->waiting_first) {
        listener->waiting_end = &listener->waiting_first;
    }
    connection->is_waiting = false;
    return connection;
}

static void handshakes_serve(struct listener *listener)
{
    uint64_t until_ns = uv_hrtime() + HANDSHAKE_SLICE_NS;

    do {
        struct connection *connection = waiting_pop(listener);

        connection_handshake(connection);
        connection_release(connection);
    } while (listener->waiting_first && uv_hrtime() < until_ns);
}

static void ready_pop(struct listener *listener, void (*serve)(struct connection *connection))
{
    struct connection *connection = STAILQ_FIRST(&listener->ready);

    STAILQ_REMOVE_HEAD(&listener->ready, ready);
    listener->ready_count--;
    connection->is_ready = false;
    if (connection->phase != PHASE_GONE) {
        serve(connection);
    }
    connection_release(connection);
}

/* A connection that is queued again meanwhile waits for the next turn. */
static void ready_serve(struct listener *listener)
{
    uint64_t now_ns = uv_hrtime();
    const uint64_t until_ns = now_ns + INPUT_SLICE_NS;

    for (size_t left = listener->ready_count;
         left > 0 && listener->ready_count > 0 && now_ns < until_ns; left--) {
        listener->turn_ms = uv_now(listener->loop);
        listener->turn_end_ns =
            now_ns + INPUT_SLICE_NS / MIN(listener->ready_count, INPUT_SHARE_COUNT_MAX);
        ready_pop(listener, connection_work);
        now_ns = uv_hrtime();
    }
    listener->turn_ms = 0; /* New input has a slice of its own. */
}

static void on_turn(uv_idle_t *turn)
{
    struct listener *listener = turn->data;

    if (listener->waiting_first) {
        handshakes_serve(listener);
    }
    ready_serve(listener);
    if (!listener->waiting_first && listener->ready_count == 0) {
        (void)uv_idle_stop(turn);
    }
}

void listener_schedule(struct listener *listener, struct connection *connection)
{
    if (!connection->is_ready) {
        connection_hold(connection)->is_ready = true;
        STAILQ_INSERT_TAIL(&listener->ready, connection, ready);
        listener->ready_count++;
        (void)uv_idle_start(&listener->turn, on_turn);
    }
}

/* A handshake that has begun goes first. Under overload, it would otherwise time out in the queue,
 * and all time would go into halves of handshakes. A peer that trickles loses that right. */
void listener_wait_turn(struct listener *listener, struct connection *connection)
{
    const bool has_priority =
        connection->handshake_turns > 0 && connection->handshake_turns <= PRIORITY_TURN_COUNT_MAX;
    struct connection **place = has_priority ? &listener->waiting_first : listener->waiting_end;

    if (connection->is_waiting) {
        return;
    }
    connection->is_waiting = true;
    connection->waiting_next = *place;
    *place = connection_hold(connection);
    if (!connection->waiting_next) {
        listener->waiting_end = &connection->waiting_next;
    }
    (void)uv_idle_start(&listener->turn, on_turn);
}

bool listener_turn_is_over(struct listener *listener)
{
    uint64_t now_ns = uv_hrtime();

    /* The loop's own clock stands still during a turn. */
    if (listener->turn_ms != uv_now(listener->loop)) {
        listener->turn_ms = uv_now(listener->loop);
        listener->turn_end_ns = now_ns + INPUT_SLICE_NS;
    }
    return now_ns >= listener->turn_end_ns;
}

static void on_listener_closed(uv_handle_t *handle)
{
    struct listener *listener = handle->data;

    while (listener->waiting_first) {
        connection_release(waiting_pop(listener));
    }
    listener->handles_open--;
    maybe_closed(listener);
}

void listener_forget(struct listener *listener, struct connection *connection)
{
    if (connection->previous) {
        connection->previous->next = connection->next;
    } else {
        listener->connections = connection->next;
    }
    if (connection->next) {
        connection->next->previous = connection->previous;
    }
    if (listener->stranger == connection) {
        listener->stranger = connection->previous;
    }
    listener->connection_count--;
    maybe_closed(listener);
}

static void remember(struct listener *listener, struct connection *connection)
{
    connection->listener = listener;
    connection->next = listener->connections;
    if (connection->next) {
        connection->next->previous = connection;
    }
    listener->connections = connection;
    if (!listener->stranger) {
        listener->stranger = connection;
    }
    listener->connection_count++;
}

/* Refusing the newest would let silent connections keep everybody out. It is a stranger itself, and
 * goes where there is no other. */
static void make_room(struct listener *listener)
{
    uint64_t now_ms = uv_now(listener->loop);
    struct connection *oldest = listener->stranger;

    if (listener->full_logged_ms == 0 || now_ms - listener->full_logged_ms > FULL_LOG_INTERVAL_MS) {
        listener->full_logged_ms = now_ms;
        log_event(LOG_WARNING, "connections-full", "port=%u max=%u", listener->address.port,
                  listener->connection_max);
    }
    while (oldest->is_recognised) {
        oldest = oldest->previous;
    }
    listener->stranger = oldest->previous;
    connection_drop(oldest, STATUS_BUSY, "its place was needed for another one");
}

/* The socket is connected: the other end speaks first. */
static void begin(struct connection *connection, struct tls_context *tls)
{
    if (tls && tls_new(tls, &connection->tls) != STATUS_OK) {
        connection_drop(connection, STATUS_NO_MEMORY, "out of memory");
        return;
    }
    connection_start(connection);
}

static void on_acceptor_closed(uv_handle_t *handle)
{
    free(handle);
}

/* Accepts a socket without making a connection of it: what libuv opened is closed again, a
 * duplicate remains. */
static void socket_hand_over(struct listener *listener)
{
    union {
        uv_handle_t handle;
        uv_stream_t stream;
        uv_tcp_t tcp;
        uv_pipe_t pipe;
    } *acceptor = calloc(1, sizeof *acceptor);
    int fd = -1, accepted;

    if (!acceptor) {
        return;
    }
    if ((listener->address.is_unix ? uv_pipe_init(listener->loop, &acceptor->pipe, 0)
                                   : uv_tcp_init(listener->loop, &acceptor->tcp)) != 0) {
        free(acceptor);
        return;
    }
    if (uv_accept(&listener->socket.stream, &acceptor->stream) == 0 &&
        uv_fileno(&acceptor->handle, &accepted) == 0) {
        fd = fcntl(accepted, F_DUPFD_CLOEXEC, 0);
    }
    uv_close(&acceptor->handle, on_acceptor_closed);
    if (fd >= 0) {
        listener->on_socket(listener->argument, fd);
    }
}

static void on_connection(uv_stream_t *stream, int status)
{
    struct listener *listener = stream->data;
    struct connection *connection;

    if (status < 0 || listener->is_closing) {
        return;
    }
    if (listener->on_socket) {
        socket_hand_over(listener);
        return;
    }
    if (connection_new(listener->loop, listener->address.is_unix, &listener->limits,
                       &listener->callbacks, listener->argument, &connection) != STATUS_OK) {
        return;
    }
    remember(listener, connection);
    if (uv_accept(stream, &connection->socket.stream) != 0) {
        connection_drop(connection, STATUS_IO, "cannot accept");
        return;
    }
    if (listener->connection_count > listener->connection_max) {
        make_room(listener);
    }
    if (connection->phase != PHASE_GONE) {
        begin(connection, listener->tls);
    }
}

enum status connection_adopt(const struct adopt_config *config, struct connection **ret_connection)
{
    struct connection *connection;

    TRY(connection_new(config->loop, false, &config->limits, &config->callbacks, config->argument,
                       &connection));
    if (uv_tcp_open(&connection->socket.tcp, config->fd) != 0) {
        connection_disown(connection);
        connection_drop(connection, STATUS_IO, "not a socket that can be adopted");
        return STATUS_IO;
    }
    begin(connection, config->tls);
    *ret_connection = connection;
    return STATUS_OK;
}

static enum status failure(char *ret_error, const char *address, int error)
{
    if (ret_error) {
        (void)snprintf(ret_error, LISTENER_ERROR_SIZE, "cannot listen on %s: %s", address,
                       uv_strerror(error));
    }
    switch (error) {
    case UV_EADDRINUSE:
        return STATUS_EXISTS;
    case UV_EACCES:
    case UV_EPERM:
        return STATUS_DENIED;
    default: /* a number of libuv, which has many */
        return STATUS_IO;
    }
}

static int tcp_bind(struct listener *listener)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE};
    uv_getaddrinfo_t request;
    int error = uv_tcp_init(listener->loop, &listener->socket.tcp);

    if (error != 0) {
        return error;
    }
    listener->handles_open = 1;
    error = uv_getaddrinfo(listener->loop, &request, NULL, listener->address.host, NULL, &hints);
    if (error != 0) {
        return error;
    }
    if (request.addrinfo->ai_family == AF_INET6) {
        ((struct sockaddr_in6 *)request.addrinfo->ai_addr)->sin6_port =
            htons(listener->address.port);
    } else {
        ((struct sockaddr_in *)request.addrinfo->ai_addr)->sin_port = htons(listener->address.port);
    }
    error = uv_tcp_bind(&listener->socket.tcp, request.addrinfo->ai_addr, 0);
    uv_freeaddrinfo(request.addrinfo);
    return error;
}

/* A socket file that nobody listens on is left over from a process that was killed. */
static bool unix_socket_is_dead(const char *path)
{
    struct sockaddr_un name = {.sun_family = AF_UNIX};
    struct stat about;
    OWN(fd) int fd = -1;

    if (lstat(path, &about) != 0 || !S_ISSOCK(about.st_mode)) {
        return false;
    }
    fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    (void)snprintf(name.sun_path, sizeof name.sun_path, "%s", path);
    return fd >= 0 && connect(fd, (struct sockaddr *)&name, sizeof name) != 0 &&
           errno == ECONNREFUSED;
}

static int unix_bind(struct listener *listener, unsigned mode)
{
    const char *path = listener->address.host;
    mode_t mask;
    int error = uv_pipe_init(listener->loop, &listener->socket.pipe, 0);

    if (error != 0) {
        return error;
    }
    listener->handles_open = 1;
    if (unix_socket_is_dead(path)) {
        (void)unlink(path);
    }
    /* From the first moment no one else may connect. */
    mask = umask(0777 & ~(mode ? mode : 0600));
    error = uv_pipe_bind(&listener->socket.pipe, path);
    (void)umask(mask);
    return error;
}

enum status listener_open(const struct listener_config *config, struct listener **ret_listener,
                          char *ret_error)
{
    struct listener *listener = calloc(1, sizeof *listener);
    int error;

    if (!listener) {
        return failure(ret_error, config->address, UV_ENOMEM);
    }
    if (address_parse(config->address, &listener->address) != STATUS_OK) {
        if (ret_error) {
            (void)snprintf(ret_error, LISTENER_ERROR_SIZE,
                           "cannot listen on %s: not host:port, [ipv6]:port or unix:/path",
                           config->address);
        }
        free(listener);
        return STATUS_MALFORMED;
    }
    ASSERT(config->on_socket ? !config->tls : listener->address.is_unix == !config->tls);
    listener->loop = config->loop;
    listener->tls = config->tls ? tls_context_hold(config->tls) : NULL;
    listener->connection_max =
        config->connection_max ? config->connection_max : CONNECTION_MAX_DEFAULT;
    listener->limits = config->limits;
    listener->callbacks = config->callbacks;
    listener->argument = config->argument;
    listener->on_socket = config->on_socket;
    listener->waiting_end = &listener->waiting_first;
    STAILQ_INIT(&listener->ready);
    error = listener->address.is_unix ? unix_bind(listener, config->unix_mode) : tcp_bind(listener);
    if (error == 0) {
        listener->socket.handle.data = listener->turn.data = listener;
        (void)uv_idle_init(listener->loop, &listener->turn);
        listener->handles_open++;
        error = uv_listen(&listener->socket.stream, BACKLOG, on_connection);
    }
    if (error != 0) {
        enum status status = failure(ret_error, config->address, error);

        if (listener->handles_open > 0) {
            listener_close(listener, NULL, NULL);
        } else {
            tls_context_release(listener->tls);
            free(listener);
        }
        return status;
    }
    *ret_listener = listener;
    return STATUS_OK;
}

uint16_t listener_port(const struct listener *listener)
{
    struct sockaddr_storage storage;
    int size = sizeof storage;

    if (listener->address.is_unix ||
        uv_tcp_getsockname(&listener->socket.tcp, (struct sockaddr *)&storage, &size) != 0) {
        return 0;
    }
    return storage.ss_family == AF_INET6 ? ntohs(((const struct sockaddr_in6 *)&storage)->sin6_port)
                                         : ntohs(((const struct sockaddr_in *)&storage)->sin_port);
}

unsigned listener_connection_count(const struct listener *listener)
{
    return listener->connection_count;
}

void listener_set_tls(struct listener *listener, struct tls_context *tls)
{
    ASSERT(listener->tls && tls);
    tls_context_hold(tls);
    tls_context_release(listener->tls);
    listener->tls = tls;
}

void listener_close(struct listener *listener, void (*on_closed)(void *argument), void *argument)
{
    ASSERT(!listener->is_closing);
    listener->is_closing = true;
    listener->on_closed = on_closed;
    listener->on_closed_argument = argument;
    listener->socket.handle.data = listener;
    uv_close(&listener->socket.handle, on_listener_closed);
    if (listener->turn.data) {
        uv_close((uv_handle_t *)&listener->turn, on_listener_closed);
    }
    /* From now on, each connection takes its turns by itself. */
    while (listener->ready_count > 0) {
        ready_pop(listener, connection_schedule);
    }
    for (struct connection *connection = listener->connections; connection;
         connection = connection->next) {
        connection_close(connection);
    }
}
