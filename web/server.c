#include "web/server.h"

#include "web/metrics.h"
#include "web/page.h"

#include <microhttpd.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include <uv.h>

enum {
    CONNECTION_COUNT_MAX = 256,
    PEER_CONNECTION_COUNT_MAX = 64,
    IDLE_TIMEOUT_S = 10,
    BODY_SIZE_MAX = 16 << 20,
};

struct web_server {
    struct web_site site;
    struct web_poller *poller;
    struct web_watcher *watcher;
    struct page_policy policy;
    struct listener *listener;
    struct MHD_Daemon *daemon;
    uv_poll_t work;   /* the library's epoll descriptor */
    uv_timer_t timer; /* the library's timeouts */
};

struct http_answer {
    unsigned code;
    const char *type;
};

static struct http_answer plain(struct writer *body, unsigned code, const char *text)
{
    writer_view(body, view_string(text));
    return (struct http_answer){code, "text/plain; charset=utf-8"};
}

static const char *parameter(struct MHD_Connection *connection, const char *name)
{
    const char *value = MHD_lookup_connection_value(connection, MHD_GET_ARGUMENT_KIND, name);

    return value ? value : "";
}

static const char *absence_explain(const struct web_site *site)
{
    if (!site->page_path) {
        return "This address serves /metrics and /healthz. For the status page, see page-listen in "
               "tccp-web.conf(5).\n";
    }
    return site->page_path[1] ? "Not found. Use the whole address that tccp-web --open printed.\n"
                              : "Not found. The status page is at /.\n";
}

static struct http_answer page_answer(struct web_server *server, struct MHD_Connection *connection,
                                      const struct web_snapshot *snapshot, struct writer *body)
{
    const struct page_query query = {parameter(connection, "view"), parameter(connection, "q"),
                                     parameter(connection, "page")};
    const char *word = parameter(connection, "vm");
    struct http_answer answer = {MHD_HTTP_OK, "text/html; charset=utf-8"};
    const Tccp__VmStatus *vm;
    struct digest id;

    web_poller_note_visit(server->poller);
    if (!*word) {
        page_write(body, snapshot, &query);
        return answer;
    }
    vm = web_route_vm(snapshot->vms, word, &id);
    page_write_for_vm(body, snapshot, &query, vm,
                      vm ? web_watcher_visit(server->watcher, &id) : NULL);
    if (!vm && snapshot->vms) {
        answer.code = MHD_HTTP_NOT_FOUND;
    }
    return answer;
}

static struct http_answer answer_write(struct web_server *server, struct MHD_Connection *connection,
                                       enum web_route route, struct writer *body)
{
    const struct web_snapshot *snapshot = web_poller_snapshot(server->poller);

    if (web_poller_is_stuck(server->poller)) {
        return plain(body, MHD_HTTP_SERVICE_UNAVAILABLE,
                     "A poll of the coordinator hangs. Check this machine's name server and disk, "
                     "and restart tccp-web.\n");
    }
    /* A service has no token, so a customer's key would show its VMs to every local user. */
    if (server->site.needs_staff && snapshot->status && !snapshot->is_staff) {
        return plain(body, MHD_HTTP_SERVICE_UNAVAILABLE,
                     "The identity in tccp-web.conf must be an auditor's. Customers run tccp-web "
                     "--open instead.\n");
    }
    switch (route) {
    case ROUTE_PAGE:
        return page_answer(server, connection, snapshot, body);
    case ROUTE_METRICS:
        if (snapshot->polled_at_s == 0) {
            return plain(body, MHD_HTTP_SERVICE_UNAVAILABLE, "The first poll has not finished.\n");
        }
        web_metrics_write(body, snapshot);
        if (server->site.has_customer_metrics) {
            web_customer_metrics_write(body, snapshot);
        }
        return (struct http_answer){MHD_HTTP_OK, "text/plain; version=0.0.4; charset=utf-8"};
    case ROUTE_HEALTH:
        return plain(body, MHD_HTTP_OK, "ok\n");
    case ROUTE_WRONG_HOST:
        return plain(body, MHD_HTTP_FORBIDDEN,
                     "Open this page as localhost or 127.0.0.1. A reverse proxy should use a Unix "
                     "socket: see page-listen in tccp-web.conf(5).\n");
    case ROUTE_WRONG_METHOD:
        return plain(body, MHD_HTTP_METHOD_NOT_ALLOWED, "tccp-web is read-only. Use tccpctl.\n");
    case ROUTE_NOT_FOUND:
        break;
    }
    return plain(body, MHD_HTTP_NOT_FOUND, absence_explain(&server->site));
}

static enum MHD_Result respond(const struct web_server *server, struct MHD_Connection *connection,
                               struct http_answer answer, const struct writer *body)
{
    const char *const headers[][2] = {
        {"Content-Type", answer.type},
        {"Content-Security-Policy", server->policy.text},
        {"X-Content-Type-Options", "nosniff"},
        {"Cross-Origin-Resource-Policy", "same-origin"},
        {"Referrer-Policy", "no-referrer"},
        {"Cache-Control", "no-store"},
        {"Allow", "GET, HEAD"},
    };
    struct MHD_Response *response =
        MHD_create_response_from_buffer(body->size, body->data, MHD_RESPMEM_MUST_COPY);
    enum MHD_Result result = MHD_YES;

    if (!response) {
        return MHD_NO;
    }
    for (size_t i = 0; i < ARRAY_SIZE(headers) && result == MHD_YES; i++) {
        result = MHD_add_response_header(response, headers[i][0], headers[i][1]);
    }
    if (result == MHD_YES) {
        result = MHD_queue_response(connection, answer.code, response);
    }
    MHD_destroy_response(response);
    return result;
}

/* Answering the first call makes the library ignore any request body and close the connection. */
static enum MHD_Result on_request(void *argument, struct MHD_Connection *connection,
                                  const char *path, const char *method, UNUSED const char *version,
                                  UNUSED const char *upload, UNUSED size_t *upload_size,
                                  UNUSED void **context)
{
    struct web_server *server = argument;
    const char *host = MHD_lookup_connection_value(connection, MHD_HEADER_KIND, "Host");
    OWN(writer) struct writer body = writer_new(BODY_SIZE_MAX);
    const struct http_answer answer =
        answer_write(server, connection, web_route_of(&server->site, method, host, path), &body);

    return body.status == STATUS_OK ? respond(server, connection, answer, &body) : MHD_NO;
}

static void library_run(uv_timer_t *timer)
{
    struct web_server *server = timer->data;
    MHD_UNSIGNED_LONG_LONG wait_ms;

    (void)MHD_run(server->daemon);
    if (MHD_get_timeout(server->daemon, &wait_ms) == MHD_YES) {
        /* libuv would repeat a timer of 0 ms without turning to anything else. */
        (void)uv_timer_start(timer, library_run, wait_ms ? wait_ms : 1, 0);
    } else {
        (void)uv_timer_stop(timer);
    }
}

static void on_work(uv_poll_t *work, UNUSED int status, UNUSED int events)
{
    library_run(work->data);
}

static void on_socket(void *argument, int fd)
{
    struct web_server *server = argument;
    struct sockaddr_storage peer;
    socklen_t size = sizeof peer;

    if (getpeername(fd, (struct sockaddr *)&peer, &size) != 0) {
        (void)close(fd);
        return;
    }
    /* The library closes the socket if it is over a limit. */
    (void)MHD_add_connection(server->daemon, fd, (struct sockaddr *)&peer, size);
    library_run(&server->timer);
}

static bool library_start(struct web_server *server, uv_loop_t *loop)
{
    const union MHD_DaemonInfo *info;

    server->daemon = MHD_start_daemon(
        MHD_USE_EPOLL | MHD_USE_NO_LISTEN_SOCKET, 0, NULL, NULL, on_request, server,
        MHD_OPTION_CONNECTION_LIMIT, CONNECTION_COUNT_MAX, MHD_OPTION_PER_IP_CONNECTION_LIMIT,
        PEER_CONNECTION_COUNT_MAX, MHD_OPTION_CONNECTION_TIMEOUT, IDLE_TIMEOUT_S, MHD_OPTION_END);
    if (!server->daemon) {
        return false;
    }
    info = MHD_get_daemon_info(server->daemon, MHD_DAEMON_INFO_EPOLL_FD);
    if (!info || uv_poll_init(loop, &server->work, info->epoll_fd) != 0) {
        MHD_stop_daemon(server->daemon);
        return false;
    }
    (void)uv_timer_init(loop, &server->timer);
    server->timer.data = server;
    server->work.data = &server->timer;
    (void)uv_poll_start(&server->work, UV_READABLE, on_work);
    return true;
}

enum status web_server_open(struct uv_loop_s *loop, const char *address, struct web_site site,
                            struct web_poller *poller, struct web_watcher *watcher,
                            struct web_server **ret_server, char ret_error[LISTENER_ERROR_SIZE])
{
    struct web_server *server = calloc(1, sizeof *server);
    const struct listener_config config = {.loop = loop,
                                           .address = address,
                                           .unix_mode = 0660,
                                           .on_socket = on_socket,
                                           .argument = server};
    enum status status;

    if (!server || !library_start(server, loop)) {
        free(server);
        (void)snprintf(ret_error, LISTENER_ERROR_SIZE, "cannot start libmicrohttpd");
        return STATUS_IO;
    }
    server->site = site;
    server->poller = poller;
    server->watcher = watcher;
    server->policy = page_policy_make();
    status = listener_open(&config, &server->listener, ret_error);
    if (status != STATUS_OK) {
        web_server_close(server);
        return status;
    }
    *ret_server = server;
    return STATUS_OK;
}

uint16_t web_server_port(const struct web_server *server)
{
    return listener_port(server->listener);
}

static void on_timer_closed(uv_handle_t *timer)
{
    free(timer->data);
}

static void on_work_closed(uv_handle_t *work)
{
    uv_close(work->data, on_timer_closed);
}

void web_server_close(struct web_server *server)
{
    if (server->listener) {
        listener_close(server->listener, NULL, NULL);
    }
    (void)uv_timer_stop(&server->timer);
    uv_close((uv_handle_t *)&server->work, on_work_closed);
    MHD_stop_daemon(server->daemon);
}
